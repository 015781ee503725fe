import { forEachInPool, type Task } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { utf8 } from "../base/utf8.ts";
import type { Clock } from "../io/clock.ts";
import { currentStat, readCurrent } from "../io/current-metadata.ts";
import { anyVersion, isMetadataFault, type Metadata, restorePath } from "../io/metadata.ts";
import { retried, withRetries } from "../io/metadata-retries.ts";
import { pause } from "../io/pause.ts";
import { findZnode, unlessMissing } from "../ledger/metadata/unless-missing.ts";
import { StreamStore } from "../stream/stream-store.ts";
import { itemsInFlightMax } from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import type { LedgerContents } from "./manifest.ts";

const pollInterval: Micros = 200 * millisecond;

/** Metadata servers that were restored from their own backup, and list ledgers that no bookie has any more. */
export interface FormerCluster {
  readonly clock: Clock;
  readonly metadata: Metadata;
  readonly streamMetadata: Metadata;
  readonly root: string;
  /** How long to wait for the restored sessions of bookies to expire. */
  readonly timeout: Micros;
}

/**
 * Deletes the root of the ledgers and all streams, so that the backup can be restored. It may be interrupted and
 * repeated. Only the cluster and the namespaces that were backed up qualify, only on metadata servers that were
 * restored, and only if nothing has used them since.
 * @param instanceId of the backup's cluster.
 * @throws BackupFault wrong-backup, not-empty.
 */
export function* resetCluster(
  former: FormerCluster,
  instanceId: string,
  { namespaces }: Pick<LedgerContents, "namespaces">,
): Task<void> {
  const { metadata, streamMetadata, root } = former;
  const idPath = `${root}/INSTANCEID`;
  const retiredId = `${instanceId}-reset`;
  const id = yield* readCurrent(metadata, () => findZnode(metadata, idPath));
  if (id !== undefined && ![instanceId, retiredId].includes(new TextDecoder().decode(id.data).trim()))
    throw notBackedUp(`the cluster at ${root}`);
  const existing: string[] = [];
  for (const { path, createdAtMs } of namespaces) {
    const found = yield* readCurrent(streamMetadata, () => findZnode(streamMetadata, path));
    if (found !== undefined && found.stat.createdAt !== createdAtMs) throw notBackedUp(`namespace ${path}`);
    if (found !== undefined) existing.push(path);
  }
  // Without its root, nothing shows that the streams are no longer in use.
  if (id === undefined) return;
  const restoredIn = yield* latestRestore(metadata, root);
  yield* refuseBookies(former);
  yield* requireUnchanged(metadata, root, restoredIn, idPath);
  for (const path of existing)
    yield* requireUnchanged(streamMetadata, path, yield* latestRestore(streamMetadata, path));
  // A bookie that returns with its disk must not take its ledgers for deleted.
  yield* retried(metadata, (done) => metadata.set(idPath, utf8(retiredId), anyVersion, done));
  for (const path of existing) yield* removeStreams(streamMetadata, path);
  for (const name of yield* childrenOf(metadata, root))
    if (`${root}/${name}` !== idPath) yield* removeTree(metadata, `${root}/${name}`);
  const removals = [idPath, root].map((path) => ({ type: "remove", path, version: anyVersion }) as const);
  yield* withRetries(metadata, () => unlessMissing((done) => metadata.multi(removals, done)));
}

function notBackedUp(what: string): BackupFault {
  return new BackupFault("wrong-backup", `${what} is not the one that was backed up, so nothing was deleted`);
}

function mayBeInUse(top: string, why: string): BackupFault {
  return new BackupFault(
    "not-empty",
    `${why}, so ${top} may be in use, and nothing was deleted. If its bookies are lost, restore the metadata servers from their own backup, and start no bookie or client before --reset. Or restore into empty metadata servers, without --reset`,
  );
}

/** @returns the zxid at which the metadata servers of a tree were restored. */
function* latestRestore(metadata: Metadata, top: string): Task<bigint> {
  const restore = yield* readCurrent(metadata, () => findZnode(metadata, restorePath));
  if (restore === undefined) throw mayBeInUse(top, "the metadata servers have no record of a restore");
  return restore.stat.modifiedIn;
}

/**
 * A cluster that was restored long ago, and whose bookies are down, has no registered bookie either. But they have
 * rewritten their cookies since.
 * @param except a znode that an interrupted reset has changed.
 */
function* requireUnchanged(metadata: Metadata, top: string, since: bigint, except?: string): Task<void> {
  // The reads below then reflect every earlier change.
  yield* currentStat(metadata, top);
  for (const pending = [top]; pending.length > 0;)
    yield* forEachInPool(pending.splice(-itemsInFlightMax), itemsInFlightMax, function* (path) {
      const stat = (yield* findZnode(metadata, path))?.stat;
      if (stat === undefined || path === except) return;
      if (stat.modifiedIn > since)
        throw mayBeInUse(top, `${path} has changed since the metadata servers were restored`);
      if (stat.childrenCount > 0)
        for (const name of yield* childrenOf(metadata, path)) pending.push(`${path}/${name}`);
    });
}

function* refuseBookies({ clock, metadata, root, timeout }: FormerCluster): Task<void> {
  for (const deadline = clock.monotonic() + timeout; ; yield* pause(clock, pollInterval)) {
    const writable = (yield* childrenOf(metadata, `${root}/available`)).filter((name) => name !== "readonly");
    const [bookie] = [...writable, ...(yield* childrenOf(metadata, `${root}/available/readonly`))];
    if (bookie === undefined) return;
    if (clock.monotonic() >= deadline)
      throw new BackupFault(
        "not-empty",
        `bookie ${bookie} is registered, so nothing was deleted. Stop all bookies, and let --timeout exceed their session timeout`,
      );
  }
}

/** Other namespaces below this one are kept. */
function* removeStreams(metadata: Metadata, namespace: string): Task<void> {
  const store = new StreamStore(metadata, namespace);
  yield* forEachInPool(yield* store.listNested(), itemsInFlightMax, function* (name) {
    yield* removeTree(metadata, store.pathOf(name));
    for (let path = `${namespace}/${name}`; path !== namespace; path = path.slice(0, path.lastIndexOf("/"))) {
      const found = yield* findZnode(metadata, path);
      if (found !== undefined && (found.data.length > 0 || !(yield* removeLeaf(metadata, path)))) return;
    }
  });
}

function* removeTree(metadata: Metadata, path: string): Task<void> {
  while (!(yield* removeLeaf(metadata, path))) {
    const parents: string[] = [];
    yield* forEachInPool(yield* childrenOf(metadata, path), itemsInFlightMax, function* (name) {
      if (!(yield* removeLeaf(metadata, `${path}/${name}`))) parents.push(`${path}/${name}`);
    });
    for (const parent of parents) yield* removeTree(metadata, parent);
  }
}

/** @returns false if the znode has children. */
function* removeLeaf(metadata: Metadata, path: string): Task<boolean> {
  try {
    yield* retried<void>(metadata, (done) => metadata.remove(path, anyVersion, done));
  } catch (error) {
    if (isMetadataFault(error, "not-empty")) return false;
    if (!isMetadataFault(error, "no-node")) throw error;
  }
  return true;
}

function* childrenOf(metadata: Metadata, path: string): Task<readonly string[]> {
  const list = (): Task<readonly string[] | undefined> =>
    unlessMissing((done) => metadata.children(path, done));
  return (yield* withRetries(metadata, list)) ?? [];
}
