import { ByteReader, ByteWriter, getU32 } from "../base/bytes.ts";
import { bodyOf, type Entry, type EntryContent, type LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import { changeMagic, type Member, membersTag, readMembers, writeMembers } from "../raft/members.ts";

/**
 * The changes that a leader makes through configuration entries:
 * - `format`: all members support this version of the disk and peer formats, and use it from now on.
 * - `point`: a snapshot marker. Each node writes a snapshot as of this entry. `at` is the leader's wall
 *   clock.
 * - `start`: the log starts after `before`, where a snapshot was taken. Earlier entries may be deleted.
 * - `members`: the members and their voting directories. Raft uses it before it is committed.
 */
export type GroupChange =
  | { readonly kind: "format"; readonly version: number }
  | { readonly kind: "point"; readonly at: Micros }
  | { readonly kind: "start"; readonly before: LogEnd }
  | { readonly kind: "members"; readonly members: readonly Member[] };

/** A configuration entry with another body is not one of these. */
const tags = { format: 1, point: 2, start: 3, members: membersTag } as const;

export function changeContent(change: GroupChange): EntryContent {
  const w = new ByteWriter(64).u32(changeMagic).u8(tags[change.kind]);
  if (change.kind === "format") w.u16(change.version);
  else if (change.kind === "point") w.u64(change.at);
  else if (change.kind === "members") writeMembers(w, change.members);
  else writeLogEnd(w, change.before);
  return { kind: "configuration", body: w.finish(), session: 0, sequence: 0 };
}

/** @returns undefined for other entries, including changes that this version does not know. */
export function changeOf(entry: Entry): GroupChange | undefined {
  if (entry.kind !== "configuration") return undefined;
  const body = bodyOf(entry);
  if (body.length < 5 || getU32(body, 0) !== changeMagic) return undefined;
  const r = new ByteReader(body, 4);
  try {
    switch (r.u8()) {
      case tags.format:
        return { kind: "format", version: r.u16() };
      case tags.point:
        return { kind: "point", at: r.u64() };
      case tags.start:
        return { kind: "start", before: readLogEnd(r) };
      case tags.members:
        return { kind: "members", members: readMembers(r) };
      default:
        return undefined;
    }
  } catch (error) {
    // Every node has the same malformed entry, and every node ignores it.
    if (error instanceof LogError) return undefined;
    throw error;
  }
}

export function writeLogEnd(w: ByteWriter, end: LogEnd): void {
  w.index(end.index).u64(end.term).u64(end.pos).u32(end.chainCrc);
}

export function readLogEnd(r: ByteReader): LogEnd {
  return { index: r.index(), term: r.u64(), pos: r.u64(), chainCrc: r.u32() };
}
