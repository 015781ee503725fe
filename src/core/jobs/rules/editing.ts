import { Denial, type WriteArgument } from "../format/calls.ts";
import { type Job, partRank } from "../state/records.ts";
import { firstPart, keyOf, link, parentOf, releaseOrphaned, unlink } from "./dependencies.ts";
import type { Execution } from "./execution.ts";
import { scan } from "./removal.ts";

/** The calls that change single jobs, whether or not a worker holds them. */

/** Workers keep logging for a while after adds are refused, so that a full store does not fail the jobs that drain it. */
const logRecordsFactor = 1.25;

function reviveJob(execution: Execution, job: Job, atFront: boolean): void {
  const { payloads } = execution.store;
  job.finishedOn = undefined;
  job.processedOn = undefined;
  if (job.state === "failed") job.failedReason = payloads.replace(job.failedReason, undefined);
  else job.returnvalue = payloads.replace(job.returnvalue, undefined);
  execution.enqueue(job, job.state, atFront);
  const parent = parentOf(execution, job);
  if (parent !== undefined) link(execution, parent, job, "unprocessed");
}

export function revive(execution: Execution, queue: string, call: WriteArgument<"revive">): null {
  const job = execution.job(queue, call.id, call.state);
  if (call.resetsMade) job.attemptsMade = 0;
  if (call.resetsStarted) job.attemptsStarted = 0;
  reviveJob(execution, job, call.lifo && job.priority <= 0);
  return null;
}

export function promote(execution: Execution, queue: string, { id }: WriteArgument<"promote">): null {
  execution.promote(execution.job(queue, id, "delayed"));
  return null;
}

/** @returns whether more jobs may remain. */
export function requeue(
  execution: Execution,
  queue: string,
  { state, count, upTo }: WriteArgument<"requeue">,
): boolean {
  let moved = 0;
  const next = scan(execution, { queue, state, after: undefined }, (job) => {
    if (job.rank > upTo) return false;
    if (moved++ >= count) return "later";
    if (state === "delayed") execution.enqueue(job, state);
    else reviveJob(execution, job, false);
    return true;
  });
  return next !== undefined;
}

export function changeDelay(
  execution: Execution,
  queue: string,
  { id, delay }: WriteArgument<"changeDelay">,
): null {
  const job = execution.job(queue, id, "delayed");
  job.delay = delay;
  execution.postpone(job, execution.now + delay);
  return null;
}

export function changePriority(
  execution: Execution,
  queue: string,
  call: WriteArgument<"changePriority">,
): null {
  const job = execution.job(queue, call.id);
  job.priority = call.priority;
  if (job.state === "waiting" || job.state === "prioritized") execution.line(job, call.lifo);
  return null;
}

export function setData(execution: Execution, queue: string, { id, data }: WriteArgument<"setData">): null {
  const job = execution.job(queue, id);
  job.data = execution.store.payloads.replace(job.data, execution.text(data));
  return null;
}

export function setProgress(
  execution: Execution,
  queue: string,
  { id, progress }: WriteArgument<"setProgress">,
): null {
  const job = execution.job(queue, id);
  job.progress = execution.store.payloads.replace(job.progress, execution.text(progress));
  execution.announce(job, "progress", "data", job.progress);
  return null;
}

export function log(execution: Execution, queue: string, { id, line, keep }: WriteArgument<"log">): number {
  const { store } = execution;
  const job = execution.job(queue, id);
  if (store.records >= logRecordsFactor * store.facts.recordsMax) throw new Denial("records-full");
  const sequence = store.nextSequence();
  const part = {
    id: `#${sequence}`,
    rank: partRank(job.serial, "log"),
    sequence,
    value: execution.text(line),
  };
  job.queue.parts.put({ ...part, childQueue: "", childId: "" });
  job.logCount += 1;
  if (keep > 0) trimLog(execution, job, keep);
  return job.logCount;
}

/** @returns whether more lines remain to be deleted. */
export function clearLogs(
  execution: Execution,
  queue: string,
  { id, keep }: WriteArgument<"clearLogs">,
): boolean {
  const job = execution.store.find(queue, id);
  return job !== undefined && trimLog(execution, job, Math.max(0, keep));
}

function trimLog(execution: Execution, job: Job, keep: number): boolean {
  for (
    let part = firstPart(job, "log");
    part !== undefined && job.logCount > keep;
    part = firstPart(job, "log")
  ) {
    if (!execution.step()) return true;
    job.queue.parts.delete(part.id);
    job.logCount -= 1;
  }
  return false;
}

/** @returns whether the parent was waiting for the job. */
export function disown(
  execution: Execution,
  queue: string,
  { id, parentKey }: WriteArgument<"disown">,
): boolean {
  const job = execution.job(queue, id);
  const parent =
    job.parent !== undefined && keyOf(job.parent) === parentKey ? parentOf(execution, job) : undefined;
  if (parent === undefined) throw new Denial("no-parent");
  if (!unlink(parent, job)) return false;
  job.parent = undefined;
  releaseOrphaned(execution, parent, true);
  return true;
}
