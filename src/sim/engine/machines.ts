import { assert } from "../../core/base/assert.ts";
import type { GroupId, NodeId } from "../../core/base/brand.ts";
import { LogError } from "../../core/base/errors.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Address } from "../../core/io/network.ts";
import { type Cut, gracefulStop, type PeerLane } from "../faults/fault-controls.ts";
import type { FaultSettings } from "../faults/settings.ts";
import type { SimClock } from "../world/clock.ts";
import { DiskWorld, SimDisk } from "../world/disk.ts";
import type { RequestFault, SimProcess } from "../world/process.ts";
import { callEvent, eventKinds, turnInput } from "../world/scheduler.ts";
import type { World } from "../world/world.ts";
import type { ClientHost, MachinePorts, SimNode } from "./scenario.ts";

export type CrashKind = "kill" | "power";

/** What runs on a machine. */
export interface Program {
  /** The Raft groups of which it is a member. */
  readonly groups: readonly GroupId[];
  /** Creates the process, at every start. */
  boot(machine: Machine, ports: MachinePorts): SimNode;
  /** Called on every start except the first. */
  restarts?(node: NodeId): void;
  /** Called when the process exits. */
  ended?(node: NodeId): void;
}

/** The state of a machine that persists across restarts of its process. */
export interface Machine {
  readonly node: NodeId;
  readonly address: Address;
  readonly program: Program;
  readonly process: SimProcess;
  readonly disk: DiskWorld;
  instance: SimNode | undefined;
  clock: SimClock | undefined;
  started: boolean;
  /** Whether any of its processes has finished starting. */
  everStarted: boolean;
  /** The configured value, which is read again on restart. */
  readOnly: boolean;
  full: boolean;
}

/** All machines of a run, and the faults that can be injected into them. Each fault is traced and counted. */
export class Machines {
  protected readonly world: World<FaultSettings>;
  private readonly slots: Machine[] = [];
  private readonly byId = new Map<NodeId, Machine>();
  private readonly cuts = new Set<{ readonly pairs: readonly (readonly [SimProcess, SimProcess])[] }>();
  private readonly held = new Set<NodeId>();
  private clients = 0;

  constructor(world: World<FaultSettings>) {
    this.world = world;
  }

  /** Every machine, in the order in which they were added. */
  get machines(): readonly NodeId[] {
    return this.slots.map((slot) => slot.node);
  }

  add(node: NodeId, address: Address, program: Program): Machine {
    assert(!this.byId.has(node), "machine names are unique");
    const process = this.world.process(node);
    this.world.network.assignAddress(address, process);
    const machine: Machine = {
      node,
      address,
      program,
      process,
      disk: new DiskWorld(this.world.scheduler, process, this.world),
      instance: undefined,
      clock: undefined,
      started: false,
      everStarted: false,
      readOnly: false,
      full: false,
    };
    this.slots.push(machine);
    this.byId.set(node, machine);
    return machine;
  }

  isUp(node: NodeId): boolean {
    return this.of(node).process.up;
  }

  isPaused(node: NodeId): boolean {
    return this.of(node).process.paused;
  }

  /** Whether the node's current process has finished starting. */
  hasStarted(node: NodeId): boolean {
    return this.of(node).started;
  }

  diskOf(node: NodeId): DiskWorld {
    return this.of(node).disk;
  }

  /** Subjects a machine to the settings `client.*`. */
  makeClient(node: NodeId): void {
    this.world.makeClient(this.of(node).process);
  }

  /** Creates a client process, which runs until the end of the simulation. */
  client(): ClientHost {
    const client = this.clients++;
    const process = this.world.process(`c${client}`);
    this.world.makeClient(process);
    this.world.begin(process);
    return {
      client,
      name: process.id,
      clock: this.world.clock(process),
      network: this.world.networkPort(process),
      wire: this.world.wirePort(process),
      process,
      random: this.world.randomPort(process),
      events: this.world.trace.eventsOf(process.id),
    };
  }

  start(node: NodeId): void {
    const slot = this.of(node);
    const { process } = slot;
    if (process.up || process.barred || this.held.has(node)) return;
    this.world.begin(process);
    if (process.life > 1) {
      this.world.trace.fault(node, "restart", "");
      slot.program.restarts?.(node);
    }
    const clock = this.world.clock(process);
    slot.clock = clock;
    slot.started = false;
    const instance = slot.program.boot(slot, {
      clock,
      disk: new SimDisk(slot.disk),
      freeBytes: () => slot.disk.freeBytes,
      network: this.world.networkPort(process),
      wire: this.world.wirePort(process),
      process,
      random: this.world.randomPort(process),
      trace: this.world.trace,
      events: this.world.trace.eventsOf(node),
    });
    slot.instance = instance;
    const { life: generation } = process;
    this.turn(slot, () =>
      instance.start((error) => {
        // If the process has exited in the meantime, ignore the result of its start.
        if (process.life === generation) this.onStartCompleted(slot, error);
      }),
    );
  }

