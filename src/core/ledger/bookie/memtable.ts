import type { Entry } from "../../base/entry.ts";

/** The most recent entries of all ledgers, held as journal records until they are flushed to an entry log. */
export class Memtable {
  private readonly ledgers = new Map<bigint, Map<number, Entry>>();
  bytes = 0;

  get isEmpty(): boolean {
    return this.ledgers.size === 0;
  }

  /** An entry that recovery rewrites replaces the earlier copy. */
  add(ledgerId: bigint, entryId: number, record: Entry): void {
    let entries = this.ledgers.get(ledgerId);
    if (entries === undefined) {
      entries = new Map();
      this.ledgers.set(ledgerId, entries);
    }
    this.bytes += record.size - (entries.get(entryId)?.size ?? 0);
    entries.set(entryId, record);
  }

  get(ledgerId: bigint, entryId: number): Entry | undefined {
    return this.ledgers.get(ledgerId)?.get(entryId);
  }

  entryIds(ledgerId: bigint): Iterable<number> {
    return this.ledgers.get(ledgerId)?.keys() ?? [];
  }

  forget(ledgerId: bigint): void {
    for (const { size } of this.ledgers.get(ledgerId)?.values() ?? []) this.bytes -= size;
    this.ledgers.delete(ledgerId);
  }

  /** Sorted by ledger, then by entry id. */
  *sorted(): Iterable<{ readonly ledgerId: bigint; readonly entries: Iterable<[number, Entry]> }> {
    const ids = [...this.ledgers.keys()].sort((a, b) => (a < b ? -1 : 1));
    for (const ledgerId of ids) {
      const entries = this.ledgers.get(ledgerId) ?? new Map<number, Entry>();
      // Entries nearly always arrive in order, and sorting a full memtable would stall all requests.
      yield {
        ledgerId,
        entries: isAscending(entries.keys()) ? entries : [...entries].sort(([a], [b]) => a - b),
      };
    }
  }
}

function isAscending(ids: Iterable<number>): boolean {
  let previous = -1;
  for (const id of ids) {
    if (id < previous) return false;
    previous = id;
  }
  return true;
}
