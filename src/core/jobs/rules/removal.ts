import {
  type Cursor,
  Denial,
  type JobState,
  jobStates,
  type Progress,
  type WriteArgument,
} from "../format/calls.ts";
import { flowStepsMax } from "../format/limits.ts";
import type { ChildKind } from "../format/queries.ts";
import { lowest } from "../state/ranked-set.ts";
import { type Job, type Part, partRank } from "../state/records.ts";
import { forget, hasChildren, parentOf, releaseOrphaned, unlink } from "./dependencies.ts";
import { bytesOf, type Execution } from "./execution.ts";

export const scheduledJobId = (schedulerId: string, due: number): string => `repeat:${schedulerId}:${due}`;

/** Whether a job is its scheduler's latest, without which the scheduler would never add another. */
function isScheduled({ queue, id, schedulerId }: Job): boolean {
  const scheduler = schedulerId === undefined ? undefined : queue.schedulers.get(schedulerId);
  return scheduler !== undefined && id === scheduledJobId(scheduler.id, scheduler.rank);
}

/**
 * What happens to a parent that loses the last child that it awaits.
 * - `release`: it runs.
 * - `cascade`: it is deleted too if it is in the same queue, and otherwise runs.
 * - `stay`: nothing, because it is about to be removed.
 */
type ParentRule = "release" | "cascade" | "stay";

/** Deletes a job without an event, and frees its deduplication id. */
export function drop(execution: Execution, first: Job, rule: ParentRule = "release"): void {
  for (let [job, depth] = [first, 0]; ; depth++) {
    const { queue, deduplicationId } = job;
    execution.store.delete(job);
    if (deduplicationId !== undefined && queue.claims.get(deduplicationId)?.jobId === job.id)
      queue.claims.delete(deduplicationId);
    const parent = parentOf(execution, job);
    if (parent === undefined || !unlink(parent, job) || rule === "stay" || hasChildren(parent, "unprocessed"))
      return;
    const cascades = rule === "cascade" && parent.queue === queue && parent.state === "waiting-children";
    if (!cascades || depth >= flowStepsMax) return releaseOrphaned(execution, parent, rule === "release");
    job = parent;
  }
}

export function removeOne(execution: Execution, job: Job, rule?: ParentRule): void {
  drop(execution, job, rule);
  execution.announce(job, "removed", "prev", job.state === "waiting" ? "wait" : job.state);
}

/** The job's next child after a part, of the kinds up to `lastKind`. */
function nextChild(job: Job, lastKind: ChildKind, [rank, sequence]: Cursor): Part | undefined {
  const part = job.queue.parts.ordered.after(rank, sequence);
  return part !== undefined && part.rank <= partRank(job.serial, lastKind) ? part : undefined;
}

const beforeChildren = (job: Job): Cursor => [partRank(job.serial, "unprocessed"), lowest];
const cursorOf = ({ rank, sequence }: Part | Job): Cursor => [rank, sequence];
const childOf = ({ store }: Execution, { childQueue, childId }: Part): Job | undefined =>
  store.peek({ queue: childQueue, id: childId });

/** Whether a worker holds the job or a descendant that it awaits, as far as `flowStepsMax` steps reveal. */
function isInUse(execution: Execution, root: Job): boolean {
  const jobs = [root];
  for (const job of jobs) {
    if (execution.isLocked(job)) return true;
    let part = nextChild(job, "unprocessed", beforeChildren(job));
    for (
      ;
      part !== undefined && jobs.length < flowStepsMax;
      part = nextChild(job, "unprocessed", cursorOf(part))
    ) {
      const child = childOf(execution, part);
      if (child !== undefined) jobs.push(child);
    }
  }
  return false;
}

/**
 * Removes a job's descendants, each after its own, and then the job. It skips those that a worker holds.
 * @returns false if it has run out of steps. Every job that remains can still be reached from the root.
 */
function removeTree(execution: Execution, root: Job, lastKind: ChildKind, rule: ParentRule): boolean {
  const path = [root];
  const onPath = new Set(path);
  for (let job = path.at(-1); job !== undefined; job = path.at(-1)) {
    const part = nextChild(job, lastKind, beforeChildren(job));
    if (part === undefined) {
      path.pop();
      onPath.delete(job);
      removeOne(execution, job, job === root ? rule : "stay");
      // A parent is never left behind without the children that it awaited.
      const parent = path.at(-1);
      if (parent !== undefined) forget(parent, job);
      if (!execution.step() && parent !== undefined && hasChildren(parent, "unprocessed", lastKind))
        return false;
      continue;
    }
    const child = childOf(execution, part);
    const isOwn = child?.parent?.id === job.id && child.parent.queue === job.queue.name;
    const isSpared = child === undefined || !isOwn || onPath.has(child) || execution.isLocked(child);
    // The way down costs no steps, so that even a deep tree loses a job with each call.
    if (isSpared || path.length >= flowStepsMax || (lastKind === "unprocessed" && child.isFinished)) {
      if (!execution.step()) return false;
      job.queue.parts.delete(part.id);
    } else {
      path.push(execution.store.edit(child));
      onPath.add(child);
    }
  }
  return true;
}

