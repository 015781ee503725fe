import type {
  FinishedStatus,
  IQueueBackend,
  JobJson,
  JobProgress,
  JobsOptions,
  MinimalJob,
  ParentKeyOpts,
  RepeatableOptions,
  RetryOptions,
} from "bullmq";
import type { Cursor, Iteration, JobState, Progress } from "../../../../core/jobs/format/calls.ts";
import { CallTexts } from "../../../../core/jobs/format/command.ts";
import { flowJobsMax } from "../../../../core/jobs/format/limits.ts";
import { scheduledJobId } from "../../../../core/jobs/rules/removal.ts";
import { denialError } from "../errors.ts";
import { newJobOf, numberOf } from "../job-json.ts";
import { stateOf } from "./base-backend.ts";
import { ReadingBackend } from "./reading-backend.ts";

type Entries<Method extends "addJobs" | "addFlow"> = Parameters<IQueueBackend[Method]>[0];
type Identified = { readonly id?: string | undefined };

const idOf = ({ id }: Identified): string => String(id);

/** Repeats a call that continues from a cursor. @returns the ids of all its parts. */
export async function inParts(
  call: (after: Cursor | undefined, count: number) => Promise<Progress>,
): Promise<string[]> {
  const ids: string[] = [];
  let after: Cursor | undefined;
  do {
    const progress = await call(after, ids.length);
    ids.push(...progress.ids);
    after = progress.after;
  } while (after !== undefined);
  return ids;
}

/** The methods that add, change and remove jobs and queues. */
export class ProducingBackend extends ReadingBackend {
  async addJob(job: JobJson, jobId: string, { addToWaitingChildren }: ParentKeyOpts = {}): Promise<string> {
    const texts = new CallTexts();
    const added = newJobOf(job, jobId, addToWaitingChildren, texts);
    const id = await this.write("add", added, { command: "addJob", jobId, parentKey: job.parentKey }, texts);
    if (id === null) return (await this.getDeduplicationJobId(added.deduplication?.id ?? "")) ?? jobId;
    return id === "" ? jobId : String(id);
  }

  async addJobs(
    entries: Entries<"addJobs">,
    onJobAdded?: (index: number, id: string) => void,
  ): Promise<string[]> {
    const adds = await Promise.allSettled(
      entries.map(({ job, jobId, parentKeyOpts }) => this.addJob(job, jobId, parentKeyOpts)),
    );
    for (const [at, add] of adds.entries()) if (add.status === "fulfilled") onJobAdded?.(at, add.value);
    const ids = adds.map((add) => (add.status === "fulfilled" ? add.value : undefined));
    const errors = adds.flatMap((add) => (add.status === "rejected" ? [add.reason] : []));
    if (errors.length === 0) return ids as string[];
    // The caller must not conclude that the jobs without an id were certainly not stored.
    const error = errors.find(({ code }) => code === "outcome-unknown") ?? errors[0];
    if (errors.length < ids.length)
      error.message += ` (${ids.length - errors.length} of the ${ids.length} jobs were stored; see error.ids)`;
    throw Object.assign(error, { ids });
  }

  async addFlow(entries: Entries<"addFlow">): Promise<[Error | null, string | number][]> {
    if (entries.length > flowJobsMax)
      throw new RangeError(`One call can add flows of at most ${flowJobsMax} jobs, not ${entries.length}.`);
    const texts = new CallTexts();
    const jobs = entries.map(
      ({ prefix, queueName, jobData, jobId, parentKeyOpts }) =>
        [
          `${prefix}:${queueName}`,
          newJobOf(jobData, jobId, parentKeyOpts.addToWaitingChildren, texts),
        ] as const,
    );
    const { codes, holders } = await this.write("addFlow", { jobs }, { command: "addJob" }, texts);
    const holderIds = holders.values();
    return entries.map(({ jobId, jobData: { parentKey } }, at) => {
      const code = codes[at];
      if (code === "." || code === "d")
        return [null, code === "." ? jobId : (holderIds.next().value ?? jobId)];
      return [
        denialError(this.connection.link.bullmq, code === "p" ? "no-parent" : "other-parent", {
          command: "addJob",
          jobId,
          parentKey,
        }),
        jobId,
      ];
    });
  }

