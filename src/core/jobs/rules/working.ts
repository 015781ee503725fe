import {
  Denial,
  type FailedAttempt,
  type Finish,
  type Held,
  type Keep,
  type Postpone,
  type Progress,
  type Taken,
  type Taker,
  type WriteArgument,
  type WriteResult,
} from "../format/calls.ts";
import { flowStepsMax, metricPointsMax } from "../format/limits.ts";
import type { Queue } from "../state/queue.ts";
import { highest } from "../state/ranked-set.ts";
import type { Job } from "../state/records.ts";
import { endClaim } from "./adding.ts";
import { hasChildren, isAwaited, notifyParent, parentOf, releaseOrphaned, unlink } from "./dependencies.ts";
import { bytesOf, type Execution, rowBytesOf } from "./execution.ts";
import { scan } from "./removal.ts";

/** The calls of workers. */

const minuteMs = 60_000;

function promoteDue(execution: Execution, { lists: { delayed } }: Queue): void {
  for (
    let job = delayed.first;
    job !== undefined && job.rank <= execution.now && execution.step();
    job = delayed.first
  )
    execution.promote(execution.store.edit(job));
}

export function take(execution: Execution, name: string, taker: Taker): Taken {
  const { store } = execution;
  const queue = store.open(name);
  if (queue === undefined) return {};
  const { facts, lists } = queue;
  const { elapsedMs, leaseMs } = store.facts;
  const former = taker.isRepeat === true ? jobWithToken(execution, queue, taker.token) : undefined;
  if (former !== undefined)
    return execution.reserve(rowBytesOf(former, undefined))
      ? { job: execution.rowOf(former) }
      : { isDeferred: true };
  promoteDue(execution, queue);
  const max = queue.numberOf("max") ?? taker.limit?.[0] ?? 0;
  if (facts.windowEnd <= elapsedMs) facts.started = 0;
  if (max > 0 && facts.started >= max) return { limitedMs: Math.ceil(facts.windowEnd - elapsedMs) };
  const job = queue.isPaused || queue.isMaxed ? undefined : (lists.waiting.first ?? lists.prioritized.first);
  if (job === undefined) return { due: lists.delayed.first?.rank };
  if (!execution.reserve(rowBytesOf(job, taker.name))) return { isDeferred: true };
  store.edit(job);
  // A job that fails without running does not count.
  if (max > 0 && job.deferredFailure === undefined && facts.started++ === 0)
    facts.windowEnd = elapsedMs + Math.floor(Math.abs(queue.numberOf("duration") ?? taker.limit?.[1] ?? 0));
  store.place(job, "active", 0);
  job.token = taker.token;
  job.lockedUntil = leaseMs + taker.lockMs;
  job.processedOn = execution.now;
  job.processedBy = taker.name ?? job.processedBy;
  job.attemptsStarted += 1;
  execution.announce(job, "active", "prev", "waiting");
  return { job: execution.rowOf(job) };
}

function jobWithToken(execution: Execution, { lists: { active } }: Queue, token: string): Job | undefined {
  let job = active.before(0, highest);
  for (
    let steps = 0;
    job !== undefined && steps < flowStepsMax;
    steps++, job = active.before(0, job.sequence)
  )
    if (job.token === token && execution.isLocked(job)) return job;
  return undefined;
}

function heldJob(execution: Execution, queue: string, { id, token }: Held): Job {
  const job = execution.job(queue, id);
  if (token !== "0" && !execution.isLocked(job)) throw new Denial("no-lock");
  if (token !== "0" && job.token !== token) throw new Denial("other-lock");
  if (job.state !== "active") throw new Denial("wrong-state");
  return job;
}

/** Whether a repeated call finds that the caller has already let go of the job. */
function hasLetGo({ store }: Execution, queue: string, { id, token, isRepeat }: Held): boolean {
  return isRepeat === true && store.peek({ queue, id })?.token !== token;
}

function recordFailure(execution: Execution, job: Job, { failedReason, stacktrace }: FailedAttempt): void {
  const { payloads } = execution.store;
  job.failedReason = payloads.replace(job.failedReason, execution.text(failedReason) ?? job.failedReason);
  job.stacktrace = payloads.replace(job.stacktrace, execution.text(stacktrace) ?? job.stacktrace);
}

export function finish(execution: Execution, name: string, call: Finish): WriteResult<"finish"> {
  const { store, now } = execution;
  const { state, next: taker } = call;
  const known = store.peek({ queue: name, id: call.id });
  if (call.isRepeat === true && (known === undefined || known.state === state))
    return { finishedOn: known?.finishedOn ?? now, next: taker && take(execution, name, taker) };
  if (known !== undefined && state === "completed" && known.queue.parts.size > 0) {
    if (hasChildren(known, "unprocessed")) throw new Denial("open-children");
    if (hasChildren(known, "failed")) throw new Denial("failed-children");
  }
  const job = heldJob(execution, name, call);
  const { queue } = job;
  job.attemptsMade += 1;
  job.finishedOn = now;
  if (state === "failed") job.deferredFailure = undefined;
  recordFailure(execution, job, call);
  if (state === "completed")
    job.returnvalue = store.payloads.replace(job.returnvalue, execution.text(call.returnvalue));
  store.place(job, state, now);
  if (job.deduplicationId !== undefined) endClaim(execution, job);
  if (job.parent !== undefined) notifyParent(execution, job);
  if (call.keep !== undefined) prune(execution, job, call.keep);
  if (state === "completed")
    execution.announce(job, state, "returnvalue", job.returnvalue ?? "null", "prev", "active");
  else execution.announce(job, state, "failedReason", job.failedReason ?? "", "prev", "active");
  if (state === "failed" && job.attemptsMade >= (call.attempts ?? 0))
    execution.announce(job, "retries-exhausted", "attemptsMade", String(job.attemptsMade));
  if (call.metricPoints !== undefined) count(execution, queue, call);
  const next = taker && take(execution, name, taker);
  const { waiting, prioritized, active } = queue.lists;
  if (
    waiting.size + prioritized.size + active.size === 0 &&
    next?.due === undefined &&
    next?.limitedMs === undefined
  )
    store.emit(queue, "event", "drained");
  return { finishedOn: now, next };
}

