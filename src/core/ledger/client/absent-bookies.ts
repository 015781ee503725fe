import type { Task } from "../../base/task.ts";
import { readCurrent } from "../../io/current-metadata.ts";
import type { Metadata } from "../../io/metadata.ts";
import { enrolledBookies } from "../admin/cookies.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";
import { decommissioningDirectory } from "../metadata/switches.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

export interface Attendance {
  readonly writable: readonly BookieId[];
  /** Bookies that have a cookie but are down or read-only, and are expected to become writable again. */
  readonly absent: readonly BookieId[];
}

export function* readAttendance(metadata: Metadata, root: string): Task<Attendance> {
  // Decommissioning starts with the marker and ends by deleting the cookie. In this order, one of the two
  // reads excludes the bookie.
  const markers = `${root}/${decommissioningDirectory}`;
  const leaving =
    (yield* readCurrent(metadata, () =>
      unlessMissing<readonly string[]>((done) => metadata.children(markers, done)),
    )) ?? [];
  const cookies = yield* enrolledBookies({ port: metadata, root });
  const { writable } = yield* bookieIds(metadata, root);
  const excluded = new Set([...leaving, ...writable]);
  return { writable, absent: cookies.filter((id) => !excluded.has(id)) };
}
