import { required } from "./assert.ts";
import { kibibyte } from "./units.ts";

/** What a source may send per turn. A larger item saves up over several turns, so small ones pass it. */
const quantumBytes = 8 * kibibyte;
/** The share of all bytes that idle sources may send ahead of their turn. */
const expressShare = 1 / 8;
/** Further items join a source's early turn only up to this backlog, so that one pipeline cannot take that whole share. */
const expressBacklogBytesMax = quantumBytes / 4;

interface Slot<Item> {
  readonly item: Item;
  next: Slot<Item> | undefined;
}

interface Lane<Source, Item> {
  readonly source: Source;
  first: Slot<Item> | undefined;
  last: Slot<Item> | undefined;
  bytes: number;
  /** What the lane may still send in its turn. */
  credit: number;
  /** Its turn is ahead of the round, and `expressCredit` has paid for all of its items. Once false, it stays so. */
  isExpress: boolean;
  next: Lane<Source, Item> | undefined;
}

/**
 * Keeps the items of each source in order, and lets the sources take turns by bytes (deficit round robin). The small items
 * of a source that was idle go first, because a round of many sources is long.
 */
export class FairQueue<Source, Item extends { readonly bytes: number }> {
  /** The number of items, and the sum of their bytes. */
  size = 0;
  bytes = 0;
  /** The lanes that have items. */
  private readonly lanes = new Map<Source, Lane<Source, Item>>();
  /** The order of turns. It has every lane of `lanes`, and emptied ones until their turn comes. */
  private first: Lane<Source, Item> | undefined;
  private last: Lane<Source, Item> | undefined;
  /** What may still go ahead of its turn, from 0 to a quantum. Only departures add to it, so no lane starves. */
  private expressCredit = quantumBytes;

  push(source: Source, item: Item): void {
    let lane = this.lanes.get(source);
    if (lane === undefined) {
      const isExpress = this.lanes.size > 0 && item.bytes <= this.expressCredit;
      const credit = isExpress ? 0 : quantumBytes;
      lane = { source, first: undefined, last: undefined, bytes: 0, credit, isExpress, next: undefined };
      if (isExpress) this.scheduleFirst(lane);
      else this.schedule(lane);
      this.lanes.set(source, lane);
    } else lane.isExpress &&= item.bytes <= Math.min(this.expressCredit, expressBacklogBytesMax - lane.bytes);
    if (lane.isExpress) {
      this.expressCredit -= item.bytes;
      lane.credit += item.bytes;
    }
    const slot = { item, next: undefined };
    if (lane.last === undefined) lane.first = slot;
    else lane.last.next = slot;
    lane.last = slot;
    lane.bytes += item.bytes;
    this.bytes += item.bytes;
    this.size += 1;
  }

  /** Removes the oldest item of the source whose turn it is. */
  shift(): Item | undefined {
    for (let lane = this.first; lane !== undefined; lane = this.first) {
      if (lane.first !== undefined && (lane.credit >= lane.first.item.bytes || this.lanes.size === 1))
        return this.take(lane);
      this.first = lane.next;
      if (this.first === undefined) this.last = undefined;
      if (lane.first === undefined) continue;
      lane.isExpress = false;
      lane.credit += quantumBytes;
      this.schedule(lane);
    }
    return undefined;
  }

  /** Removes all items of a source. @returns them in order. */
  remove(source: Source): Item[] {
    const lane = this.lanes.get(source);
    const items: Item[] = [];
    while (lane?.first !== undefined) items.push(this.take(lane));
    return items;
  }

  /** The number of sources that have items. */
  get sourceCount(): number {
    return this.lanes.size;
  }

  bytesOf(source: Source): number {
    return this.lanes.get(source)?.bytes ?? 0;
  }

  /** At most how many bytes leave the queue before an item that the source adds now, apart from one round of turns. */
  bytesAheadOf(source: Source): number {
    return Math.min(this.bytes, this.bytesOf(source) * this.lanes.size);
  }

  private take(lane: Lane<Source, Item>): Item {
    const { item, next } = required(lane.first, "only a lane with items is served");
    lane.first = next;
    lane.bytes -= item.bytes;
    lane.credit = this.lanes.size === 1 ? 0 : lane.credit - item.bytes;
    this.bytes -= item.bytes;
    this.size -= 1;
    this.expressCredit = Math.min(quantumBytes, this.expressCredit + expressShare * item.bytes);
    if (next === undefined) this.lanes.delete(lane.source);
    return item;
  }

  /** Gives the lane the next turn. The order must have another lane. */
  private scheduleFirst(lane: Lane<Source, Item>): void {
    lane.next = this.first;
    this.first = lane;
  }

  private schedule(lane: Lane<Source, Item>): void {
    lane.next = undefined;
    if (this.last === undefined) this.first = lane;
    else this.last.next = lane;
    this.last = lane;
  }
}
