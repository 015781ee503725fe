import type { DependenciesOpts, IQueueBackend, JobJson } from "bullmq";
import { textOf } from "../../../../core/jobs/client/reply.ts";
import { type FinishedState, type JobState, jobStates } from "../../../../core/jobs/format/calls.ts";
import { type ChildKind, childKinds } from "../../../../core/jobs/format/queries.ts";
import { denialError } from "../errors.ts";
import { jobJsonOf } from "../job-json.ts";
import { BaseBackend, rangeOf, stateOf } from "./base-backend.ts";

type Result<Method extends keyof IQueueBackend> = IQueueBackend[Method] extends (
  ...args: never[]
) => infer Value
  ? Value
  : never;

interface Child {
  readonly queue: string;
  readonly id: string;
  readonly key: string;
  readonly value: string;
}

const lifeCycle = [
  "waiting-children",
  "delayed",
  "prioritized",
  "waiting",
  "active",
  "failed",
  "completed",
] as const;
/** One query returns at least this many ids of any length. */
const idsPerQueryMin = 40;
const isState = (state: string): boolean => jobStates.includes(state as JobState);
const cursorNames = {
  processed: "nextProcessedCursor",
  unprocessed: "nextUnprocessedCursor",
  ignored: "nextIgnoredCursor",
  failed: "nextFailedCursor",
} as const;
const valuesOf = (children: readonly Child[]): Record<string, string> =>
  Object.fromEntries(children.map(({ key, value }) => [key, value]));

/** The methods that change nothing. */
export class ReadingBackend extends BaseBackend {
  getJobData(id: string): Promise<JobJson | undefined> {
    return this.jobIn(this.qualifiedName, String(id));
  }

  private jobIn(queue: string, id: string): Promise<JobJson | undefined> {
    return this.connection.read("job", queue, { id }, (row, texts) =>
      row === null ? undefined : jobJsonOf(row, texts),
    );
  }

  async getState(id: string): Promise<JobState | "unknown"> {
    return (await this.read("state", { id: String(id), withValue: false }))?.[0] ?? "unknown";
  }

  async isJobInState(type: string, id: string): Promise<boolean> {
    return (await this.getState(id)) === stateOf(type);
  }

  isFinished(id: string, withValue = false): Promise<number | [number, string]> {
    return this.connection.read(
      "state",
      this.qualifiedName,
      { id: String(id), withValue },
      (found, texts) => {
        const status = found === null ? -1 : ["completed", "failed"].indexOf(found[0]) + 1;
        if (!withValue) return status;
        if (found !== null) return [status, textOf(texts, found[1] ?? "") ?? ""];
        return [
          status,
          denialError(this.connection.link.bullmq, "no-job", { command: "isFinished", jobId: this.toKey(id) })
            .message,
        ];
      },
    );
  }

  getDeduplicationJobId(id: string): Promise<string | null> {
    return this.read("holder", { id: String(id) });
  }

  async getJobLogs(
    id: string,
    start: number,
    end: number,
    isAscending: boolean,
  ): Promise<{ logs: string[]; count: number }> {
    const range = rangeOf(start, end, isAscending);
    const { rows, total } = await this.readPages(
      "logs",
      { id: String(id), range },
      (line, texts) => textOf(texts, line) ?? "",
    );
    return { logs: rows, count: total };
  }

  /** Dashboards also ask for lists that no longer exist, such as `paused`. Those are empty. */
  async getCounts(types: string[], before?: number): Promise<number[]> {
    const counts = await this.read("counts", { states: jobStates, before });
    const countOf = (type: string): number | Promise<number> =>
      type === "repeat" ? this.getJobSchedulersCount() : (counts[jobStates.indexOf(stateOf(type))] ?? 0);
    return Promise.all(types.map(countOf));
  }

  getCountsPerPriority(priorities: number[]): Promise<number[]> {
    return Promise.all(
      priorities.map((priority) => this.read("countOfPriority", { priority: Number(priority) })),
    );
  }

  async getRanges(types: string[], start = 0, end = 1, isAscending = false): Promise<[string][]> {
    const idsOf = async (state: JobState): Promise<string[]> => {
      if (!isState(state)) return [];
      const { rows } = await this.readPages(
        "ids",
        { state, range: rangeOf(start, end, isAscending) },
        (id) => id,
      );
      // BullMQ reverses the ascending pages of these two lists.
      return isAscending && (state === "waiting" || state === "active") ? rows.reverse() : rows;
    };
    const states = types.map(stateOf);
    const lists = await Promise.all(states.map(idsOf));
    // Long lists take several queries. Read in this order, they include every job that moves on meanwhile.
    if (states.length > 1 && lists.reduce((count, ids) => count + ids.length, 0) > idsPerQueryMin)
      for (const state of lifeCycle.filter((one) => states.includes(one)))
        lists[states.indexOf(state)] = await idsOf(state);
    return lists as [string][];
  }

  private children(
    id: string,
    kind: ChildKind,
    start = 0,
    end = -1,
  ): Promise<{ total: number; rows: Child[] }> {
    return this.readPages(
      "children",
      { id: String(id), kind, range: rangeOf(start, end, true) },
      ([queue, childId, value], texts) => ({
        queue,
        id: childId,
        key: `${queue}:${childId}`,
        value: textOf(texts, value) ?? "null",
      }),
    );
  }

  async getProcessedChildrenValues(id: string): Promise<Record<string, string>> {
    return valuesOf((await this.children(id, "processed")).rows);
  }

  async getIgnoredChildrenFailures(id: string): Promise<Record<string, string>> {
    return valuesOf((await this.children(id, "ignored")).rows);
  }

