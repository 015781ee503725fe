import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Address } from "../../core/io/network.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { MembersChange } from "../../core/raft/members.ts";
import type { DiskOperation } from "../world/disk-operation.ts";
import type { RequestFault } from "../world/process.ts";
import type { StepWatcher } from "../world/steps.ts";
import type { FaultSettings } from "./settings.ts";

/**
 * The actions that a nemesis can take on the cluster, and what it can observe to time them. Random values are
 * keyed, so removing one occurrence does not move any other.
 */
export interface FaultControls {
  /** The log's nodes or, in a run without the log, the voters of the service's Raft groups. */
  readonly nodes: readonly NodeId[];
  /** The log's nodes and the service's machines. Every `node` parameter below accepts any of them. */
  readonly machines: readonly NodeId[];
  readonly groups: readonly GroupId[];
  readonly seed: number;
  readonly duration: Micros;
  readonly settings: Readonly<FaultSettings>;
  now(): Micros;
  /** A random value from the stream `schedule`, for choices that are not faults themselves. */
  draw(stream: string, key: number): number;
  /**
   * Calls `act(n)` for n = 0, 1, ... at random intervals in [min, max] until the faults end. `first` is the
   * earliest time of the first call.
   */
  repeat(
    name: string,
    every: { readonly first?: Micros; readonly min: Micros; readonly max: Micros },
    act: (n: number) => void,
  ): void;
  /**
   * Calls `act` for every trace event of these kinds until the faults end. It runs inside the turn that emits
   * the event, so use `afterTurns` to crash the node.
   */
  watch(kinds: readonly TraceKind[], act: (event: TraceEvent) => void): void;
  /**
   * Calls `act` before every disk operation and message, until the faults end. That also releases held steps.
   * @returns a function that stops the calls sooner.
   */
  watchSteps(act: StepWatcher): () => void;
  /** Calls `act` before a node creates a file, until the faults end. */
  watchNewFiles(act: (node: NodeId, path: string) => void): void;
  /** Calls `act` whenever a node overwrites earlier data, until the faults end. */
  watchOverwrites(act: (node: NodeId, path: string) => void): void;
  /** Calls `act` before a node removes a file, until the faults end. */
  watchRemovals(act: (node: NodeId, path: string) => void): void;
  /** Calls `act` with the new path before a node renames a file, until the faults end. */
  watchRenames(act: (node: NodeId, path: string) => void): void;
  /** Calls `act` after `delay`, even if the faults have ended. */
  after(delay: Micros, act: () => void): void;
  /**
   * Decides whether and how occurrence `key` of a fault happens. `draw` returns its value, or undefined to
   * skip it. The value is recorded, and a replay takes it from the recorded list. The decision counts as an
   * injection unless it only `prepares` one, in which case the caller reports the injection with `struck`.
   */
  decide(
    fault: { readonly kind: string; readonly key: string; readonly prepares?: boolean },
    draw: () => string | undefined,
  ): string | undefined;
  /** In a replay, the value that `decide` will return, or "" for none. Undefined otherwise. */
  recorded(fault: { readonly kind: string; readonly key: string }): string | undefined;
  /** Counts an injection that an earlier decision only prepared. */
  struck(): void;
  /**
   * The running leader with the highest term, according to the trace. If there are several groups, `at` picks
   * one at random; the default is the first.
   */
  leader(at?: { readonly stream: string; readonly key: number }): NodeId | undefined;
  leaderOf(group: GroupId): NodeId | undefined;
  isUp(node: NodeId): boolean;
  /** Whether the node is running and has opened all its logs. */
  hasStarted(node: NodeId): boolean;
  isPaused(node: NodeId): boolean;
  /** Delays or loses one of the next requests or responses that a machine or a client sends. */
  disturbRequest(from: string, fault: RequestFault): void;
  /**
   * Stops a process between two of its events. `kill` keeps the machine and its page cache; `power` loses
   * unsynced data. `afterTurns` delays the crash by that many turns of the process. The process restarts
   * `downFor` after the crash, unless it was started earlier.
   */
  crash(
    node: NodeId,
    options: { readonly how: "kill" | "power"; readonly afterTurns?: number; readonly downFor?: Micros },
  ): void;
  /** Graceful shutdown: the node transfers leadership and exits, then restarts after `downFor`. */
  shutDown(node: NodeId, downFor: Micros): void;
  /** Starts a process that is down. */
  restart(node: NodeId): void;
  pause(node: NodeId): void;
  resume(node: NodeId): void;
  /** Blocks all traffic from any of `from` to any of `to` until `heal` is called. */
  cut(from: readonly NodeId[], to: readonly NodeId[]): Cut;
  /** Holds frames from `from` to `to` until `until`: all of them, or those of one lane. */
  clog(from: NodeId, to: NodeId, until: Micros, lane?: PeerLane): void;
  /** Multiplies the latency of the node's disk by `factor`. 1 restores it. */
  slowDisk(node: NodeId, factor: number): void;
  /** The node's disk completes no new operation for `span`. */
  stallDisk(node: NodeId, span: Micros): void;
  /** Fills the node's disk until `room` bytes are free. Infinity frees it. */
  fillDisk(node: NodeId, room: number): void;
  /**
   * Makes the node read-only or writable, as an operator would. If the node is down, this changes its
   * configuration.
   */
  readOnly(node: NodeId, on: boolean): void;
  isReadOnly(node: NodeId): boolean;
  isFull(node: NodeId): boolean;
  /** The node's wall clock jumps; its monotonic clock and its timers do not. */
  jumpClock(node: NodeId, by: Micros): void;
  /** Wipes the disk of a node that is down, if the budget allows it. @returns whether it did. */
  wipe(node: NodeId): boolean;
  /**
   * Remounts the disk that a stopped node had before its last wipe, if the budget allows it. Use it only if
   * the power failed before the wipe, so that the disk holds no unsynced data. @returns whether it did.
   */
  mountFormer(node: NodeId): boolean;
  /**
   * Starts a second process with a log node's id on another machine, if the budget allows it. Its disk is
   * empty or is the node's former disk. The nodes in `reachedBy` reach it when they dial the node. @returns
   * whether it did.
   */
  startSecond(node: NodeId, disk: "empty" | "former", reachedBy: readonly NodeId[]): boolean;
  /** Permanently stops one of the two processes. The other continues as the node. */
  endSecond(node: NodeId, who: "first" | "second"): void;
  /** Whether the budget for the machine's kind allows its disk to be corrupted or wiped now. */
  mayHarm(node: NodeId): boolean;
  /** Whether the node has started and, if it votes, reports that it is a member of all its groups. */
  isMember(node: NodeId): boolean;
  /**
   * Corrupts one group's log on the node's disk. In a recoverable run, it corrupts only data that later
   * batches prove was synced. `value` selects the position. On a machine without such a log, it flips a bit
   * in some file, whatever `kind` is.
   * @returns whether the budget allowed it and there was data to corrupt.
   */
  damage(node: NodeId, kind: CorruptionKind, value: number): boolean;
  /**
   * Like `damage`, but only reads are affected: the data stays intact and is readable again after `lasting`.
   */
  hide(node: NodeId, kind: CorruptionKind, value: number, lasting: Micros): boolean;
  /** Whether the node's disk holds a snapshot or a checkpoint. */
  hasSnapshot(node: NodeId): boolean;
  /**
   * Corrupts or deletes one group's snapshots and checkpoints: on the node, or on all other voters, which must
   * be down. `older` affects the node's snapshots before its latest intact one. `value` selects the files and
   * positions.
   * @returns whether there were any, and the group can recover without them.
   */
  corruptSnapshots(node: NodeId, where: "on-node" | "on-others" | "older", value: number): boolean;
  /** Who could get the address of this machine. Empty unless it is a running server. */
  addressTakers(node: NodeId): readonly AddressTaker[];
  /** For this long, new connections to the machine's address reach `taker`. They break afterwards. */
  reassignAddress(node: NodeId, taker: AddressTaker, lasting: Micros): void;
  /** The address of a log node. */
  addressOf(node: NodeId): Address;
  /**
   * Adds a member to a group or removes one, as an operator would. @param done receives the new members, or
   * undefined if the outcome is unknown.
   */
  changeMembers(
    group: GroupId,
    change: MembersChange,
    done: (members: readonly NodeId[] | undefined) => void,
  ): void;
  /** Asks the group's leader to transfer its leadership, as an operator would. */
  transferLeadership(group: GroupId, to: NodeId): void;
  /** An operation of the service that conflicts with work on these objects, if it has one. */
  competitor(objects: readonly string[]): Competitor | undefined;
  /** Connects more new clients to a group than the nodes retain sessions for. */
  sessionStorm(group: GroupId): void;
  /** Every client issues a burst of requests. */
  burst(what: Burst): void;
  /** The next operation of this kind on the node's disk fails with an I/O error. */
  failDisk(node: NodeId, work: DiskOperation): void;
  /** Makes all of the node's reads fail, or succeed again. */
  failReads(node: NodeId, fail: boolean): void;
  /** Clients make no new calls for this long. */
  pauseClients(lasting: Micros): void;
  /** The next sync of this file on the node fails. */
  failSyncOf(node: NodeId, path: string): void;
}

