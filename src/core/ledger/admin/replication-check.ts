import type { Task } from "../../base/task.ts";
import type { ClientContext } from "../client/context.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";
import { type RepairPlan, repairLedger } from "../repair/ledger-repair.ts";
import { Listings } from "../repair/listings.ts";
import { type RepairResult, RepairRound } from "../repair/repair-round.ts";
import { apacheBookies } from "./cookies.ts";

export interface UnderReplicatedLedger {
  readonly ledgerId: bigint;
  /** The bookies that lack entries or are not registered. */
  readonly bookies: readonly BookieId[];
  readonly reason: string;
}

/**
 * Compares every ledger with what its bookies store, and changes nothing. It relies on no auditor.
 * @param progress is called after each ledger.
 */
export function* findUnderReplicated(
  context: ClientContext,
  progress: (checked: number, listed: number) => void,
): Task<readonly UnderReplicatedLedger[]> {
  const { clock, store } = context;
  const { writable, readOnly } = yield* bookieIds(store.port, store.root);
  const registered = new Set([...writable, ...readOnly]);
  const apache = yield* apacheBookies(store);
  const plan: RepairPlan = {
    isLost: () => false,
    isAbsent: (bookie) => !registered.has(bookie),
    hasNewerDisk: () => false,
    verifiedUpTo: () => -1,
    whyReadOnly: "",
    open: undefined,
    listings: new Listings(context, (bookie) => apache.has(bookie)),
  };
  const all: bigint[] = [];
  // biome-ignore lint/correctness/useYield: the listing takes a task
  yield* store.list(function* (ids) {
    for (const ledgerId of ids) all.push(ledgerId);
  });
  const lacking = new Map<bigint, readonly BookieId[]>();
  let checked = 0;
  const round = new RepairRound(clock, function* (ledgerId): Task<RepairResult> {
    progress(++checked, all.length);
    const outcome = yield* repairLedger(context, plan, ledgerId);
    if (outcome.problem !== undefined) lacking.set(ledgerId, outcome.lacking);
    return outcome;
  });
  yield* round.repairAll(all);
  return all.flatMap((ledgerId) => {
    const reason = round.underReplicated.get(ledgerId);
    return reason === undefined ? [] : [{ ledgerId, bookies: lacking.get(ledgerId) ?? [], reason }];
  });
}
