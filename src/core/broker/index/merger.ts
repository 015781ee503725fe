import type { Task } from "../../base/task.ts";
import { compareRecords, type Layout } from "./layouts.ts";
import type { Cursor } from "./run.ts";

/** Reads several cursors as one, in key order. */
export class Merger {
  private readonly layout: Layout;
  /** A min-heap by each cursor's next record. */
  private readonly heap: Cursor[] = [];

  private constructor(layout: Layout) {
    this.layout = layout;
  }

  static *of(layout: Layout, cursors: readonly Cursor[]): Task<Merger> {
    const merger = new Merger(layout);
    for (const cursor of cursors) if (yield* hasRecord(cursor)) merger.heap.push(cursor);
    merger.heap.sort((a, b) => compareRecords(layout, a.records, a.at, b.records, b.at));
    return merger;
  }

  /** The cursor at the next record; undefined at the end. */
  get top(): Cursor | undefined {
    return this.heap[0];
  }

  /** Passes the next record. @returns false if `refill` must follow. */
  step(): boolean {
    const top = this.heap[0] as Cursor;
    top.at += this.layout.width;
    if (top.at === top.end) return false;
    this.sink(top);
    return true;
  }

  *refill(): Task<void> {
    const { heap } = this;
    const top = heap[0] as Cursor;
    const next = (yield* hasRecord(top)) ? top : (heap.pop() as Cursor);
    if (heap.length > 0) this.sink(next);
  }

  /** Replaces the top of the heap. */
  private sink(cursor: Cursor): void {
    const { heap } = this;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      const right = heap[child + 1];
      if (right !== undefined && this.isBefore(right, heap[child] as Cursor)) child += 1;
      if (!this.isBefore(heap[child] as Cursor, cursor)) break;
      heap[at] = heap[child] as Cursor;
      at = child;
    }
    heap[at] = cursor;
  }

  private isBefore(a: Cursor, b: Cursor): boolean {
    return compareRecords(this.layout, a.records, a.at, b.records, b.at) < 0;
  }
}

function* hasRecord(cursor: Cursor): Task<boolean> {
  return cursor.at < cursor.end || (cursor.more !== undefined && (yield* cursor.more()));
}