/**
 * The two connections between nodes: `bulk` carries entries; `control` carries votes, heartbeats,
 * acknowledgements and requests.
 */
export type PeerLane = "control" | "bulk";

/** A network partition, which lasts until `heal` is called. */
export interface Cut {
  heal(): void;
}

/** The kind of request that all clients send together, in numbers that overflow the nodes' queues. Abandoned appends are small, and are not retried. */
export type Burst = "reads" | "appends" | "abandoned-appends";

/** The trace's `detail` for a process that exited without being killed. */
export const gracefulStop = "stopped in good order";

/**
 * Which part of a log is corrupted:
 * - `body`, `record`: one bit of a record's content or header.
 * - `header`: one bit of a batch header.
 * - `headers`: the headers of consecutive batches, across a term change if there is one.
 * - `sector`: a whole sector.
 * - `idle`: unneeded bytes: a segment's header page, or zeros after the end of the log.
 * - `slot`: one of the two slots for term and vote, while both are equal.
 * - `tail`: the last batch, whether or not anything proves that it was synced. Used on a cleanly closed log,
 *   whose sync marker must prove it.
 */
export type CorruptionKind = "body" | "record" | "header" | "headers" | "sector" | "idle" | "slot" | "tail";
/** The kinds that may be injected at any time. */
export const corruptionKinds: readonly CorruptionKind[] = [
  "body",
  "record",
  "header",
  "headers",
  "sector",
  "idle",
  "slot",
];

/** Who answers at a machine's address: another machine of its kind, or a server of another cluster. */
export type AddressTaker = NodeId | "foreign";

/** Starts an operation, and calls `done` when it has succeeded or failed. */
export type Competitor = (done: () => void) => void;

/** The trace's fault names for the start of a duplicate process, and for the end of one of the two. */
export const duplicateProcessFaults = { begins: "second-process", ends: "one-process" } as const;
