import { LogError } from "../../base/errors.ts";
import { kibibyte } from "../../base/units.ts";
import type { EntrySlice } from "../../commitlog/application.ts";
import { type FinishedState, type JobState, jobStates, type NewJob } from "../format/calls.ts";
import type { Metric } from "../format/queries.ts";
import { Payload, type Text } from "./payloads.ts";
import type { Queue, QueueFacts } from "./queue.ts";
import {
  type Claim,
  type Client,
  type Debris,
  Job,
  type JobEvent,
  type Part,
  type Scheduler,
} from "./records.ts";
import { Store, type StoreFacts } from "./store.ts";

/*
 * A snapshot is a series of chunks, each a JSON list of rows. The first row has the format and the store's facts. The
 * rows after that of a queue belong to it. A payload is stored as `[index, offset, length]`.
 */
const format = "quorumlog jobs 1";
/** In UTF-16 code units. With the largest row, and three bytes for each unit, a chunk stays within its limit. */
const chunkLength = 24 * kibibyte;
const pointsPerRow = 4_096;

type StoredText = string | readonly [index: number, offset: number, length: number];
type Stored<T> = {
  readonly [name in keyof T]: Text extends T[name] ? StoredText | Extract<T[name], undefined> : T[name];
};

/** A job's fields that are 0 or undefined until it has been started, or unless it has special options. */
const rareFields = [
  "attemptsMade",
  "attemptsStarted",
  "stalledCounter",
  "logCount",
  "token",
  "lockedUntil",
  "processedOn",
  "finishedOn",
  "processedBy",
  "parent",
  "schedulerId",
  "deduplicationId",
  "deferredFailure",
] as const;
const rareTexts = ["progress", "returnvalue", "failedReason", "stacktrace"] as const;
type Rare = Partial<
  Pick<Job, (typeof rareFields)[number]> & { [name in (typeof rareTexts)[number]]: StoredText }
>;
const blankJob = new Job(undefined as never, "", 0);

type Row =
  | readonly [typeof format, StoreFacts]
  | readonly ["client", Client]
  | readonly ["debris", Debris]
  | readonly ["queue", name: string, QueueFacts, settings: readonly [string, string][]]
  | readonly ["metric", FinishedState, Metric]
  | readonly [
      "j",
      id: string,
      serial: number,
      state: number,
      rank: number,
      sequence: number,
      name: StoredText,
      data: StoredText,
      opts: StoredText,
      timestamp: number,
      delay: number,
      priority: number,
      rare: Rare,
    ]
  | readonly ["part", Stored<Part>]
  | readonly ["claim", Omit<Claim, "next"> & { readonly next: NewJob<StoredText> | undefined }]
  | readonly ["scheduler", Stored<Scheduler>]
  | readonly ["e", rank: number, sequence: number, fields: readonly StoredText[]];

/** A queue as of the start of a snapshot. */
interface FrozenQueue {
  readonly head: Row;
  readonly metrics: readonly (readonly [FinishedState, Metric])[];
  readonly events: readonly JobEvent[];
  readonly jobs: IterableIterator<[string, Job]>;
  readonly parts: IterableIterator<[string, Part]>;
  readonly claims: IterableIterator<[string, Claim]>;
  readonly schedulers: IterableIterator<[string, Scheduler]>;
}

function freeze(queue: Queue): FrozenQueue {
  return {
    head: ["queue", queue.name, { ...queue.facts }, [...queue.settings]],
    metrics: [...queue.metrics],
    events: queue.events.toArray(),
    jobs: queue.jobs.snapshot(),
    parts: queue.parts.snapshot(),
    claims: queue.claims.snapshot(),
    schedulers: queue.schedulers.snapshot(),
  };
}