  /** @returns whether there was a process to crash. */
  crash(node: NodeId, how: CrashKind): boolean {
    const slot = this.of(node);
    if (!slot.process.up) return false;
    this.world.count(how === "kill" ? "crash" : "power-loss");
    this.world.trace.fault(node, "crash", how);
    this.onExit(slot, how);
    return true;
  }

  /** The process has exited of its own accord, which is not a fault. */
  exited(node: NodeId): void {
    const slot = this.of(node);
    if (slot.process.up) this.onExit(slot, "kill");
  }

  /** A machine that is held is neither started nor resumed, not even by `recover`. */
  hold(node: NodeId, isHeld: boolean): void {
    if (isHeld) this.held.add(node);
    else this.held.delete(node);
  }

  /** Crashes the process after the given number of turns, or at the latest after `within`. A second plan replaces the first. */
  crashAfter(
    node: NodeId,
    plan: {
      readonly how: CrashKind;
      readonly turns: number;
      readonly within?: Micros | undefined;
      readonly crashed: () => void;
    },
  ): void {
    const { process } = this.of(node);
    const { life: generation } = process;
    process.turnsLeft = Math.max(1, plan.turns);
    const crash = (): void => {
      if (process.life === generation && this.crash(node, plan.how)) plan.crashed();
    };
    process.onTurnsDone = crash;
    if (plan.within === undefined) return;
    const { scheduler } = this.world;
    scheduler.call(scheduler.now + plan.within, () => {
      if (process.onTurnsDone === crash) crash();
    });
  }

  /** Graceful shutdown: the node hands over what it can, then its process exits. */
  shutDown(node: NodeId, ended: () => void): void {
    const slot = this.of(node);
    const { process, instance } = slot;
    if (!process.up || instance === undefined) return;
    const { life: generation } = process;
    this.turn(slot, () =>
      instance.stop(() => {
        if (process.life !== generation) return;
        this.world.count("orderly-stop");
        this.world.trace.fault(node, "crash", gracefulStop);
        this.onExit(slot, "kill");
        ended();
      }),
    );
  }

  pause(node: NodeId): void {
    const { process } = this.of(node);
    if (!process.up || process.paused) return;
    process.paused = true;
    this.world.count("pause");
    this.world.trace.fault(node, "pause", "");
  }

  resume(node: NodeId): void {
    const { process } = this.of(node);
    if (!process.paused || this.held.has(node)) return;
    process.paused = false;
    this.world.trace.fault(node, "resume", "");
    // The events' turn order delivers the input that arrived during the pause before the timers that expired.
    this.world.release(process);
  }

  cut(from: readonly NodeId[], to: readonly NodeId[]): Cut {
    const pairs: [SimProcess, SimProcess][] = [];
    for (const a of from) {
      for (const b of to) if (a !== b) pairs.push([this.of(a).process, this.of(b).process]);
    }
    const cut = { pairs };
    this.cuts.add(cut);
    this.world.count("cut");
    this.world.trace.fault("", "cut", `${from.join(",")}>${to.join(",")}`);
    for (const [a, b] of pairs) this.world.network.cut(a, b);
    return { heal: () => this.healCut(cut) };
  }

  clog(from: NodeId, to: NodeId, until: number, lane?: PeerLane): void {
    const fault = lane === undefined ? "clog" : `clog-${lane}`;
    this.world.count(fault);
    this.world.trace.fault(from, fault, `${from}>${to} until ${until}`);
    const service = lane === undefined ? undefined : (`peer-${lane}` as const);
    this.world.network.clog(this.of(from).process, this.of(to).process, until, service);
  }

  /** @param from a machine or a client. */
  injectRequestFault(from: string, fault: RequestFault): void {
    const process = this.world.processes.find(({ id }) => id === from);
    const { delay } = fault;
    const kind = delay === "lost" ? "request-lost" : "request-delayed";
    const struck = (to: string): void => {
      this.world.count(kind);
      const until = delay === "lost" ? "" : ` until ${this.world.scheduler.now + delay}`;
      this.world.trace.fault(from, kind, `${from}>${to}${until}`);
    };
    if (process !== undefined) process.requestFault = { ...fault, struck };
  }

  slowDisk(node: NodeId, factor: number): void {
    const { disk } = this.of(node);
    if (disk.slowness === factor) return;
    disk.slowness = factor;
    if (factor > 1) this.world.count("slow-disk");
    this.world.trace.fault(node, "slow-disk", String(factor));
  }

  fillDisk(node: NodeId, room: number): void {
    const slot = this.of(node);
    const full = room !== Number.POSITIVE_INFINITY;
    if (!full && !slot.full) return;
    slot.full = full;
    slot.disk.fill(room);
    if (full) this.world.count("full-disk");
    this.world.trace.fault(node, full ? "full-disk" : "free-disk", full ? String(room) : "");
  }

  isFull(node: NodeId): boolean {
    return this.of(node).full;
  }

  readOnly(node: NodeId, on: boolean): void {
    const slot = this.of(node);
    if (slot.readOnly === on) return;
    slot.readOnly = on;
    if (on) this.world.count("read-only");
    this.world.trace.fault(node, on ? "read-only" : "writable", "");
    const { instance } = slot;
    const { life: generation } = slot.process;
    if (instance === undefined) return;
    this.turn(slot, () => {
      if (slot.process.life === generation) instance.setReadOnly?.(slot.readOnly);
    });
  }

