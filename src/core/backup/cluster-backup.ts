import { forEachInPool, type Task, withoutWaiting } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import { withRetries } from "../io/metadata-retries.ts";
import { readInstanceId } from "../ledger/metadata/cluster.ts";
import { currentIdCounter, idCounterChanges } from "../ledger/metadata/ledger-ids.ts";
import { RestoreRecords } from "../ledger/metadata/restore.ts";
import { refuseUnfinishedRestore } from "../ledger/metadata/restore-marker.ts";
import type { Binding } from "../stream/binding.ts";
import { streamOfLedger } from "../stream/next-ledger.ts";
import { decodeSegment } from "../stream/segment.ts";
import { StreamStore } from "../stream/stream-store.ts";
import { AclBackup } from "./acl-backup.ts";
import type { BackupDestination } from "./backup-reader.ts";
import { type BackupWriter, writeBackup } from "./backup-writer.ts";
import { type BackupCluster, type ClusterItem, itemsInFlightMax } from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import { type CopiedLedger, LedgerBackup } from "./ledger-backup.ts";
import type { LedgerContents, Manifest, NamespaceRecord, Retention } from "./manifest.ts";
import { findNamespaces, isWithin, type NamespaceSearch } from "./namespace-search.ts";
import { copyStream } from "./stream-backup.ts";
import { UnclaimedLedgers } from "./unclaimed-ledgers.ts";

export interface BackupScope {
  /** The namespaces that the user has named. The others are searched for. */
  readonly namespaces: readonly NamespaceRecord[];
  /** Whether a namespace stores its streams on the bookies that are backed up. */
  isOnCluster(binding: Binding): boolean;
  /** The paths of namespaces whose streams are omitted. Their ledgers are copied like any other. */
  readonly excluded?: readonly string[] | undefined;
  /** Accept ACLs that can be read only in part. */
  readonly allowIncomplete?: boolean | undefined;
  readonly retention?: Retention | undefined;
}

