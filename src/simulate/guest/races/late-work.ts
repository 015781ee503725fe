/**
 * Finds the work for which the script did not wait: delayed jobs, and workers that poll seldom. Time cannot be turned
 * back, and sessions expire as it passes, so this follows the search of everything else.
 */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { quietAfter, recordingQuiet } from "./aftermath.ts";
import type { Context } from "./context.ts";
import { changedRows } from "./data.ts";
import type { Gaps } from "./gaps.ts";
import type { Recorded } from "./recorder.ts";
import type { Task } from "./task.ts";
import { wallMs } from "./times.ts";
import { promptPeriodMax } from "./workers.ts";

const delayMsMax = 3_600_000;

/** Sets `work.late` of the requests that have any. */
export function* findLateWork(context: Context, recording: readonly Recorded[], gaps: Gaps): Task {
  const { run, log, data, service, background } = context;
  const signatures = new Set<string>();
  const firstDueAt = ({ waitingJobs, changes }: Recorded): number =>
    Math.max(
      0,
      ...waitingJobs.map(({ dueAt }) => dueAt).filter((dueAt) => dueAt - changes.endedAt <= delayMsMax),
    );
  for (const recorded of recording.toSorted((a, b) => firstDueAt(a) - firstDueAt(b))) {
    const { steps, work, settled, waitingJobs } = recorded;
    const causes = [steps, ...Object.values(work).map((one) => one.steps)].flat();
    const polls = log.workers.pollsAfter(causes).map(({ step }) => step);
    const slow = polls.filter((poll) => log.workers.isSlow(poll) && log.isBusiness(poll));
    const isDelayed = firstDueAt(recorded) > recorded.changes.endedAt && polls.length > 0;
    if (isDelayed || slow.length > 0) {
      const delay: Micros = isDelayed ? (firstDueAt(recorded) - wallMs(run.now)) * millisecond + second : 0;
      log.attribute(undefined);
      yield* service.start();
      yield* background.skip(delay);
      yield* background.flush(recordingQuiet);
      background.hold();
      yield* data.restore(settled);
      log.clear();
      const earlier = [...causes, ...slow];
      const tasks = yield* background.drain({
        quiet: recordingQuiet,
        owners: ["A"],
        earlier,
        wait: promptPeriodMax,
      });
      const done = log.steps.filter(({ by }) => by !== undefined);
      const signature = [...new Set(done.map(({ shape }) => shape))].join("\n");
      if (done.some(log.isBusiness) && !signatures.has(signature))
        work.late = { kind: "late", steps: done, base: settled, tasks, quiet: quietAfter(run.now, done) };
      signatures.add(signature);
    }
    const left = isDelayed
      ? log.queues.jobsIn(changedRows(recorded.base, yield* data.capture()))
      : waitingJobs;
    for (const { queue, dueAt } of left.filter(({ state }) => state === "waiting"))
      gaps.add(
        `the jobs of the queue ${queue}`,
        dueAt - recorded.changes.endedAt > delayMsMax
          ? `${recorded.route} adds one that is delayed by more than an hour. Shorten the delay for the test.`
          : `${recorded.route} adds one that no worker has completed. Run the worker too: as another host, or with --worker.`,
      );
  }
}
