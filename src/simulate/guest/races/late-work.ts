/** Finds the work for which the script did not wait: that of workers which poll seldom, and delayed jobs. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { allStepsOf, quietAfter, recordingQuiet } from "./aftermath.ts";
import type { Context } from "./context.ts";
import { changedRows, type State } from "./data.ts";
import { cellsOf } from "./effects.ts";
import type { Gaps } from "./gaps.ts";
import { Postponement } from "./postponement.ts";
import type { Recorded } from "./recorder.ts";
import { type Step, touched } from "./steps.ts";
import type { Task } from "./task.ts";
import { timeLike, timeOf, wallMs } from "./times.ts";
import { stateNames } from "./unrestored.ts";
import { promptPeriodMax } from "./workers.ts";

/** Something that a request has stored for a worker. */
interface Delay {
  /** Such as `the jobs of the queue mail`. */
  readonly subject: string;
  /** In milliseconds since 1970. */
  readonly dueAt: number;
}

const delayMsMax = 3_600_000;
const longDelay: Micros = 60 * second;
const alikeMax = 2;

/** Sets `work.slow` of the requests that have any. @returns how many of them the budget has left. */
export function* findSlowWork(
  context: Context,
  recording: readonly Recorded[],
  isWanted: (recorded: Recorded) => boolean = () => true,
): Task<number> {
  const shapes = new Set<string>();
  const postponement = postponementOf(context, recording);
  // Each attempt waits for a whole period, and a long script repeats itself.
  const signatureOf = ({ route, steps }: Recorded): string =>
    [route, ...steps.map(({ shape }) => shape)].join("\n");
  const firsts = [...Map.groupBy(recording.filter(isWanted), signatureOf).values()].flatMap((same) =>
    same.slice(0, alikeMax),
  );
  const left = firsts
    .filter((recorded) => slowPollsAfter(context, recorded).length > 0)
    .sort((a, b) => a.index - b.index);
  for (const [done, recorded] of left.entries()) {
    if (context.budget.isOver) return left.length - done;
    yield* findWork(
      context,
      recorded,
      "slow",
      context.data.postponed(recorded.settled, postponement),
      shapes,
    );
  }
  return 0;
}

/** Keeps the delayed work of these requests from falling due. */
export function postponementOf(context: Context, requests: readonly Recorded[]): Postponement {
  return new Postponement(
    requests.flatMap((recorded) => delaysOf(context, recorded)).map(({ dueAt }) => dueAt),
  );
}

/** The requests that leave work which is due within the time that the search waits, the earliest first. */
export function withDelays(
  context: Context,
  recording: readonly Recorded[],
): { readonly recorded: Recorded; readonly dueAt: number }[] {
  const due = recording.flatMap((recorded) => {
    const times = delaysOf(context, recorded).filter(
      ({ dueAt }) => dueAt - recorded.changes.endedAt <= delayMsMax,
    );
    return times.length === 0 ? [] : { recorded, dueAt: Math.max(...times.map(({ dueAt }) => dueAt)) };
  });
  return due.sort((a, b) => a.dueAt - b.dueAt);
}

/**
 * Sets `work.delayed` of the requests that have any. Time cannot be turned back, and sessions expire as it passes, so
 * this follows the search of everything else.
 * @returns how many of them the budget has left.
 */
export function* findDelayedWork(context: Context, recording: readonly Recorded[], gaps: Gaps): Task<number> {
  const { run, log, data, service, background, budget, unrestored } = context;
  const due = withDelays(context, recording);
  for (const [done, { recorded, dueAt }] of due.entries()) {
    if (budget.isOver) return due.length - done;
    log.attribute(undefined);
    yield* service.start();
    const delay = (dueAt - wallMs(run.now)) * millisecond + second;
    const wait = background.skip(delay);
    const needsNodes = delay < longDelay || unrestored.found.has(stateNames.quorumlog);
    yield* needsNodes ? wait : service.withoutNodes(wait);
    const base = data.postponed(
      recorded.settled,
      postponementOf(context, recording.slice(0, recorded.index)),
    );
    yield* findWork(context, recorded, "delayed", base);
    for (const job of log.queues.jobsIn(
      changedRows(recorded.base, yield* data.capture()),
      allStepsOf(recorded),
    ))
      if (job.state === "waiting" && job.dueAt <= dueAt) noteUntaken(job.queue, recorded, gaps);
  }
  return 0;
}

