import * as fc from "fast-check";
import { jobStates } from "#core/jobs/format/calls";
import { CallTexts, encodeCall, encodeCommand } from "#core/jobs/format/command";
import type { Store } from "#core/jobs/state/store";

/** Random calls on a few names, so that they meet. */
const queue = fc.constantFrom("q", "q", "q", "r");
const id = fc.constantFrom(
  "a",
  "b",
  "c",
  "d",
  "e",
  "1",
  "2",
  "repeat:s:0",
  "repeat:s:10",
  "\u0000".repeat(1_024),
);
const token = fc.constantFrom("t", "t", "t", "u", "0");
const time = fc.constantFrom(0, 1, 10, 20, 100, -5, 0.5, 60_000, 2 ** 53 - 1, 1 - 2 ** 53);
const count = fc.constantFrom(0, 1, 2, 1_000);
const flag = fc.boolean();
const state = fc.constantFrom(...jobStates);
const finished = fc.constantFrom("completed", "failed");
const cursor = fc.tuple(time, count);
/** `encode` replaces a long one with its number. */
const text = fc.constantFrom("", "{}", "\ud800", "\u0001".repeat(256), "x".repeat(257), "é".repeat(400));
const schedulerId = fc.constantFrom("s", "z");

/** An object with all of the first fields, and some of the others. */
const fields = (required, optional = {}) =>
  fc.record({ ...required, ...optional }, { requiredKeys: Object.keys(required), noNullPrototype: true });
const rarely = (value) => fc.oneof({ weight: 2, arbitrary: fc.constant(undefined) }, value);

const job = (given) =>
  fields({
    ...given,
    name: text,
    data: text,
    opts: text,
    timestamp: time,
    delay: rarely(time),
    priority: rarely(count),
    lifo: rarely(flag),
    isParent: rarely(flag),
    parent: rarely(
      fields({ queue, id }, { onFailure: fc.constantFrom("fail", "continue", "ignore", "forget") }),
    ),
    deduplication: rarely(
      fields(
        { id: schedulerId },
        { ttl: time, extend: flag, replace: flag, reschedule: flag, keepLastIfActive: flag },
      ),
    ),
  });
const taker = fields(
  { token, lockMs: fc.oneof(time, { weight: 4, arbitrary: fc.constant(5_000) }) },
  { name: token, limit: rarely(fc.tuple(count, time)), isRepeat: rarely(flag) },
);
/** `encode` replaces "held" with the id and the token of an active job. */
const held = {
  id: fc.oneof({ weight: 4, arbitrary: fc.constant("held") }, id),
  token,
  isRepeat: rarely(flag),
};
const failure = { failedReason: text, stacktrace: text };
const iteration = { due: time, priority: count, lifo: flag };
const setting = fc.constantFrom("concurrency", "max", "duration", "opts.maxLenEvents", "paused");

