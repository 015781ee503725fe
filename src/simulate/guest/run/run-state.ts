import { required } from "../../../core/base/assert.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { posixPath } from "../../../prod/platform/process/platform.ts";
import type { Machines } from "../../../sim/engine/machines.ts";
import type { ServiceWorld } from "../../../sim/engine/service.ts";
import type { Simulation } from "../../../sim/engine/simulation.ts";
import type { DiskWorld } from "../../../sim/world/disk.ts";
import type { SimProcess } from "../../../sim/world/process.ts";
import type { World } from "../../../sim/world/world.ts";
import { createSqliteServices, sqliteKey } from "../databases/sqlite/services.ts";
import { prepareDisk } from "../files/binding.ts";
import type { GuestEvents, Host } from "../guest.ts";
import { GuestProcess } from "../process/guest-process.ts";
import type { Failure, Plan, ProgramPlan, RunOutcome } from "../protocol.ts";
import type { RaceSession } from "../races/session.ts";
import { assertionsKey, createAssertions } from "./assertions.ts";
import { declaredNames } from "./declared-names.ts";
import type { Preparation } from "./preparation.ts";
import { RequestFaults } from "./request-faults.ts";
import { clientName, Timeline } from "./timeline.ts";

/** What the hosts and the client of one run share. */
export class RunState {
  readonly plan: Plan;
  /** Set if the plan has a setup. */
  readonly preparation: Preparation | undefined;
  /** A trial start runs neither the setup nor the client, and ends once the hosts listen. */
  readonly isTrialStart: boolean;
  readonly timeline: Timeline = new Timeline(() => this.now);
  readonly peers: Map<string, { readonly ip: string; readonly process: SimProcess }> = new Map();
  readonly requestFaults: RequestFaults = new RequestFaults(this);
  /** Set before the run begins, if the plan searches for races. */
  races: RaceSession | undefined;
  failure: Failure | undefined;
  returned: RunOutcome["returned"];
  /** Calls of `sim.clients` that have not completed a step. */
  pendingLoops = 0;
  inconclusive: RunOutcome["inconclusive"];
  /** Checks of histories that have begun and not completed. */
  pendingChecks = 0;
  /** Whether each `sometimes` has been reached. */
  readonly sometimes: Map<string, boolean> = new Map();
  /** What the setup returned. */
  prepared: unknown;
  faultsBeganAt: Micros = 0;
  readonly listenedAt: Map<string, Micros> = new Map();
  readonly exited: Set<string> = new Set();
  readonly failing: Map<string, string> = new Map();
  starts = 0;
  isOver = false;
  /** The process that ran last. */
  current: GuestProcess | undefined;
  /** These are set while the run is constructed, before its first event. */
  simulation: Simulation | undefined;
  service: ServiceWorld | undefined;
  machines: Machines | undefined;
  readonly onTurn: (host: string, at: Micros) => void;
  private readonly running = new Set<GuestProcess>();
  private retired: GuestProcess[] = [];

  constructor(
    plan: Plan,
    onTurn: (host: string, at: Micros) => void,
    preparation?: Preparation,
    isTrialStart = false,
  ) {
    this.plan = plan;
    this.preparation = preparation;
    this.isTrialStart = isTrialStart;
    this.onTurn = onTurn;
  }

  get world(): World {
    return required(this.service, "the service has been created").world;
  }

  get cluster(): Machines {
    return required(this.machines, "the run has been constructed");
  }

  get now(): Micros {
    return this.world.scheduler.now;
  }

  /** Infinity during the setup. */
  get faultsEndAt(): Micros {
    return required(this.simulation, "the run has been constructed").faultsEndAt;
  }

  get isInSetup(): boolean {
    return this.faultsEndAt === Number.POSITIVE_INFINITY;
  }

  /** Whether random faults are injected now. */
  get isFaulty(): boolean {
    return !this.isInSetup && this.now < this.faultsEndAt;
  }

  /** Whether this seed picks faults of a kind that the nemesis does not inject. A replay does not ask. */
  isInMix(option: string): boolean {
    return (
      this.plan.presetFaults?.includes(option) !== true || this.world.random.draw(`mix(${option})`, 0) % 3 > 0
    );
  }

  endSetup(): void {
    this.faultsBeganAt = this.now;
    this.timeline.endSetup();
    this.simulation?.beginFaults();
  }

  /** Runs `act` as an event of the world, outside of any process. */
  after(delay: Micros, act: () => void): void {
    this.world.scheduler.call(this.now + delay, act);
  }

  /** Only the first failure counts. */
  fail(kind: Failure["kind"], host: string, message: string, detail: string, keys?: readonly string[]): void {
    this.failure ??= { kind, host, message, detail, at: this.now, ...(keys && { keys }) };
  }

  hostOf(name: string, planned: ProgramPlan, disk: DiskWorld): Host {
    const { world, timeline, peers } = this;
    const { ip, process } = required(peers.get(name), "every host has an address");
    const program = { ...planned, entry: posixPath(planned.entry), cwd: posixPath(planned.cwd) };
    const mounts = this.plan.mounts.map(posixPath);
    const host: Host = {
      name,
      ip,
      program,
      process,
      disk,
      world,
      timeline,
      mounts,
      peers,
      interceptor: this.races?.gate,
      stallOfReply: (from, port) => this.requestFaults.stallOfReply(name, from, port),
    };
    prepareDisk(host);
    return host;
  }

  eventsOf(host: string, events: Omit<GuestEvents, "refused">): GuestEvents {
    return { ...events, refused: (feature, detail) => this.refuse(host, feature, detail) };
  }

  refuse(host: string, feature: string, detail: string): void {
    const message = `${host} uses ${feature}, which is not simulated`;
    this.failure ??= { kind: "refused", host, message, detail, at: this.now, feature };
  }

  spawn(host: Host, clock: Clock, events: GuestEvents): GuestProcess {
    const guest = new GuestProcess(host, clock, events, (entering) => {
      this.current = entering;
      this.onTurn(host.name, this.now);
    });
    Object.defineProperty(guest.realm.global, assertionsKey, { value: createAssertions(this, guest) });
    const sqlite = createSqliteServices(this.plan, guest, (connection) => {
      if (host.name !== clientName) this.races?.data.sqliteConnected(guest, connection);
    });
    Object.defineProperty(guest.realm.global, sqliteKey, { value: sqlite });
    this.races?.spawned(guest);
    const compiled = new Set<string>();
    guest.realm.onCompile = (source) => {
      // A loop that loads the same module again is still a hang.
      if (!compiled.has(source.filename)) guest.noteProgress();
      compiled.add(source.filename);
      for (const name of declaredNames(source))
        if (!this.sometimes.has(name)) this.sometimes.set(name, false);
    };
    this.running.add(guest);
    if (host.name !== clientName) this.starts += 1;
    return guest;
  }

  retire(guest: GuestProcess): void {
    guest.end();
    if (this.running.delete(guest)) this.retired.push(guest);
  }

  /** Releases the processes that have ended. Call it between events. */
  disposeRetired(): void {
    if (this.retired.length === 0) return;
    for (const guest of this.retired) guest.dispose();
    this.retired = [];
  }

  disposeAll(): void {
    this.isOver = true;
    for (const guest of this.running) this.retire(guest);
    this.disposeRetired();
    this.current = undefined;
  }
}
