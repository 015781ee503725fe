import type { JobAddress } from "../format/calls.ts";
import type { ChildKind } from "../format/queries.ts";
import type { Text } from "../state/payloads.ts";
import { lowest } from "../state/ranked-set.ts";
import { type Job, kindOfPart, type Part, type PartKind, partRank } from "../state/records.ts";
import type { Execution } from "./execution.ts";

/** How parents depend on their children. A parent has one part for each child, whose kind says how far the child is. */

export const keyOf = ({ queue, id }: JobAddress): string => `${queue}:${id}`;
export const addressOf = ({ queue, id }: Job): JobAddress => ({ queue: queue.name, id });

const partIdOf = (parent: Job, child: JobAddress): string => `${parent.serial}:${keyOf(child)}`;

export function firstPart(job: Job, kind: PartKind): Part | undefined {
  const rank = partRank(job.serial, kind);
  const part = job.queue.parts.ordered.after(rank, lowest);
  return part?.rank === rank ? part : undefined;
}

/** Whether a job has children of a kind, or of the kinds from it to `lastKind`. */
export function hasChildren(job: Job, kind: ChildKind, lastKind: ChildKind = kind): boolean {
  const part = job.queue.parts.ordered.after(partRank(job.serial, kind), lowest);
  return part !== undefined && part.rank <= partRank(job.serial, lastKind);
}

export function isAwaited(parent: Job, child: JobAddress): boolean {
  const part = parent.queue.parts.get(partIdOf(parent, child));
  return part !== undefined && kindOfPart(part) === "unprocessed";
}

export function parentOf({ store }: Execution, { parent }: Job): Job | undefined {
  return parent && store.find(parent.queue, parent.id);
}

export function link({ store }: Execution, parent: Job, child: Job, kind: ChildKind, value: Text = ""): void {
  parent.queue.parts.put({
    id: partIdOf(parent, addressOf(child)),
    rank: partRank(parent.serial, kind),
    sequence: store.nextSequence(),
    value,
    childQueue: child.queue.name,
    childId: child.id,
  });
}

export function forget(parent: Job, child: Job): boolean {
  return parent.queue.parts.delete(partIdOf(parent, addressOf(child)));
}

/** Forgets a child that the parent awaits. @returns whether it did await it. */
export function unlink(parent: Job, child: Job): boolean {
  return isAwaited(parent, addressOf(child)) && forget(parent, child);
}

/** Lets a parent run once it awaits no child, before other waiting jobs. @param isEarly lets it run at once. */
export function release(execution: Execution, parent: Job, isEarly = false): void {
  if (parent.state !== "waiting-children" || (!isEarly && hasChildren(parent, "unprocessed"))) return;
  if (parent.delay > 0) execution.postpone(parent, execution.now + parent.delay);
  else execution.enqueue(parent, "waiting-children", parent.priority <= 0);
}

/** Lets a parent run whose last child was taken away. As with Redis, it goes first, whatever its delay and priority. */
export function releaseOrphaned(execution: Execution, parent: Job, isAnnounced: boolean): void {
  if (parent.state !== "waiting-children" || hasChildren(parent, "unprocessed")) return;
  execution.store.place(parent, "waiting", 0, true);
  if (isAnnounced) execution.announce(parent, "waiting", "prev", "waiting-children");
}

/** Tells its parent that a job is finished. */
export function notifyParent(execution: Execution, child: Job): void {
  const parent = parentOf(execution, child);
  const effect = child.state === "completed" ? "complete" : child.parent?.onFailure;
  if (parent === undefined || effect === undefined || !unlink(parent, child)) return;
  if (effect === "complete") link(execution, parent, child, "processed", child.returnvalue);
  else if (effect === "fail") {
    link(execution, parent, child, "failed");
    if (!parent.isFinished) parent.deferredFailure = `child ${keyOf(addressOf(child))} failed`;
    if (parent.state === "delayed") execution.promote(parent);
  } else if (effect !== "forget") link(execution, parent, child, "ignored", child.failedReason);
  release(execution, parent, effect === "fail" || effect === "continue");
}
