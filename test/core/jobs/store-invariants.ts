import { expect } from "chai";
import { jobStates } from "#core/jobs/format/calls";
import { kindOfPart, partKinds } from "#core/jobs/state/records";
import type { Store } from "#core/jobs/state/store";

/** Checks that the lists, the counts and the payloads of a store agree with its records. */
export function checkStore(store: Store): void {
  const holders = new Map();
  const hold = (...texts) => {
    for (const text of texts) if (typeof text === "object") holders.set(text, (holders.get(text) ?? 0) + 1);
  };
  let [records, events] = [0, 0];
  for (const queue of store.queues.values()) {
    const jobs = jobStates.flatMap((state) => {
      const list = queue.lists[state].toArray();
      for (const job of list)
        assume(job.state === state && queue.jobs.get(job.id) === job, "a list has the jobs of its state");
      return list;
    });
    assume(jobs.length === queue.jobs.size, "each job is in one list");
    const parts = queue.parts.ordered.toArray();
    const partsOf = Map.groupBy(parts, ({ rank }) => Math.floor(rank / partKinds.length));
    for (const job of jobs) {
      hold(...job.texts);
      assume((job.token !== undefined) === (job.state === "active"), "exactly the active jobs have a token");
      assume(
        [job.rank, job.delay, job.lockedUntil ?? 0].every(Number.isFinite),
        "a job's numbers are finite",
      );
      const own = Map.groupBy(partsOf.get(job.serial) ?? [], kindOfPart);
      partsOf.delete(job.serial);
      assume(job.logCount === (own.get("log")?.length ?? 0), "a job counts its log lines");
      for (const { childQueue, childId } of own.get("unprocessed") ?? []) {
        const child = store.peek({ queue: childQueue, id: childId });
        const { parent } = child ?? {};
        assume(
          parent?.id === job.id && parent.queue === queue.name,
          "a child that a parent awaits exists, and knows it",
        );
        assume(child.state !== "completed", "a parent awaits no completed child");
      }
    }
    for (const serial of partsOf.keys())
      assume(
        store.debris.get(String(serial))?.queue === queue.name,
        "the parts of a removed job are collected",
      );
    for (const { value } of parts) hold(value);
    for (const { next } of queue.claims.ordered.toArray()) hold(next?.name, next?.data, next?.opts);
    for (const { name, data, settings } of queue.schedulers.ordered.toArray()) hold(name, data, settings);
    for (const { fields } of queue.events.toArray()) hold(...fields);
    records += 1 + jobs.length + parts.length + queue.claims.size + queue.schedulers.size;
    events += queue.events.size;
  }
  let bytes = 0;
  for (const [payload, count] of holders) {
    assume(payload.holders === count, "a payload counts its holders");
    assume(store.payloads.find(payload.rank, payload.sequence) === payload, "a payload in use is retained");
    bytes += payload.length;
  }
  expect(
    [store.records, store.eventCount, store.payloads.bytes],
    "records, events and payload bytes",
  ).to.deep.equal([records, events, bytes]);
}

function assume(isTrue: boolean, rule: string): void {
  if (!isTrue) expect.fail(`violated: ${rule}`);
}

/** The whole state as text, read from the objects and not through a snapshot. */
export function describeStore({ facts, queues, clients, debris }: Store): string {
  const described = [...queues.values()].map(
    ({ name, facts, settings, metrics, lists, parts, claims, schedulers, events }) => [
      name,
      facts,
      [...settings],
      [...metrics],
      jobStates.map((state) => lists[state].toArray().map((job) => ({ ...job, queue: undefined }))),
      [parts, claims, schedulers].map(({ ordered }) => ordered.toArray()),
      events.toArray(),
    ],
  );
  return JSON.stringify([facts, [clients, debris].map(({ ordered }) => ordered.toArray()), described]);
}
