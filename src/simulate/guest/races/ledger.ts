import type { Micros } from "../../../core/base/units.ts";
import type { Exclusion } from "./effects.ts";
import type { Findings } from "./findings.ts";
import type { Gaps } from "./gaps.ts";

/** What the examination of one pair has come to. */
export type Verdict =
  | { readonly type: "tried" | "skipped" }
  /** State outside the databases, or the passing of time, changes what the requests do. */
  | { readonly type: "unrepeatable"; readonly reason: string };

/** What all examinations share. */
export interface Ledger {
  readonly findings: Findings;
  readonly gaps: Gaps;
  readonly isExcluded: Exclusion;
  readonly masked: Set<string>;
  /** By the route that was sent last before it: how the service has first exited in a serial run. */
  readonly serialExits: Map<string, string>;
  /** The routes that have succeeded in any run. */
  readonly succeeded: Set<string>;
  /** The routes that have been searched for shared variables, with one user and with two. */
  readonly memorySearched: Set<string>;
  /** By the shape of a poll, how long a job that it has taken stays with a dead worker. Null if it never returns. */
  readonly leases: Map<string, Micros | null>;
  trials: number;
  /** Takes the tables that a run has filled like a cache. Those that the script has never set count as caches from now on. */
  noteCaches(tables: readonly string[]): void;
}