/** Deletes the finished jobs that are not to be kept. The next job to finish continues if the steps run out. */
function prune(execution: Execution, job: Job, { count = -1, ageMs = highest, limit = 1_000 }: Keep): void {
  const { store, now } = execution;
  const forget = (finished: Job): void => {
    store.delete(store.edit(finished));
    const parent = parentOf(execution, finished);
    if (parent !== undefined && unlink(parent, finished)) releaseOrphaned(execution, parent, true);
  };
  if (count === 0) return forget(job);
  const list = job.queue.lists[job.state];
  for (let [oldest, old] = [list.first, 0]; oldest !== undefined && execution.step(); oldest = list.first) {
    const isOld = old < limit && oldest.rank <= now - ageMs;
    if (!isOld && !(count > 0 && list.size > count)) return;
    old += 1;
    forget(oldest);
  }
}

function count({ now }: Execution, { metrics }: Queue, { state, metricPoints = 0 }: Finish): void {
  const metric = metrics.get(state) ?? { count: 0, pointAt: now, pointCount: 0, points: [] };
  const pointsMax = Math.min(metricPoints, metricPointsMax);
  const minutes = Math.min(pointsMax, Math.floor(now / minuteMs) - Math.floor(metric.pointAt / minuteMs));
  if (minutes <= 0) return void metrics.set(state, { ...metric, count: metric.count + 1 });
  const quiet = new Array<number>(minutes - 1).fill(0);
  const points = quiet.concat(metric.count - metric.pointCount, metric.points).slice(0, pointsMax);
  metrics.set(state, { count: metric.count + 1, pointAt: now, pointCount: metric.count, points });
}

export function postpone(execution: Execution, queue: string, call: Postpone): Taken | null {
  if (!hasLetGo(execution, queue, call)) {
    const job = heldJob(execution, queue, call);
    recordFailure(execution, job, call);
    if (call.isAttempt) job.attemptsMade += 1;
    job.delay = call.delay;
    execution.postpone(job, call.from + call.delay);
  }
  return call.next === undefined ? null : take(execution, queue, call.next);
}

export function retry(execution: Execution, queue: string, call: WriteArgument<"retry">): null {
  if (hasLetGo(execution, queue, call)) return null;
  const job = heldJob(execution, queue, call);
  promoteDue(execution, job.queue);
  recordFailure(execution, job, call);
  job.attemptsMade += 1;
  execution.enqueue(job, "active", call.lifo && job.priority <= 0);
  return null;
}

export function giveBack(execution: Execution, queue: string, call: Held): number {
  const { store } = execution;
  if (!hasLetGo(execution, queue, call)) execution.enqueue(heldJob(execution, queue, call), "active", true);
  return Math.max(0, Math.ceil((store.queues.get(queue)?.facts.windowEnd ?? 0) - store.facts.elapsedMs));
}

/** @returns whether the job now waits. */
export function awaitChildren(
  execution: Execution,
  queue: string,
  call: WriteArgument<"awaitChildren">,
): boolean {
  if (hasLetGo(execution, queue, call)) return true;
  const job = execution.job(queue, call.id);
  if (hasChildren(job, "failed")) throw new Denial("failed-children");
  if (!(call.child === undefined ? hasChildren(job, "unprocessed") : isAwaited(job, call.child)))
    return false;
  execution.awaitChildren(heldJob(execution, queue, call), "prev", "active");
  return true;
}

export function renew(
  execution: Execution,
  queue: string,
  { locks, lockMs }: WriteArgument<"renew">,
): string {
  const codes = locks.map(([id, token]) => {
    const job = execution.store.find(queue, id);
    if (job?.token !== token || !execution.isLocked(job)) return "0";
    job.lockedUntil = execution.store.facts.leaseMs + lockMs;
    return "1";
  });
  return codes.join("");
}

/** Makes the active jobs whose locks have expired available again. */
export function sweep(
  execution: Execution,
  queue: string,
  { stallsMax, reason, after }: WriteArgument<"sweep">,
): Progress {
  const ids: string[] = [];
  const next = scan(execution, { queue, state: "active", after }, (job) => {
    if (execution.isLocked(job)) return true;
    if (!execution.reserve(bytesOf(job.id))) return "later";
    job.stalledCounter += 1;
    const isRepeated =
      job.schedulerId !== undefined && job.queue.schedulers.get(job.schedulerId) !== undefined;
    if (job.stalledCounter > stallsMax && !isRepeated) job.deferredFailure = reason;
    // It has had its turn, so it goes first, whatever its priority.
    execution.store.place(job, "waiting", 0, true);
    execution.announce(job, "waiting", "prev", "active");
    execution.announce(job, "stalled");
    ids.push(job.id);
    return true;
  });
  return { ids, after: next };
}