  async addJobScheduler(
    id: string,
    due: number,
    data: string,
    template: JobsOptions,
    rule: RepeatableOptions,
    opts: JobsOptions,
  ): Promise<[string, number]> {
    const texts = new CallTexts();
    const { name, offset, ...limits } = rule;
    const templateJson = JSON.stringify(template);
    const scheduler = {
      ...iterationOf(id, due, opts, texts),
      name: texts.of(String(name)),
      data: texts.of(data),
      settings: texts.of(
        JSON.stringify({ ...limits, opts: templateJson === "{}" ? undefined : templateJson }),
      ),
      every: numberOf(rule.every),
      offset: numberOf(offset),
      startDate: numberOf(rule.startDate),
    };
    const [firstDue, delay] = await this.write("schedule", scheduler, { command: "addJobScheduler" }, texts);
    return [scheduledJobId(id, firstDue), delay];
  }

  async updateJobSchedulerNextMillis(
    id: string,
    due: number,
    _data: string,
    opts: JobsOptions,
    producerId = "",
  ): Promise<string | null> {
    const texts = new CallTexts();
    const next = await this.write(
      "advance",
      { ...iterationOf(id, due, opts, texts), producerId },
      undefined,
      texts,
    );
    return next === null ? null : scheduledJobId(id, next);
  }

  /** @returns 0 if it was removed. */
  async removeJobScheduler(id: string): Promise<number> {
    return (await this.write("unschedule", { id: String(id) })) ? 0 : 1;
  }

  async retryFinishedJob(
    job: Pick<MinimalJob, "id" | "opts">,
    state: FinishedStatus,
    resets: RetryOptions = {},
  ): Promise<void> {
    const flags = {
      lifo: Boolean(job.opts.lifo),
      resetsMade: Boolean(resets.resetAttemptsMade),
      resetsStarted: Boolean(resets.resetAttemptsStarted),
    };
    await this.write(
      "revive",
      { id: idOf(job), state, ...flags },
      { command: "reprocessJob", jobId: job.id, state },
    );
  }

  async promote(jobId: string): Promise<void> {
    await this.write("promote", { id: String(jobId) }, { command: "promote", jobId, state: "delayed" });
  }

  async retryFinishedJobs(
    state: FinishedStatus = "failed",
    count = 1_000,
    upTo: number = Date.now(),
  ): Promise<number> {
    return Number(await this.write("requeue", { state, count, upTo }));
  }

  async promoteJobs(count = 1_000): Promise<number> {
    return Number(await this.write("requeue", { state: "delayed", count, upTo: Number.MAX_SAFE_INTEGER }));
  }

  async changeDelay(jobId: string, delay: number): Promise<void> {
    await this.write(
      "changeDelay",
      { id: String(jobId), delay: Number(delay) },
      { command: "changeDelay", jobId, state: "delayed" },
    );
  }

  async changePriority(jobId: string, priority = 0, lifo = false): Promise<void> {
    await this.write(
      "changePriority",
      { id: String(jobId), priority: Number(priority), lifo: Boolean(lifo) },
      { command: "changePriority", jobId },
    );
  }

  async updateData(job: Identified, data: unknown): Promise<void> {
    const texts = new CallTexts();
    await this.write(
      "setData",
      { id: idOf(job), data: texts.of(JSON.stringify(data) ?? "{}") },
      { command: "updateData", jobId: job.id },
      texts,
    );
  }

  async updateProgress(jobId: string, progress: JobProgress): Promise<void> {
    const texts = new CallTexts();
    await this.write(
      "setProgress",
      { id: String(jobId), progress: texts.of(JSON.stringify(progress) ?? "null") },
      { command: "updateProgress", jobId },
      texts,
    );
  }

  addLog(jobId: string, line: string, keep?: number): Promise<number> {
    const texts = new CallTexts();
    return this.write(
      "log",
      { id: String(jobId), line: texts.of(String(line)), keep: numberOf(keep) ?? 0 },
      { command: "addLog", jobId },
      texts,
    );
  }

