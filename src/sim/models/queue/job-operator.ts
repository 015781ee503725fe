import type { Task } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import { GroupControl } from "../../../core/queue/group-control.ts";
import type { JobHistory, TrackedJob } from "./job-history.ts";
import type { QueueProcess } from "./queue-process.ts";

const never = (): boolean => false;

/** Pauses the groups of a topic, and replays their dead letters one at a time. */
export class JobOperator {
  private readonly process: QueueProcess;
  private readonly history: JobHistory;
  /** Once a request to pause or resume has been repeated, a late copy of it may undo a later one. */
  private hasRepeated = false;

  constructor(process: QueueProcess, history: JobHistory) {
    this.process = process;
    this.history = history;
  }

  *run(isFinished: () => boolean, isIdle: () => boolean): Task<void> {
    const { context, dice } = this.process;
    while (!isFinished()) {
      yield* pause(context.clock, dice.below(800 * millisecond));
      if (isIdle()) continue;
      const group = dice.pick(this.history.groups);
      if (dice.oneIn(3)) yield* this.pauseBriefly(group);
      else {
        const dead = yield* this.readDeadLetters(group);
        if (dead.length > 0) yield* this.replay(group, dice.pick(dead));
      }
    }
  }

  private *pauseBriefly(group: string): Task<void> {
    const { context, dice } = this.process;
    yield* this.setPaused(group, true);
    if (!this.hasRepeated) this.history.paused(group);
    yield* pause(context.clock, dice.below(600 * millisecond));
    this.history.resumes(group);
    yield* this.setPaused(group, false);
  }

  *setPaused(group: string, isPaused: boolean): Task<void> {
    const { context, host } = this.process;
    const control = new GroupControl(context, group);
    host.events.emit({ action: isPaused ? "pauses" : "resumes", about: [], values: { group } });
    yield* control.setPaused(isPaused, never);
    this.hasRepeated ||= control.problem !== undefined;
  }

  *readDeadLetters(group: string): Task<readonly TrackedJob[]> {
    const letters = new DeadLetters(this.process.context, group);
    const dead: TrackedJob[] = [];
    for (let jobs = yield* letters.readNext(); jobs !== undefined; jobs = yield* letters.readNext())
      dead.push(...jobs.flatMap((job) => this.history.foundDead(group, job) ?? []));
    letters.close();
    return dead;
  }

  *replay(group: string, job: TrackedJob): Task<void> {
    const { context, host } = this.process;
    const letters = new DeadLetters(context, group);
    host.events.emit({ action: "replays", about: [`job ${job.serial}`], values: { group } });
    this.history.replays(group, job);
    try {
      yield* letters.resolve(job.id as string, "replayed");
    } catch (error) {
      // A leader that has been replaced does not find the letter.
      if (!(error instanceof QueueFault && error.code === "no-such-job")) throw error;
    }
    letters.close();
  }
}
