import type { Task } from "../../base/task.ts";
import { compareRecords, type Layout, layouts } from "./layouts.ts";
import { type Cursor, firstNotBelow, type KeyRange, type Run, type Span, wholeTable } from "./run.ts";

const initialRecords = 64;

/** Sorted records that have not been written yet. */
export class MemoryRun implements Run {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  private readonly tables: readonly Float64Array[];

  constructor({ from, to }: Span, tables: readonly Float64Array[]) {
    this.from = from;
    this.to = to;
    this.tables = tables;
    this.bytes = tables.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  // biome-ignore lint/correctness/useYield: a run in memory never waits
  *seek({ number, width }: Layout, { isBelow }: KeyRange): Task<Cursor> {
    const records = this.tables[number] as Float64Array;
    const end = records.length;
    return { records, at: firstNotBelow(records, { from: 0, to: end, width }, isBelow), end };
  }
}

/** The newest records, in log order. There are few, so a query looks at all of them. */
export class RecordBuffer implements Run {
  readonly from: number;
  to: number;
  count = 0;
  readonly bytes = 0;
  private readonly tables = layouts.map(({ width }) => new Float64Array(initialRecords * width));
  private readonly ends = layouts.map(() => 0);

  constructor(from: number) {
    this.from = from;
    this.to = from - 1;
  }

  add({ number, width }: Layout, fields: readonly number[]): void {
    let records = this.tables[number] as Float64Array<ArrayBuffer>;
    const end = this.ends[number] as number;
    if (end === records.length) {
      records = new Float64Array(4 * end);
      records.set(this.tables[number] as Float64Array);
      this.tables[number] = records;
    }
    for (let field = 0; field < width; field++) records[end + field] = fields[field] as number;
    this.ends[number] = end + width;
    this.count += 1;
  }

  // biome-ignore lint/correctness/useYield: a run in memory never waits
  *seek(layout: Layout, range: KeyRange): Task<Cursor> {
    const records = this.sorted(layout, range);
    return { records, at: 0, end: records.length };
  }

  seal(): MemoryRun {
    return new MemoryRun(
      this,
      layouts.map((layout) => this.sorted(layout, wholeTable)),
    );
  }

  private sorted(layout: Layout, { isBelow, isAbove }: KeyRange): Float64Array {
    const { number, width } = layout;
    const records = this.tables[number] as Float64Array;
    const positions: number[] = [];
    for (let at = 0, end = this.ends[number] as number; at < end; at += width)
      if (!isBelow(records, at) && !isAbove(records, at)) positions.push(at);
    positions.sort((a, b) => compareRecords(layout, records, a, records, b));
    const sorted = new Float64Array(positions.length * width);
    let to = 0;
    for (const at of positions)
      for (let field = 0; field < width; field++) sorted[to++] = records[at + field] as number;
    return sorted;
  }
}