/** The weight and the argument of each call. */
export const writes = {
  add: [12, job({ id: fc.option(id, { nil: undefined }) })],
  addFlow: [6, fields({ jobs: fc.array(fc.tuple(queue, job({ id })), { maxLength: 5 }) })],
  schedule: [
    2,
    fields(
      { id: schedulerId, name: text, data: text, opts: text, settings: text },
      { ...iteration, every: fc.constantFrom(1, 10, 2 ** 53 - 1), offset: time, startDate: time },
    ),
  ],
  advance: [2, fields({ id: schedulerId, opts: text, producerId: id }, iteration)],
  unschedule: [1, fields({ id: schedulerId })],
  take: [12, taker],
  finish: [
    14,
    fields(
      { ...held, state: finished },
      {
        ...failure,
        returnvalue: text,
        attempts: count,
        metricPoints: fc.constantFrom(2, 10_000),
        next: taker,
        keep: rarely(fields({}, { count, ageMs: time, limit: count })),
      },
    ),
  ],
  postpone: [2, fields({ ...held, from: time, delay: time, isAttempt: flag }, { ...failure, next: taker })],
  retry: [2, fields({ ...held, lifo: flag }, failure)],
  giveBack: [1, fields(held)],
  awaitChildren: [2, fields(held, { child: fields({ queue, id }) })],
  renew: [1, fields({ locks: fc.array(fc.tuple(id, token), { maxLength: 3 }), lockMs: time })],
  sweep: [2, fields({ stallsMax: count, reason: token, after: rarely(cursor) })],
  revive: [3, fields({ id, state: finished, lifo: flag, resetsMade: flag, resetsStarted: flag })],
  promote: [1, fields({ id })],
  requeue: [
    1,
    fields({
      state: fc.constantFrom("completed", "failed", "delayed"),
      count: fc.constantFrom(1, 9),
      upTo: time,
    }),
  ],
  changeDelay: [1, fields({ id, delay: time })],
  changePriority: [1, fields({ id, priority: time, lifo: flag })],
  setData: [1, fields({ id, data: text })],
  setProgress: [1, fields({ id, progress: text })],
  log: [3, fields({ id, line: text, keep: count })],
  clearLogs: [1, fields({ id, keep: count })],
  disown: [1, fields({ id, parentKey: fc.tuple(queue, id).map((parts) => parts.join(":")) })],
  remove: [2, fields({ id, withChildren: flag })],
  removeOpenChildren: [1, fields({ id, after: rarely(cursor) })],
  drain: [1, fields({ state, after: rarely(cursor) })],
  clean: [
    1,
    fields({ state, upTo: time, limit: fc.constantFrom(1, 9), removed: count, after: rarely(cursor) }),
  ],
  obliterate: [1, fields({ force: flag })],
  pause: [1, fields({ isPaused: fc.constantFrom(false, false, true) })],
  setSettings: [
    1,
    fields({ settings: fc.array(fc.tuple(setting, fc.constantFrom("0", "2", "-1", "x")), { maxLength: 2 }) }),
  ],
  removeSettings: [1, fields({ names: fc.array(setting, { maxLength: 5 }) })],
  limitRate: [1, fields({ ms: count })],
  endDeduplication: [1, fields({ id: schedulerId }, { jobId: id })],
  publish: [1, fields({ fields: fc.array(text, { maxLength: 4 }) })],
  trimEvents: [1, fields({ keep: count })],
  announce: [1, fields({ id: token, name: token, forMs: time })],
  wake: [1, fields({})],
  setRecordsMax: [1, fields({ recordsMax: fc.constantFrom(5, 1_000, 1_000, 1_000) })],
};

const range = fields({
  start: fc.integer({ min: -3, max: 3 }),
  end: fc.integer({ min: -3, max: 9 }),
  isAscending: flag,
  after: rarely(cursor),
});
const reads = {
  job: fields({ id }),
  state: fields({ id, withValue: flag }),
  counts: fields({ states: fc.array(state) }, { before: time }),
  countOfPriority: fields({ priority: time }),
  ids: fields({ state, range }),
  logs: fields({ id, range }),
  children: fields({ id, kind: fc.constantFrom("unprocessed", "processed", "ignored", "failed"), range }),
  schedulers: fields({ range }),
  scheduler: fields({ id: schedulerId }),
  holder: fields({ id: schedulerId }),
  queue: fields({}),
  metric: fields({ state: finished }),
  clients: fields({ range }),
  work: fields({}, { due: time }),
  events: fields({ after: cursor }),
};

export const anyWrite = fc.oneof(
  ...Object.entries(writes).map(([name, [weight, argument]]) => ({
    weight,
    arbitrary: fc.tuple(fc.constant(name), queue, argument),
  })),
);
export const anyRead = fc.oneof(
  ...Object.entries(reads).map(([name, argument]) => fc.tuple(fc.constant(name), queue, argument)),
);

/** The value with one of its parts, at any depth, replaced by any JSON. */
export const spoiled = (values) =>
  fc
    .tuple(
      values,
      fc.array(fc.nat(30), { maxLength: 5 }),
      fc.oneof(fc.jsonValue({ maxDepth: 1 }), count, fc.constant(undefined)),
    )
    .map(([value, path, junk]) => {
      const replace = (part, [at, ...rest]) => {
        const keys = typeof part === "object" && part !== null ? Object.keys(part) : [];
        if (at === undefined || keys.length === 0) return junk;
        const key = keys[at % keys.length];
        return Object.assign(structuredClone(part), { [key]: replace(part[key], rest) });
      };
      return replace(value, [2, ...path]);
    });

export function encode(calls, callerMs: number, store: Store): Uint8Array {
  let taken = 0;
  const encoded = calls.map(([name, queue, given]) => {
    const active = given?.id === "held" ? store.queues.get(queue)?.lists.active.at(taken++) : undefined;
    const argument = active === undefined ? given : { ...given, id: active.id, token: active.token };
    const texts = new CallTexts();
    const isLong = (value) => typeof value === "string" && /^[xé]{257}/.test(value);
    const json = JSON.stringify(argument ?? null, (_, value) => (isLong(value) ? texts.add(value) : value));
    return encodeCall(name, queue, JSON.parse(json), texts);
  });
  return encodeCommand("other", callerMs, encoded);
}
