import type { NodeId } from "../../../../core/base/brand.ts";
import { type Done, runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { anyVersion } from "../../../../core/io/metadata.ts";
import { defaultMetadataLimits } from "../../../../core/metadata/limits.ts";
import type { MetadataState } from "../../../../core/metadata/state.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { MachineAddress, MachinePorts, NodeSpec, SimNode } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { longerTimeouts } from "../../../engine/unequal-limits.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { simulatedLimits } from "../../log/core-node.ts";
import { clientAddress, metadataGroup, metadataServer } from "../../metadata/servers.ts";
import { WireMetadata } from "../../metadata/wire-metadata.ts";
import { GapMeter } from "./gap-meter.ts";

/** Far longer than a session. */
const patientOffset: Micros = 20 * second;
const lockPath = "/lock";
const largeData = new Uint8Array(Math.floor(simulatedLimits.unsyncedBytesMax / 6));
const noData = new Uint8Array(0);

/**
 * Three metadata servers that differ. The first has very long election timeouts, and is partitioned while it
 * leads and serves the owner of a lock. Then a leader's disk hangs, the next one's becomes slow, and each must hand
 * over. Finally the successor crashes, so that an election needs the slow disk.
 */
class UnequalMembers implements SimService {
  readonly roles: SimService["roles"] = {
    metadata: { createNode: (spec, ports) => this.createServer(spec, ports), groups: [metadataGroup] },
  };
  readonly restWithin: Micros = 30 * second;
  private readonly world: ServiceWorld;
  private readonly dice: Dice;
  private readonly meter: GapMeter;
  private readonly machines: readonly MachineAddress[];
  private readonly servers = new Map<NodeId, ReturnType<typeof metadataServer>>();
  private readonly states = new Map<NodeId, MetadataState>();
  private patient: MachineAddress | undefined;
  private largeWrites = 0;
  acked = 0;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.dice = worldDice(world, "unequal-members");
    this.meter = new GapMeter(world, { why: "the members are unequal", perWrite: 0, extra: 10 * second });
    this.machines = world.machines["metadata"] ?? [];
    [this.patient] = this.machines;
  }

  private createServer(spec: NodeSpec, ports: MachinePorts): SimNode {
    const { node } = spec;
    const timeoutOffset = node === this.patient?.node ? patientOffset : 0;
    this.world.world.trace.fault(node, longerTimeouts, String(timeoutOffset));
    const observe = (state: MetadataState): MetadataState => {
      this.states.set(node, state);
      return state;
    };
    const server = metadataServer({ ...spec, timeoutOffset }, ports, observe);
    this.servers.set(node, server);
    return server;
  }

  start(): void {
    const addresses = this.machines.map(({ address }) => clientAddress(address));
    const writer = new WireMetadata(this.world.client(), addresses, 10 * second);
    const write = (done: Done<void>): void =>
      writer.set("/", this.largeWrites-- > 0 ? largeData : noData, anyVersion, (error) => {
        if (error === undefined) this.acked += 1;
        if (this.largeWrites > 0) write(done);
        else done(undefined, undefined);
      });
    this.meter.repeat(() => wait(write));
  }

  injectFaults(faults: FaultControls): void {
    runSteps(this.script(faults));
  }

  private *script(faults: FaultControls): Task<void> {
    const { patient, dice } = this;
    if (patient === undefined) return;
    const leader = (): NodeId => faults.leaderOf(metadataGroup) ?? patient.node;
    yield* this.sleep(3 * second);
    this.servers
      .get(leader())
      ?.group()
      ?.transfer(patient.node, () => undefined);
    yield* this.until(`${patient.node} leads`, second, () => leader() === patient.node);
    yield* this.partitionWithLock(faults, patient);
    this.patient = undefined;
    this.world.restart(patient.node);
    yield* this.sleep(6 * second);

    // A backlog would soon block writes, so this handover cannot wait for a comparison of syncs.
    const hung = leader();
    faults.stallDisk(hung, 3 * second);
    this.largeWrites = 4;
    yield* this.until(
      `${hung} hands over because of its hung disk`,
      2_500 * millisecond,
      () => leader() !== hung,
    );
    yield* this.sleep(4 * second);

    const slow = leader();
    faults.slowDisk(slow, dice.pick([300, 2_000, 2_000, 2_000]));
    yield* this.until(`${slow} hands over because of its slow disk`, 8 * second, () => leader() !== slow);
    yield* this.sleep(6 * second);
    // With the longer log, only the fast server can win.
    if (!dice.oneIn(4)) faults.clog(leader(), slow, faults.now() + 2 * second, "bulk");
    yield* this.sleep(second);
    faults.crash(leader(), { how: "kill" });
    // After a split vote, the slow disk writes its own vote twice and then the next vote, in up to 2 s each.
    yield* this.until(
      "a slow and a fast server elect a leader",
      8 * second,
      () => faults.leaderOf(metadataGroup) !== undefined,
    );
  }

  private *partitionWithLock(faults: FaultControls, { node, address }: MachineAddress): Task<void> {
    const host = this.world.client();
    const owner = new WireMetadata(host, [clientAddress(address)], defaultMetadataLimits.sessionTimeoutMin);
    yield* wait((done) => owner.create(lockPath, noData, "ephemeral", done));
    yield* this.sleep(second + this.dice.below(2 * second));
    const others = faults.machines.filter((other) => other !== node);
    const cuts = [faults.cut([node], others), faults.cut(others, [node])];
    const isReleased = (): boolean =>
      [...this.states.values()].some(({ tree }) => tree.view(lockPath) === undefined);
    yield* this.until("the majority expires the session", 15 * second, isReleased);
    const early = owner.leaseUntil() - host.clock.monotonic();
    if (early > 0)
      this.world.fail({
        checker: "sessions-last",
        kind: "safety",
        message: `a session expired ${early} µs before the end of its lease`,
        explanation: `${node} confirmed it without a majority.`,
      });
    for (const cut of cuts) cut.heal();
  }

  /** Never returns once the faults have ended. */
  private sleep(span: Micros): Task<void> {
    return wait((done) =>
      this.world.at(this.world.now() + span, () => {
        if (!this.meter.isFinished) done(undefined, undefined);
      }),
    );
  }

  private *until(what: string, within: Micros, isTrue: () => boolean): Task<void> {
    const deadline = this.world.now() + within;
    do {
      if (this.world.now() > deadline) this.meter.fail(`expected within ${within / second} s: ${what}`);
      yield* this.sleep(20 * millisecond);
    } while (!isTrue());
  }

  finish(): void {
    this.meter.isFinished = true;
  }
}

export const withUnequalMembers: CreateService = (world) => new UnequalMembers(world);
