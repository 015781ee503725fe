import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Standing, TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { NodeLimits } from "../../core/node/config.ts";
import type { History } from "./history.ts";

/** A violated property. `message` states the violation, and `explanation` gives the details. */
export interface Violation {
  /** The checker's name, as in `allCheckers`. */
  readonly checker: string;
  /** Something bad happened, or something good did not happen in time. */
  readonly kind: "safety" | "liveness";
  readonly message: string;
  readonly explanation: string;
  /** The objects of a service that broke, named as in its events. The report shows the events of these. */
  readonly about?: readonly string[];
}

/** Receives violations from checkers. The first one stops the run, and later ones are ignored. */
export interface Report {
  fail(violation: Violation): void;
}

/** What a checker must know about the cluster before the first event. */
export interface Topology {
  /** The log's nodes: all that are ever members of its groups. */
  readonly nodes: readonly NodeId[];
  /** The initial members. Default: all nodes. */
  readonly voters?: readonly NodeId[];
  /** The groups of the log, to which clients append. */
  readonly groups: readonly GroupId[];
  /** Groups that a service runs on other machines, and their voters. */
  readonly others?: ReadonlyMap<GroupId, readonly NodeId[]>;
  /** The learners of those groups that never vote. */
  readonly observers?: ReadonlyMap<GroupId, readonly NodeId[]>;
  /** The limits of those groups that do not have the simulator's small ones. */
  readonly limits?: ReadonlyMap<GroupId, NodeLimits>;
}

/** Every Raft group of a run. */
export function groupsOf({ groups, others }: Topology): readonly GroupId[] {
  return [...groups, ...(others?.keys() ?? [])];
}

/** One node's member of one group at the end of a run, read after the faults were healed and the load has stopped. */
export interface NodeAtEnd {
  readonly node: NodeId;
  readonly group: GroupId;
  /** Running, not paused and able to reach a quorum. False for a failed node that is not restarted. */
  readonly live: boolean;
  readonly standing: Standing;
  readonly commitIndex: number;
}

/** The end of a run, for whole-state scans. */
export interface EndOfRun {
  readonly nodes: readonly NodeAtEnd[];
  /** The client histories, one for each group with a workload. */
  readonly histories: readonly History[];
}

/**
 * One property, checked incrementally on the trace. Events arrive in the order in which they happened, with
 * `at` in virtual time. Whole-state scans wait for `atEnd`.
 */
export interface Checker {
  readonly name: string;
  /** The checker receives only events of these kinds, so the others cost it nothing. */
  readonly kinds: readonly TraceKind[];
  onEvent(event: TraceEvent, at: Micros): void;
  atEnd?(end: EndOfRun): void;
}

/** A violation's message and evidence. */
export interface Flaw {
  readonly message: string;
  readonly explanation: string;
}
