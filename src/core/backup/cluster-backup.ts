import { forEachInPool, type Task, withoutWaiting } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import { withRetries } from "../io/metadata-retries.ts";
import { readInstanceId } from "../ledger/metadata/cluster.ts";
import { currentIdCounter, idCounterChanges } from "../ledger/metadata/ledger-ids.ts";
import { RestoreRecords } from "../ledger/metadata/restore.ts";
import { refuseUnfinishedRestore } from "../ledger/metadata/restore-marker.ts";
import { streamOfLedger } from "../stream/next-ledger.ts";
import { decodeSegment } from "../stream/segment.ts";
import { StreamStore } from "../stream/stream-store.ts";
import { AclBackup } from "./acl-backup.ts";
import type { BackupDestination } from "./backup-reader.ts";
import { type BackupWriter, writeBackup } from "./backup-writer.ts";
import { type BackupCluster, type ClusterItem, itemsInFlightMax } from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import { type CopiedLedger, LedgerBackup } from "./ledger-backup.ts";
import type { LedgerContents, Manifest } from "./manifest.ts";
import { copyStream } from "./stream-backup.ts";

export interface BackupScope extends Pick<LedgerContents, "namespaces"> {
  /** Called for each ledger of a stream outside the namespaces, with the stream's znode. */
  onForeignLedger(stream: string): void;
}

/** Copies all ledgers of a cluster, and the streams of some namespaces. It writes nothing to the cluster. */
export function* backUpCluster(
  cluster: BackupCluster,
  scope: BackupScope,
  directory: BackupDestination,
): Task<Manifest> {
  const { clock, store } = cluster.context;
  const { port, root } = store;
  const startedAtMs = Math.floor(clock.wall() / millisecond);
  yield* refuseUnfinishedRestore(port, root);
  const instanceId = yield* withRetries(port, () => readInstanceId(port, root));
  return yield* writeBackup<ClusterItem>(directory, { cluster: instanceId, startedAtMs }, (writer) =>
    new ClusterBackup(cluster, scope, writer).run(),
  );
}

function refusal(what: string): BackupFault {
  return new BackupFault("wrong-backup", `the backup would lose ${what}: use a new directory`);
}

class ClusterBackup {
  private readonly cluster: BackupCluster;
  private readonly scope: BackupScope;
  private readonly writer: BackupWriter<ClusterItem>;
  private readonly acls: AclBackup;
  private readonly ledgers: LedgerBackup;
  private readonly copiedIds = new Set<string>();
  private readonly streamPaths = new Set<string>();
  /** By ledger id: the stream of each segment that the previous backup has, and this one has not met yet. */
  private readonly unlisted = new Map<bigint, string>();
  private streams = 0;
  private entries = 0;

  constructor(cluster: BackupCluster, scope: BackupScope, writer: BackupWriter<ClusterItem>) {
    this.cluster = cluster;
    this.scope = scope;
    this.writer = writer;
    this.acls = new AclBackup(cluster.aclStores, writer);
    this.ledgers = new LedgerBackup(cluster, writer, this.acls);
  }

  *run(): Task<LedgerContents> {
    const { store } = this.cluster.context;
    const { port, root } = store;
    const { namespaces } = this.scope;
    if (this.writer.previous !== undefined)
      yield* this.writer.previous.forEachItem(withoutWaiting((item) => this.remember(item)));
    // Ledgers are listed before streams, so that the stream of each is known.
    const ids: bigint[] = [];
    const acceptedRestores = yield* store.readCurrent(() => new RestoreRecords(port, root).acceptedTokens());
    yield* this.refuseToLoseData(acceptedRestores);
    yield* store.list(
      withoutWaiting((batch) => {
        for (const id of batch) ids.push(id);
      }),
    );
    yield* this.ledgers.resume(ids);
    for (const { path } of namespaces) {
      const streams = new StreamStore(this.cluster.streamMetadata, path);
      const names = yield* streams.listNested();
      yield* this.acls.addNamespace(path);
      yield* forEachInPool(names, itemsInFlightMax, (name) => this.addStream(streams, path, name));
    }
    yield* forEachInPool(ids, itemsInFlightMax, (id) => this.addOtherLedger(id));
    yield* this.acls.addRoot(root);
    const idCounter = yield* withRetries(port, () => currentIdCounter(port, root));
    const idChanges = yield* withRetries(port, () => idCounterChanges(port, root, idCounter));
    const { streams, copiedIds, entries } = this;
    return {
      kind: "ledgers",
      root,
      namespaces,
      ...this.acls.summary,
      idCounter,
      idChanges,
      acceptedRestores,
      streams,
      ledgers: copiedIds.size,
      entries,
    };
  }

  private remember(item: ClusterItem): void {
    if (item.type === "ledger") return this.ledgers.remember(item);
    if (item.type !== "stream") return;
    for (const { ledgerId, truncation } of item.segments.map(decodeSegment))
      if (truncation !== "truncated") this.unlisted.set(ledgerId, item.name);
  }

  /** What the cluster lacks leaves the backup. That must mean that it was deleted, not that the metadata has lost it. */
  private *refuseToLoseData(acceptedRestores: readonly string[]): Task<void> {
    const { port, root } = this.cluster.context.store;
    const before = this.writer.previous?.manifest.contents;
    if (before?.kind !== "ledgers") return;
    for (const { path, createdAtMs } of before.namespaces)
      if (!this.scope.namespaces.some((one) => one.path === path && one.createdAtMs === createdAtMs))
        throw refusal(
          `the streams of ${path}, which is not among the given namespaces, or was created again`,
        );
    const idChanges = yield* withRetries(port, () => idCounterChanges(port, root, before.idCounter));
    // Accepting a restore advances the counter.
    if (
      idChanges < before.idChanges ||
      acceptedRestores.some((token) => !before.acceptedRestores?.includes(token))
    )
      throw refusal("ledgers, because the cluster's metadata was restored to an earlier state");
  }

  private *addStream(store: StreamStore, namespace: string, name: string): Task<void> {
    if (this.streamPaths.has(store.pathOf(name))) return;
    this.streamPaths.add(store.pathOf(name));
    const copied = yield* copyStream(store, name, this.ledgers);
    if (copied === undefined) return;
    const { ledgers, ...stream } = copied;
    for (const ledger of ledgers) yield* this.addLedger(ledger);
    for (const segment of stream.segments) this.unlisted.delete(decodeSegment(segment).ledgerId);
    yield* this.acls.addSegments(store.pathOf(name), stream.segments);
    this.streams += 1;
    yield* this.writer.add({ type: "stream", namespace, name, ...stream, files: [] });
  }

  private *addOtherLedger(id: bigint): Task<void> {
    if (this.copiedIds.has(String(id))) return;
    const copied = yield* this.ledgers.copy(id, (metadata) => {
      // A segment is deleted after its ledger, so the stream's metadata has lost this one.
      if (this.unlisted.has(id))
        throw refusal(
          `ledger ${id}, which still exists although stream ${this.unlisted.get(id)} no longer lists it`,
        );
      const stream = streamOfLedger(metadata);
      if (stream === undefined) return true;
      // The other ledgers of a copied stream are truncated or unused.
      if (this.streamPaths.has(stream)) return false;
      this.scope.onForeignLedger(stream);
      return true;
    });
    if (copied !== undefined) yield* this.addLedger(copied);
  }

  private *addLedger({ item, entries }: CopiedLedger): Task<void> {
    if (this.copiedIds.has(item.id)) return;
    this.copiedIds.add(item.id);
    this.entries += entries;
    yield* this.writer.add(item);
  }
}