/** The state as of the generator's first step. A queue is frozen when it is reached, or before it changes. */
export function* snapshotOf(store: Store): Generator<Uint8Array> {
  const queues = [...store.queues.values()];
  const pending = new Set(queues);
  const frozen = new Map<Queue, FrozenQueue>();
  const formerSlices = new Map<Payload, EntrySlice>();
  const clients = store.clients.snapshot();
  const debris = store.debris.snapshot();
  const beforeChange = (queue: Queue): void =>
    void (pending.delete(queue) && frozen.set(queue, freeze(queue)));
  store.beforeChange = beforeChange;
  store.payloads.formerSlices = formerSlices;
  const stored = (text: Text): StoredText => {
    if (typeof text === "string") return text;
    const { index, offset, length } = formerSlices.get(text) ?? text.slice;
    return [index, offset, length];
  };
  function* rows(): Generator<Row> {
    yield [format, store.facts];
    for (const [, client] of clients) yield ["client", client];
    for (const [, one] of debris) yield ["debris", one];
    for (const queue of queues) {
      beforeChange(queue);
      yield* rowsOf(frozen.get(queue) as FrozenQueue, stored);
      frozen.delete(queue);
    }
  }
  try {
    yield* chunksOf(rows());
  } finally {
    clients.return?.();
    debris.return?.();
    for (const { jobs, parts, claims, schedulers } of frozen.values())
      for (const records of [jobs, parts, claims, schedulers]) records.return?.();
    store.beforeChange = undefined;
    store.payloads.formerSlices = undefined;
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Encodes each row at once, because its record may change before the next chunk. */
function* chunksOf(rows: Iterable<Row>): Generator<Uint8Array> {
  let [texts, length] = [[] as string[], 0];
  for (const row of rows) {
    const text = JSON.stringify(row);
    texts.push(text);
    length += text.length;
    if (length < chunkLength) continue;
    yield encoder.encode(`[${texts.join()}]`);
    [texts, length] = [[], 0];
  }
  yield encoder.encode(`[${texts.join()}]`);
}

function* rowsOf(queue: FrozenQueue, stored: (text: Text) => StoredText): Generator<Row> {
  yield queue.head;
  for (const [state, metric] of queue.metrics)
    for (let at = 0; at === 0 || at < metric.points.length; at += pointsPerRow)
      yield ["metric", state, { ...metric, points: metric.points.slice(at, at + pointsPerRow) }];
  for (const [, job] of queue.jobs) yield jobRow(job, stored);
  for (const [, part] of queue.parts) yield ["part", { ...part, value: stored(part.value) }];
  for (const [, claim] of queue.claims)
    yield ["claim", { ...claim, next: claim.next && withTexts(claim.next, stored) }];
  for (const [, one] of queue.schedulers)
    yield [
      "scheduler",
      { ...one, name: stored(one.name), data: stored(one.data), settings: stored(one.settings) },
    ];
  for (const { rank, sequence, fields } of queue.events) yield ["e", rank, sequence, fields.map(stored)];
}

function jobRow(job: Job, stored: (text: Text) => StoredText): Row {
  const rare: { [name: string]: unknown } = {};
  for (const name of rareFields) if (job[name] !== blankJob[name]) rare[name] = job[name];
  for (const name of rareTexts) if (job[name] !== undefined) rare[name] = stored(job[name]);
  const { id, serial, state, rank, sequence, name, data, opts, timestamp, delay, priority } = job;
  const number = jobStates.indexOf(state);
  return [
    "j",
    id,
    serial,
    number,
    rank,
    sequence,
    stored(name),
    stored(data),
    stored(opts),
    timestamp,
    delay,
    priority,
    rare,
  ];
}

export function withTexts<From, To>(job: NewJob<From>, convert: (text: From) => To): NewJob<To> {
  return { ...job, name: convert(job.name), data: convert(job.data), opts: convert(job.opts) };
}

/** Builds a store from the chunks of a snapshot. */
export class StoreReader {
  private readonly store = new Store();
  private queue: Queue | undefined;
  private isOurs: boolean | undefined;
  /** Fields that shared a payload share it again. */
  private readonly textOf = (text: StoredText): Text =>
    typeof text === "string" ? text : (this.store.payloads.find(text[0], text[1]) ?? new Payload(...text));

  add(chunk: Uint8Array): void {
    const json = decoder.decode(chunk);
    this.isOurs ??= json.startsWith(`[[${JSON.stringify(format)},`);
    if (this.isOurs) for (const row of JSON.parse(json) as Row[]) this.addRow(row);
  }

  finish(): Store {
    if (this.isOurs === true) return this.store;
    throw new LogError(
      "program-failed",
      "a snapshot was written by another program than jobs, or by a later version",
    );
  }

  private addRow(row: Row): void {
    const { store } = this;
    const queue = this.queue as Queue;
    // Each payload is held before the next is looked up, because two fields of one record may share it.
    const held: Text[] = [];
    const text = (stored: StoredText): Text =>
      held[held.push(store.payloads.hold(this.textOf(stored))) - 1] as Text;
    switch (row[0]) {
      case format:
        Object.assign(store.facts, row[1]);
        break;
      case "client":
        store.clients.put(row[1]);
        break;
      case "debris":
        store.debris.put(row[1]);
        break;
      case "queue":
        this.queue = store.create(row[1]);
        Object.assign(this.queue.facts, row[2]);
        for (const [name, value] of row[3]) this.queue.settings.set(name, value);
        break;
      case "metric":
        queue.metrics.set(row[1], {
          ...row[2],
          points: [...(queue.metrics.get(row[1])?.points ?? []), ...row[2].points],
        });
        break;
      case "j":
        this.addJob(queue, row, text);
        break;
      case "part":
        queue.parts.put({ ...row[1], value: text(row[1].value) });
        break;
      case "claim":
        queue.claims.put({ ...row[1], next: row[1].next && withTexts(row[1].next, text) });
        break;
      case "scheduler": {
        const { name, data, settings } = row[1];
        queue.schedulers.put({ ...row[1], name: text(name), data: text(data), settings: text(settings) });
        break;
      }
      case "e":
        store.addEvent(queue, { rank: row[1], sequence: row[2], fields: row[3].map(text) });
        break;
    }
    for (const one of held) store.payloads.release(one);
  }

  private addJob(queue: Queue, row: Extract<Row, { 0: "j" }>, text: (stored: StoredText) => Text): void {
    const [, id, serial, state, rank, sequence, name, data, opts, timestamp, delay, priority, rare] = row;
    const job = Object.assign(new Job(queue, id, serial), rare) as Job;
    job.state = jobStates[state] as JobState;
    job.rank = rank;
    job.sequence = sequence;
    job.name = text(name);
    job.data = text(data);
    job.opts = text(opts);
    job.timestamp = timestamp;
    job.delay = delay;
    job.priority = priority;
    for (const field of rareTexts) if (rare[field] !== undefined) job[field] = text(rare[field]);
    this.store.insert(job);
    queue.lists[job.state].add(job);
  }
}
