import type { Task } from "../base/task.ts";
import { second } from "../base/units.ts";
import { utf8 } from "../base/utf8.ts";
import { anyVersion, type Metadata } from "../io/metadata.ts";
import { retried, withRetries } from "../io/metadata-retries.ts";
import { createBelow, startIdCounterAfter } from "../ledger/metadata/ledger-ids.ts";
import { restoreMarkerPath, unfinishedRestore } from "../ledger/metadata/restore-marker.ts";
import { setSwitch } from "../ledger/metadata/switches.ts";
import { decodeSegment } from "../stream/segment.ts";
import { StreamStore } from "../stream/stream-store.ts";
import { createProtected, restoreAcls } from "./acl-restore.ts";
import type { BackupReader } from "./backup-reader.ts";
import {
  type BackupCluster,
  type ClusterItem,
  itemsInFlightMax,
  type RestoreTarget,
  untilAvailable,
} from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import { restoreLedger } from "./ledger-restore.ts";
import type { LedgerContents, Manifest } from "./manifest.ts";

/**
 * Fills an empty cluster from a verified backup, or continues to. Clients refuse the cluster until it has finished.
 * @throws BackupFault not-empty.
 */
export function* restoreCluster(
  cluster: RestoreTarget,
  backup: BackupReader<ClusterItem>,
  contents: LedgerContents,
): Task<void> {
  const { store } = cluster.context;
  const { port, root } = store;
  const { aclStores } = cluster;
  const finish = (): Task<void> => withRetries(port, () => setSwitch(port, root, restoreMarkerPath, false));
  if ((yield* claimCluster(cluster, backup.manifest, contents)) === "data") {
    if (aclStores !== undefined) yield* createProtected(aclStores, store, backup, cluster.restorer);
    yield* cluster.createNamespaces();
    yield* restoreData(cluster, backup, contents);
  }
  if (aclStores === undefined || contents.acls === undefined) return yield* finish();
  // The ACLs may keep this client from repeating the earlier steps.
  const marker = utf8(withoutAcls(nameOf(backup.manifest)));
  yield* retried(port, (done) => port.set(`${root}/${restoreMarkerPath}`, marker, anyVersion, done));
  yield* restoreAcls(aclStores, store, backup, finish);
}

const nameOf = ({ generation, cluster, catalog }: Manifest): string =>
  `backup ${generation} of ${cluster} (${catalog.checksum})`;
const withoutAcls = (name: string): string => `${name}, without its ACLs`;

function* restoreData(
  cluster: BackupCluster,
  backup: BackupReader<ClusterItem>,
  contents: LedgerContents,
): Task<void> {
  const { context, streamMetadata } = cluster;
  const { port, root } = context.store;
  const nowSeconds = Math.floor(context.clock.wall() / second);
  yield* withRetries(port, () => startIdCounterAfter(port, root, contents.idCounter, nowSeconds));
  yield* backup.forEachItem(function* (item) {
    if (item.type === "ledger")
      yield* untilAvailable(cluster, (reached) => restoreLedger(context, backup, item, reached));
  }, itemsInFlightMax);
  // Streams come last, because Apache's clients do not know the marker.
  yield* backup.forEachItem(function* (item) {
    if (item.type !== "stream") return;
    const counters = { lastSegment: item.lastSegment, lastTxid: BigInt(item.lastTxid) };
    const store = new StreamStore(streamMetadata, item.namespace);
    if (!(yield* store.restore(item.name, counters, item.segments.map(decodeSegment))))
      throw new BackupFault(
        "not-empty",
        `a client has created stream ${item.name} in ${item.namespace} during the restore: stop it, and delete the stream`,
      );
    backup.directory.progress("copied", 0);
  }, itemsInFlightMax);
}

/**
 * Creates the marker, unless an earlier restore of the same backup has. The namespaces need not exist yet.
 * @returns what the restore continues with. @throws BackupFault not-empty.
 */
export function claimCluster(
  cluster: BackupCluster,
  manifest: Manifest,
  contents: LedgerContents,
): Task<"data" | "acls"> {
  return withRetries(cluster.context.store.port, () => claim(cluster, contents, nameOf(manifest)));
}

function* claim(
  { context: { store }, streamMetadata }: BackupCluster,
  { namespaces }: LedgerContents,
  name: string,
): Task<"data" | "acls"> {
  const unfinished = yield* unfinishedRestore(store.port, store.root);
  if (unfinished === name) return "data";
  if (unfinished === withoutAcls(name)) return "acls";
  if (unfinished !== undefined) throw notEmpty(`part of ${unfinished}`);
  yield* store.list(([id]) => {
    throw notEmpty(`ledger ${id}`);
  });
  yield* refuseStreams(streamMetadata, namespaces);
  yield* createBelow(store.port, store.root, restoreMarkerPath, utf8(name), "persistent");
  return "data";
}

/** @throws BackupFault not-empty if one of the namespaces exists, and has a stream. */
export function* refuseStreams(metadata: Metadata, namespaces: LedgerContents["namespaces"]): Task<void> {
  for (const { path } of namespaces) {
    const store = new StreamStore(metadata, path);
    const [stream] = (yield* store.isAbsent(path)) ? [] : yield* store.listNested();
    if (stream !== undefined) throw notEmpty(`stream ${stream} in ${path}`);
  }
}

function notEmpty(what: string): BackupFault {
  return new BackupFault(
    "not-empty",
    `the cluster has ${what}: restore into an empty cluster or, if its metadata servers were restored and its bookies are lost, run the command with --reset first`,
  );
}
