import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { type CopiedRange, rangeFrom } from "../state/copied-ranges.ts";
import { isAtMost, isWaiting, type ScheduleKey, scheduleFloor } from "../state/delayed-messages.ts";
import { type Queue, queueKey } from "../state/queues.ts";
import {
  copyFields,
  copyKeyOf,
  copyTable,
  keyFields,
  keyHashOf,
  keyTable,
  queueFields,
  queueTable,
  scheduleFields,
  scheduleTable,
  topicIdOf,
  unknownKeyOf,
} from "./layouts.ts";
import { Merger } from "./merger.ts";
import { ReadHints } from "./read-hints.ts";
import { type Cursor, type KeyRange, type RecordTest, type Run, type Span, scanRun } from "./run.ts";
import type { QueueEntry, Scheduled } from "./run-builder.ts";
import { RunRetired } from "./run-file.ts";

export interface Located extends QueueEntry {
  readonly offset: number;
  /** The commit log offset of an entry from which to read the message: its own, or that of a copy. */
  readonly location: number;
}

export interface KeyQuery {
  readonly topic: string;
  readonly key: string;
  /** The store times to look at. */
  readonly times: Span;
  /** Only messages before this commit log offset. */
  readonly before: number;
  readonly countMax: number;
}

type KeyLimits = Omit<KeyQuery, "topic" | "key">;

export interface ScheduleSpan extends Span {
  readonly retainedFrom: number;
  /** Where to continue an earlier query. */
  readonly start?: ScheduleKey | undefined;
}

/** A run is replaced at most once per merge, which takes far longer than a query. */
const attemptsMax = 5;

const incomplete = (): LogError =>
  new LogError(
    "unavailable",
    "this part of the message index is being rebuilt from the log; try again later",
  );

/** Whether a query failed because the index has a gap. Any other exception is a bug. */
export const isIncomplete = (error: unknown): error is LogError =>
  error instanceof LogError && error.code === "unavailable";

/** The messages of a queue from one to another. */
type QueuePart = Pick<Queue, "oldest" | "newest">;

const locatedAt = (records: Float64Array, at: number): Located => ({
  commitLogOffset: records[at + queueFields.commitLogOffset] as number,
  storedAt: records[at + queueFields.storedAt] as number,
  tag: records[at + queueFields.tag] as number,
  order: records[at + queueFields.order] as number,
  offset: records[at + queueFields.offset] as number,
  location: records[at + queueFields.commitLogOffset] as number,
});

const copyAt = (records: Float64Array, at: number): Located => ({
  commitLogOffset: records[at + copyFields.commitLogOffset] as number,
  storedAt: records[at + copyFields.storedAt] as number,
  tag: records[at + copyFields.tag] as number,
  order: records[at + copyFields.order] as number,
  offset: records[at + copyFields.offset] as number,
  location: records[at + copyFields.location] as number,
});

/** The entries of a queue from the first whose field has at least a value. Each field that is used ascends. */
function rangeOf({ topicId, id, oldest, newest, first }: Queue, field: number, value: number): KeyRange {
  const [topic, queue] = [topicId[0], topicId[1] + id];
  const side = (records: Float64Array, at: number): number =>
    (records[at + queueFields.topic] as number) - topic ||
    (records[at + queueFields.queue] as number) - queue ||
    // A topic that was deleted and created again has records on either side.
    Math.max(0, (records[at + queueFields.commitLogOffset] as number) - newest.commitLogOffset) ||
    Math.min(
      0,
      (records[at + queueFields.commitLogOffset] as number) - oldest.commitLogOffset,
      (records[at + queueFields.offset] as number) - first,
      (records[at + field] as number) - value,
    );
  return { isBelow: (records, at) => side(records, at) < 0, isAbove: (records, at) => side(records, at) > 0 };
}

/**
 * Queries of a broker's index. A query completes at once if its pages are in memory. It never takes missing
 * records for absent messages: it throws an error for which `isIncomplete` holds.
 */
