import type { EntryContent } from "../base/entry.ts";
import { termAfterRestore } from "../base/skipped-positions.ts";
import { restoreEntries } from "../broker/state/entries.ts";
import { changeContent } from "../commitlog/group-entry.ts";
import { encodeEntry } from "../metadata/log-entry.ts";
import type { Member } from "../raft/members.ts";
import { restoredFormatVersion, trimmedFormatVersion } from "../storage/format/format.ts";

/** What runs on a group's log. */
export type GroupService = "log" | "metadata" | "broker";

export interface Restore {
  readonly service: GroupService;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
}

/**
 * The commands that make a service skip the positions that its former group may have issued. A log has none, because
 * its indexes are consecutive: its clients recognize the new cluster id, or the new term.
 */
function commandsOf({ service, atMs }: Restore): readonly Uint8Array[] {
  if (service === "log") return [];
  if (service === "broker") return restoreEntries(atMs);
  return [encodeEntry({ kind: "restore", origin: 0, number: 0, time: atMs })];
}

/** The directory format of the new group. From `trimmedFormatVersion` on, the members are stored in the log. */
export function formatAfter(restore: Restore): number {
  return commandsOf(restore).length === 0 ? trimmedFormatVersion : restoredFormatVersion;
}

/** The term of the first entries. A log skips the former group's, so that an index and a term still identify an entry. */
export function firstTerm({ service, atMs }: Restore, lastTerm: number): number {
  return service === "log" ? termAfterRestore(lastTerm, atMs) : lastTerm + 1;
}

/** What a group that is created from another's log appends to that log. */
export function firstEntries(restore: Restore, members: readonly Member[]): readonly EntryContent[] {
  return [
    changeContent({ kind: "format", version: formatAfter(restore) }),
    changeContent({ kind: "members", members }),
    ...commandsOf(restore).map((body): EntryContent => ({ kind: "data", body, session: 0, sequence: 0 })),
  ];
}