/**
 * Copies all ledgers of a cluster, and the streams of all its namespaces. It writes nothing to the cluster.
 * @throws BackupFault not-whole, and as `writeBackup`.
 */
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
  const request = { cluster: instanceId, startedAtMs, retention: scope.retention };
  return yield* writeBackup<ClusterItem>(directory, request, (writer) =>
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
  /** The ledgers of the truncated segments of the copied streams. */
  private readonly truncatedIds = new Set<bigint>();
  private readonly unclaimed: UnclaimedLedgers;
  private readonly streamPaths = new Set<string>();
  /** By ledger id: the stream of each segment that the previous backup has, and this one has not met yet. */
  private readonly unlisted = new Map<bigint, string>();
  private namespaces: readonly NamespaceRecord[] = [];
  private streams = 0;
  private entries = 0;

  constructor(cluster: BackupCluster, scope: BackupScope, writer: BackupWriter<ClusterItem>) {
    this.cluster = cluster;
    this.scope = scope;
    this.writer = writer;
    this.acls = new AclBackup(cluster.aclStores, writer);
    this.ledgers = new LedgerBackup(cluster, writer, this.acls);
    this.unclaimed = new UnclaimedLedgers(cluster, writer.directory);
  }

  *run(): Task<LedgerContents> {
    const { store } = this.cluster.context;
    const { port, root } = store;
    const { excluded = [], allowIncomplete } = this.scope;
    // Ledgers are listed before namespaces and streams, so that the stream of each is known.
    const ids: bigint[] = [];
    const acceptedRestores = yield* store.readCurrent(() => new RestoreRecords(port, root).acceptedTokens());
    yield* this.refuseToLoseData(acceptedRestores);
    yield* store.list(
      withoutWaiting((batch) => {
        for (const id of batch) ids.push(id);
      }),
    );
    const namespaces = yield* this.chooseNamespaces();
    this.namespaces = namespaces;
    if (this.writer.previous !== undefined)
      yield* this.writer.previous.forEachItem(withoutWaiting((item) => this.remember(item)));
    yield* this.ledgers.resume(ids);
    for (const { path } of namespaces) {
      const streams = new StreamStore(this.cluster.streamMetadata, path);
      const names = yield* streams.listNested();
      yield* this.acls.addNamespace(path);
      yield* forEachInPool(names, itemsInFlightMax, (name) => this.addStream(streams, path, name));
    }
    yield* forEachInPool(ids, itemsInFlightMax, (id) => this.addOtherLedger(id));
    yield* this.unclaimed.refuse(() => this.search(), excluded);
    yield* this.acls.addRoot(root);
    const incomplete = this.acls.summary.acls?.incomplete;
    if (incomplete && !allowIncomplete)
      throw new BackupFault(
        "not-whole",
        `the ACLs of some znodes (${incomplete}) can be read only in part, or not at all. Back up with a --login that may change them, or specify --allow-incomplete`,
      );
    const idCounter = yield* withRetries(port, () => currentIdCounter(port, root));
    const idChanges = yield* withRetries(port, () => idCounterChanges(port, root, idCounter));
    const { streams, copiedIds, entries } = this;
    return {
      kind: "ledgers",
      root,
      namespaces,
      excluded,
      ...this.acls.summary,
      idCounter,
      idChanges,
      acceptedRestores,
      streams,
      ledgers: copiedIds.size,
      entries,
    };
  }

  /** The namespaces of this cluster. Those that the user has named come first. */
  private *search(): Task<NamespaceSearch> {
    const { namespaces: named, isOnCluster } = this.scope;
    const onStep = (): void => this.writer.directory.progress("copied", 0);
    const { found, hidden } = yield* findNamespaces(this.cluster.streamMetadata, onStep);
    const others = found
      .filter(({ path, binding }) => isOnCluster(binding) && !named.some((one) => one.path === path))
      .map((one) => ({ ...one, isDiscovered: true }));
    return { found: [...named, ...others], hidden };
  }

  /** @throws BackupFault if a namespace of the previous backup is hidden, or was named for it and has vanished. */
  private *chooseNamespaces(): Task<readonly NamespaceRecord[]> {
    const { excluded = [] } = this.scope;
    const { previous } = this.writer;
    const { found, hidden } = yield* this.search();
    const all = found.filter(({ path }) => !excluded.includes(path));
    const before = previous?.manifest.contents;
    for (const { path, createdAtMs, isDiscovered } of before?.kind === "ledgers" ? before.namespaces : []) {
      const isKept = all.some((one) => one.path === path && one.createdAtMs === createdAtMs);
      if (isKept || excluded.includes(path)) continue;
      if (hidden.some((one) => isWithin(path, one)))
        throw new BackupFault(
          "not-whole",
          `an ACL now hides namespace ${path}, which the previous generation has. Back up with a --login that may read it, or specify --exclude-namespace with its path`,
        );
      if (!isDiscovered) throw refusal(`the streams of ${path}, which was not found, or was created again`);
    }
    return all;
  }

  private remember(item: ClusterItem): void {
    if (item.type === "ledger") return this.ledgers.remember(item);
    if (item.type !== "stream" || !this.namespaces.some(({ path }) => path === item.namespace)) return;
    for (const { ledgerId, truncation } of item.segments.map(decodeSegment))
      if (truncation !== "truncated") this.unlisted.set(ledgerId, item.name);
  }

  /** What the cluster lacks leaves the backup. That must mean that it was deleted, not that the metadata has lost it. */
  private *refuseToLoseData(acceptedRestores: readonly string[]): Task<void> {
    const { port, root } = this.cluster.context.store;
    const before = this.writer.previous?.manifest.contents;
    if (before?.kind !== "ledgers") return;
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
    for (const { ledgerId, truncation } of stream.segments.map(decodeSegment)) {
      this.unlisted.delete(ledgerId);
      if (truncation === "truncated") this.truncatedIds.add(ledgerId);
    }
    yield* this.acls.addSegments(store.pathOf(name), stream.segments);
    this.streams += 1;
    yield* this.writer.add({ type: "stream", namespace, name, ...stream, files: [] });
  }

  private *addOtherLedger(id: bigint): Task<void> {
    if (this.copiedIds.has(String(id))) return;
    let namesStream = false;
    const copied = yield* this.ledgers.copy(id, (metadata) => {
      // A segment is deleted after its ledger, so the stream's metadata has lost this one.
      if (this.unlisted.has(id))
        throw refusal(
          `ledger ${id}, which still exists although stream ${this.unlisted.get(id)} no longer lists it`,
        );
      const stream = streamOfLedger(metadata);
      namesStream = stream !== undefined;
      if (stream === undefined) return true;
      if (this.streamPaths.has(stream)) {
        // It is truncated, unused or new, unless other metadata servers have a stream of the same path.
        if (metadata.lastEntryId >= 0 && !this.truncatedIds.has(id)) this.unclaimed.add(id);
        return false;
      }
      const known = [...this.namespaces.map(({ path }) => path), ...(this.scope.excluded ?? [])];
      // The stream has been deleted, or is excluded.
      if (known.some((path) => stream.startsWith(`${path}/`))) return true;
      throw new BackupFault(
        "not-whole",
        `ledger ${id} belongs to stream ${JSON.stringify(stream.slice(0, stream.lastIndexOf("/")))}, whose namespace is on other metadata servers, cannot be read, or was deleted. Back up with a --login that may read it, or specify --exclude-namespace with its path`,
      );
    });
    if (copied === undefined) return;
    if (!namesStream && !this.truncatedIds.has(id)) yield* this.unclaimed.examine(copied.item);
    yield* this.addLedger(copied);
  }

  private *addLedger({ item, entries }: CopiedLedger): Task<void> {
    if (this.copiedIds.has(item.id)) return;
    this.copiedIds.add(item.id);
    this.entries += entries;
    yield* this.writer.add(item);
  }
}
