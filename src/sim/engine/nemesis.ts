import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Address } from "../../core/io/network.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { MembersChange } from "../../core/raft/members.ts";
import type {
  AddressTaker,
  Burst,
  CorruptionKind,
  Cut,
  FaultControls,
  PeerLane,
} from "../faults/fault-controls.ts";
import type { FaultSettings } from "../faults/settings.ts";
import type { DiskOperation } from "../world/disk-operation.ts";
import type { RequestFault } from "../world/process.ts";
import type { StepWatcher } from "../world/steps.ts";
import type { World } from "../world/world.ts";
import type { DiskBudget } from "./fault-budget.ts";
import type { MachineKinds } from "./machine-kinds.ts";
import type { CrashKind } from "./machines.ts";
import type { WorkloadPort } from "./scenario.ts";

export interface NemesisOptions {
  readonly duration: Micros;
  readonly crashWithin?: Micros | undefined;
  readonly budgetOf: (node: NodeId) => DiskBudget;
  readonly competitor?: FaultControls["competitor"];
}

/** Implements the fault controls, which work until `end` is called. */
export class Nemesis<Hosts extends MachineKinds = MachineKinds> implements FaultControls {
  readonly seed: number;
  readonly competitor: FaultControls["competitor"];
  /** The time at which the faults end. It moves if they are deferred. */
  duration: Micros;
  readonly nodes: readonly NodeId[] = [];
  readonly machines: readonly NodeId[];
  readonly groups: readonly GroupId[] = [];
  readonly settings: Readonly<FaultSettings>;
  readonly cluster: Hosts;
  protected readonly world: World<FaultSettings>;
  protected readonly budgetOf: (node: NodeId) => DiskBudget;
  protected ended = false;
  private readonly crashWithin: Micros | undefined;
  /**
   * When clients resume, or Infinity if the run resumes them itself. It is an object so that the per-fault
   * views, which use this instance as their prototype, share it.
   */
  private readonly clientsPaused: { until: Micros } = { until: 0 };
  /** Set by the owner of the workload. */
  clients: Pick<WorkloadPort, "burst" | "crowd" | "pause"> | undefined;

  constructor(world: World<FaultSettings>, cluster: Hosts, options: NemesisOptions) {
    this.world = world;
    this.cluster = cluster;
    this.seed = world.seed;
    this.competitor = options.competitor ?? (() => undefined);
    this.duration = options.duration;
    this.crashWithin = options.crashWithin;
    this.budgetOf = options.budgetOf;
    this.machines = cluster.machines;
    this.settings = world.settings;
  }

  /** Ends the faults: nothing repeats, and actions that are still scheduled do nothing. */
  end(): void {
    const { until } = this.clientsPaused;
    if (this.now() < until && until < Number.POSITIVE_INFINITY) this.clients?.pause?.(false);
    this.ended = true;
    this.world.steps.end();
  }

  now(): Micros {
    return this.world.scheduler.now;
  }

  draw(stream: string, key: number): number {
    return this.world.random.draw(`schedule(${stream})`, key);
  }

  repeat(
    name: string,
    every: { readonly first?: Micros; readonly min: Micros; readonly max: Micros },
    act: (n: number) => void,
  ): void {
    const stream = this.world.random.stream(`schedule(${name})`);
    const next = (n: number, from: Micros): void => {
      const at = from + Math.max(1, stream.between(n, every.min, every.max));
      if (at >= this.duration) return;
      this.world.scheduler.call(at, () => {
        if (this.ended) return;
        next(n + 1, at);
        act(n);
      });
    };
    next(0, this.now() + (every.first ?? 0));
  }

  watch(kinds: readonly TraceKind[], act: (event: TraceEvent) => void): void {
    this.world.trace.add({
      kinds,
      onEvent: (event) => {
        if (!this.ended) act(event);
      },
    });
  }

  watchSteps(act: StepWatcher): () => void {
    return this.ended ? () => undefined : this.world.steps.watch(act);
  }

  watchNewFiles(act: (node: NodeId, path: string) => void): void {
    this.watchDisks("onNewFile", act);
  }

