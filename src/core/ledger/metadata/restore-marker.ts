import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { readCurrent } from "../../io/current-metadata.ts";
import type { Metadata, Znode } from "../../io/metadata.ts";
import { unlessMissing } from "./unless-missing.ts";

/** Exists while `quorumlog restore` fills the cluster, and names the backup. */
export const restoreMarkerPath = "underreplication/restoring";

/** The backup of which the cluster has only a part. */
export function* unfinishedRestore(metadata: Metadata, root: string): Task<string | undefined> {
  const marker = yield* readCurrent(metadata, () =>
    unlessMissing<Znode>((done) => metadata.get(`${root}/${restoreMarkerPath}`, done)),
  );
  return marker && new TextDecoder().decode(marker.data);
}

/** @throws LogError unavailable. */
export function* refuseUnfinishedRestore(metadata: Metadata, root: string): Task<void> {
  if ((yield* unfinishedRestore(metadata, root)) === undefined) return;
  const remedy = "wait for it or, if it was interrupted, run `quorumlog restore` again";
  throw new LogError("unavailable", `the restore of the cluster at ${root} has not finished: ${remedy}`);
}
