import { pageSize } from "../../../base/page-size.ts";
import type { Task } from "../../../base/task.ts";
import type { LedgerStore } from "../../metadata/ledger-store.ts";
import { type RestoreReport, reportedIdsMax } from "../../metadata/restore.ts";
import type { EntryStore } from "../store/entry-store.ts";
import type { Watermark } from "./watermark.ts";

/** Fences per sync of the journal. */
const fenceBatchMax = 1_000;

/** How a bookie's ledgers compare with restored metadata. */
export interface Survey {
  /** The metadata does not know them: they were created after the backup, or deleted and not yet collected. */
  readonly orphans: ReadonlySet<bigint>;
  /** The metadata describes a newer ledger than the one whose entries the bookie may hold. */
  readonly reused: ReadonlySet<bigint>;
}

/** @param check throws to abort. */
export function* survey(
  { store, ledgers }: { readonly store: EntryStore; readonly ledgers: LedgerStore },
  mark: Watermark | undefined,
  check: () => void,
): Task<Survey> {
  const orphans = new Set<bigint>();
  const reused = new Set<bigint>();
  for (const id of [...store.ledgers.keys()]) {
    const stat = yield* ledgers.stat(id);
    check();
    if (stat === undefined) orphans.add(id);
    // Ids are issued in order. This one was issued before the watermark, yet its znode is newer.
    else if (mark !== undefined && id <= mark.highestLedgerId && stat.createdAt > mark.writtenAt)
      reused.add(id);
  }
  return { orphans, reused };
}

export function reportOf({ orphans, reused }: Survey, token: string, highestLedgerId: bigint): RestoreReport {
  const some = (ids: ReadonlySet<bigint>): bigint[] => [...ids].slice(0, reportedIdsMax);
  return { token, highestLedgerId, orphanCount: orphans.size, orphans: some(orphans), reused: some(reused) };
}

/** Returns once the fences are durable. */
export function* fenceAll(store: EntryStore, ids: readonly bigint[]): Task<void> {
  const { journal } = store;
  for (let at = 0; at < ids.length; at += pageSize(fenceBatchMax)) {
    for (const id of ids.slice(at, at + pageSize(fenceBatchMax))) {
      const ledger = store.ledgers.get(id);
      if (ledger?.fenced === false) store.fence(ledger);
    }
    yield* journal.allDurable();
  }
}
