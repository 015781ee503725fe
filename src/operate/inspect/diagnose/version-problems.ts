import { previousRelease, upgradeAdvice } from "../../../core/base/releases.ts";
import type { Server } from "../snapshot.ts";
import { note, type Problem, warning } from "./problem.ts";
import { called, counted, listed } from "./wording.ts";

const distinct = (values: readonly string[]): readonly string[] => [...new Set(values)].sort();

/** The state of an upgrade. */
export function* versionProblems(servers: readonly Server[]): Iterable<Problem> {
  const versions = distinct(servers.flatMap((server) => server.report?.version ?? []));
  const mixed = `The servers run versions ${listed(versions)}.`;
  const older = versions.filter(
    (version) => version.localeCompare(previousRelease.name, "en", { numeric: true }) < 0,
  );
  if (older.length > 0 && older.length < versions.length)
    yield warning("mixed-versions", mixed, upgradeAdvice);
  else if (versions.length > 1) yield note("mixed-versions", mixed, "Finish the upgrade.");
  const holds: string[] = [];
  for (const server of servers) {
    const { compatibleWith, raft } = server.report ?? {};
    if (compatibleWith === undefined) continue;
    if ((raft?.format ?? 0) > previousRelease.format) {
      const text = `${called(server)} has compatibleWith=${compatibleWith}, but its directory already has format ${raft?.format}.`;
      yield warning(
        "hold-too-late",
        text,
        "It cannot be rolled back to that version. Remove the setting.",
        server,
      );
    } else holds.push(compatibleWith);
  }
  if (holds.length > 0)
    yield note(
      "formats-held",
      `New formats are held back on ${counted(holds.length, "server")}, for a rollback to ${listed(distinct(holds))}.`,
      "To finalize the upgrade, restart them one at a time without compatibleWith.",
    );
}
