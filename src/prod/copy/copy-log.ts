import { randomBytes } from "node:crypto";
import type { Entry, EntryContent, LogEnd } from "../../core/base/entry.ts";
import { encodeEntries, endOf } from "../../core/base/entry.ts";
import { LogError } from "../../core/base/errors.ts";
import { mebibyte } from "../../core/base/units.ts";
import type { GroupState } from "../../core/commitlog/log-snapshot.ts";
import { readSnapshot } from "../../core/commitlog/log-snapshot.ts";
import type { Member } from "../../core/raft/members.ts";
import { membersOf } from "../../core/raft/members.ts";
import type { Identity } from "../../core/storage/format/identity.ts";
import type { LogStore } from "../../core/storage/log-store.ts";
import { defaultStoreLimits } from "../../core/storage/options.ts";
import type { Opened } from "../../core/storage/recovery/open-store.ts";
import { openStore } from "../../core/storage/recovery/open-store.ts";
import type { SnapshotFile } from "../../core/storage/snapshot-files.ts";
import { promised, promisedTask } from "../base/promised.ts";
import { Turns } from "../base/turn.ts";
import { FileDisk } from "../ports/disk.ts";
import type { ReadableLog } from "./open-to-read.ts";
import { faultOf, readEntries } from "./open-to-read.ts";

/** The destination of a copy: a new directory, written record by record. */
export interface CopyTarget {
  /** The node's directory. */
  readonly root: string;
  /** The log's directory within it. */
  readonly name: string;
  /** The copy's identity. Its directory id (`incarnation`) always differs from the source's. */
  readonly identity: Pick<Identity, "cluster" | "node" | "voters" | "stage"> & Partial<Identity>;
  /** The last index to copy. */
  readonly last: number;
  /** The commit index. By default all entries are committed. */
  readonly committed?: number;
  /** Entries to append after the copied ones, in a new term. */
  readonly ending?: (copied: Copied) => readonly EntryContent[];
  /** Use minimal disk space, for a copy that will not be appended to. */
  readonly small: boolean;
}

export interface Copied {
  /** The copy's directory id. */
  readonly incarnation: string;
  /** The group's members according to the copied log; undefined if it has no membership entry. */
  readonly members: readonly Member[] | undefined;
}

/** The snapshot that covers the trimmed prefix; undefined if the log has never been trimmed. */
export async function snapshotBefore({
  store,
  recovered,
}: Pick<ReadableLog, "store" | "recovered">): Promise<
  | { readonly snapshot: SnapshotFile; readonly chunks: readonly Uint8Array[]; readonly state: GroupState }
  | undefined
> {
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
export async function copyLog(log: ReadableLog, target: CopyTarget): Promise<void> {
  const copy = new Copy(target);
  try {
    await copy.open(log);
    await copy.write(log);
  } catch (error) {
    throw faultOf(target.root, error as Error);
  } finally {
    await copy.close();
  }
}

class Copy {
  private readonly target: CopyTarget;
  private store: LogStore | undefined;
  private synced = -1;
  private failure: Error | undefined;
  /** Re-evaluates the condition that `until` is waiting for. */
  private changed: () => void = () => undefined;

  constructor(target: CopyTarget) {
    this.target = target;
  }

  async open({ identity, recovered }: ReadableLog): Promise<void> {
    const { root, name, small } = this.target;
    const disk = new FileDisk(root, new Turns());
    await promised<void>((done) => disk.makeDirectory("", done));
    const fresh: Identity = {
      ...identity,
      ...this.target.identity,
      directoryId: randomBytes(8).toString("hex"),
      cluster: "",
      stage: "empty",
    };
    const events = {
      synced: (index: number): void => {
        this.synced = index;
        this.changed();
      },
      saved: (): void => this.changed(),
      failed: (error: Error): void => this.fail(error),
      // Fail now, because an append would wait until space is freed.
      spaceChanged: (): void => {
        if (this.store?.preallocator.full === true)
          this.fail(new LogError("disk-full", `the disk of ${root} has no space for the copy`));
      },
    };
    const bytes = recovered.end.pos - recovered.start.pos;
    const sizes = small ? smallLimits(bytes) : defaultStoreLimits;
    const { group, node } = fresh;
    const options = { ...sizes, directory: name, group, node };
    const { store } = await promised<Opened>((done) => openStore(disk, options, () => fresh, events, done));
    this.store = store;
  }

  async write(log: ReadableLog): Promise<void> {
    const { last, identity, ending } = this.target;
    const store = this.store as LogStore;
    const { start } = log.recovered;
    const before = await snapshotBefore(log);
    if (before !== undefined) {
      const { snapshot, chunks } = before;
      const first = snapshot.end.index;
      if (last < first) {
        const text = `the log cannot end at ${last}: its earliest usable snapshot is at entry ${first}`;
        throw new LogError("damaged", text, { retry: "never" });
      }
      const ready = (done: (error: undefined, value: undefined) => void): void => done(undefined, undefined);
      await promisedTask(store.snapshots.write(snapshot, chunks.values(), ready));
      store.replace(start);
    }
    let end = start;
    let members = before?.state.members?.members;
    for await (const entries of readEntries(log, start.index + 1, last)) {
      for (const entry of entries) members = membersOf(entry) ?? members;
      end = await this.append(entries);
    }
    const contents = ending?.({ incarnation: store.identity.directoryId, members }) ?? [];
    if (contents.length > 0) end = await this.append(encodeEntries(end, end.term + 1, contents));
    const { committed = end.index } = this.target;
    const { term } = end;
    store.committed(committed);
    store.saveMeta({ term, votedFor: "", peers: [] });
    await this.until(() => store.meta.record.meta.term >= term);
    // Until this write, the copy counts as an empty directory.
    const whole = { ...store.identity, ...identity };
    await promised<void>((done) => store.saveIdentity(whole, done));
  }

  /** @returns the log's end, once it is durable. */
  private async append(entries: readonly Entry[]): Promise<LogEnd> {
    const end = endOf(entries[entries.length - 1] as Entry);
    this.store?.append(entries);
    await this.until(() => this.synced >= end.index);
    return end;
  }

  private until(condition: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.changed = (): void => {
        if (this.failure !== undefined) reject(this.failure);
        else if (condition()) resolve();
      };
      this.changed();
    });
  }

  private fail(error: Error): void {
    this.failure ??= error;
    this.changed();
  }

  async close(): Promise<void> {
    const { store } = this;
    if (store !== undefined) await new Promise<void>((resolve) => store.close(resolve));
  }
}

/**
 * Small segments for a log that will not be appended to: the last segment and the preallocated one are mostly
 * zeros.
 */
function smallLimits(bytes: number): typeof defaultStoreLimits {
  let segmentBytes = mebibyte;
  while (segmentBytes < defaultStoreLimits.segmentBytes && segmentBytes < bytes) segmentBytes *= 2;
  return { ...defaultStoreLimits, segmentBytes, reserveBytes: 0 };
}