export class MessageIndex {
  /** Queries that wait for the disk, and queries that have failed. */
  running = 0;
  failures = 0;
  private readonly state: BrokerState;
  private readonly hints = new ReadHints();

  constructor(state: BrokerState) {
    this.state = state;
  }

  private *query<T>(attempt: () => Task<T>): Task<T> {
    this.running += 1;
    try {
      for (let attempts = 1; ; attempts++)
        try {
          return yield* attempt();
        } catch (error) {
          if (!(error instanceof RunRetired)) throw error;
          if (attempts === attemptsMax) throw incomplete();
        }
    } catch (error) {
      this.failures += 1;
      throw error;
    } finally {
      this.running -= 1;
    }
  }

  /** Visits a queue's records in the runs from a commit log offset on. */
  private *scanQueue(queue: Queue, from: number, range: KeyRange, visit: RecordTest): Task<void> {
    for (const run of this.state.index.runs) {
      if (run.from > queue.newest.commitLogOffset) return;
      if (run.to >= from && !(yield* scanRun(run, queueTable, range, visit))) return;
    }
  }

  /** Consecutive entries of a queue from a retained offset: at least one, and at most `countMax`. */
  entries(queue: Queue, offset: number, countMax: number): Task<readonly Located[]> {
    return this.query(() => this.readPart(queue, offset, Math.min(queue.end, offset + countMax)));
  }

  /** Reads up to the next change between messages that have been carried forward and those that have not. */
  private readPart(queue: Queue, from: number, end: number): Task<readonly Located[]> {
    const range = rangeFrom(queue.copies, from);
    return range !== undefined && range.first <= from
      ? this.readCopies(queue, range, from, Math.min(end, range.end))
      : this.readEntries(queue, from, Math.min(end, range?.first ?? end));
  }

  private *readCopies(
    queue: Queue,
    copied: CopiedRange,
    from: number,
    end: number,
  ): Task<readonly Located[]> {
    const found: Located[] = [];
    const side = (records: Float64Array, at: number, offset: number): number =>
      (records[at + copyFields.topic] as number) - queue.topicId[0] ||
      (records[at + copyFields.queue] as number) - (queue.topicId[1] + queue.id) ||
      (records[at + copyFields.offset] as number) - offset;
    const range: KeyRange = {
      isBelow: (records, at) => side(records, at, from) < 0,
      isAbove: (records, at) => side(records, at, end) >= 0,
    };
    const visit: RecordTest = (records, at) => {
      const copy = copyAt(records, at);
      // The table also has earlier copies, and those of a later topic of the same name.
      const isOwn = copy.location >= copied.at && copy.commitLogOffset <= queue.newest.commitLogOffset;
      if (isOwn && copy.offset === from + found.length) found.push(copy);
      return from + found.length < end;
    };
    for (const run of this.state.index.runs)
      if (run.to >= copied.at && !(yield* scanRun(run, copyTable, range, visit))) break;
    if (found.length === 0) throw incomplete();
    return found;
  }

  private *readEntries(queue: Queue, from: number, end: number): Task<readonly Located[]> {
    const found: Located[] = [];
    const memory = this.state.formerQueues?.queues.get(queueKey(queue.topic, queue.id));
    for (let offset = from; offset < end; offset++) {
      const entry = memory?.at(offset);
      if (entry === undefined) break;
      found.push(Object.assign(entry, { offset, location: entry.commitLogOffset }));
    }
    if (found.length > 0) return found;
    const range = rangeOf(queue, queueFields.offset, from);
    yield* this.scanQueue(queue, this.hints.lowerBound(queue, from), range, (records, at) => {
      // Offsets are consecutive, so a gap in the index shows here.
      if (records[at + queueFields.offset] !== from + found.length) return false;
      return from + found.push(locatedAt(records, at)) < end;
    });
    const [first] = found;
    if (first === undefined) throw incomplete();
    this.hints.note(queue, first);
    return found;
  }

