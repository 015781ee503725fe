import * as fc from "fast-check";
import { type Application, queueNames } from "./application.ts";

/** Random calls of an application. A step is JSON, so that a failure can be printed and kept. */

const some = (model) => fc.record(model, { requiredKeys: [] });
const rarely = (value) => fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, value);
const queue = fc.constantFrom(queueNames[0], ...queueNames);
const pick = fc.nat(30);
/** A long text stays in the log. */
const text = fc.constantFrom("x", "ü\u{1f600}\n", "long ".repeat(80));
const keep = rarely(
  fc.oneof(
    fc.boolean(),
    fc.integer({ min: 1, max: 2 }),
    fc.constant({ age: 1 }),
    fc.constant({ age: 60, count: 1 }),
  ),
);
const delay = fc.constantFrom(700, 5_000);
const priority = fc.integer({ min: 1, max: 2 });
/** Deduplication and rate limits follow a server's clock, so their periods outlast the test. */
const hour = 3_600_000;

const common = {
  delay: rarely(delay),
  priority: rarely(priority),
  lifo: rarely(fc.constant(true)),
  attempts: rarely(fc.constant(2)),
  backoff: rarely(fc.constant(300)),
  removeOnComplete: keep,
  removeOnFail: keep,
  keepLogs: rarely(fc.constant(1)),
};
const deduplication = fc
  .tuple(
    fc.constantFrom("d0", "d1"),
    fc.constantFrom(
      {},
      { ttl: hour },
      { ttl: hour, extend: true },
      { replace: true },
      { ttl: hour, extend: true, replace: true },
      { keepLastIfActive: true },
    ),
  )
  .map(([id, mode]) => ({ id, ...mode }));
const options = fc.record({
  ...common,
  jobId: rarely(fc.constantFrom("j0", "j1")),
  deduplication: rarely(deduplication),
});
const onFailure = rarely(
  fc.constantFrom(
    "failParentOnFailure",
    "continueParentOnFailure",
    "ignoreDependencyOnFailure",
    "removeDependencyOnFailure",
  ),
);
const node = (children) => fc.record({ queue, options: fc.record(common), onFailure, children });
const tree = node(
  fc.array(node(fc.array(node(fc.constant([])), { maxLength: 1 })), { minLength: 1, maxLength: 2 }),
);
const repeat = fc.constantFrom(
  { every: 1_000 },
  { every: 3_000, limit: 2 },
  { pattern: "*/2 * * * * *" },
  { pattern: "* * * * *", immediately: true },
);

const kinds = {
  add: [8, { queue, data: text, options }],
  addChild: [1, { queue, pick, onFailure }],
  addFlow: [3, { tree }],
  take: [12, { queue }],
  complete: [7, { pick, value: text, next: fc.boolean() }],
  fail: [5, { pick, reason: text, next: fc.boolean() }],
  postpone: [1, { pick, delay }],
  giveBack: [1, { pick }],
  awaitChildren: [1, { pick }],
  stall: [1, { pick }],
  wrongToken: [1, { pick }],
  sleep: [3, { ms: fc.constantFrom(400, 2_000, 70_000) }],
  edit: [
    6,
    {
      pick,
      text,
      call: fc.constantFrom(
        "promote",
        "retry",
        "changeDelay",
        "changePriority",
        "updateData",
        "updateProgress",
        "log",
        "clearLogs",
        "removeDeduplicationKey",
      ),
    },
  ],
  remove: [
    3,
    {
      pick,
      call: fc.constantFrom("remove", "removeAlone", "removeUnprocessedChildren", "removeChildDependency"),
    },
  ],
  schedule: [
    2,
    {
      queue,
      id: fc.constantFrom("s0", "s1"),
      repeat,
      template: some({ data: text, opts: some({ priority }) }),
    },
  ],
  unschedule: [1, { queue, id: fc.constantFrom("s0", "s1") }],
  clean: [
    1,
    {
      queue,
      state: fc.constantFrom("completed", "failed", "delayed", "wait", "prioritized"),
      grace: fc.constantFrom(0, 1_000),
    },
  ],
  whole: [
    3,
    {
      queue,
      call: fc.constantFrom(
        "pause",
        "resume",
        "resume",
        "drain",
        "drainAll",
        "retryJobs",
        "promoteJobs",
        "limit",
        "unlimit",
        "rate",
        "unrate",
      ),
    },
  ],
};

export const steps = fc.array(
  fc.oneof(
    ...Object.entries(kinds).map(([kind, [weight, model]]) => ({
      weight,
      arbitrary: fc.record({ kind: fc.constant(kind), ...model }),
    })),
  ),
  { maxLength: 60, size: "max" },
);

