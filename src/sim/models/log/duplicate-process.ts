import type { NodeId } from "../../../core/base/brand.ts";
import type { Address } from "../../../core/io/network.ts";
import type { Trace, TraceEvent } from "../../../core/io/trace.ts";
import type { Machine } from "../../engine/machines.ts";
import type { SimNode } from "../../engine/scenario.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import { DiskWorld, SimDisk } from "../../world/disk.ts";
import type { SimProcess } from "../../world/process.ts";
import { callEvent, eventKinds, turnInput } from "../../world/scheduler.ts";
import type { World } from "../../world/world.ts";

/** Records directory ids and forwards nothing: checkers see only the events of a node's first process. */
class PrivateTrace implements Trace {
  readonly detailed = false;
  readonly directories = new Set<string>();

  emit(event: TraceEvent): void {
    if (event.kind === "recovered" && event.directory !== undefined) this.directories.add(event.directory);
  }
}

/** A second process that runs under a node's id, on its own machine and disk. */
export class DuplicateProcess {
  readonly disk: DiskWorld;
  private readonly world: World<FaultSettings>;
  private readonly first: Machine;
  private readonly process: SimProcess;
  private readonly address: Address;
  private readonly trace = new PrivateTrace();
  /** Processes that reach this one when they dial the node's address. */
  private redirected: readonly SimProcess[] = [];

  /** @param n distinguishes it from the run's other duplicates. */
  constructor(world: World<FaultSettings>, first: Machine, n: number) {
    this.world = world;
    this.first = first;
    this.process = world.process(`${first.node}+${n}`);
    this.address = `10.1.${n >> 8}.${n & 255}:40911`;
    world.network.assignAddress(this.address, this.process);
    this.disk = new DiskWorld(world.scheduler, this.process, world);
  }

  get node(): NodeId {
    return this.first.node;
  }

  /** The ids of its directories. */
  get directories(): ReadonlySet<string> {
    return this.trace.directories;
  }

  /** @param redirected the processes that reach this one, instead of the first, when they dial the node. */
  start(redirected: readonly SimProcess[]): void {
    const { world, process, first, address } = this;
    world.begin(process);
    const instance: SimNode = first.program.boot(
      { ...first, process, address, disk: this.disk },
      {
        clock: world.clock(process),
        disk: new SimDisk(this.disk),
        network: world.networkPort(process),
        wire: world.wirePort(process),
        process,
        random: world.randomPort(process),
        trace: this.trace,
        events: { emit: () => undefined },
      },
    );
    const begin = (): void => instance.start((error) => error !== undefined && this.end());
    const { scheduler } = world;
    scheduler.schedule(scheduler.now, callEvent(eventKinds.world, turnInput, process, 0, begin));
    this.redirected = redirected;
    for (const one of redirected) world.network.redirect(one, first.address, address);
  }

  /** Powers its machine off permanently. Unsynced data is lost. */
  end(): void {
    const { world, process, first } = this;
    if (!process.up) return;
    for (const one of this.redirected) world.network.redirect(one, first.address, undefined);
    world.network.onProcessExit(process, "power");
    process.up = false;
    process.machineUp = false;
    process.life += 1;
    this.disk.onProcessExit("power");
  }
}
