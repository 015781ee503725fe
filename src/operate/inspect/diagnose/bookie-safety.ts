import { arrangeEnsemble, hasAckQuorums } from "../../../core/ledger/client/placement.ts";
import { type Quorums, writeSet } from "../../../core/ledger/client/schedule.ts";
import type { Bookie, BookieCluster, Placement, Server } from "../snapshot.ts";
import { isWritable, underReplicated, unfitBookie } from "./condition.ts";
import { called, counted } from "./wording.ts";

/** Whether a write proxy can form an ensemble. It may include absent bookies, but never lowers its quorums. */
export function canStartSegments(quorums: Quorums, writable: number, enrolled: number): boolean {
  const { ensembleSize } = quorums;
  if (writable >= ensembleSize) return true;
  if (enrolled < ensembleSize) return false;
  const ids = Array.from({ length: ensembleSize }, (_, at) => String(at));
  return arrangeEnsemble(quorums, ids.slice(0, writable), ids.slice(writable)) !== undefined;
}

/** How many bookies an ensemble may include, whether they are writable or absent. */
export const segmentCandidates = (bookies: readonly Bookie[]): number =>
  bookies.filter(({ registration, isDecommissioning }) => registration !== "read-only" && !isDecommissioning)
    .length;

/**
 * Why these bookies must not stop; empty if they may.
 * @param proxies the write proxies that use the cluster.
 */
export function* bookieObstacles(
  { root, servers, placements }: BookieCluster,
  stopping: ReadonlySet<Server>,
  proxies: readonly Server[],
): Iterable<string> {
  const isGone = (bookie: Bookie): boolean =>
    bookie.registration === "absent" && bookie.failure?.kind === "down";
  const leaving = servers.filter((bookie) => stopping.has(bookie) && !isGone(bookie));
  if (leaving.length === 0) return;
  const others = servers.filter((bookie) => !stopping.has(bookie));
  for (const bookie of leaving.filter(({ isDecommissioning }) => isDecommissioning))
    yield `${called(bookie)} is being decommissioned, and its entries are still being copied.`;
  const lacking = underReplicated(servers);
  if (lacking === undefined)
    return yield `It is not known yet whether all ledgers of ${root} have their copies.`;
  if (lacking > 0)
    return yield `${counted(lacking, "ledger")} of ${root} ${lacking === 1 ? "is" : "are"} under-replicated.`;
  // The audit does not notice a bookie that has failed but is still registered.
  const failing = others.filter((bookie) => !isGone(bookie) && unfitBookie(bookie) !== undefined);
  for (const bookie of failing) yield `${called(bookie)} ${unfitBookie(bookie)}.`;
  if (failing.length > 0) return;
  const writable = new Set(others.filter(isWritable).map(({ name }) => name));
  if (writable.size === 0) return yield `No other bookie of ${root} is writable.`;
  const candidates = segmentCandidates(servers);
  for (const { report } of proxies) {
    const { quorums, unreachable = [] } = report ?? {};
    const usable = [...writable].filter((name) => !unreachable.includes(name)).length;
    if (quorums === undefined) yield "The quorums of a write proxy are not known.";
    else if (!canStartSegments(quorums, usable, candidates))
      yield `Streams need ${quorums.ackQuorumSize} of ${quorums.ensembleSize} bookies for each record, and ${usable} would be writable.`;
  }
  if (typeof placements !== "object")
    return yield `The ledgers of ${root} could not be read${placements === undefined ? "" : `: ${placements}`}.`;
  const readable = new Set(
    others.filter((bookie) => unfitBookie(bookie) === undefined).map(({ name }) => name),
  );
  const affected = placements.filter(({ bookies }) => leaving.some(({ name }) => bookies.includes(name)));
  for (const why of affected.map((placement) => placementObstacle(placement, readable, writable)))
    if (why !== undefined) return yield why;
}

function placementObstacle(
  placement: Placement,
  readable: ReadonlySet<string>,
  writable: ReadonlySet<string>,
): string | undefined {
  const { bookies, state, ledgerId, writeQuorumSize, ackQuorumSize } = placement;
  // An acknowledged entry is certain to be on an ack quorum of its write set, and after an audit on all of it.
  const copies = state === "audited" ? writeQuorumSize : ackQuorumSize;
  const lost = Math.max(
    ...bookies.map(
      (_, first) => writeSet(placement, first).filter((at) => !readable.has(bookies[at] ?? "")).length,
    ),
  );
  if (lost >= writeQuorumSize) return `Entries of ledger ${ledgerId} have no copy on another bookie.`;
  if (lost >= copies)
    return `Recent entries of ledger ${ledgerId} may have no copy on another bookie: its ack quorum is ${ackQuorumSize}.`;
  const usable = bookies.map((bookie) => writable.has(bookie));
  if (state !== "open" || hasAckQuorums(placement, usable)) return undefined;
  const spares = [...writable].filter((bookie) => !bookies.includes(bookie)).length;
  if (spares >= usable.filter((is) => !is).length) return undefined;
  return `The open ledger ${ledgerId} would lose its ack quorum of ${ackQuorumSize}, and there is no spare bookie.`;
}