  /**
   * A queue's first message with at least this store time or commit log offset; undefined if there is none. Store
   * times must ascend in the part that is searched: `offsetAtTime` searches any queue.
   */
  firstWith(
    queue: Queue,
    field: "storedAt" | "commitLogOffset",
    value: number,
    part: QueuePart = queue,
  ): Task<Located | undefined> {
    return this.query(() => this.findFirst(queue, field, value, part));
  }

  private *findFirst(
    whole: Queue,
    field: "storedAt" | "commitLogOffset",
    value: number,
    part: QueuePart,
  ): Task<Located | undefined> {
    const queue = { ...whole, ...part };
    if (queue.first === queue.end || queue.newest[field] < value) return undefined;
    // A message that has been carried forward may have only its copy's record.
    if (queue.copies.length > 0 && (field === "storedAt" || value < this.state.expired))
      return yield* this.bisect(whole, field, value, part);
    const from = Math.max(queue.oldest.commitLogOffset, field === "storedAt" ? 0 : value);
    const [gap] = this.state.index.gaps({ from, to: queue.newest.commitLogOffset });
    const found: Located[] = [];
    const range = rangeOf(queue, queueFields[field], value);
    yield* this.scanQueue(queue, from, range, (records, at) => {
      found.push(locatedAt(records, at));
      return false;
    });
    const [first] = found;
    if (first === undefined || (gap !== undefined && gap.from < first.commitLogOffset)) throw incomplete();
    return first;
  }

  /** As `findFirst`, by a binary search over the offsets. */
  private *bisect(
    queue: Queue,
    field: "storedAt" | "commitLogOffset",
    value: number,
    { oldest, newest }: QueuePart,
  ): Task<Located | undefined> {
    let found: Located | undefined;
    for (let [low, high] = [queue.first, queue.end]; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const entry = (yield* this.readPart(queue, middle, middle + 1))[0] as Located;
      const isBelow =
        entry.commitLogOffset < oldest.commitLogOffset ||
        (entry.commitLogOffset <= newest.commitLogOffset && entry[field] < value);
      if (isBelow) low = middle + 1;
      else [found, high] = [entry, middle];
    }
    return found;
  }

  /**
   * The commit log offsets of the newest messages that may have a key, descending. Empty if there are no more.
   * @param notBefore earlier messages, and gaps among them, are ignored.
   */
  withKey(query: KeyQuery, notBefore = 0): Task<readonly number[]> {
    const bytes = new TextEncoder().encode(query.key);
    const topic = topicIdOf(query.topic);
    const hashes = [keyHashOf(topic, bytes, 0, bytes.length)];
    // Only an imported message is indexed without having been read.
    if (this.state.expired < this.state.firstCommitLogOffset) hashes.push(unknownKeyOf(topic));
    return this.query(() => this.findKeys(hashes, query, notBefore));
  }

  /** The entry that holds a message now: its latest copy if it was carried forward, or else its own. */
  *locate(id: number, retainedFrom: number): Task<number> {
    const { position } = this.state;
    const query = { times: { from: 0, to: 0 }, before: position + 1, countMax: 1 };
    const [copy = id] = yield* this.query(() =>
      this.findKeys([copyKeyOf(id)], query, Math.max(id, retainedFrom)),
    );
    return copy;
  }

  /** As `locate`, for delayed messages. */
  *locateScheduled(scheduled: readonly Scheduled[], retainedFrom: number): Task<readonly number[]> {
    const locations: number[] = [];
    for (const { message, entry } of scheduled)
      locations.push(entry === message ? message : yield* this.locate(message, retainedFrom));
    return locations;
  }