  watchOverwrites(act: (node: NodeId, path: string) => void): void {
    this.watchDisks("onOverwrite", act);
  }

  watchRemovals(act: (node: NodeId, path: string) => void): void {
    this.watchDisks("onRemoval", act);
  }

  watchRenames(act: (node: NodeId, path: string) => void): void {
    this.watchDisks("onRename", act);
  }

  private watchDisks(
    onChange: "onNewFile" | "onOverwrite" | "onRemoval" | "onRename",
    act: (node: NodeId, path: string) => void,
  ): void {
    for (const node of this.machines) {
      const disk = this.cluster.diskOf(node);
      const others = disk[onChange];
      disk[onChange] = (path) => {
        others?.(path);
        if (!this.ended) act(node, path);
      };
    }
  }

  after(delay: Micros, act: () => void): void {
    this.world.scheduler.call(this.now() + delay, act);
  }

  decide(
    fault: { readonly kind: string; readonly key: string },
    draw: () => string | undefined,
  ): string | undefined {
    return this.world.decisions.decide({ kind: fault.kind, key: fault.key }, draw);
  }

  recorded(fault: { readonly kind: string; readonly key: string }): string | undefined {
    return this.world.decisions.recorded(fault);
  }

  /** Overridden in `plan.ts`, which counts injections for each fault. */
  struck(): void {}

  isUp(node: NodeId): boolean {
    return this.cluster.isUp(node);
  }

  hasStarted(node: NodeId): boolean {
    return this.cluster.isUp(node) && this.cluster.hasStarted(node);
  }

  isPaused(node: NodeId): boolean {
    return this.cluster.isPaused(node);
  }

  crash(
    node: NodeId,
    options: { readonly how: CrashKind; readonly afterTurns?: number; readonly downFor?: Micros },
  ): void {
    if (this.ended) return;
    const { how, afterTurns, downFor } = options;
    const crashed = (): void => this.restartAfter(node, downFor);
    if (afterTurns !== undefined && afterTurns > 0)
      this.cluster.crashAfter(node, { how, turns: afterTurns, within: this.crashWithin, crashed });
    else if (this.cluster.crash(node, how)) crashed();
  }

  shutDown(node: NodeId, downFor: Micros): void {
    if (!this.ended) this.cluster.shutDown(node, () => this.restartAfter(node, this.ended ? 0 : downFor));
  }

  private restartAfter(node: NodeId, downFor: Micros | undefined): void {
    if (downFor === undefined) return;
    this.after(downFor, () => {
      if (!this.cluster.isUp(node)) this.restart(node);
    });
  }

  restart(node: NodeId): void {
    this.cluster.start(node);
  }

  pause(node: NodeId): void {
    if (!this.ended) this.cluster.pause(node);
  }

  resume(node: NodeId): void {
    // After the end, healing resumes all nodes except the unhealed minority.
    if (!this.ended) this.cluster.resume(node);
  }

  cut(from: readonly NodeId[], to: readonly NodeId[]): Cut {
    return this.ended ? { heal: () => undefined } : this.cluster.cut(from, to);
  }

  clog(from: NodeId, to: NodeId, until: Micros, lane?: PeerLane): void {
    if (!this.ended) this.cluster.clog(from, to, until, lane);
  }

  disturbRequest(from: string, fault: RequestFault): void {
    if (!this.ended) this.cluster.injectRequestFault(from, fault);
  }

  slowDisk(node: NodeId, factor: number): void {
    if (!this.ended) this.cluster.slowDisk(node, factor);
  }

  stallDisk(node: NodeId, span: Micros): void {
    if (this.ended) return;
    this.world.count("hung-disk");
    this.world.trace.fault(node, "hung-disk", `until ${this.now() + span}`);
    this.cluster.diskOf(node).stallFor(span);
  }

  fillDisk(node: NodeId, room: number): void {
    if (!this.ended) this.cluster.fillDisk(node, room);
  }

  readOnly(node: NodeId, on: boolean): void {
    if (!this.ended) this.cluster.readOnly(node, on);
  }