  isReadOnly(node: NodeId): boolean {
    return this.of(node).readOnly;
  }

  jumpClock(node: NodeId, by: Micros): void {
    const { clock } = this.of(node);
    if (clock === undefined) return;
    this.world.count("clock-jump");
    this.world.trace.fault(node, "clock-jump", String(by));
    clock.jumpWall(by);
  }

  /** Empties the disk of a node that is down. */
  wipe(node: NodeId): void {
    const { process, disk } = this.of(node);
    assert(!process.up, "a disk is wiped only while its process is down");
    this.world.count("wipe");
    this.world.trace.fault(node, "wipe", "");
    disk.tree.wipe();
  }

  /**
   * Remounts the disk that the node had before the last wipe. The process must be down. @returns whether
   * there is such a disk.
   */
  mountFormer(node: NodeId): boolean {
    const { process, disk } = this.of(node);
    assert(!process.up, "a disk is replaced only while its process is down");
    if (!disk.tree.mountFormer()) return false;
    this.world.count("old-disk");
    this.world.trace.fault(node, "wipe", "an old disk took its place");
    return true;
  }

  /** Flips a bit on the disk. @returns whether the disk holds any data. */
  flipBit(node: NodeId, value: number): boolean {
    if (!this.of(node).disk.flipAnywhere(value)) return false;
    this.world.count("flipped-bit");
    this.world.trace.fault(node, "flipped-bit", "");
    return true;
  }

  /** Crashes the process and keeps it down until `recover`. */
  takeDown(node: NodeId): void {
    this.crash(node, "kill");
    this.of(node).process.barred = true;
  }

  /** Ends every fault injected here: all machines run, with no partition, clog or slow disk. */
  recover(): void {
    for (const process of this.world.processes) process.requestFault = undefined;
    for (const cut of [...this.cuts]) this.healCut(cut);
    for (const slot of this.slots) {
      slot.process.barred = false;
      slot.process.turnsLeft = 0;
      slot.process.onTurnsDone = undefined;
      this.slowDisk(slot.node, 1);
      this.fillDisk(slot.node, Number.POSITIVE_INFINITY);
      this.readOnly(slot.node, false);
      slot.disk.recover();
      this.resume(slot.node);
      this.start(slot.node);
      for (const other of this.slots) this.world.network.unclog(slot.process, other.process);
    }
  }

  protected of(node: NodeId): Machine {
    const slot = this.byId.get(node);
    assert(slot !== undefined, "faults name machines of the run");
    return slot;
  }

  /** An operator restarts a process, unless it has restarted in the meantime. */
  protected replace(node: NodeId, generation: number): void {
    const slot = this.of(node);
    if (slot.process.life !== generation || !slot.process.up) return;
    this.world.count("replaced");
    this.world.trace.fault(node, "crash", "an operator starts it anew");
    this.onExit(slot, "kill");
    this.start(node);
  }

  private turn(slot: Machine, run: () => void): void {
    const { scheduler } = this.world;
    scheduler.schedule(scheduler.now, callEvent(eventKinds.world, turnInput, slot.process, 0, run));
  }

  private onStartCompleted(slot: Machine, error: Error | undefined): void {
    if (error === undefined) {
      slot.started = true;
      slot.everStarted = true;
      return;
    }
    // A stop was requested during the start. `shutDown` reports the exit.
    if (error instanceof LogError && error.code === "stopping") return;
    // A process that cannot start exits, and its supervisor starts it again.
    this.world.count("failed-start");
    this.world.trace.fault(
      slot.node,
      slot.everStarted ? "failed-start" : "failed-first-start",
      error.message,
    );
    this.world.trace.fault(slot.node, "crash", "its start failed");
    this.onExit(slot, "kill");
    const { life: generation } = slot.process;
    this.world.scheduler.call(this.world.scheduler.now + this.world.settings["process.downMax"], () => {
      if (slot.process.life === generation) this.start(slot.node);
    });
  }

  private onExit(slot: Machine, how: CrashKind): void {
    const { process } = slot;
    const { network } = this.world;
    network.onProcessExit(process, how);
    process.up = false;
    process.machineUp = how === "kill";
    process.life += 1;
    process.paused = false;
    process.turnsLeft = 0;
    process.onTurnsDone = undefined;
    slot.instance?.ended?.(how);
    slot.instance = undefined;
    slot.clock?.dropTimers();
    slot.clock = undefined;
    slot.started = false;
    slot.program.ended?.(slot.node);
    slot.disk.onProcessExit(how);
    this.world.release(process);
  }

  private healCut(cut: { readonly pairs: readonly (readonly [SimProcess, SimProcess])[] }): void {
    if (!this.cuts.delete(cut)) return;
    for (const [a, b] of cut.pairs) this.world.network.heal(a, b);
    this.world.trace.fault("", "heal", cut.pairs.map(([a, b]) => `${a.id}>${b.id}`).join(","));
  }
}
