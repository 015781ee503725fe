import { kibibyte, mebibyte } from "../../base/units.ts";
import { type NotYet, notYet } from "../../commitlog/application.ts";
import { answerBytesMax } from "../../commitlog/limits.ts";
import type { ReadCall } from "../format/call-shapes.ts";
import type { Cursor } from "../format/calls.ts";
import type { EventRow, Page, Range, ReadArgument, ReadName, ReadResult } from "../format/queries.ts";
import type { Text } from "../state/payloads.ts";
import { Queue } from "../state/queue.ts";
import { highest, lowest, type Ranked, RankedSet } from "../state/ranked-set.ts";
import { type Client, type PartKind, partRank } from "../state/records.ts";
import type { Store } from "../state/store.ts";
import { liveClaim } from "./adding.ts";
import { Answers, bytesOf } from "./execution.ts";

/** An answer takes no further call beyond the first size, and no further row beyond the second. Any one call fits then. */
const callsBytesMax = 128 * kibibyte;
const rowsBytesMax = answerBytesMax / 2;
/** The long texts to which a page refers. */
const pageTextBytesMax = 4 * mebibyte;

export const workKey = (queue: string): string => `w${queue}`;
export const eventsKey = (queue: string): string => `e${queue}`;

/** A part of an ordered set: all of it, or the items of one rank. */
interface Section<T extends Ranked> {
  readonly set: RankedSet<T>;
  readonly rank?: number;
}

class Query extends Answers {
  readonly store: Store;
  /** An estimate of how much the store's clocks would advance with a command now. */
  readonly passedMs: number;
  private textBytes = 0;

  constructor(store: Store, wallMs: number) {
    super(rowsBytesMax);
    this.store = store;
    this.passedMs = Math.max(0, wallMs - store.facts.wallMs);
  }

  get isFull(): boolean {
    return this.writer.bytes > callsBytesMax || this.textBytes > pageTextBytesMax;
  }

  /** Reserves space for a row. The first always fits. */
  fits(texts: readonly Text[]): boolean {
    if (this.textBytes > pageTextBytesMax) return false;
    for (const text of texts) if (typeof text === "object") this.textBytes += text.length;
    return this.reserve(texts.reduce((bytes, text) => bytes + bytesOf(text), 64));
  }

  page<T extends Ranked, Row>(
    { set, rank }: Section<T>,
    { start, end, isAscending, after }: Range,
    textsOf: (item: T) => readonly Text[],
    rowOf: (item: T) => Row,
  ): Page<Row> {
    const low = rank === undefined ? 0 : set.countBefore(rank, lowest);
    const total = rank === undefined ? set.size : set.countBefore(rank, highest) - low;
    const from = start < 0 ? Math.max(0, total + start) : start;
    const count = after === undefined ? Math.min(end < 0 ? total + end : end, total - 1) + 1 - from : end + 1;
    const next = ([itemRank, sequence]: Cursor): T | undefined =>
      isAscending ? set.after(itemRank, sequence) : set.before(itemRank, sequence);
    const rows: Row[] = [];
    let cursor = after;
    let item = cursor
      ? next(cursor)
      : count > 0
        ? set.at(low + (isAscending ? from : total - 1 - from))
        : undefined;
    for (
      ;
      item !== undefined && rows.length < count && item.rank === (rank ?? item.rank);
      item = next(cursor)
    ) {
      if (!this.fits(textsOf(item)))
        return { total, rows, rest: { start: 0, end: count - rows.length - 1, isAscending, after: cursor } };
      rows.push(rowOf(item));
      cursor = [item.rank, item.sequence];
    }
    return { total, rows };
  }
}

function partsOf(queue: Queue, id: string, kind: PartKind) {
  return { set: queue.parts.ordered, rank: partRank(queue.jobs.get(id)?.serial ?? 0, kind) };
}

type Read<Name extends ReadName> = (
  query: Query,
  queue: Queue,
  argument: ReadArgument<Name>,
) => ReadResult<Name>;

