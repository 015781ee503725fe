import type { Task } from "../base/task.ts";
import { second } from "../base/units.ts";
import { utf8 } from "../base/utf8.ts";
import type { Metadata } from "../io/metadata.ts";
import { withRetries } from "../io/metadata-retries.ts";
import { createBelow, startIdCounterAfter } from "../ledger/metadata/ledger-ids.ts";
import { restoreMarkerPath, unfinishedRestore } from "../ledger/metadata/restore-marker.ts";
import { setSwitch } from "../ledger/metadata/switches.ts";
import { decodeSegment } from "../stream/segment.ts";
import { StreamStore } from "../stream/stream-store.ts";
import type { BackupReader } from "./backup-reader.ts";
import { type BackupCluster, type ClusterItem, itemsInFlightMax, untilAvailable } from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import { restoreLedger } from "./ledger-restore.ts";
import type { LedgerContents, Manifest } from "./manifest.ts";

/**
 * Fills an empty cluster from a verified backup, or continues to. Clients refuse the cluster until it has finished.
 * The namespaces must exist.
 * @throws BackupFault not-empty.
 */
export function* restoreCluster(
  cluster: BackupCluster,
  backup: BackupReader<ClusterItem>,
  contents: LedgerContents,
): Task<void> {
  const { context, streamMetadata } = cluster;
  const { port, root } = context.store;
  yield* claimCluster(cluster, backup.manifest, contents);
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
  yield* withRetries(port, () => setSwitch(port, root, restoreMarkerPath, false));
}

/**
 * Creates the marker, unless an earlier restore of the same backup has. The namespaces need not exist yet.
 * @throws BackupFault not-empty.
 */
export function claimCluster(
  cluster: BackupCluster,
  manifest: Manifest,
  contents: LedgerContents,
): Task<void> {
  const name = `backup ${manifest.generation} of ${manifest.cluster} (${manifest.catalog.checksum})`;
  return withRetries(cluster.context.store.port, () => claim(cluster, contents, name));
}

function* claim(
  { context: { store }, streamMetadata }: BackupCluster,
  { namespaces }: LedgerContents,
  name: string,
): Task<void> {
  const unfinished = yield* unfinishedRestore(store.port, store.root);
  if (unfinished === name) return;
  if (unfinished !== undefined) throw notEmpty(`part of ${unfinished}`);
  yield* store.list(([id]) => {
    throw notEmpty(`ledger ${id}`);
  });
  yield* refuseStreams(streamMetadata, namespaces);
  yield* createBelow(store.port, store.root, restoreMarkerPath, utf8(name), "persistent");
}

/** @throws BackupFault not-empty if one of the namespaces exists, and has a stream. */
export function* refuseStreams(metadata: Metadata, namespaces: LedgerContents["namespaces"]): Task<void> {
  for (const { path } of namespaces) {
    const store = new StreamStore(metadata, path);
    const [stream] = (yield* store.existsAt(path)) ? yield* store.listNested() : [];
    if (stream !== undefined) throw notEmpty(`stream ${stream} in ${path}`);
  }
}

function notEmpty(what: string): BackupFault {
  return new BackupFault("not-empty", `the cluster has ${what}: restore into an empty cluster`);
}
