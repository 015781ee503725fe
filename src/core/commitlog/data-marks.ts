import type { ByteReader, ByteWriter } from "../base/bytes.ts";

/** No entry after `lastData`, up to and including `index`, has data. */
export interface DataMark {
  readonly index: number;
  readonly lastData: number;
}

export interface SavedDataMarks {
  readonly lastData: number;
  readonly marks: readonly DataMark[];
}

/** A log has about as many marks as snapshots. Dropping one only makes a reader fail that could have continued. */
const marksMax = 1_024;

/**
 * Where a log's data ends before each index to which its start may move. Internal entries lie between the two, and a
 * reader that has missed only those may continue.
 */
export class DataMarks {
  /** No applied entry after this index has data. */
  lastData: number;
  /** Ascending. The first is at or after the log's start. */
  private marks: readonly DataMark[];

  constructor({ lastData, marks }: SavedDataMarks = { lastData: -1, marks: [] }) {
    this.lastData = lastData;
    this.marks = marks;
  }

  get saved(): SavedDataMarks {
    return { lastData: this.lastData, marks: this.marks };
  }

  /** No entry after the result, up to an applied index, has data. */
  lastDataUpTo(index: number): number {
    return Math.min(index, (this.marks.find((mark) => mark.index >= index) ?? this).lastData);
  }

  /** The last applied entry is a snapshot marker. */
  mark(index: number): void {
    const { lastData } = this;
    const earlier = this.marks.filter((mark) => mark.lastData < lastData);
    this.marks = [...earlier.slice(0, marksMax - 1), { index, lastData }];
  }

  /** The log now starts after this index. */
  startAfter(index: number): void {
    const later = this.marks.filter((mark) => mark.index > index);
    this.marks = [{ index, lastData: this.lastDataUpTo(index) }, ...later];
  }
}

export function writeDataMarks(w: ByteWriter, { lastData, marks }: SavedDataMarks): void {
  w.index(lastData).u32(marks.length);
  for (const mark of marks) w.index(mark.index).index(mark.lastData);
}

export function readDataMarks(r: ByteReader): SavedDataMarks {
  const lastData = r.index();
  const marks: DataMark[] = [];
  for (let left = r.u32(); left > 0; left--) marks.push({ index: r.index(), lastData: r.index() });
  return { lastData, marks };
}
