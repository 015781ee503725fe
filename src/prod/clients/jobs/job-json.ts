import type { JobJson, JobsOptions, KeepJobs, ParentKeys } from "bullmq";
import { type Texts, textOf } from "../../../core/jobs/client/reply.ts";
import type {
  Deduplication,
  FailedAttempt,
  JobRow,
  Keep,
  NewJob,
  OnFailure,
  Parent,
  WireText,
} from "../../../core/jobs/format/calls.ts";
import type { CallTexts } from "../../../core/jobs/format/command.ts";

/** Converts between BullMQ's form of a job and the program's. */

const failureFlags = {
  fail: "fpof",
  continue: "cpof",
  ignore: "idof",
  forget: "rdof",
} as const satisfies Record<OnFailure, string>;

/** A failure must always be recordable, so its texts are cut to fit an entry together. */
const reasonMax = 256 * 1_024;
const stacktraceMax = 512 * 1_024;

/** Applications often pass numbers as strings, which Redis accepts. 0 and NaN mean "not set". */
export const numberOf = (value: unknown): number | undefined => Number(value) || undefined;

export function newJobOf(
  job: JobJson,
  id: string | undefined,
  isParent: boolean | undefined,
  texts: CallTexts,
): NewJob {
  const opts = job.opts as JobsOptions;
  return {
    id: id || undefined,
    name: texts.of(String(job.name ?? "")),
    data: texts.of(job.data ?? "{}"),
    opts: texts.of(JSON.stringify(opts)),
    timestamp: Number(job.timestamp),
    delay: numberOf(opts.delay),
    priority: numberOf(opts.priority),
    lifo: opts.lifo ? true : undefined,
    parent: job.parent && parentOf(job.parent),
    isParent: isParent || undefined,
    deduplication: opts.deduplication && deduplicationOf(opts.deduplication),
    schedulerId: job.repeatJobKey,
  };
}

function parentOf(parent: ParentKeys): Parent {
  const onFailure = (Object.keys(failureFlags) as OnFailure[]).find((name) => parent[failureFlags[name]]);
  return { queue: parent.queueKey, id: String(parent.id), onFailure };
}

function deduplicationOf(given: Omit<Deduplication, "id"> & { readonly id: string }): Deduplication {
  const flag = (value: unknown): true | undefined => (value ? true : undefined);
  return {
    id: String(given.id),
    ttl: numberOf(given.ttl),
    extend: flag(given.extend),
    replace: flag(given.replace),
    reschedule: flag(given.reschedule),
    keepLastIfActive: flag(given.keepLastIfActive),
  };
}

export function jobJsonOf(row: JobRow, texts: Texts): JobJson {
  const text = (wire: WireText | undefined): string | undefined =>
    wire === undefined ? undefined : textOf(texts, wire);
  const { id, parent, schedulerId } = row;
  const opts: JobsOptions = JSON.parse(text(row.opts) ?? "{}");
  // With a period, only the program knows when a scheduler's job is due.
  if (schedulerId !== undefined && "repeat" in opts && opts.delay === undefined) {
    const due = Number(id.slice(id.lastIndexOf(":") + 1));
    Object.assign(opts, { jobId: id, delay: Math.max(0, due - row.timestamp) });
  }
  const json = {
    id,
    name: text(row.name) ?? "",
    data: text(row.data) ?? "{}",
    opts,
    progress: JSON.parse(text(row.progress) ?? "0"),
    delay: row.delay,
    priority: row.priority,
    timestamp: row.timestamp,
    attemptsMade: row.attemptsMade,
    attemptsStarted: row.attemptsStarted,
    stalledCounter: row.stalledCounter,
    processedOn: row.processedOn,
    finishedOn: row.finishedOn,
    processedBy: row.processedBy,
    failedReason: text(row.failedReason),
    stacktrace: text(row.stacktrace),
    returnvalue: text(row.returnvalue),
    deferredFailure: row.deferredFailure,
    deduplicationId: row.deduplicationId,
    repeatJobKey: schedulerId,
    parentKey: parent && `${parent.queue}:${parent.id}`,
    parent: parent && {
      id: parent.id,
      queueKey: parent.queue,
      ...(parent.onFailure && { [failureFlags[parent.onFailure]]: true }),
    },
  };
  return json as JobJson;
}

/** @param option `removeOnComplete` or `removeOnFail`. */
export function keepOf(option: boolean | number | KeepJobs | undefined): Keep | undefined {
  if (typeof option === "number") return { count: Math.min(option, Number.MAX_SAFE_INTEGER) };
  if (typeof option !== "object" || option === null) return option ? { count: 0 } : undefined;
  const { count, age, limit } = option as { count?: number; age?: number; limit?: number };
  const finite = (value: number | undefined): number | undefined =>
    Number.isFinite(Number(value ?? Number.NaN)) ? Number(value) : undefined;
  return { count: finite(count), ageMs: finite(1_000 * (age ?? Number.NaN)), limit: finite(limit) };
}

export function failureOf(
  fields: { failedReason?: unknown; stacktrace?: string } | undefined,
  texts: CallTexts,
): FailedAttempt {
  const { failedReason, stacktrace } = fields ?? {};
  return {
    failedReason: failedReason === undefined ? undefined : texts.of(String(failedReason).slice(0, reasonMax)),
    stacktrace: texts.of(
      stacktrace !== undefined && stacktrace.length > stacktraceMax ? latestStack(stacktrace) : stacktrace,
    ),
  };
}

function latestStack(stacktrace: string): string {
  return JSON.stringify([String(JSON.parse(stacktrace).at(-1)).slice(0, stacktraceMax / 2)]);
}