/** Both applications fail with the same stack. */
const failure = (message: string): Error => Object.assign(new Error(message), { stack: `Error: ${message}` });
const defined = (value: object): object => JSON.parse(JSON.stringify(value));

function flowOf(
  { queue: queueName, options: opts, onFailure: flag, children },
  id: string,
  isChild: boolean,
) {
  return {
    name: "node",
    queueName,
    data: { id },
    opts: defined({ ...opts, jobId: id, ...(isChild && flag && { [flag]: true }) }),
    children: children.map((child, at) => flowOf(child, `${id}-${at}`, true)),
  };
}

const edits = {
  promote: (job) => job.promote(),
  retry: async (job) => job.retry((await job.getState()) === "completed" ? "completed" : "failed"),
  changeDelay: (job) => job.changeDelay(900),
  changePriority: (job, { pick: at }) => job.changePriority({ priority: at % 3, lifo: at % 2 === 0 }),
  updateData: (job, step) => job.updateData({ changed: step.text }),
  updateProgress: (job, step) => job.updateProgress({ at: step.text }),
  log: (job, step) => job.log(step.text),
  clearLogs: (job, { pick: at }) => job.clearLogs(at % 2),
  removeDeduplicationKey: (job) => job.removeDeduplicationKey(),
  remove: (job) => job.remove(),
  removeAlone: (job) => job.remove({ removeChildren: false }),
  removeUnprocessedChildren: (job) => job.removeUnprocessedChildren(),
  removeChildDependency: (job) => job.parentKey && job.removeChildDependency(),
};

const wholeQueue = {
  pause: (one) => one.pause(),
  resume: (one) => one.resume(),
  drain: (one) => one.drain(),
  drainAll: (one) => one.drain(true),
  retryJobs: (one) => one.retryJobs(),
  promoteJobs: (one) => one.promoteJobs(),
  limit: (one) => one.setGlobalConcurrency(1),
  unlimit: (one) => one.removeGlobalConcurrency(),
  rate: (one) => one.setGlobalRateLimit(2, hour),
  unrate: (one) => one.removeGlobalRateLimit(),
};

/** Makes one call. @param jobs the queue and id of every job. @returns what the call has returned. */
export async function perform(application: Application, step, number: number, jobs: [string, string][]) {
  const { queues, held, prefix } = application;
  const named = queues.get(step.queue);
  const [jobQueue, jobId] = jobs[step.pick % jobs.length] ?? [];
  switch (step.kind) {
    case "add":
      return (await named.add("job", { text: step.data }, defined(step.options))).id;
    case "addChild":
      return (
        jobId &&
        (
          await named.add(
            "child",
            {},
            {
              parent: { queue: `${prefix}:${jobQueue}`, id: jobId },
              ...(step.onFailure && { [step.onFailure]: true }),
            },
          )
        ).id
      );
    case "addFlow":
      return (await application.flows.add(flowOf(step.tree, `f${number}`, false))).job.id;
    case "take":
      return application.take(step.queue);
    case "edit":
    case "remove":
      return jobId && edits[step.call](await queues.get(jobQueue).getJob(jobId), step);
    case "schedule":
      return (await named.upsertJobScheduler(step.id, step.repeat, defined(step.template)))?.id;
    case "unschedule":
      return named.removeJobScheduler(step.id);
    case "clean":
      return (await named.clean(step.grace, 0, step.state)).toSorted();
    case "whole":
      return wholeQueue[step.call](named);
    case "sleep":
      return undefined;
    default:
      return held.length === 0
        ? undefined
        : work(application, held.splice(step.pick % held.length, 1)[0], step);
  }
}

async function work(application: Application, job, step) {
  const { token } = job;
  const hold = async (delivery) => {
    const [json, id] = delivery ?? [];
    const next = json
      ? await application.workers.get(job.queueName).nextJobFromJobData(json, id, token)
      : undefined;
    if (next !== undefined) application.held.push(next);
    return next?.toJSON();
  };
  switch (step.kind) {
    case "complete":
      return hold(await job.moveToCompleted({ value: step.value }, token, step.next));
    case "fail":
      return hold(await job.moveToFailed(failure(step.reason), token, step.next));
    case "postpone":
      return job.moveToDelayed(Date.now() + step.delay, token);
    case "giveBack":
      return (await job.moveToWait(token)) > 0;
    case "awaitChildren":
      return (await job.moveToWaitingChildren(token)) || application.held.push(job);
    case "stall":
      return application.stall(job);
    default:
      application.held.push(job);
      return job.moveToCompleted(1, "another token", false);
  }
}