  async clearLogs(jobId: string, keep?: number): Promise<void> {
    while (await this.write("clearLogs", { id: String(jobId), keep: numberOf(keep) ?? 0 }));
  }

  /** @returns 0 if a worker holds the job or one of its children. */
  async remove(jobId: string, withChildren: boolean): Promise<number> {
    for (;;) {
      const result = await this.write(
        "remove",
        { id: String(jobId), withChildren: Boolean(withChildren) },
        { command: "removeJob", jobId },
      );
      if (result !== "more") return Number(result === "removed");
    }
  }

  async removeUnprocessedChildren(jobId: string): Promise<void> {
    await inParts((after) => this.write("removeOpenChildren", { id: String(jobId), after }));
  }

  removeChildDependency(jobId: string, parentKey: string): Promise<boolean> {
    return this.write(
      "disown",
      { id: String(jobId), parentKey: parentKey ?? "" },
      { command: "removeChildDependency", jobId, parentKey },
    );
  }

  async removeDeduplicationKey(id: string, jobId: string): Promise<number> {
    return Number(await this.write("endDeduplication", { id: String(id), jobId: String(jobId) }));
  }

  async deleteDeduplicationKey(id: string): Promise<number> {
    return Number(await this.write("endDeduplication", { id: String(id) }));
  }

  async pause(isPaused: boolean): Promise<void> {
    await this.write("pause", { isPaused });
  }

  async drain(withDelayed: boolean): Promise<void> {
    const states: JobState[] = withDelayed
      ? ["waiting", "delayed", "prioritized"]
      : ["waiting", "prioritized"];
    await Promise.all(states.map((state) => inParts((after) => this.write("drain", { state, after }))));
  }

  async cleanJobsByState(type: string, upTo: number, limit = 0): Promise<string[]> {
    // A paused queue keeps its jobs in the list of waiting ones.
    if (type === "paused") return [];
    const call = { state: stateOf(type), upTo, limit: limit > 0 ? limit : Number.MAX_SAFE_INTEGER };
    return await inParts((after, removed) => this.write("clean", { ...call, removed, after }));
  }

  async obliterate({ force }: { force: boolean }): Promise<number> {
    return Number(await this.write("obliterate", { force: Boolean(force) }));
  }

  /** A job is always in the list of its state, so none can be orphaned. */
  removeOrphanedJobs(): Promise<number> {
    return Promise.resolve(0);
  }

  /** Only BullMQ 3 on Redis had this key. */
  removeDeprecatedPriorityKey(): Promise<number> {
    return Promise.resolve(0);
  }

  setQueueMeta(values: Record<string, string | number>): Promise<number> {
    return this.write("setSettings", {
      settings: Object.entries(values).map(([name, value]) => [name, String(value)] as const),
    });
  }

  removeQueueMetaFields(names: string[]): Promise<number> {
    return this.write("removeSettings", { names });
  }

  async setRateLimit(ms: number): Promise<void> {
    await this.write("limitRate", { ms: Number(ms) });
  }

  async removeRateLimitKey(): Promise<number> {
    return Number(await this.write("limitRate", { ms: 0 }));
  }

  async trimEvents(keep: number): Promise<number> {
    for (let count = 0; ;) {
      const { removed, hasMore } = await this.write("trimEvents", { keep: Number(keep) });
      count += removed;
      if (!hasMore) return count;
    }
  }

  publishEvent(fields: Record<string, string | number>): Promise<string> {
    const texts = new CallTexts();
    return this.write(
      "publish",
      { fields: Object.entries(fields).flatMap((field) => field.map((text) => texts.of(String(text)))) },
      undefined,
      texts,
    );
  }
}

function iterationOf(id: string, due: number | undefined, opts: JobsOptions, texts: CallTexts): Iteration {
  return {
    id: String(id),
    due: numberOf(due),
    // BullMQ leaves null and NaN in the options that it cannot compute.
    opts: texts.of(
      JSON.stringify(opts, (_, value) => (Number.isNaN(value) ? undefined : (value ?? undefined))),
    ),
    priority: numberOf(opts.priority),
    lifo: opts.lifo ? true : undefined,
  };
}