  /** The newest messages with any of the hashes, back to the last gap. */
  private *findKeys(hashes: readonly number[], query: KeyLimits, notBefore: number): Task<readonly number[]> {
    const expired = Math.max(this.state.expired, notBefore);
    const gap = this.state.index.gaps({ from: expired, to: query.before - 1 }).at(-1);
    const from = gap === undefined ? expired : gap.to + 1;
    // The runs as of the check for gaps: one that is lost during a scan then fails the query.
    const runs = this.state.index.runs.toReversed();
    const found = new Set<number>();
    for (const hash of hashes)
      for (const offset of yield* this.scanKey(runs, hash, query, from)) found.add(offset);
    if (found.size === 0 && gap !== undefined) throw incomplete();
    return [...found].sort((a, b) => b - a).slice(0, query.countMax);
  }

  private *scanKey(
    runs: readonly Run[],
    hash: number,
    { times, before, countMax }: KeyLimits,
    from: number,
  ): Task<readonly number[]> {
    const side = (records: Float64Array, at: number): number => {
      const offset = -(records[at + keyFields.negatedOffset] as number);
      return (
        (records[at + keyFields.hash] as number) - hash || (offset >= before ? -1 : Number(offset < from))
      );
    };
    const range: KeyRange = {
      isBelow: (all, at) => side(all, at) < 0,
      isAbove: (all, at) => side(all, at) > 0,
    };
    const found: number[] = [];
    const visit: RecordTest = (records, at) => {
      const offset = Math.abs(records[at + keyFields.negatedOffset] as number);
      const storedAt = records[at + keyFields.storedAt] as number;
      if (storedAt >= times.from && storedAt <= times.to && offset !== found.at(-1)) found.push(offset);
      return found.length < countMax;
    };
    for (const run of runs)
      if (run.from < before && run.to >= from && !(yield* scanRun(run, keyTable, range, visit))) break;
    return found;
  }

  /**
   * Visits the waiting delayed messages that the entries in a span have scheduled, earliest first, until the
   * visitor returns false. A message that was carried forward is visited once, with its latest entry.
   * @param entries gaps before `retainedFrom` are ignored: a broker that joined later never had those entries.
   * @param begin creates the visitor of each attempt.
   */
  waiting(entries: ScheduleSpan, begin: () => (one: Scheduled) => boolean): Task<void> {
    return this.query(() => this.scanSchedule(entries, begin()));
  }

  private *scanSchedule(entries: ScheduleSpan, visit: (one: Scheduled) => boolean): Task<void> {
    const { index } = this.state;
    if (index.gaps({ from: Math.max(entries.from, entries.retainedFrom), to: entries.to }).length > 0)
      throw incomplete();
    const progress = { ...this.state.schedule };
    const lowest = scheduleFloor(progress);
    const floor = entries.start !== undefined && isAtMost(lowest, entries.start) ? entries.start : lowest;
    const isBelow: RecordTest = (records, at) =>
      ((records[at + scheduleFields.due] as number) - floor.due ||
        (records[at + scheduleFields.message] as number) - floor.message) < 0;
    const cursors: Cursor[] = [];
    for (const run of index.runs)
      if (run.to >= entries.from && run.from <= entries.to)
        cursors.push(yield* run.seek(scheduleTable, { isBelow, isAbove: () => false }));
    const merger = yield* Merger.of(scheduleTable, cursors);
    let latest: Scheduled | undefined;
    for (let { top } = merger; top !== undefined; top = merger.top) {
      const { records, at } = top;
      const one = {
        due: records[at + scheduleFields.due] as number,
        message: records[at + scheduleFields.message] as number,
        entry: records[at + scheduleFields.entry] as number,
      };
      if (one.entry >= entries.from && one.entry <= entries.to && isWaiting(progress, one)) {
        if (latest?.message === one.message) one.entry = Math.max(one.entry, latest.entry);
        else if (latest !== undefined && !visit(latest)) return;
        latest = one;
      }
      if (!merger.step()) yield* merger.refill();
    }
    if (latest !== undefined) visit(latest);
  }
}

/** Runs a query, with a fallback for a gap in the index. */
export function* orElse<T, F>(query: Task<T>, fallback: F): Task<T | F> {
  try {
    return yield* query;
  } catch (error) {
    if (!isIncomplete(error)) throw error;
    return fallback;
  }
}
