import { sameBytes } from "../../../core/base/bytes.ts";
import type { QuorumlogError } from "../../../core/base/errors.ts";
import type { NewJob, StoredJob } from "../../../core/queue/job-format.ts";
import type { ServiceWorld } from "../../engine/service.ts";

const explanations = {
  "queue-delivery":
    "Every stored job is completed or becomes a dead letter in each group, and no refused job is delivered.",
  "queue-content": "A job keeps its id, topic, data, key and headers in every delivery and as a dead letter.",
  "queue-lease": "No handler has a live signal after its job has been delivered again.",
  "queue-progress":
    "While the brokers are healthy and a client is not paused, it wastes no delivery, and few of its sends have an unknown outcome.",
  "queue-order":
    "No job is first delivered before its key's predecessor is completed or has become a dead letter.",
  "queue-exclusion": "No two jobs of a key run at once in a group while their leases last.",
  "queue-independence": "The jobs of a healthy key are completed, however long other keys fail.",
  "queue-pause": "A job that is sent while its group is paused does not start until the group is resumed.",
  "queue-retention":
    "Without a limit, no job expires before every group has finished it, and no dead letter expires.",
  "queue-worker":
    "A worker keeps to its concurrency, its attempts, its backoff and its leases, and stops when asked.",
} as const;

/** What one consumer group has done with a job. Times are numbers of observations, so no two are equal. */
interface Handling {
  firstStartedAt: number | undefined;
  firstCompletedAt: number | undefined;
  runs: number;
  isDead: boolean;
  /** After this observation, an operator may have replayed it alone. */
  replayedAt: number | undefined;
}

export interface TrackedJob extends NewJob {
  readonly serial: number;
  /** Its handlers fail until its dead letter is replayed. */
  readonly isPoison: boolean;
  /** From its acknowledgement or its first delivery, whichever comes first. */
  id: string | undefined;
  outcome: "pending" | "stored" | "refused" | "unknown";
  readonly byGroup: Map<string, Handling>;
}

const about = ({ serial }: TrackedJob): string => `job ${serial}`;

/** What producers and handlers have observed of one topic, and the properties that it must have. */
export class JobHistory {
  /** In call order. */
  readonly jobs: TrackedJob[] = [];
  acked = 0;
  private readonly world: ServiceWorld;
  readonly topic: string;
  readonly groups: readonly string[];
  /** For each group that is certainly paused, the first job that was sent since. */
  private readonly pausedFrom = new Map<string, number>();
  private observations = 0;
  /** After this observation, dead letters are delivered again. */
  private replayedAt = Number.POSITIVE_INFINITY;

  constructor(world: ServiceWorld, topic: string, groups: readonly string[]) {
    this.world = world;
    this.topic = topic;
    this.groups = groups;
  }

  fail(checker: keyof typeof explanations, job: TrackedJob | undefined, problem: string): void {
    const objects = job === undefined ? [] : [about(job)];
    const message = [...objects, problem].join(" ");
    this.world.fail({ checker, kind: "safety", message, explanation: explanations[checker], about: objects });
  }

  /** The header `serial` identifies a job independently of the id that the client gives it. */
  add(job: Omit<NewJob, "headers">, isPoison: boolean): TrackedJob {
    const serial = this.jobs.length;
    const handling = (): Handling => ({
      firstStartedAt: undefined,
      firstCompletedAt: undefined,
      runs: 0,
      isDead: false,
      replayedAt: undefined,
    });
    const tracked: TrackedJob = {
      ...job,
      headers: { serial: String(serial), région: "欧洲" },
      serial,
      isPoison,
      id: undefined,
      outcome: "pending",
      byGroup: new Map(this.groups.map((group) => [group, handling()])),
    };
    this.jobs.push(tracked);
    return tracked;
  }

  sent(job: TrackedJob, error: Error | undefined, id: string): void {
    if (error !== undefined) {
      job.outcome = (error as QuorumlogError).retry === "unknown" ? "unknown" : "refused";
      return;
    }
    job.outcome = "stored";
    this.acked += 1;
    this.checkId(job, id);
  }

  private checkId(job: TrackedJob, id: string): void {
    job.id ??= id;
    if (job.id !== id) this.fail("queue-content", job, `has the id ${id}, but had ${job.id}`);
  }

