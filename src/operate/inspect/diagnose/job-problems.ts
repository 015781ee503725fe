import type { Server } from "../snapshot.ts";
import { critical, type Problem, warning } from "./problem.ts";
import { called } from "./wording.ts";

const recordsShareMax = 0.85;

/** What keeps a log with the program `jobs` from accepting jobs. Only the leader's state matters. */
export function* jobProblems(server: Server): Iterable<Problem> {
  const { jobs, raft } = server.report ?? {};
  if (jobs === undefined || raft?.role !== "leader") return;
  const { records, recordsMax, isDiskShort } = jobs;
  const finished = jobs.jobs.completed + jobs.jobs.failed;
  if (isDiskShort) {
    const text = `The disk of ${called(server)} is too full for new jobs. Workers continue.`;
    yield critical("disk-full", text, "Enlarge the disk, or remove jobs.", server);
  }
  if (records < recordsShareMax * recordsMax) return;
  const [severity, effect] =
    records < recordsMax ? [warning, "At the limit, adds are refused"] : [critical, "Adds are refused"];
  yield severity(
    "records-full",
    `${called(server)} holds ${records} of at most ${recordsMax} records, of which ${finished} are finished jobs. ${effect}.`,
    "Set removeOnComplete and removeOnFail, add workers, or raise the limit with jobs.setRecordsMax().",
    server,
  );
}
