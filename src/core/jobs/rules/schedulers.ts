import { Denial, type Iteration, type NewScheduler, type WriteArgument } from "../format/calls.ts";
import type { Queue } from "../state/queue.ts";
import type { Scheduler } from "../state/records.ts";
import { checkSpace, insert } from "./adding.ts";
import type { Execution } from "./execution.ts";
import { drop, removeOne, scheduledJobId } from "./removal.ts";

/**
 * A scheduler has one latest job, whose id contains its time. The worker that takes that job asks for the next one.
 * Only the first such request has an effect, so no run is added twice, and a job that stalls repeats the request.
 */

/** The first time after `from` that is a whole number of periods later, and not in the past. */
function nextSlot(from: number, every: number, now: number): number {
  return from + every * Math.max(1, Math.ceil((now - from) / every));
}

/** A run that would be in the past is skipped. */
function nextRun({ rank, offset }: Scheduler, every: number, now: number): number {
  return rank + every >= now ? rank + every : nextSlot(offset % every, every, now);
}

/** Stores a scheduler, and adds its job. @returns the job's delay. */
function addRun(
  execution: Execution,
  queue: Queue,
  scheduler: Scheduler,
  { opts, priority, lifo }: Iteration,
): number {
  const { id, rank, name, data } = scheduler;
  const delay = Math.max(0, rank - execution.now);
  queue.schedulers.put(scheduler);
  const timing = { timestamp: execution.now, delay, priority, lifo };
  insert(execution, queue, {
    id: scheduledJobId(id, rank),
    name,
    data,
    opts: execution.text(opts),
    schedulerId: id,
    ...timing,
  });
  return delay;
}

export function schedule(execution: Execution, name: string, call: NewScheduler): readonly [number, number] {
  const { store, now } = execution;
  const { id, every, startDate } = call;
  if (store.queues.get(name)?.schedulers.get(id) === undefined) checkSpace(execution, 2);
  const queue = execution.queue(name);
  const old = queue.schedulers.get(id);
  const latest = old && store.find(name, scheduledJobId(id, old.rank));
  // As with Redis, a run that only a pause holds back is kept.
  const replaceable = queue.isPaused ? ["prioritized", "delayed"] : ["waiting", "prioritized", "delayed"];
  const replaced = latest !== undefined && replaceable.includes(latest.state) ? latest : undefined;
  const isTaken = (due: number): boolean =>
    ![undefined, replaced].includes(queue.jobs.get(scheduledJobId(id, due)));
  let { due = now, offset = 0 } = call;
  if (every !== undefined) {
    if (old?.every === every) due = replaced === undefined ? nextRun(old, every, now) : old.rank;
    else if (offset > 0 && startDate === undefined) due = nextSlot(offset, every, now + 1);
    else due = Math.max(now, startDate ?? 0);
  }
  offset ||= old?.offset ?? (every === undefined ? 0 : due % every);
  // The run for that time was promoted, and has started early.
  if (isTaken(due) && old !== undefined && replaced !== undefined && every === undefined) due = old.rank;
  if (isTaken(due)) {
    if (every === undefined) throw new Denial("slot-taken");
    due += every;
    if (isTaken(due)) throw new Denial("slots-taken");
  }
  if (replaced !== undefined) drop(execution, replaced);
  const texts = {
    name: execution.text(call.name),
    data: execution.text(call.data),
    settings: execution.text(call.settings),
  };
  const scheduler = {
    id,
    rank: due,
    sequence: store.nextSequence(),
    ...texts,
    every,
    offset,
    iterations: old?.iterations ?? 1,
  };
  return [due, addRun(execution, queue, scheduler, call)];
}

export function advance(execution: Execution, name: string, call: WriteArgument<"advance">): number | null {
  const { store, now } = execution;
  const queue = store.open(name);
  const scheduler = queue?.schedulers.get(call.id);
  if (queue === undefined || scheduler === undefined) return null;
  if (call.producerId !== scheduledJobId(call.id, scheduler.rank)) return null;
  const due = scheduler.every === undefined ? (call.due ?? now) : nextRun(scheduler, scheduler.every, now);
  const known = queue.jobs.get(scheduledJobId(call.id, due));
  if (known !== undefined) {
    execution.announce(known, "duplicated");
    return null;
  }
  const next = {
    ...scheduler,
    rank: due,
    sequence: store.nextSequence(),
    iterations: scheduler.iterations + 1,
  };
  addRun(execution, queue, next, call);
  return due;
}

/** @returns whether there was such a scheduler. */
export function unschedule(execution: Execution, name: string, { id }: WriteArgument<"unschedule">): boolean {
  const queue = execution.store.open(name);
  const scheduler = queue?.schedulers.get(id);
  if (queue === undefined || scheduler === undefined) return false;
  const latest = execution.store.find(name, scheduledJobId(id, scheduler.rank));
  if (latest?.state === "delayed") removeOne(execution, latest);
  return queue.schedulers.delete(id);
}