export function remove(
  execution: Execution,
  queue: string,
  { id, withChildren }: WriteArgument<"remove">,
): "removed" | "locked" | "more" {
  const job = execution.store.find(queue, id);
  if (job === undefined) return "removed";
  if (isScheduled(job)) throw new Denial("scheduled");
  if (withChildren ? isInUse(execution, job) : execution.isLocked(job)) return "locked";
  if (withChildren) return removeTree(execution, job, "failed", "release") ? "removed" : "more";
  removeOne(execution, job);
  return "removed";
}

export function removeOpenChildren(
  execution: Execution,
  queue: string,
  { id, after }: WriteArgument<"removeOpenChildren">,
): Progress {
  const job = execution.store.find(queue, id);
  if (job === undefined) return { ids: [] };
  const [rank] = beforeChildren(job);
  for (let cursor: Cursor = [rank, after?.[1] ?? 0]; ;) {
    const part = nextChild(job, "unprocessed", cursor);
    if (part === undefined) return { ids: [] };
    const child = childOf(execution, part);
    const isRemovable =
      child !== undefined && child !== job && !execution.isLocked(child) && !child.isFinished;
    if (!execution.step()) return { ids: [], after: cursor };
    if (isRemovable && !removeTree(execution, execution.store.edit(child), "unprocessed", "release"))
      return { ids: [], after: cursor };
    // A job can be its own descendant.
    if (job.queue.jobs.get(id) !== job) return { ids: [] };
    cursor = cursorOf(part);
  }
}

interface ScanStart {
  readonly queue: string;
  readonly state: JobState;
  readonly after: Cursor | undefined;
  readonly isBackward?: boolean;
}

/**
 * Visits the jobs of a list in order, from a cursor.
 * @param visit returns false to end, or "later" if the result has no space for the job.
 * @returns where to continue; undefined at the end.
 */
export function scan(
  execution: Execution,
  { queue, state, after, isBackward = false }: ScanStart,
  visit: (job: Job) => boolean | "later",
): Cursor | undefined {
  const list = execution.store.open(queue)?.lists[state];
  const edge = isBackward ? Number.MAX_SAFE_INTEGER : -Number.MAX_SAFE_INTEGER;
  for (let cursor: Cursor = after ?? [edge, edge]; ;) {
    const job = isBackward ? list?.before(cursor[0], cursor[1]) : list?.after(cursor[0], cursor[1]);
    if (job === undefined) return undefined;
    const place = cursorOf(job);
    const verdict = execution.step() ? visit(execution.store.edit(job)) : "later";
    if (verdict !== true) return verdict === "later" ? cursor : undefined;
    cursor = place;
  }
}

/** It begins with the newest waiting job, so it spares those that are added meanwhile. */
export function drain(
  execution: Execution,
  queue: string,
  { state, after }: WriteArgument<"drain">,
): Progress {
  const next = scan(execution, { queue, state, after, isBackward: state === "waiting" }, (job) => {
    if (!isScheduled(job) && !execution.isLocked(job)) drop(execution, job, "cascade");
    return true;
  });
  return { ids: [], after: next };
}

export function clean(execution: Execution, queue: string, call: WriteArgument<"clean">): Progress {
  const { state, upTo, limit, removed, after } = call;
  const ids: string[] = [];
  const next = scan(execution, { queue, state, after }, (job) => {
    // These lists are in the order in which their jobs finished.
    if (job.isFinished && job.rank > upTo) return false;
    const isOld = job.isFinished || (job.processedOn ?? job.timestamp) <= upTo;
    if (!isOld || execution.isLocked(job) || isScheduled(job)) return true;
    if (!execution.reserve(bytesOf(job.id))) return "later";
    drop(execution, job, "cascade");
    return removed + ids.push(job.id) < limit;
  });
  const known = execution.store.open(queue);
  if (next === undefined && known !== undefined)
    execution.store.emit(known, "event", "cleaned", "count", String(removed + ids.length));
  return { ids, after: next };
}

/** @returns whether anything remains. */
export function obliterate(
  execution: Execution,
  name: string,
  { force }: WriteArgument<"obliterate">,
): boolean {
  const { store } = execution;
  const queue = store.open(name);
  if (queue === undefined) return false;
  if (!queue.isPaused) throw new Denial("not-paused");
  if (!force && queue.lists.active.size > 0) throw new Denial("has-active");
  // Children go before their parents, whose own parents in other queues then learn of it.
  for (const state of jobStates)
    for (let job = queue.lists[state].first; job !== undefined; job = queue.lists[state].first) {
      if (!execution.step()) return true;
      drop(execution, store.edit(job), "cascade");
    }
  for (const table of [queue.parts, queue.claims, queue.schedulers])
    for (let record = table.ordered.first; record !== undefined; record = table.ordered.first) {
      if (!execution.step()) return true;
      table.delete(record.id);
    }
  while (store.dropEvents(queue, 0, 16) > 0) if (!execution.step()) return true;
  // A parent may have been released into a list that had been emptied.
  if (queue.jobs.size > 0) return true;
  store.deleteQueue(queue);
  return false;
}
