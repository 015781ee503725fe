import { type Micros, millisecond } from "../../base/units.ts";

/** A writer compares its bookies this many times per add timeout. */
export const reviewsPerTimeout = 4;
/** A bookie that limits its writer is far slower than the others if its latency is this many times theirs. */
const limitingFactor = 8;
/** A smaller difference is not worth an ensemble change. */
const limitingLagMin: Micros = 100 * millisecond;

/** The oldest entry that one bookie has yet to acknowledge, although another has. */
export interface Lag {
  /** For how long the other has had the entry. */
  readonly behind: Micros;
  /** How long the other took. */
  readonly fastest: Micros;
  /** The entry has an ack quorum without this bookie. */
  readonly hasQuorum: boolean;
  /** More of the writer's entries wait for room on the connection to this bookie. */
  readonly hasBacklog: boolean;
}

/**
 * Judges a bookie by the rest of its ensemble. An absolute latency shows nothing: all are slow if the writer's own link
 * is, and a replacement would only add load.
 * - `lagging`: the writer continues without it, and would retain ever more entries for it. It counts as failed.
 * - `limiting`: the writer needs it, and is held up by it. It is replaced if that lasts and a spare is available.
 */
export function paceOf(lag: Lag | undefined, addTimeout: Micros): "normal" | "lagging" | "limiting" {
  if (lag === undefined) return "normal";
  const { behind, fastest, hasQuorum, hasBacklog } = lag;
  if (behind >= Math.max(addTimeout, fastest)) return hasQuorum ? "lagging" : "limiting";
  const isLimiting = !hasQuorum && hasBacklog && behind >= Math.max(limitingLagMin, limitingFactor * fastest);
  return isLimiting ? "limiting" : "normal";
}
