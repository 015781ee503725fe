import type * as BullMq from "bullmq";
import { LogError } from "../../../core/base/errors.ts";
import type { DenialCode } from "../../../core/jobs/format/calls.ts";
import { idMax, labelMax, queuesMax, settingsMax } from "../../../core/jobs/format/limits.ts";

export type BullMqParts = Pick<typeof BullMq, "ConnectionClosedError" | "ErrorCode" | "RedisQueueBackend">;

/** What BullMQ's messages say about the call that was denied. */
export interface Subject {
  /** BullMQ's name of the operation. */
  readonly command: string;
  readonly jobId?: string | undefined;
  readonly parentKey?: string | undefined;
  readonly state?: string | undefined;
}

const bullMqCodes = {
  "no-job": "JobNotExist",
  "no-lock": "JobLockNotExist",
  "other-lock": "JobLockMismatch",
  "wrong-state": "JobNotInState",
  "open-children": "JobPendingChildren",
  "failed-children": "JobHasFailedChildren",
  "no-parent": "ParentJobNotExist",
  "other-parent": "ParentJobCannotBeReplaced",
  scheduled: "JobBelongsToJobScheduler",
  "slot-taken": "SchedulerJobIdCollision",
  "slots-taken": "SchedulerJobSlotsBusy",
} as const;

const messages: { readonly [code in Exclude<DenialCode, keyof typeof bullMqCodes | "invalid">]: string } = {
  "not-paused": "Cannot obliterate non-paused queue",
  "has-active": "Cannot obliterate queue with active jobs",
  "records-full":
    "The store has reached its limit of records. Remove finished jobs with removeOnComplete or queue.clean(), or raise the limit with jobs.setRecordsMax().",
  "queues-full": `The store has reached its limit of ${queuesMax} queues. Obliterate those that are no longer used.`,
  "settings-full": `A queue can have at most ${settingsMax} settings.`,
  "disk-full":
    "The leader's disk is nearly full, and the rest is kept for workers. Adds resume once jobs have been removed or the disk has grown.",
};

/** Names the values of a call that the program does not accept. */
function* faultsIn(argument: object): Generator<string, undefined> {
  for (const [name, value] of Object.entries(argument)) {
    const lengthMax = name === "token" ? labelMax : idMax;
    if (typeof value === "object" && value !== null) yield* faultsIn(value);
    if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
      yield `${name} is ${value}, but must be a finite number below 2^53`;
    if (typeof value === "string" && value.length > lengthMax)
      yield `${name} has ${value.length} characters, but may have ${lengthMax}`;
  }
}

/** Applications compare the codes and the messages of BullMQ's errors, so BullMQ builds them. */
export function denialError(
  bullmq: BullMqParts,
  denial: DenialCode,
  subject: Subject,
  argument?: object,
): Error {
  if (denial === "invalid") {
    const why = faultsIn(argument ?? {}).next().value ?? "an argument has the wrong type, or is too long";
    return Object.assign(new Error(`${subject.command} is invalid: ${why}.`), { code: denial });
  }
  if (denial in messages)
    return Object.assign(new Error(messages[denial as keyof typeof messages]), { code: denial });
  const code = bullmq.ErrorCode[bullMqCodes[denial as keyof typeof bullMqCodes]];
  const { finishedErrors } = bullmq.RedisQueueBackend.prototype;
  return finishedErrors({ ...subject, code } as Parameters<typeof finishedErrors>[0]);
}

/** A worker repeats a call only after a `ConnectionClosedError`. Any other error would fail its job. */
export function failureError(bullmq: BullMqParts, error: Error): Error {
  if (!(error instanceof LogError) || (error.retry === "never" && error.code !== "cancelled")) return error;
  const message = error.code === "cancelled" ? undefined : error.message;
  return Object.assign(new bullmq.ConnectionClosedError(message, error), { code: error.code });
}