/** Notes the jobs that no worker takes, and those for which the search does not wait. */
export function noteUnreachableWork(context: Context, recording: readonly Recorded[], gaps: Gaps): void {
  for (const recorded of recording) {
    const { route, waitingJobs, changes } = recorded;
    const hasWorker = context.log.workers.pollsAfter(allStepsOf(recorded)).length > 0;
    for (const { queue, dueAt } of waitingJobs)
      if (!(dueAt > changes.endedAt && hasWorker) && slowPollsAfter(context, recorded).length === 0)
        noteUntaken(queue, recorded, gaps);
    for (const { subject, dueAt } of delaysOf(context, recorded))
      if (dueAt - changes.endedAt > delayMsMax)
        gaps.add(
          subject,
          `${route} adds one that is delayed by more than an hour. Shorten the delay for the test.`,
        );
  }
}

function noteUntaken(queue: string, { route }: Recorded, gaps: Gaps): void {
  gaps.add(
    `the jobs of the queue ${queue}`,
    `${route} adds one that no worker has completed. Run the worker too: as another host, or with --worker.`,
  );
}

function slowPollsAfter({ log }: Context, recorded: Recorded): Step[] {
  const polls = log.workers.pollsAfter(allStepsOf(recorded)).map(({ step }) => step);
  return polls.filter((poll) => log.workers.isSlow(poll) && log.isBusiness(poll));
}

/** Outside the known queues, a delay is a future time in a new row, in a column that a worker's poll names. */
function delaysOf({ log }: Context, recorded: Recorded): Delay[] {
  const { waitingJobs, changes } = recorded;
  const polls = log.workers.pollsAfter(allStepsOf(recorded)).map(({ step }) => step);
  const isPolled = (table: string, column: string): boolean =>
    polls.some(
      (poll) =>
        touched(poll).includes(table) &&
        (poll.kind === "redis"
          ? column === "score"
          : poll.shape.toLowerCase().includes(column.toLowerCase())),
    );
  const inRows = changes.added.flatMap((row) =>
    cellsOf(row)
      .filter(([column, value]) => timeLike.test(value) && isPolled(row.table, column))
      .map(([, value]) => ({ subject: `the work that falls due in ${row.table}`, dueAt: timeOf(value) })),
  );
  const inQueues = waitingJobs.map(({ queue, dueAt }) => ({
    subject: `the jobs of the queue ${queue}`,
    dueAt,
  }));
  return polls.length === 0 ? [] : [...inQueues, ...inRows].filter(({ dueAt }) => dueAt > changes.endedAt);
}

/** Lets the workers poll the data that a request has left. @param shapes of the work that has been found so far. */
function* findWork(
  context: Context,
  recorded: Recorded,
  kind: "slow" | "delayed",
  base: State,
  shapes: Set<string> = new Set(),
): Task {
  const { run, log, data, service, background } = context;
  log.attribute(undefined);
  yield* background.flush(recordingQuiet);
  yield* service.start();
  background.hold();
  yield* data.restore(base);
  log.clear();
  // The delayed job of a queue needs no slow worker, whose work would be taken for the job's.
  const earlier =
    kind === "delayed" && recorded.waitingJobs.length > 0
      ? allStepsOf(recorded).filter((step) => !log.workers.isSlow(step))
      : [...allStepsOf(recorded), ...slowPollsAfter(context, recorded)];
  const tasks = yield* background.drain({
    quiet: recordingQuiet,
    owners: ["A"],
    earlier,
    wait: promptPeriodMax,
  });
  const steps = log.steps.filter(({ by }) => by !== undefined);
  // The data also holds what earlier requests have left for slow workers.
  const isNew = steps.some((step) => log.isBusiness(step) && !shapes.has(step.shape));
  if (isNew) recorded.work[kind] = { kind, steps, base, tasks, quiet: quietAfter(run.now, steps) };
  for (const { shape } of steps) shapes.add(shape);
}