  /** Finds the job that a client has received, and compares the two. */
  private identify({ id, topic, key, headers, message }: StoredJob): TrackedJob | undefined {
    const job = this.jobs[Number(headers["serial"])];
    if (job === undefined) return void this.fail("queue-content", undefined, `${id} was never sent`);
    this.checkId(job, id);
    const hasSameHeaders = JSON.stringify(headers) === JSON.stringify(job.headers);
    if (topic !== this.topic || key !== job.key || !hasSameHeaders || !sameBytes(message.body, job.data))
      this.fail("queue-content", job, `arrives changed, with the topic ${topic} and the key ${key}`);
    return job;
  }

  handlingOf(job: TrackedJob, group: string): Handling {
    return job.byGroup.get(group) as Handling;
  }

  started(group: string, received: StoredJob): TrackedJob | undefined {
    const job = this.identify(received);
    if (job === undefined) return undefined;
    const handling = this.handlingOf(job, group);
    handling.firstStartedAt ??= ++this.observations;
    handling.runs += 1;
    if (job.serial >= (this.pausedFrom.get(group) ?? Number.POSITIVE_INFINITY))
      this.fail("queue-pause", job, `starts while ${group} is paused`);
    return job;
  }

  completed(group: string, job: TrackedJob): void {
    this.handlingOf(job, group).firstCompletedAt ??= ++this.observations;
  }

  foundDead(group: string, received: StoredJob): TrackedJob | undefined {
    const job = this.identify(received);
    if (job !== undefined) this.handlingOf(job, group).isDead = true;
    return job;
  }

  paused(group: string): void {
    this.pausedFrom.set(group, this.jobs.length);
  }

  resumes(group: string): void {
    this.pausedFrom.delete(group);
  }

  /** Call before a single replay. */
  replays(group: string, job: TrackedJob): void {
    this.handlingOf(job, group).replayedAt ??= this.observations;
  }

  /** Describes a stored job that a group has not completed. @param isDeadEnough a dead letter counts as finished. */
  unfinished(isDeadEnough: boolean): string | undefined {
    for (const job of this.jobs)
      for (const [group, { firstCompletedAt, isDead }] of job.byGroup) {
        const isOwed = job.outcome === "stored" || job.outcome === "pending" || isDead;
        if (isOwed && firstCompletedAt === undefined && !(isDead && isDeadEnough))
          return `${group} completes ${about(job)}, whose send is ${job.outcome}`;
      }
    return undefined;
  }

  /** Call when the brokers report that no group has anything left to do, and the dead letters have been read. */
  checkKept(): void {
    const missing = this.unfinished(true);
    if (missing !== undefined)
      this.fail(
        "queue-retention",
        undefined,
        `the brokers have no more jobs of ${this.topic}, before ${missing}`,
      );
  }

  checkEnd(): void {
    for (const job of this.jobs)
      for (const [group, { runs, isDead }] of job.byGroup)
        if (job.outcome === "refused" && (runs > 0 || isDead))
          this.fail("queue-delivery", job, `reaches ${group}, although its send has certainly failed`);
    for (const group of this.groups) this.checkOrder(group);
  }

  /** The manual's exceptions: a delayed job, and one whose send has failed, have no place in the order. */
  private checkOrder(group: string): void {
    const predecessors = new Map<string, TrackedJob>();
    for (const job of this.jobs) {
      if (job.key === undefined || job.delayMs !== undefined || job.outcome !== "stored") continue;
      const predecessor = predecessors.get(job.key);
      predecessors.set(job.key, job);
      const { firstStartedAt } = this.handlingOf(job, group);
      if (predecessor === undefined || firstStartedAt === undefined) continue;
      const before = this.handlingOf(predecessor, group);
      // No client sees when a job dies, but until the replay no handler of the dead job may start for the first time.
      const isSettled = before.isDead
        ? (before.firstStartedAt ?? 0) < firstStartedAt ||
          (before.firstStartedAt ?? 0) > (before.replayedAt ?? this.replayedAt)
        : (before.firstCompletedAt ?? Number.POSITIVE_INFINITY) < firstStartedAt;
      if (!isSettled)
        this.fail(
          "queue-order",
          job,
          `of the key ${job.key} reaches ${group} before ${about(predecessor)} is settled`,
        );
    }
  }

  beginReplay(): void {
    this.replayedAt = this.observations;
  }

  get isReplaying(): boolean {
    return this.replayedAt < Number.POSITIVE_INFINITY;
  }
}
