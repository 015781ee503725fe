import {
  type Cursor,
  type Deduplication,
  type FailedAttempt,
  type Held,
  type Iteration,
  type JobAddress,
  jobStates,
  type Keep,
  type NewJob,
  type Parent,
  type Taker,
  type WireText,
  type WriteArgument,
  type WriteName,
} from "./calls.ts";
import {
  eventFieldsMax,
  flowJobsMax,
  idMax,
  inlineTextMax,
  labelMax,
  queueNameMax,
  renewalsMax,
  settingsMax,
} from "./limits.ts";
import { childKinds, type Range, type ReadArgument, type ReadName } from "./queries.ts";
import {
  count,
  flag,
  integer,
  list,
  number,
  oneOf,
  optional,
  pair,
  positive,
  record,
  type Shape,
  type Shapes,
  string,
} from "./shapes.ts";

/** How many long texts travel with the call that is being checked. Checks are synchronous. */
let textCount = 0;

const inlineText = string(inlineTextMax);
const text = (value: unknown): value is WireText => inlineText(value) || (count(value) && value < textCount);
const [id, label, queue] = [string(idMax), string(labelMax), string(queueNameMax)];
const settingName = string(64);
const [maybeFlag, maybeNumber, maybeText] = [optional(flag), optional(number), optional(text)];
const cursor: Shape<Cursor> = pair(number, number);
const after = optional(cursor);
const state = oneOf(jobStates);
const finishedState = oneOf(["completed", "failed"]);

const newJob = record<NewJob>({
  id: optional(id),
  name: text,
  data: text,
  opts: text,
  timestamp: number,
  delay: maybeNumber,
  priority: maybeNumber,
  lifo: maybeFlag,
  parent: optional(
    record<Parent>({ queue, id, onFailure: optional(oneOf(["fail", "continue", "ignore", "forget"])) }),
  ),
  isParent: maybeFlag,
  deduplication: optional(
    record<Deduplication>({
      id,
      ttl: maybeNumber,
      extend: maybeFlag,
      replace: maybeFlag,
      reschedule: maybeFlag,
      keepLastIfActive: maybeFlag,
    }),
  ),
  schedulerId: optional(id),
});

const taker = record<Taker>({
  token: label,
  lockMs: number,
  name: optional(label),
  limit: optional(pair(number, number)),
  isRepeat: maybeFlag,
});

const held: Shapes<Held> = { id, token: label, isRepeat: maybeFlag };
const failedAttempt: Shapes<FailedAttempt> = { failedReason: maybeText, stacktrace: maybeText };
/** The ids of its jobs add a prefix and a time. */
const schedulerId = string(idMax - 40);
const iteration: Shapes<Iteration> = {
  id: schedulerId,
  due: maybeNumber,
  opts: text,
  priority: maybeNumber,
  lifo: maybeFlag,
};
const range = record<Range>({ start: integer, end: integer, isAscending: flag, after });

const writes: { readonly [name in WriteName]: Shape<WriteArgument<name>> } = {
  add: newJob,
  addFlow: record({ jobs: list(pair(queue, newJob), flowJobsMax) }),
  schedule: record({
    ...iteration,
    name: text,
    data: text,
    settings: text,
    every: optional((value): value is number => positive(value) && value >= 1),
    offset: maybeNumber,
    startDate: maybeNumber,
  }),
  advance: record({ ...iteration, producerId: id }),
  unschedule: record({ id }),
  take: taker,
  finish: record({
    ...held,
    ...failedAttempt,
    state: finishedState,
    returnvalue: maybeText,
    attempts: maybeNumber,
    keep: optional(record<Keep>({ count: maybeNumber, ageMs: maybeNumber, limit: maybeNumber })),
    metricPoints: optional(count),
    next: optional(taker),
  }),
  postpone: record({
    ...held,
    ...failedAttempt,
    from: number,
    delay: number,
    isAttempt: flag,
    next: optional(taker),
  }),
  retry: record({ ...held, ...failedAttempt, lifo: flag }),
  giveBack: record(held),
  awaitChildren: record({ ...held, child: optional(record<JobAddress>({ queue, id })) }),
  renew: record({ locks: list(pair(id, label), renewalsMax), lockMs: number }),
  sweep: record({ stallsMax: number, reason: label, after }),
  revive: record({ id, state: finishedState, lifo: flag, resetsMade: flag, resetsStarted: flag }),
  promote: record({ id }),
  requeue: record({ state: oneOf(["completed", "failed", "delayed"]), count: positive, upTo: number }),
  changeDelay: record({ id, delay: number }),
  changePriority: record({ id, priority: number, lifo: flag }),
  setData: record({ id, data: text }),
  setProgress: record({ id, progress: text }),
  log: record({ id, line: text, keep: number }),
  clearLogs: record({ id, keep: number }),
  disown: record({ id, parentKey: string(queueNameMax + 1 + idMax) }),
  remove: record({ id, withChildren: flag }),
  removeOpenChildren: record({ id, after }),
  drain: record({ state, after }),
  clean: record({ state, upTo: number, limit: positive, removed: count, after }),
  obliterate: record({ force: flag }),
  pause: record({ isPaused: flag }),
  setSettings: record({ settings: list(pair(settingName, label), settingsMax) }),
  removeSettings: record({ names: list(settingName, settingsMax) }),
  limitRate: record({ ms: number }),
  endDeduplication: record({ id, jobId: optional(id) }),
  publish: record({ fields: list(text, eventFieldsMax) }),
  trimEvents: record({ keep: number }),
  announce: record({ id: label, name: string(queueNameMax + 2 * labelMax), forMs: number }),
  wake: record({}),
  setRecordsMax: record({ recordsMax: count }),
  carry: record({ places: list(pair(count, count), 4_096) }),
};

const reads: { readonly [name in ReadName]: Shape<ReadArgument<name>> } = {
  job: record({ id }),
  state: record({ id, withValue: flag }),
  counts: record({ states: list(state, 64), before: maybeNumber }),
  countOfPriority: record({ priority: number }),
  ids: record({ state, range }),
  logs: record({ id, range }),
  children: record({ id, kind: oneOf(childKinds), range }),
  schedulers: record({ range }),
  scheduler: record({ id }),
  holder: record({ id }),
  queue: record({}),
  metric: record({ state: finishedState }),
  clients: record({ range }),
  work: record({ due: maybeNumber }),
  events: record({ after: cursor }),
};

export type WriteCall = {
  [name in WriteName]: readonly [name, string, WriteArgument<name>, ...unknown[]];
}[WriteName];
export type ReadCall = { [name in ReadName]: readonly [name, string, ReadArgument<name>] }[ReadName];

const writeShapes = new Map<unknown, Shape<unknown>>(Object.entries(writes));
const readShapes = new Map<unknown, Shape<unknown>>(Object.entries(reads));

/** @param texts the number of long texts that travel with the call. */
export function isWriteCall(call: readonly unknown[], texts: number): call is WriteCall {
  textCount = texts;
  return queue(call[1]) && writeShapes.get(call[0])?.(call[2]) === true;
}

export function isReadCall(call: unknown): call is ReadCall {
  return Array.isArray(call) && queue(call[1]) && readShapes.get(call[0])?.(call[2]) === true;
}
