import type { Entry } from "../../../base/entry.ts";

/** Where a journal record is in memory, and its index in the journal. */
export type StoredRecord = Pick<Entry, "index" | "size" | "block" | "offset">;

/** The most recent entries of all ledgers, held as journal records until they are flushed to an entry log. */
export class Memtable {
  private readonly ledgers = new Map<bigint, LedgerRecords>();
  bytes = 0;

  get isEmpty(): boolean {
    return this.ledgers.size === 0;
  }

  /** An entry that recovery rewrites replaces the earlier copy. */
  add(ledgerId: bigint, entryId: number, record: StoredRecord): void {
    const records = this.ledgers.getOrInsertComputed(ledgerId, () => new LedgerRecords());
    this.bytes -= records.bytes;
    records.set(entryId, record);
    this.bytes += records.bytes;
  }

  get(ledgerId: bigint, entryId: number): StoredRecord | undefined {
    return this.ledgers.get(ledgerId)?.get(entryId);
  }

  entryIds(ledgerId: bigint): Iterable<number> {
    return this.ledgers.get(ledgerId)?.ids ?? [];
  }

  forget(ledgerId: bigint): void {
    this.bytes -= this.ledgers.get(ledgerId)?.bytes ?? 0;
    this.ledgers.delete(ledgerId);
  }

  /** Sorted by ledger, then by entry id. */
  *sorted(): Iterable<{ readonly ledgerId: bigint; readonly entries: Iterable<[number, StoredRecord]> }> {
    for (const [ledgerId, records] of [...this.ledgers].sort(([a], [b]) => (a < b ? -1 : 1)))
      yield { ledgerId, entries: records.sorted() };
  }
}

/** One ledger's records, in columns. With an object per entry, garbage collections of a full memtable stalled requests. */
class LedgerRecords {
  bytes = 0;
  /** In the order of arrival, which is nearly always ascending. */
  readonly ids: number[] = [];
  private readonly indexes: number[] = [];
  private readonly sizes: number[] = [];
  private readonly blocks: Uint8Array[] = [];
  private readonly offsets: number[] = [];
  /** The row of each id. Undefined while the ids are ascending, so that a binary search finds them. */
  private rows: Map<number, number> | undefined;

  set(entryId: number, { index, size, block, offset }: StoredRecord): void {
    const { ids } = this;
    const row = this.rowOf(entryId) ?? ids.length;
    if (row < ids.length) this.bytes -= this.sizes[row] as number;
    else if (row > 0 && entryId < (ids[row - 1] as number))
      this.rows ??= new Map(ids.map((id, at) => [id, at]));
    this.rows?.set(entryId, row);
    ids[row] = entryId;
    this.indexes[row] = index;
    this.sizes[row] = size;
    this.blocks[row] = block;
    this.offsets[row] = offset;
    this.bytes += size;
  }

  get(entryId: number): StoredRecord | undefined {
    const row = this.rowOf(entryId);
    return row === undefined ? undefined : this.recordAt(row);
  }

  *sorted(): Iterable<[number, StoredRecord]> {
    const { ids } = this;
    const order =
      this.rows && [...this.rows.values()].sort((a, b) => (ids[a] as number) - (ids[b] as number));
    for (let at = 0; at < ids.length; at++) {
      const row = order?.[at] ?? at;
      yield [ids[row] as number, this.recordAt(row)];
    }
  }

  private rowOf(entryId: number): number | undefined {
    const { ids, rows } = this;
    if (rows !== undefined) return rows.get(entryId);
    let low = 0;
    let high = ids.length - 1;
    if (high < 0 || entryId > (ids[high] as number)) return undefined;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((ids[middle] as number) < entryId) low = middle + 1;
      else high = middle;
    }
    return ids[low] === entryId ? low : undefined;
  }

  private recordAt(row: number): StoredRecord {
    return {
      index: this.indexes[row] as number,
      size: this.sizes[row] as number,
      block: this.blocks[row] as Uint8Array,
      offset: this.offsets[row] as number,
    };
  }
}
