import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { runTask, type Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { rethrowBug } from "../../../../core/io/faults.ts";
import type { Group } from "../../../../core/node/group.ts";
import type { GroupService } from "../../../../core/restore/first-entries.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { MachinePorts, NodeSpec, SimNode } from "../../../engine/scenario.ts";
import type { Role, ServiceWorld } from "../../../engine/service.ts";
import { portsBelow, restoreDirectory } from "./restore-directory.ts";

const restartDelay: Micros = 200 * millisecond;

/** A backup is a prefix of a log that stays on the machine's disk. */
export interface Backup {
  readonly directory: string;
  readonly last: number;
  /** The service's own position, such as its zxid. */
  readonly position: number;
}

interface Server extends SimNode {
  readonly group: () => Group | undefined;
  readonly position?: () => number;
}

export interface RestoredGroupOptions {
  /** Also the kind of its machine. */
  readonly service: GroupService;
  readonly group: GroupId;
  createServer(spec: NodeSpec, ports: MachinePorts): Server;
}

/** A group of one node that is backed up, loses its log and is restored, while its clients keep running. */
export class RestoredGroup {
  readonly role: Role = { createNode: (spec, ports) => this.createNode(spec, ports) };
  /** The backups that were restored, in order. */
  readonly restores: Backup[] = [];
  private readonly world: ServiceWorld;
  private readonly options: RestoredGroupOptions;
  private readonly backups: Backup[] = [];
  private server: Server | undefined;
  /** The backup to restore at the next start. */
  private pending: Backup | undefined;
  private directory = "log-0";
  private attempts = 0;

  constructor(world: ServiceWorld, options: RestoredGroupOptions) {
    this.world = world;
    this.options = options;
  }

  /** Counts the restores. A response is of this generation only if its request was sent in it. */
  get generation(): number {
    return this.restores.length;
  }

  get isRestoring(): boolean {
    return this.pending !== undefined;
  }

  get cluster(): string {
    return this.server?.group()?.cluster ?? "";
  }

  /** Takes backups and restores any of them, also twice, until `isOver`. */
  start(isOver: () => boolean): void {
    const { world, backups } = this;
    const { service } = this.options;
    const dice = worldDice(world, `restore/${service}`);
    const node = world.machines[service]?.[0]?.node;
    const step = (): void => {
      if (isOver() || node === undefined) return;
      world.at(world.now() + (500 + dice.below(2_500)) * millisecond, step);
      const { server, directory } = this;
      const last = server?.group()?.status().appliedIndex ?? -1;
      if (this.isRestoring || last < 0) return;
      if (backups.length === 0 || dice.oneIn(2))
        return void backups.push({ directory, last, position: server?.position?.() ?? last });
      this.pending = dice.pick(backups);
      world.restart(node);
    };
    world.at(world.now() + 1_000 * millisecond, step);
  }

  /** Reports an operation of the latest generation that a client has skipped. */
  fail(message: string): void {
    const explanation = "A position from before a restore must not skip what is written after it.";
    this.world.fail({ checker: "restore-skips-nothing", kind: "safety", message, explanation });
  }

  private createNode(spec: NodeSpec, ports: MachinePorts): SimNode {
    const { world, options } = this;
    const { life } = ports.process;
    let server: Server | undefined;
    const restart = (error?: Error): void => {
      rethrowBug(error);
      world.at(world.now() + restartDelay, () => {
        if (ports.process.life === life) world.restart(spec.node);
      });
    };
    const supervise = (): void => {
      if (server?.group()?.status().standing === "failed") restart();
      else ports.clock.at(ports.clock.monotonic() + restartDelay, supervise);
    };
    this.server = undefined;
    return {
      start: (done) =>
        runTask(this.restore(spec.node, ports), (error) => {
          if (error !== undefined) return restart(error);
          const alone = { groups: [options.group], keepBytes: 0, report: undefined };
          server = options.createServer(
            { ...spec, ...alone, peers: [{ node: spec.node, address: spec.address }] },
            portsBelow(ports, this.directory),
          );
          server.start((failure) => {
            if (failure !== undefined) return restart(failure);
            this.server = server;
            supervise();
            done();
          });
        }),
      stop: (done) => (server === undefined ? ports.clock.soon(done) : server.stop(done)),
    };
  }

  /** Does what `quorumlog restore` does. An interrupted attempt leaves a directory that is never used. */
  private *restore(node: NodeId, { disk, clock }: MachinePorts): Task<void> {
    const { pending: backup, options } = this;
    if (backup === undefined) return;
    const { group, service } = options;
    const restore = { service, atMs: Math.floor(clock.wall() / millisecond) };
    const attempt = ++this.attempts;
    const directory = `log-${attempt}`;
    const target = { group, node, learners: [], directory, attempt };
    yield* restoreDirectory(disk, backup, target, restore);
    this.directory = directory;
    this.restores.push(backup);
    this.pending = undefined;
  }
}
