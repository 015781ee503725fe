import { type AddedFlow, type AddedId, Denial, type NewJob, type WriteArgument } from "../format/calls.ts";
import { queuesMax } from "../format/limits.ts";
import type { Text } from "../state/payloads.ts";
import type { Queue } from "../state/queue.ts";
import { type Claim, Job, never } from "../state/records.ts";
import { withTexts } from "../state/snapshot.ts";
import { link, release } from "./dependencies.ts";
import { bytesOf, type Execution } from "./execution.ts";
import { removeOne } from "./removal.ts";

export function checkSpace({ store }: Execution, records: number): void {
  if (store.records + records > store.facts.recordsMax) throw new Denial("records-full");
}

export function add(execution: Execution, queue: string, given: NewJob): AddedId {
  checkSpace(execution, 1);
  const opened = execution.queue(queue);
  const id = insert(
    execution,
    opened,
    withTexts(given, (text) => execution.text(text)),
  );
  if (id === given.id) return "";
  if (id === String(opened.facts.lastNumber)) return opened.facts.lastNumber;
  return execution.reserve(bytesOf(id)) ? id : null;
}

/** Adds parents before their children. A job that cannot be added does not keep the others out. */
export function addFlow(execution: Execution, _: string, { jobs }: WriteArgument<"addFlow">): AddedFlow {
  const { queues } = execution.store;
  checkSpace(
    execution,
    jobs.reduce((records, [, { parent }]) => records + (parent === undefined ? 1 : 2), 0),
  );
  if (
    queues.size + new Set(jobs.map(([queue]) => queue).filter((queue) => !queues.has(queue))).size >
    queuesMax
  )
    throw new Denial("queues-full");
  if (!execution.reserve(jobs.length) || jobs.some(([, { id }]) => id === undefined))
    throw new Denial("invalid");
  const [holders, completedParents, failedParents] = [
    [] as string[],
    new Set<Job>(),
    new Set<Job | undefined>(),
  ];
  let hasRoom = true;
  const codes = jobs.map(([queue, given]) => {
    try {
      const job = withTexts(given, (text) => execution.text(text));
      const id = insert(execution, execution.queue(queue), job, completedParents);
      if (id === given.id) return ".";
      hasRoom &&= execution.reserve(bytesOf(id));
      if (hasRoom) holders.push(id);
      return "d";
    } catch (error) {
      if (!(error instanceof Denial)) throw error;
      failedParents.add(given.parent && execution.store.peek(given.parent));
      return error.code === "no-parent" ? "p" : "o";
    }
  });
  for (const parent of completedParents)
    if (!failedParents.has(parent) && parent.queue.jobs.get(parent.id) === parent) release(execution, parent);
  return { codes: codes.join(""), holders };
}

/**
 * @param laterParents collects the parents of children that were completed already. Their other children may follow.
 * @returns the id of the job, or of the one that has made it unnecessary.
 */
export function insert(
  execution: Execution,
  queue: Queue,
  given: NewJob<Text>,
  laterParents?: Set<Job>,
): string {
  const { store } = execution;
  const parent = given.parent && store.find(given.parent.queue, given.parent.id);
  if (given.parent !== undefined && parent === undefined) throw new Denial("no-parent");
  const known = given.id === undefined ? undefined : store.find(queue.name, given.id);
  const formerParent = parent && known?.parent && store.peek(known.parent);
  if (formerParent !== undefined && formerParent !== parent) throw new Denial("other-parent");
  let id = given.id;
  // BullMQ refuses ids that are numbers, but only in its clients.
  do queue.facts.lastNumber += 1;
  while (id === undefined && queue.jobs.has(String(queue.facts.lastNumber)));
  id ??= String(queue.facts.lastNumber);
  if (known !== undefined) {
    if (parent !== undefined) adopt(execution, parent, known, given, laterParents);
    execution.announce(known, "duplicated");
    return id;
  }
  const holderId = given.deduplication && deduplicate(execution, queue, { ...given, id });
  if (holderId !== undefined) return holderId;
  const job = new Job(queue, id, store.nextSequence());
  job.name = given.name;
  job.data = given.data;
  job.opts = given.opts;
  job.timestamp = given.timestamp;
  job.delay = given.delay ?? 0;
  job.priority = given.priority ?? 0;
  job.parent = given.parent;
  job.schedulerId = given.schedulerId;
  job.deduplicationId = given.deduplication?.id;
  store.insert(job);
  execution.announce(job, "added", "name", job.name);
  if (given.isParent === true) execution.awaitChildren(job);
  else if (job.delay > 0) execution.postpone(job, job.timestamp + job.delay);
  else execution.enqueue(job, undefined, given.lifo === true && job.priority <= 0);
  // Replacing a deduplicated job may have removed the parent.
  if (parent !== undefined && parent.queue.jobs.get(parent.id) === parent)
    link(execution, parent, job, "unprocessed");
  return id;
}

