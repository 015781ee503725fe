import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { type Entry, encodeEntries, endOf } from "../../../../core/base/entry.ts";
import { type Task, wait } from "../../../../core/base/task.ts";
import type { Disk } from "../../../../core/io/disk.ts";
import {
  firstEntries,
  firstTerm,
  formatAfter,
  type Restore,
} from "../../../../core/restore/first-entries.ts";
import type { Identity } from "../../../../core/storage/format/identity.ts";
import type { StoreEvents } from "../../../../core/storage/log-store.ts";
import { type Opened, openStore } from "../../../../core/storage/recovery/open-store.ts";
import type { MachinePorts } from "../../../engine/scenario.ts";
import { simulatedLimits } from "../../log/core-node.ts";

export interface RestoreTarget {
  readonly group: GroupId;
  readonly node: NodeId;
  /** The other members of the former group. */
  readonly learners: readonly NodeId[];
  readonly directory: string;
  /** Unique in a run. The ids of the directory and of the cluster are derived from it. */
  readonly attempt: number;
}

const directoryIdOf = (attempt: number): string => String(attempt).padStart(16, "0");
export const restoredClusterOf = (attempt: number): string => directoryIdOf(attempt).repeat(2);

/** Does what `quorumlog restore` does, from the entries up to `last` in another directory of the disk. */
export function* restoreDirectory(
  disk: Disk,
  source: { readonly directory: string; readonly last: number },
  { group, node, learners, directory, attempt }: RestoreTarget,
  restore: Restore,
): Task<void> {
  const directoryId = directoryIdOf(attempt);
  const formatVersion = formatAfter(restore);
  const fresh: Identity = {
    formatVersion,
    cluster: "",
    group,
    node,
    directoryId,
    voters: [],
    stage: "empty",
  };
  const entries = yield* readUpTo(below(disk, source.directory), fresh, source.last);
  const end = endOf(entries.at(-1) as Entry);
  const members = [node, ...learners]
    .sort()
    .map((one) => ({ node: one, address: "", directory: one === node ? directoryId : "" }));
  entries.push(...encodeEntries(end, firstTerm(restore, end.term), firstEntries(restore, members)));
  yield* writeLog(below(disk, directory), fresh, entries, restoredClusterOf(attempt));
}

/** Ports for a server in one directory. It has no trace: the log's checkers would take a restore for a loss. */
export function portsBelow(ports: MachinePorts, directory: string): MachinePorts {
  return { ...ports, disk: below(ports.disk, directory), trace: { detailed: false, emit: () => undefined } };
}

function openLog(disk: Disk, fresh: Identity, events: Partial<StoreEvents> = {}): Task<Opened> {
  const { group, node } = fresh;
  const ignore = (): void => undefined;
  const all = { synced: ignore, saved: ignore, failed: ignore, spaceChanged: ignore, ...events };
  const options = { ...simulatedLimits, directory: group, group, node };
  return wait<Opened>((done) => openStore(disk, options, () => fresh, all, done));
}

function* readUpTo(disk: Disk, fresh: Identity, last: number): Task<Entry[]> {
  const { store } = yield* openLog(disk, fresh);
  const entries: Entry[] = [];
  while (entries.length <= last) {
    const limit = { last, bytesMax: simulatedLimits.readBytesMax };
    const read = yield* wait<{ entries: readonly Entry[] }>((done) =>
      store.read(entries.length, limit, done),
    );
    entries.push(...read.entries);
  }
  yield* wait<void>((done) => store.close(() => done(undefined, undefined)));
  return entries;
}

function* writeLog(disk: Disk, fresh: Identity, entries: readonly Entry[], cluster: string): Task<void> {
  const { index, term } = entries.at(-1) as Entry;
  let synced = -1;
  let changed = (_?: Error): void => undefined;
  const { store } = yield* openLog(disk, fresh, {
    synced: (upTo) => {
      synced = upTo;
      changed();
    },
    saved: () => changed(),
    failed: (error) => changed(error),
  });
  yield* wait<void>((done) => {
    changed = (error) => {
      if (error === undefined && (synced < index || store.meta.record.meta.term < term)) return;
      changed = () => undefined;
      done(error, undefined);
    };
    store.append(entries);
    store.saveMeta({ term, votedFor: "", peers: [] });
  });
  const identity: Identity = { ...store.identity, cluster, stage: "active" };
  yield* wait<void>((done) => store.saveIdentity(identity, done));
  yield* wait<void>((done) => store.close(() => done(undefined, undefined)));
}

/** A directory of a disk, as a disk. */
function below(disk: Disk, root: string): Disk {
  const at = (path: string): string => (path === "" ? root : `${root}/${path}`);
  return {
    makeDirectory: (path, done) => disk.makeDirectory(at(path), done),
    list: (path, done) => disk.list(at(path), done),
    open: (path, mode, done) => disk.open(at(path), mode, done),
    rename: (from, to, done) => disk.rename(at(from), at(to), done),
    remove: (path, done) => disk.remove(at(path), done),
    syncDirectory: (path, done) => disk.syncDirectory(at(path), done),
    watch: (lost, except) => disk.watch(lost, except?.map(at)),
    lock: (path, done) => disk.lock(at(path), done),
  };
}