const reads: { readonly [name in ReadName]: Read<name> } = {
  job(query, queue, { id }) {
    const job = queue.jobs.get(id);
    if (job === undefined) return null;
    query.fits(job.texts.filter((text) => text !== undefined));
    return query.rowOf(job);
  },
  state(query, queue, { id, withValue }) {
    const job = queue.jobs.get(id);
    if (job === undefined) return null;
    const value = job.state === "completed" ? job.returnvalue : job.failedReason;
    return [job.state, (withValue && job.isFinished ? query.show(value) : undefined) ?? null];
  },
  counts: (_, { lists }, { states, before }) =>
    states.map((state) =>
      state === "delayed" && before !== undefined
        ? lists.delayed.countBefore(before, lowest)
        : lists[state].size,
    ),
  countOfPriority: (_, { lists: { waiting, prioritized } }, { priority }) =>
    priority === 0
      ? waiting.size
      : prioritized.countBefore(priority, highest) - prioritized.countBefore(priority, lowest),
  ids: (query, queue, { state, range }) =>
    query.page(
      { set: queue.lists[state] },
      range,
      ({ id }) => [id],
      ({ id }) => id,
    ),
  logs: (query, queue, { id, range }) =>
    query.page(
      partsOf(queue, id, "log"),
      range,
      ({ value }) => [value],
      ({ value }) => query.show(value),
    ),
  children: (query, queue, { id, kind, range }) =>
    query.page(
      partsOf(queue, id, kind),
      range,
      ({ childQueue, childId, value }) => [childQueue, childId, value],
      ({ childQueue, childId, value }) => [childQueue, childId, query.show(value)] as const,
    ),
  schedulers: (query, queue, { range }) =>
    query.page(
      { set: queue.schedulers.ordered },
      range,
      ({ id }) => [id],
      ({ id, rank }) => [id, rank] as const,
    ),
  scheduler(query, queue, { id }) {
    const scheduler = queue.schedulers.get(id);
    if (scheduler === undefined) return null;
    const { rank, name, data, settings, offset, iterations } = scheduler;
    return {
      due: rank,
      name: query.show(name),
      data: query.show(data),
      settings: query.show(settings),
      offset,
      iterations,
    };
  },
  holder: ({ store, passedMs }, queue, { id }) =>
    liveClaim(queue, id, store.facts.elapsedMs + passedMs)?.jobId ?? null,
  queue({ store: { facts }, passedMs }, queue) {
    const windowMs = Math.max(0, Math.ceil(queue.facts.windowEnd - facts.elapsedMs - passedMs));
    const started = windowMs > 0 ? queue.facts.started : 0;
    return {
      settings: [...queue.settings],
      isMaxed: queue.isMaxed,
      started,
      windowMs,
      lastEvent: [facts.eventMs, facts.sequence],
    };
  },
  metric: (_, queue, { state }) => queue.metrics.get(state) ?? null,
  clients(query, { name }, { range }) {
    const { clients, facts } = query.store;
    const set = new RankedSet<Client>();
    for (const client of clients.ordered.toArray())
      if (client.queue === name && client.rank > facts.leaseMs + query.passedMs) set.add(client);
    return query.page(
      { set },
      range,
      (client) => [client.id, client.name],
      (client) => [client.id, client.name] as const,
    );
  },
  work(_, queue, { due = highest }) {
    const next = queue.lists.delayed.first?.rank ?? highest;
    if (queue.availableCount > 0) return 0;
    return next < due ? next : null;
  },
  events(query, { events }, { after }) {
    const rows: EventRow[] = [];
    for (let event = events.after(...after); event !== undefined && query.fits(event.fields);) {
      rows.push([event.rank, event.sequence, event.fields.map((field) => query.show(field))]);
      event = events.after(event.rank, event.sequence);
    }
    return rows;
  },
};

/** Answers as many of the calls as fit, and at least one. A query of one call that finds no work or no events waits. */
export function answerCalls(store: Store, calls: readonly ReadCall[], wallMs: number): Uint8Array | NotYet {
  const query = new Query(store, wallMs);
  let key: string | undefined;
  for (const [name, queue, argument] of calls) {
    if (query.isFull) break;
    const result = (reads[name] as Read<ReadName>)(
      query,
      store.queues.get(queue) ?? new Queue(queue, store),
      argument,
    );
    query.add(result);
    if (name === "work" && result === null) key = workKey(queue);
    if (name === "events" && (result as readonly EventRow[]).length === 0) key = eventsKey(queue);
  }
  const answer = query.writer.finish();
  return key !== undefined && calls.length === 1 ? notYet(key, answer) : answer;
}
