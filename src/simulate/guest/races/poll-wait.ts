/** Decides which polls a drain waits for, and for how long. Each poll costs real time, so it waits for as few as it can. */
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { StepLog } from "./step-log.ts";
import { type Call, quietMin, type Step } from "./steps.ts";
import type { Time } from "./task.ts";
import { mayFind } from "./workers.ts";

export interface PollOptions {
  /** Steps from before this run, for which a worker may have to run. They let slow workers run too. */
  readonly earlier?: readonly Step[];
  /** How long to wait for a task, if that exceeds the periods of the workers. */
  readonly wait?: Micros;
  /** The polls of this host stay held. */
  readonly except?: string | undefined;
}

/** The simulated Redis notices restored keys in its next tick. */
const wakeUp: Micros = 150 * millisecond;

export class PollWait {
  private readonly time: Time;
  private readonly log: StepLog;
  private readonly except: string | undefined;
  private readonly earlier: readonly Step[];
  private readonly causes: readonly Step[];
  private readonly begunAt: Micros;
  /** By then, every prompt worker has had its turn. */
  private readonly promptEnd: Micros;
  private readonly slow: readonly { readonly step: Step; readonly period: Micros }[];
  /** The shapes of the polls that have had a turn. */
  private readonly served = new Set<string>();

  constructor(time: Time, log: StepLog, { earlier = [], wait = 0, except }: PollOptions) {
    this.time = time;
    this.log = log;
    this.except = except;
    this.earlier = earlier;
    this.causes = [...earlier, ...log.work];
    const { workers, productive } = log;
    const polls = workers.pollsAfter(this.causes);
    // A queue has several routines. Once it is known which of them take jobs, waiting for the others only costs time.
    const knowsQueue = polls.some(({ step }) => step.isOfQueue && productive.has(step.shape));
    const isUpkeep = ({ shape, isOfQueue, kind }: Step): boolean =>
      isOfQueue && kind === "postgres" && !workers.isRecording && knowsQueue && !productive.has(shape);
    const awaited = polls.filter(({ step }) => this.mayFindWork(step) && !isUpkeep(step));
    this.slow = awaited.filter(({ step }) => workers.isSlow(step));
    this.begunAt = time.now + (earlier.length > 0 ? wakeUp : awaited.length > 0 ? quietMin : 0);
    const periods = awaited.filter((poll) => !this.slow.includes(poll)).map(({ period }) => period);
    this.promptEnd = this.begunAt + Math.max(wait, ...periods);
  }

  get deadline(): Micros {
    // A restore may have deleted the job of a schedule, so a slow poll that has not come gets a second period.
    const isMissing = (poll: Step): boolean =>
      poll.kind !== "sqlite" && this.log.isBusiness(poll) && !this.served.has(poll.shape);
    const ends = this.slow.map(({ step, period }) => this.begunAt + (isMissing(step) ? 2 * period : period));
    return Math.max(this.promptEnd, ...ends);
  }

  wants(poll: Call): boolean {
    const { workers } = this.log;
    if (this.slow.length === 0 || poll.isBlocking || workers.isSlow(poll)) return this.mayFindWork(poll);
    // Slow work may be the job of a schedule, which a worker has to take first.
    if (workers.findsByItself(poll)) return poll.host !== this.except;
    return this.mayFindWork(poll) && (this.time.now < this.promptEnd || !this.served.has(poll.shape));
  }

  noteTurn({ shape }: Call): void {
    this.served.add(shape);
  }

  private mayFindWork(poll: Call): boolean {
    if (poll.host === this.except) return false;
    if (this.log.workers.isSlow(poll)) return this.earlier.some(({ shape }) => shape === poll.shape);
    return poll.isBlocking === true || mayFind(poll, this.causes);
  }
}
