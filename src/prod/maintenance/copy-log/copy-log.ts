import { randomBytes } from "node:crypto";
import { type Entry, type EntryContent, encodeEntries, type LogEnd } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type GroupState, readSnapshot } from "../../../core/commitlog/log-snapshot.ts";
import { type Member, membersOf } from "../../../core/raft/members.ts";
import type { Identity } from "../../../core/storage/format/identity.ts";
import type { StateHeader } from "../../../core/storage/state-file.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { LogLocation } from "../../runtime/data-directory/find-log.ts";
import { LogBuilder } from "./log-builder.ts";
import { type ReadableLog, readEntries } from "./open-to-read.ts";

/** The destination of a copy: a new directory, written record by record. */
export interface CopyTarget {
  /** The node's directory. */
  readonly root: string;
  /** The log's directory within it. */
  readonly name: string;
  /** The copy's identity. Its directory id always differs from the source's. */
  readonly identity: Pick<Identity, "cluster" | "node" | "voters" | "stage"> & Partial<Identity>;
  /** The last index to copy. */
  readonly last: number;
  /** The commit index. By default all entries are committed. */
  readonly committed?: number;
  /** Entries to append after the copied ones, in a new term. */
  readonly ending?: (copied: Copied) => readonly EntryContent[];
  /** That term. By default the next one. */
  readonly termAfter?: (lastTerm: number) => number;
  /** Use minimal disk space, for a copy that will not be appended to. */
  readonly small: boolean;
}

export interface Copied {
  /** The copy's directory id. */
  readonly directoryId: string;
  /** The group's members according to the copied log; undefined if it has no membership entry. */
  readonly members: readonly Member[] | undefined;
}

/** The snapshot that covers the trimmed prefix of a log. */
export interface BaseSnapshot {
  readonly snapshot: StateHeader;
  readonly chunks: readonly Uint8Array[];
  readonly state: GroupState;
}

/** What a copy is made from: a node's directory, or a backup. */
export interface LogSource {
  readonly location: LogLocation;
  readonly identity: Identity;
  readonly start: LogEnd;
  readonly end: LogEnd;
  readBase(): Promise<BaseSnapshot | undefined>;
  forEachBatch(visit: (entries: readonly Entry[]) => Promise<void>): Promise<void>;
}

/** @param last the last index to copy. */
export function logSourceOf(log: ReadableLog, last: number): LogSource {
  const { start, end } = log.recovered;
  return {
    location: log.location,
    identity: log.identity,
    start,
    end,
    readBase: () => snapshotBefore(log),
    async forEachBatch(visit) {
      for await (const entries of readEntries(log, start.index + 1, last)) await visit(entries);
    },
  };
}

/** @returns undefined if the log has never been trimmed. */
export async function snapshotBefore({
  store,
  recovered,
}: Pick<ReadableLog, "store" | "recovered">): Promise<BaseSnapshot | undefined> {
  const first = recovered.start.index;
  if (first < 0) return undefined;
  for (const snapshot of store.snapshots.all) {
    if (snapshot.end.index < first) continue;
    try {
      const chunks = await promisedTask(store.snapshots.read(snapshot));
      return { snapshot, chunks, state: readSnapshot(chunks).state };
    } catch (error) {
      if (!(error instanceof LogError) || error.code !== "damaged") throw error;
    }
  }
  const text = `the log begins at ${first + 1}, and there is no intact snapshot of the entries before it`;
  throw new LogError("damaged", text, { retry: "never" });
}

/**
 * Copies a log and its base snapshot, preserving every index, term, session and checksum. Everything is
 * verified as it is read, and is durable on return.
 * @throws LogError damaged, disk-full, disk-error.
 */
export async function copyLog(log: LogSource, target: CopyTarget): Promise<void> {
  const { root, name, small, last, identity, ending } = target;
  const { start, end: logEnd } = log;
  const directoryId = randomBytes(8).toString("hex");
  const fresh = { ...log.identity, ...identity, directoryId };
  const smallFor = small ? logEnd.pos - start.pos : undefined;
  await LogBuilder.build({ root, name, identity: fresh, smallFor }, async (copy) => {
    const before = await log.readBase();
    if (before !== undefined) {
      const { snapshot, chunks } = before;
      const first = snapshot.end.index;
      if (last < first) {
        const text = `the log cannot end at ${last}: its earliest usable snapshot is at entry ${first}`;
        throw new LogError("damaged", text, { retry: "never" });
      }
      await copy.startAfter(start, snapshot, chunks.values());
    }
    let end = start;
    let members = before?.state.members?.members;
    await log.forEachBatch(async (entries) => {
      for (const entry of entries) members = membersOf(entry) ?? members;
      end = await copy.append(entries);
    });
    const contents = ending?.({ directoryId, members }) ?? [];
    if (contents.length > 0)
      end = await copy.append(encodeEntries(end, target.termAfter?.(end.term) ?? end.term + 1, contents));
    await copy.finish({ committed: target.committed ?? end.index, term: end.term }, identity);
  });
}
