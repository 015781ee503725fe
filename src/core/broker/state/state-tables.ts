import { assert } from "../../base/assert.ts";
import { LogError } from "../../base/errors.ts";
import { snapshotChunkBytesMax } from "../../commitlog/application.ts";
import { SnapshotMap } from "../../commitlog/snapshot-map.ts";

/**
 * Replicated values by name. Replace a value, or call `beforeEdit` first. The order of iteration differs
 * between brokers, so the outcome of an entry must not depend on it.
 */
export class Table<Value> extends SnapshotMap<Value> {
  *values(): IterableIterator<Value> {
    for (const [, value] of this.entries()) yield value;
  }

  [Symbol.iterator](): IterableIterator<[string, Value]> {
    return this.entries();
  }

  clear(): void {
    for (const key of this.keys()) this.delete(key);
  }
}

/** Converts a table's values to and from what JSON can hold. */
export interface Codec<Value, Saved> {
  save(value: Value): Saved;
  load(saved: Saved, key: string, note?: unknown): Value;
  /** An optional fourth element of the value's row, which releases up to 0.5 skip. */
  noteOf?(value: Value): unknown;
}

const unchanged: Codec<unknown, unknown> = { save: (value) => value, load: (saved) => saved };
/** Characters per step of a snapshot, which takes about a millisecond. */
const stepLength = 64 * 1_024;

/**
 * The tables of a broker group's state. A snapshot is lines of JSON: a head, and then `[table, key, value]`
 * for each row. It is written in small steps, while entries are applied in between.
 */
export class StateTables {
  private readonly tables = new Map<string, { table: Table<unknown>; codec: Codec<unknown, unknown> }>();

  /** @param name is stored in snapshots. */
  define<Value, Saved = Value>(name: string, codec?: Codec<Value, Saved>): Table<Value> {
    assert(!this.tables.has(name), "a table is defined once");
    const table = new Table<Value>();
    this.tables.set(name, { table, codec: codec ?? unchanged });
    return table;
  }

  clear(): void {
    for (const { table } of this.tables.values()) table.clear();
  }

  snapshot(head: object): Iterator<Uint8Array> {
    const parts = [...this.tables].map(([name, { table, codec }]) => ({
      name,
      codec,
      rows: table.snapshot(),
    }));
    function* steps(text: string): Generator<string> {
      let lines = text;
      for (const { name, codec, rows } of parts)
        for (const [key, value] of rows) {
          const [saved, note] = [codec.save(value), codec.noteOf?.(value)];
          lines += `${JSON.stringify(note === undefined ? [name, key, saved] : [name, key, saved, note])}\n`;
          if (lines.length < stepLength) continue;
          yield lines;
          lines = "";
        }
      yield lines;
    }
    const chunks = chunksOf(steps(`${JSON.stringify(head)}\n`));
    return {
      next: () => chunks.next(),
      return: () => {
        for (const { rows } of parts) rows.return?.();
        return chunks.return(undefined);
      },
    };
  }

  /** Fills the tables, which must be empty. @returns the head. */
  restore<Head>(chunks: Iterable<Uint8Array>): Head {
    const decoder = new TextDecoder();
    let head: Head | undefined;
    let rest = "";
    for (const chunk of chunks) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines)
        if (head === undefined) head = JSON.parse(line) as Head;
        else this.load(JSON.parse(line));
    }
    assert(head !== undefined && rest === "", "a snapshot consists of whole lines");
    return head;
  }

  private load([name, key, saved, note]: readonly [string, string, unknown, unknown?]): void {
    const known = this.tables.get(name);
    if (known === undefined)
      throw new LogError(
        "wrong-version",
        `a snapshot has the table ${name}, which this version does not know`,
      );
    known.table.set(key, known.codec.load(saved, key, note));
  }
}

/** Encodes texts in UTF-8, in chunks that a snapshot can hold. */
export function* chunksOf(texts: Iterable<string>): Generator<Uint8Array, undefined> {
  const encoder = new TextEncoder();
  for (const text of texts) {
    const bytes = encoder.encode(text);
    for (let at = 0; at < bytes.length; at += snapshotChunkBytesMax)
      yield bytes.subarray(at, at + snapshotChunkBytesMax);
  }
}
