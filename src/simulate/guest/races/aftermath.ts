/** Records the background work that follows a request of the script. */
import { type Micros, second } from "../../../core/base/units.ts";
import { tasksPerDrainMax } from "./background.ts";
import type { Context } from "./context.ts";
import { changedRows, type State } from "./data.ts";
import { quietMin, type Step, touched } from "./steps.ts";
import { type Task, until } from "./task.ts";

export interface Work {
  /**
   * - `continuation`: what the request's own code does after the response. It exists only in memory.
   * - `job`: what workers do for it.
   * - `slow` and `delayed`: the same for workers that poll seldom, and for delayed jobs. The script waits for neither.
   */
  readonly kind: "continuation" | "job" | "slow" | "delayed";
  readonly steps: readonly Step[];
  /** The data in which it is waiting. For a continuation, the data before its request, which has to be sent again. */
  readonly base: State;
  readonly tasks: number;
  /** After this long without a step, a task is over. */
  readonly quiet: Micros;
}

export interface Aftermath {
  /** Those before the response. If it `lingers`, also those after it. */
  readonly steps: readonly Step[];
  /** Whether it writes after its response what it has read before, so that the response does not end the request. */
  readonly lingers: boolean;
  /** The search adds slow and delayed work once it has found that. */
  readonly work: Partial<Record<Work["kind"], Work>>;
  readonly quiet: Micros;
}

/** Most tasks pause for less than this. */
export const recordingQuiet: Micros = second;
/** Work is noticed if it pauses for less than this. A job that its queue shows as running may take longer. */
export const pauseMax: Micros = 4 * second;
const pausesMax = 20;
/** The next request is held meanwhile, and Node.js closes a connection that is silent for a minute. */
const runningJobWithin: Micros = 40 * second;

/** Call it at the response, while the workers are held. */
export function* recordAftermath(context: Context, base: State, respondedAt: Micros): Task<Aftermath> {
  const { run, data, log, background } = context;
  const atResponse = yield* data.capture();
  yield* log.settle(recordingQuiet);
  const isBefore = ({ event, isBlocking }: Step): boolean => event.at <= respondedAt && !isBlocking;
  const head = log.steps.filter((step) => step.by !== undefined && isBefore(step));
  const later = (): Step[] => log.steps.filter((step) => step.by !== undefined && !isBefore(step));
  // A poll of SQLite cannot be held, so a job may have run already.
  const pollAt = later().findIndex(({ isPoll }) => isPoll);
  const beforeJobs = pollAt < 0 ? yield* data.capture() : atResponse;
  let tasks = Number(pollAt >= 0) + (yield* background.drain({ quiet: recordingQuiet, owners: ["A"] }));
  const watchedFor = (): Micros => run.now - Math.max(respondedAt, log.activeAt());
  for (let round = 0; round < pausesMax && tasks < tasksPerDrainMax && watchedFor() < pauseMax; round++) {
    const { length } = log.work;
    yield* until(run, pauseMax - watchedFor(), () => log.work.length > length);
    if (log.work.length > length) tasks += yield* background.drain({ quiet: recordingQuiet, owners: ["A"] });
  }
  const isRunning = (state: State): boolean =>
    log.queues.jobsIn(changedRows(base, state)).some((job) => job.state === "running");
  while (run.now < respondedAt + runningJobWithin && isRunning(yield* data.capture()))
    tasks += yield* background.drain({ quiet: recordingQuiet, owners: ["A"] });
  const jobsBeganAt = background.wokenAt > respondedAt ? background.wokenAt : Number.POSITIVE_INFINITY;
  const firstPoll = later().findIndex(
    (step, i, steps) => beginsPoll(step, steps[i + 1]) || step.event.at >= jobsBeganAt,
  );
  const continuation = later().slice(0, firstPoll < 0 ? undefined : firstPoll);
  const job = later().slice(continuation.length);
  const quiet = quietAfter(respondedAt, later());
  const lingers = writesWhatWasRead(head, continuation);
  const work: Aftermath["work"] = {};
  if (!lingers && continuation.some(log.isBusiness))
    work.continuation = { kind: "continuation", steps: continuation, base, tasks: 1, quiet };
  if (job.some(log.isBusiness)) work.job = { kind: "job", steps: job, base: beforeJobs, tasks, quiet };
  return { steps: lingers ? [...head, ...continuation] : head, lingers, work, quiet };
}

export function workStepsOf({ work }: Aftermath): Step[] {
  return Object.values(work).flatMap(({ steps }) => steps);
}

/** Those of the request itself, and then those of its work. */
export function allStepsOf(aftermath: Aftermath): Step[] {
  return [...aftermath.steps, ...workStepsOf(aftermath)];
}

/** Whether a step is a poll, or the BEGIN before one. */
function beginsPoll({ isPoll, control }: Step, next: Step | undefined): boolean {
  return isPoll || (control === "begin" && next?.isPoll === true);
}

/** Longer than any pause within the tasks to which these steps belong. */
export function quietAfter(from: Micros, all: readonly Step[]): Micros {
  // A queue's rare upkeep, such as a check of the clock, may fall among them.
  const isUpkeep = (step: Step): boolean =>
    step.isOfQueue ? step.writes.length === 0 : touched(step).length === 0 && !step.control && !step.unknown;
  const steps = all.filter((step) => step.isPoll || !isUpkeep(step));
  const pauses = steps.map((step, i) =>
    beginsPoll(step, steps[i + 1]) ? 0 : step.event.at - (steps[i - 1]?.event.end?.at ?? from),
  );
  return quietMin + 1.5 * pauses.reduce((a, b) => Math.max(a, b), 0);
}

function writesWhatWasRead(head: readonly Step[], later: readonly Step[]): boolean {
  const unchecked = new Set(head.flatMap(({ reads }) => reads));
  return later.some(({ reads, writes }) => {
    for (const table of reads) unchecked.delete(table);
    return writes.some((table) => unchecked.has(table));
  });
}