  getDependencyCounts(id: string, kinds: string[]): Promise<number[]> {
    return Promise.all(kinds.map(async (kind) => (await this.children(id, kind as ChildKind, 1, 0)).total));
  }

  async getDependencies(id: string, pages: DependenciesOpts): Result<"getDependencies"> {
    const wanted = childKinds.filter((kind) => pages[kind]);
    const fieldsOf = async (kind: ChildKind): Promise<object> => {
      const [cursor, count] = [Number(pages[kind]?.cursor ?? 0), Number(pages[kind]?.count ?? 20)];
      const { rows, total } = await this.children(
        id,
        kind,
        cursor,
        wanted.length === 0 ? -1 : cursor + count - 1,
      );
      const next = wanted.length > 0 && { [cursorNames[kind]]: cursor + count < total ? cursor + count : 0 };
      if (kind === "processed")
        return {
          ...next,
          processed: Object.fromEntries(rows.map(({ key, value }) => [key, JSON.parse(value)])),
        };
      return { ...next, [kind]: kind === "ignored" ? valuesOf(rows) : rows.map(({ key }) => key) };
    };
    return Object.assign({}, ...(await Promise.all((wanted.length > 0 ? wanted : childKinds).map(fieldsOf))));
  }

  async paginate(
    key: string,
    { start, end, fetchJobs }: { start: number; end: number; fetchJobs?: boolean },
  ): Result<"paginate"> {
    const [, id, list] =
      /^(.*):(processed|dependencies)$/s.exec(key.slice(this.qualifiedName.length + 1)) ?? [];
    if (id === undefined) throw new Error(`quorumlog can paginate only the children of a job, not ${key}`);
    const { rows, total } = await this.children(id, list === "processed" ? list : "unprocessed", start, end);
    const items = rows.map((child) =>
      list === "processed" ? { id: child.key, v: JSON.parse(child.value) } : { id: child.key },
    );
    const jobs = fetchJobs ? await Promise.all(rows.map((child) => this.jobIn(child.queue, child.id))) : [];
    return { cursor: "0", items, total, jobs: jobs.filter((job) => job !== undefined) };
  }

  async isJobScheduler(id: string): Promise<boolean> {
    return (await this.read("scheduler", { id: String(id) })) !== null;
  }

  private scheduler(id: string): Promise<{ due: number; fields: Record<string, string> } | undefined> {
    return this.connection.read("scheduler", this.qualifiedName, { id: String(id) }, (row, texts) => {
      if (row === null) return undefined;
      const [name, data] = [textOf(texts, row.name), textOf(texts, row.data)];
      const fields = {
        ...JSON.parse(textOf(texts, row.settings) ?? "{}"),
        name,
        data: data === "{}" ? undefined : data,
        offset: row.offset,
        ic: row.iterations,
      };
      const present = Object.entries(fields).filter(([, value]) => value !== undefined && value !== null);
      return {
        due: row.due,
        fields: Object.fromEntries(present.map(([field, value]) => [field, String(value)])),
      };
    });
  }

  async getJobSchedulerData(id: string): Promise<Record<string, string>> {
    return (await this.scheduler(id))?.fields ?? {};
  }

  async getJobScheduler(id: string): Promise<[string[] | null, string | null]> {
    const scheduler = await this.scheduler(id);
    return scheduler === undefined
      ? [null, null]
      : [Object.entries(scheduler.fields).flat(), String(scheduler.due)];
  }

  async getJobSchedulersRange(start: number, end: number, isAscending: boolean): Promise<string[]> {
    const { rows } = await this.readPages(
      "schedulers",
      { range: rangeOf(start, end, isAscending) },
      (row) => row,
    );
    // Schedulers that are due at the same time keep their places in a dashboard.
    rows.sort(([a, aDue], [b, bDue]) => (isAscending ? 1 : -1) * (aDue - bDue || (a < b ? -1 : 1)));
    return rows.flat().map(String);
  }

  async getJobSchedulersCount(): Promise<number> {
    return (await this.read("schedulers", { range: rangeOf(1, 0, true) })).total;
  }

  async isMaxed(): Promise<boolean> {
    return (await this.read("queue", {})).isMaxed;
  }

  /** Without a limit to compare with, -2 means that no window is open. */
  async getRateLimitTtl(maxJobs?: number): Promise<number> {
    const { settings, started, windowMs } = await this.read("queue", {});
    const max = maxJobs || Number(new Map(settings).get("max"));
    if (max > 0) return started >= max ? windowMs : 0;
    return windowMs > 0 ? windowMs : -2;
  }

  async getQueueMeta(): Promise<Record<string, string>> {
    return Object.fromEntries((await this.read("queue", {})).settings);
  }

  async getQueueMetaFields(fields: string[]): Promise<(string | null)[]> {
    const settings = new Map((await this.read("queue", {})).settings);
    return fields.map((field) => settings.get(field) ?? null);
  }

  async getQueueMetaField(field: string): Promise<string | null> {
    return (await this.getQueueMetaFields([field]))[0] ?? null;
  }

  async hasQueueMetaField(field: string): Promise<boolean> {
    return (await this.getQueueMetaField(field)) !== null;
  }

  async getMetrics(state: FinishedState, start = 0, end = -1): Promise<[string[], string[], number]> {
    const {
      count = 0,
      pointAt = 0,
      pointCount = 0,
      points = [],
    } = (await this.read("metric", { state })) ?? {};
    return [
      [count, pointAt, pointCount].map(String),
      points.slice(start, end + 1 || undefined).map(String),
      points.length,
    ];
  }

  async getClientList(): Promise<string[]> {
    const { rows } = await this.readPages(
      "clients",
      { range: rangeOf(0, -1, true) },
      ([id, name]) => `id=${id} name=${name}`,
    );
    return [rows.join("\n")];
  }
}