  isReadOnly(node: NodeId): boolean {
    return this.cluster.isReadOnly(node);
  }

  isFull(node: NodeId): boolean {
    return this.cluster.isFull(node);
  }

  jumpClock(node: NodeId, by: Micros): void {
    if (!this.ended) this.cluster.jumpClock(node, by);
  }

  wipe(node: NodeId): boolean {
    if (this.ended || this.cluster.isUp(node) || !this.budgetOf(node).mayLose(node)) return false;
    this.cluster.wipe(node);
    return true;
  }

  mountFormer(node: NodeId): boolean {
    if (this.ended || this.cluster.isUp(node) || !this.budgetOf(node).mayLose(node)) return false;
    return this.cluster.mountFormer(node);
  }

  mayHarm(node: NodeId): boolean {
    return this.budgetOf(node).allows(node);
  }

  isMember(node: NodeId): boolean {
    return this.cluster.hasStarted(node);
  }

  damage(node: NodeId, _kind: CorruptionKind, value: number): boolean {
    return !this.ended && this.budgetOf(node).mayLose(node) && this.cluster.flipBit(node, value);
  }

  addressTakers(node: NodeId): readonly AddressTaker[] {
    return this.cluster.reusedAddresses.takersOf(node);
  }

  reassignAddress(node: NodeId, taker: AddressTaker, lasting: Micros): void {
    if (this.ended) return;
    this.cluster.reusedAddresses.reassign(node, taker);
    this.after(lasting, () => this.cluster.reusedAddresses.restore(node));
  }

  sessionStorm(group: GroupId): void {
    if (this.ended) return;
    this.world.count("crowd");
    this.world.trace.fault("", "crowd", group);
    this.clients?.crowd?.(group);
  }

  burst(what: Burst): void {
    if (!this.ended) this.clients?.burst?.(what);
  }

  failDisk(node: NodeId, work: DiskOperation): void {
    if (!this.ended) this.cluster.diskOf(node).failNext = work;
  }

  failReads(node: NodeId, fail: boolean): void {
    // Healing has already restored reads.
    if (this.ended) return;
    if (fail) this.world.count("read-outage");
    this.world.trace.fault(node, fail ? "read-outage" : "readable", "");
    this.cluster.diskOf(node).readsFail = fail;
  }

  pauseClients(lasting: Micros): void {
    if (this.ended) return;
    const until = this.now() + lasting;
    this.world.count("lull");
    this.world.trace.fault("", "lull", `until ${until}`);
    this.clientsPaused.until = Math.max(this.clientsPaused.until, until);
    this.clients?.pause?.(true);
    this.after(lasting, () => {
      if (!this.ended && this.now() >= this.clientsPaused.until) this.clients?.pause?.(false);
    });
  }

  pauseClientsIndefinitely(): void {
    this.clientsPaused.until = Number.POSITIVE_INFINITY;
    this.clients?.pause?.(true);
  }

  failSyncOf(node: NodeId, path: string): void {
    if (!this.ended) this.cluster.diskOf(node).failSyncOf = path;
  }

  // The remaining controls concern Raft groups. The model of the log overrides them in a run that has any.

  leader(_at?: { readonly stream: string; readonly key: number }): NodeId | undefined {
    return undefined;
  }

  leaderOf(_group: GroupId): NodeId | undefined {
    return undefined;
  }

  startSecond(_node: NodeId, _disk: "empty" | "former", _reachedBy: readonly NodeId[]): boolean {
    return false;
  }

  hide(_node: NodeId, _kind: CorruptionKind, _value: number, _lasting: Micros): boolean {
    return false;
  }

  hasSnapshot(_node: NodeId): boolean {
    return false;
  }

  corruptSnapshots(_node: NodeId, _where: "on-node" | "on-others" | "older", _value: number): boolean {
    return false;
  }

  addressOf(_node: NodeId): Address {
    return "";
  }

  endSecond(_node: NodeId, _who: "first" | "second"): void {}

  changeMembers(_group: GroupId, _change: MembersChange, _done: unknown): void {}

  transferLeadership(_group: GroupId, _to: NodeId): void {}
}