/** Makes a job that exists the child of a parent. */
function adopt(
  execution: Execution,
  parent: Job,
  child: Job,
  given: NewJob<Text>,
  laterParents?: Set<Job>,
): void {
  child.parent = given.parent;
  if (child.state !== "completed") return link(execution, parent, child, "unprocessed");
  link(execution, parent, child, "processed", child.returnvalue);
  if (laterParents === undefined) release(execution, parent);
  else laterParents.add(parent);
}

/** The claim on a deduplication id, unless it has ended. */
export function liveClaim(queue: Queue, id: string, elapsedMs: number): Claim | undefined {
  const claim = queue.claims.get(id);
  return claim !== undefined && claim.rank > elapsedMs ? claim : undefined;
}

/** @returns the id of the job that makes this one unnecessary; undefined if this one now has the claim. */
function deduplicate(
  execution: Execution,
  queue: Queue,
  given: NewJob<Text> & { readonly id: string },
): string | undefined {
  const { store } = execution;
  const { elapsedMs } = store.facts;
  const { id = "", ttl = 0, extend, replace, reschedule, keepLastIfActive } = given.deduplication ?? {};
  const put = (claim: Omit<Claim, "id" | "sequence">): undefined =>
    void queue.claims.put({ ...claim, id, sequence: store.nextSequence() });
  const announce = (kept: string, dropped: string): void =>
    void store.emit(
      queue,
      "event",
      "deduplicated",
      "jobId",
      kept,
      "deduplicationId",
      id,
      "deduplicatedJobId",
      dropped,
    );
  const end = ttl > 0 && keepLastIfActive !== true ? Math.min(elapsedMs + ttl, never - 1) : never;
  const claim = liveClaim(queue, id, elapsedMs);
  const holder = claim && store.find(queue.name, claim.jobId);
  if (claim === undefined || (claim.rank === never && holder === undefined))
    return put({ jobId: given.id, rank: end });
  const rank = extend === true && end !== never ? end : claim.rank;
  if (replace === true && holder?.state === "delayed") {
    removeOne(execution, holder);
    announce(given.id, holder.id);
    return put({ jobId: given.id, rank });
  }
  if (replace !== true && reschedule === true && holder?.state === "delayed") {
    holder.delay = given.delay ?? 0;
    execution.postpone(holder, given.timestamp + holder.delay);
  }
  const next = keepLastIfActive === true && holder?.state === "active" ? given : claim.next;
  put({ jobId: claim.jobId, rank: replace === true ? claim.rank : rank, next });
  if (replace !== true) announce(claim.jobId, given.id);
  return claim.jobId;
}

/** Frees the deduplication id of a finished job, unless it has a time to live. Adds the job that was kept meanwhile. */
export function endClaim(execution: Execution, { queue, id, deduplicationId }: Job): void {
  const claim = deduplicationId === undefined ? undefined : queue.claims.get(deduplicationId);
  if (claim?.jobId !== id) return;
  const { next } = claim;
  if (claim.rank !== never && claim.rank > execution.store.facts.elapsedMs && next === undefined) return;
  queue.claims.delete(claim.id);
  if (next !== undefined) insert(execution, queue, { ...next, parent: undefined, timestamp: execution.now });
}
