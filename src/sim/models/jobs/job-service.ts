import { forEachConcurrently, runSteps, type Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import { textOf } from "../../../core/jobs/client/reply.ts";
import type { Cursor, WriteArgument, WriteName } from "../../../core/jobs/format/calls.ts";
import type { EventRow } from "../../../core/jobs/format/queries.ts";
import type { NodeLimits } from "../../../core/node/config.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { ServiceWorld, SimService } from "../../engine/service.ts";
import { coreNode, simulatedLimits } from "../log/core-node.ts";
import { droppingResponses } from "../log/program/dropped-responses.ts";
import type { ModelJob } from "./job-model.ts";
import { checkStored, JobProducer } from "./job-producer.ts";
import { JobReplicas } from "./job-replicas.ts";
import { type JobPlan, JobRun, jobQueues, longDelayMs, resultOf, schedulerId } from "./job-run.ts";
import { type Answer, attempt, JobSession, jobsGroup } from "./job-session.ts";
import { JobWorker } from "./job-worker.ts";

const handlersPerWorker = 2;
const pollInterval = 200 * millisecond;
const evictionInterval = 1 * second;
const compactionTimeMax = 10 * second;

/**
 * Producers, workers and a listener use the program `jobs`. When the faults end, the workers must finish every job,
 * the jobs that are delayed for a year must be intact, and the log must shrink to what those need.
 */
export class JobService implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin: Micros;
  private readonly run: JobRun;
  private readonly replicas: JobReplicas;
  private producing = 0;
  private awaited = "the queues are not set up";

  /** @param limits by default the simulator's small ones. */
  constructor(world: ServiceWorld, plan: JobPlan, limits?: NodeLimits) {
    this.run = new JobRun(world, plan);
    this.replicas = new JobReplicas(world, this.run.model, jobQueues);
    this.restWithin = (plan.hasFaults ? 60 : 900) * second;
    // The program's own retention applies, with more frequent checks.
    const retention = { interval: 100 * millisecond };
    this.roles = {
      node: {
        groups: [jobsGroup],
        ...(limits && { limits }),
        createNode: (spec, ports) =>
          coreNode({ ...spec, retention }, ports, () => this.replicas.create(spec.node), limits),
      },
    };
  }

  get acked(): number {
    return this.run.acked;
  }

  start(): void {
    const { world } = this.run;
    runSteps(this.operate(new JobSession(world.client(), { peers: world.machines["node"] ?? [] })));
  }

  private connector(host: ClientHost, timeout?: Micros): () => JobSession {
    const { run } = this;
    const peers = run.world.machines["node"] ?? [];
    const isDropping = run.plan.hasFaults && host.client % 3 !== 0;
    const network = isDropping ? droppingResponses(host, () => run.stage !== "producing") : host.network;
    return () => new JobSession(host, { peers, network, ...(timeout && { timeout }) });
  }

  private *operate(session: JobSession): Task<void> {
    const { run } = this;
    // Few events keep the state small, so that snapshots are frequent.
    const events = ["opts.maxLenEvents", "0"] as const;
    const limits = [
      ["concurrency", "2"],
      ["max", "3"],
      ["duration", "200"],
    ] as const;
    yield* insist(session, "setSettings", "plain", { settings: [events] });
    yield* insist(session, "setSettings", "limited", { settings: [events, ...limits] });
    if (run.world.draw("jobs.recordsMax", 0) % 4 === 0)
      yield* insist(session, "setRecordsMax", "", { recordsMax: 30 });
    this.startClients();
    this.awaited = "a producer's call has no response";
    while (run.stage === "producing" || this.producing > 0) yield* session.pause(pollInterval);
    yield* insist(session, "unschedule", "plain", { id: schedulerId });
    yield* this.audit(session);
    run.stage = "audited";
  }

  private startClients(): void {
    const { run } = this;
    const { world, plan } = run;
    for (let n = 0; n < (world.clients || plan.producers); n++) {
      const timeout = plan.hasFaults && n === 1 ? second : 10 * second;
      this.producing += 1;
      runSteps(new JobProducer(run, this.connector(world.client(), timeout)).produce(), () => {
        this.producing -= 1;
      });
    }
    for (const queue of jobQueues)
      for (let n = 0; n < (world.clients || plan.workers); n++) {
        const worker = new JobWorker(run, this.connector(world.client())(), queue);
        for (let handler = 0; handler < handlersPerWorker; handler++) runSteps(worker.work());
        runSteps(worker.sweep());
      }
    runSteps(this.listen(this.connector(world.client())()));
    if (plan.hasFaults) runSteps(this.evictSessions(world.client()));
  }

  /** A client that loses its session while it awaits a response cannot learn the outcome, so a worker repeats the call. */
  private *evictSessions(host: ClientHost): Task<void> {
    const { run } = this;
    const options = { peers: run.world.machines["node"] ?? [], timeout: second };
    while (run.stage === "producing") {
      const sessions = Array.from(
        { length: simulatedLimits.sessionsMax },
        () => new JobSession(host, options),
      );
      yield* forEachConcurrently(sessions, sessions.length, function* (session) {
        yield* attempt(session.write("wake", "", {}));
        session.close();
      });
      yield* pause(host.clock, evictionInterval);
    }
  }

  /** Follows a queue's events across nodes. It may miss old ones, but sees none twice, and only what has happened. */
  private *listen(session: JobSession): Task<void> {
    const { run } = this;
    for (let after: Cursor = [0, 0]; run.stage !== "audited";) {
      const { result, texts }: Answer<readonly EventRow[]> = yield* session.await(
        ["events", "limited", { after }],
        5 * second,
      );
      for (const [timeMs, sequence, [, event, , wireId = "", , value]] of result) {
        if (timeMs < after[0] || sequence <= after[1])
          run.fail("job-completions", `the event ${timeMs}-${sequence} follows ${after.join("-")}`);
        after = [timeMs, sequence];
        if (event !== "completed") continue;
        const id = String(wireId);
        if (run.model.job("limited", id)?.finishedBy === undefined)
          run.fail("job-completions", `an event reports the unfinished job ${id} as completed`);
        // The event may have been dropped since, and its entry deleted.
        if (value !== undefined && textOf(texts, value) !== undefined)
          run.checkText(`the result of ${id}`, texts, value, resultOf(id));
      }
    }
  }

  private *audit(session: JobSession): Task<void> {
    const { run, replicas } = this;
    const { unfinished, added } = run.model;
    const nextOpen = (): ModelJob | undefined =>
      unfinished.values().find(({ due }) => due < session.nowMs + longDelayMs / 2);
    for (let job = nextOpen(); job !== undefined; job = nextOpen()) {
      this.awaited = `no worker finishes the job ${job.name}`;
      yield* session.pause(5 * pollInterval);
      if (run.plan.hasFaults) yield* checkStored(run, session, job);
    }
    this.awaited = "the log is not compacted";
    for (let waited = 0; replicas.excessBytes() > 0; waited += pollInterval) {
      if (waited >= compactionTimeMax)
        return run.fail(
          "job-log-is-bounded",
          `the log stays ${replicas.excessBytes()} bytes larger than its jobs need`,
        );
      yield* session.pause(pollInterval);
    }
    this.awaited = "a delayed job cannot be read";
    for (const job of [...unfinished]) yield* checkStored(run, session, job);
    for (const name of run.notAdded)
      if (added.has(name))
        run.fail("jobs-added-once", `${name} was added, but its producer was told that it was not`);
  }

  finish(): void {
    this.run.stage = "draining";
  }

  waitingFor(): string | undefined {
    return this.run.stage === "audited" ? undefined : this.awaited;
  }
}

/** Repeats an idempotent call until it has a result. */
function* insist<Name extends WriteName>(
  session: JobSession,
  name: Name,
  queue: string,
  argument: WriteArgument<Name>,
): Task<void> {
  while ((yield* attempt(session.write(name, queue, argument))) instanceof Error)
    yield* session.pause(pollInterval);
}
