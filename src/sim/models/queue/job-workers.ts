import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { StoredJob } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import { type JobResult, Worker, type WorkerSettings } from "../../../core/queue/worker.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import type { JobHistory, TrackedJob } from "./job-history.ts";
import type { KeyExclusion } from "./key-exclusion.ts";
import type { QueueProcess } from "./queue-process.ts";

/** How a handler behaves. */
export interface HandlerPlan {
  readonly time: Micros;
  readonly result: JobResult | { readonly kind: "crashed"; readonly downTime: Micros };
}

export interface WorkerRun {
  readonly world: ServiceWorld;
  readonly history: JobHistory;
  readonly exclusion?: KeyExclusion;
  newProcess(): QueueProcess;
  /** Whether the faults have ended. */
  isFinished(): boolean;
  /** Decides for the jobs of the final checks. */
  planFor(group: string, job: TrackedJob, lease: Lease): HandlerPlan | undefined;
}

/** A supervisor that keeps one worker running, and lets it crash, stall or restart. */
export class SupervisedWorker {
  /** The workers that were asked to stop, and have not ended. */
  stopping = 0;
  private readonly run: WorkerRun;
  private readonly settings: WorkerSettings;
  private readonly crashes: ServiceFault;
  private readonly stalls: ServiceFault;
  /** The process that the supervisor keeps running. Undefined before the start, and during a suspension. */
  private current: { readonly process: QueueProcess; stop(): void } | undefined;

  constructor(run: WorkerRun, settings: WorkerSettings) {
    this.run = run;
    this.settings = settings;
    this.crashes = new ServiceFault(run.world, "workerCrash");
    this.stalls = new ServiceFault(run.world, "workerStall");
  }

  /** Has no effect while the worker is running. */
  start(): void {
    if (this.current === undefined) this.launch();
  }

  private launch(): void {
    const { history } = this.run;
    const process = this.run.newProcess();
    let [running, pops, isStopping] = [0, 0, false];
    const worker = new Worker(process.context, this.settings, () => `${process.host.name}-${++pops}`, {
      run: (job, lease, done) => {
        if (++running > this.settings.concurrency)
          history.fail("queue-worker", undefined, `${process.host.name} runs ${running} handlers`);
        this.handle(process, job, lease, (result) => {
          running -= 1;
          done(result);
        });
      },
      warn: () => undefined,
      ended: (fault) => {
        if (!isStopping || fault !== undefined || running > 0)
          history.fail(
            "queue-worker",
            undefined,
            `${process.host.name} ends with ${running} handlers: ${fault}`,
          );
        this.stopping -= 1;
        process.context.links.close();
      },
    });
    const stop = (): void => {
      isStopping = true;
      this.stopping += 1;
      process.after(0, () => worker.stop());
    };
    this.current = { process, stop };
    this.scheduleFault(process);
  }

  stop(): void {
    this.current?.stop();
  }

  /** Ends the worker until the next `start`. */
  suspend(crashes: boolean): void {
    if (crashes) this.current?.process.crash();
    else this.stop();
    this.current = undefined;
  }

  private scheduleFault(process: QueueProcess): void {
    const { dice } = process;
    process.after(dice.between(100, 900) * millisecond, () => {
      if (this.run.isFinished() || this.current?.process !== process) return;
      if (this.crashes.strikes()) process.crash();
      else if (dice.oneIn(16)) this.stop();
      else {
        if (this.stalls.strikes()) process.stall(dice.between(100 * millisecond, 3 * second));
        return this.scheduleFault(process);
      }
      this.launch();
    });
  }

  private handle(
    process: QueueProcess,
    received: StoredJob,
    lease: Lease,
    done: (result: JobResult) => void,
  ): void {
    const { history } = this.run;
    const { group } = this.settings;
    const job = history.started(group, received);
    if (job === undefined) return;
    const { time, result } = this.run.planFor(group, job, lease) ?? this.randomPlan(process, job);
    const emit = (action: string): void =>
      process.host.events.emit({
        action,
        about: [`job ${job.serial}`],
        values: { group, attempt: lease.attempt },
      });
    emit("starts");
    const ended = this.run.exclusion?.started(group, job, lease);
    process.after(time, () => {
      if (result.kind === "crashed") {
        const { world } = this.run;
        process.crash();
        return world.at(world.now() + result.downTime, () => this.launch());
      }
      emit(result.kind === "completed" ? "completes" : "fails");
      if (result.kind === "completed") history.completed(group, job);
      done(result);
      ended?.();
    });
  }

  private randomPlan({ dice }: QueueProcess, job: TrackedJob): HandlerPlan {
    const isCalm = this.run.isFinished();
    const timeMax = !isCalm && dice.oneIn(40) ? 2 * this.settings.leaseMs : 20;
    // Handlers that end in the same turn share an acknowledgement.
    const time = dice.oneIn(2) ? 0 : dice.below(timeMax * millisecond);
    const backoffMs = dice.pick([0, 50, 400]);
    if (job.isPoison && !this.run.history.isReplaying)
      return { time, result: { kind: dice.oneIn(3) ? "refused" : "failed", backoffMs } };
    return {
      time,
      result: !isCalm && dice.oneIn(10) ? { kind: "failed", backoffMs } : { kind: "completed" },
    };
  }
}
