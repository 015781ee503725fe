import type { Queue } from "./queues.ts";
import type { StateTables, Table } from "./state-tables.ts";

/** What an operator has done with a dead letter. */
export type Resolution = "replayed" | "discarded";
const resolutions = [undefined, "replayed", "discarded"] as const;

/** Stands for the origin of a message that was stored before format 5, or whose origin is not a topic. */
export const unknownOrigin = "";

/** Consecutive messages of a queue. */
interface Page {
  /** Begins with `unknownOrigin`. */
  readonly origins: readonly string[];
  /** A character for each message, which encodes its origin and its resolution. A missing one equals `blank`. */
  readonly marks: string;
}

const pageOffsets = 1_024;
/** With about a byte for each message. Beyond them, origins are not recorded. */
const pagesMax = 65_536;
const blank = "#";
const emptyPage: Page = { origins: [unknownOrigin], marks: "" };

type QueueName = Pick<Queue, "topic" | "id">;
export type OriginCounts = Map<string, number>;

const keyOf = ({ topic, id }: QueueName, offset: number): string =>
  `${topic}@${id}@${Math.floor(offset / pageOffsets)}`;
const codeAt = ({ marks }: Page, offset: number): number =>
  (marks.charCodeAt(offset % pageOffsets) || blank.charCodeAt(0)) - blank.charCodeAt(0);
const markOf = (code: number): string => String.fromCharCode(blank.charCodeAt(0) + code);

function countOne(page: Page, offset: number, counts: OriginCounts): void {
  const code = codeAt(page, offset);
  const origin = page.origins[code / resolutions.length];
  if (origin !== undefined) counts.set(origin, (counts.get(origin) ?? 0) + 1);
}

/**
 * The origins of the messages in the retry and dead-letter topics, and which dead letters have been replayed or
 * discarded. So a group's messages can be counted by topic without reading them. Empty before format 5.
 */
export class GroupMessages {
  /** A page is replaced, never changed. Each has a message that its queue retains. */
  private readonly pages: Table<Page>;
  private readonly pageCounts = new WeakMap<Page, OriginCounts>();

  constructor(tables: StateTables) {
    this.pages = tables.define("group-messages");
  }

  private pageAt(queue: QueueName, offset: number): Page {
    return this.pages.get(keyOf(queue, offset)) ?? emptyPage;
  }

  private put(queue: QueueName, offset: number, { origins, marks }: Page, code: number): void {
    const at = offset % pageOffsets;
    const changed = marks.slice(0, at).padEnd(at, blank) + markOf(code) + marks.slice(at + 1);
    this.pages.set(keyOf(queue, offset), { origins, marks: changed });
  }

  /** @param queue with its new message. */
  appended(queue: Queue, origin: string): void {
    const offset = queue.end - 1;
    const { origins: known, marks } = this.pageAt(queue, offset);
    if (marks === "" && this.pages.size >= pagesMax) return;
    const origins = known.includes(origin) ? known : [...known, origin];
    this.put(queue, offset, { origins, marks }, origins.indexOf(origin) * resolutions.length);
  }

  resolutionOf(queue: QueueName, offset: number): Resolution | undefined {
    return resolutions[codeAt(this.pageAt(queue, offset), offset) % resolutions.length];
  }

  resolve(queue: Queue, offset: number, resolution: Resolution): void {
    if (offset < queue.first) return;
    const page = this.pageAt(queue, offset);
    const code = codeAt(page, offset);
    this.put(queue, offset, page, code - (code % resolutions.length) + resolutions.indexOf(resolution));
  }

  /** Forgets the resolutions from an offset on, because the group has been reset to it. */
  revive(queue: Queue, from: number): void {
    for (let offset = Math.max(from, queue.first); offset < queue.end;) {
      const at = offset % pageOffsets;
      const page = this.pageAt(queue, offset);
      let marks = page.marks.slice(0, at);
      while (marks.length < page.marks.length) {
        const code = codeAt(page, marks.length);
        marks += markOf(code - (code % resolutions.length));
      }
      if (marks !== page.marks) this.pages.set(keyOf(queue, offset), { ...page, marks });
      offset += pageOffsets - at;
    }
  }

  /** Adds the unresolved messages from an offset to the end of a queue. */
  countFrom(queue: Queue, from: number, counts: OriginCounts): void {
    for (let offset = from; offset < queue.end;) {
      const page = this.pageAt(queue, offset);
      const end = Math.min(queue.end, offset - (offset % pageOffsets) + pageOffsets);
      if (end - offset < pageOffsets) for (let at = offset; at < end; at++) countOne(page, at, counts);
      else
        for (const [origin, count] of this.countsOf(page))
          counts.set(origin, (counts.get(origin) ?? 0) + count);
      offset = end;
    }
  }

  private countsOf(page: Page): OriginCounts {
    return this.pageCounts.getOrInsertComputed(page, () => {
      const counts: OriginCounts = new Map();
      for (let at = 0; at < pageOffsets; at++) countOne(page, at, counts);
      return counts;
    });
  }

  /** Adds the unresolved ones among some messages of a queue. */
  countEach(queue: Queue, messages: Iterable<{ readonly offset: number }>, counts: OriginCounts): void {
    let [number, page] = [-1, emptyPage];
    for (const { offset } of messages) {
      if (Math.floor(offset / pageOffsets) !== number)
        [number, page] = [Math.floor(offset / pageOffsets), this.pageAt(queue, offset)];
      countOne(page, offset, counts);
    }
  }

  /** Call before a queue loses its messages before an offset. */
  trim(queue: Queue, first: number): void {
    if (this.pages.size === 0) return;
    const end = first === queue.end ? first : first - (first % pageOffsets);
    for (let offset = queue.first - (queue.first % pageOffsets); offset < end; offset += pageOffsets)
      this.pages.delete(keyOf(queue, offset));
  }

  forgetTopic(topic: string): void {
    for (const key of this.pages.keys()) if (key.startsWith(`${topic}@`)) this.pages.delete(key);
  }
}
