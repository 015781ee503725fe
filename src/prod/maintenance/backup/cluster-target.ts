import { createHash } from "node:crypto";
import { BackupReader } from "../../../core/backup/backup-reader.ts";
import type { AclStores } from "../../../core/backup/cluster.ts";
import { resetCluster } from "../../../core/backup/cluster-reset.ts";
import { refuseStreams, restoreCluster } from "../../../core/backup/cluster-restore.ts";
import type { LedgerContents } from "../../../core/backup/manifest.ts";
import { withoutWaiting } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import type { ClusterAccess } from "../../clients/common/cluster-access.ts";
import { commandAccess } from "../../clients/common/command-access.ts";
import { retryFor } from "../../clients/metadata/reconnects.ts";
import type { ZookeeperMetadata } from "../../clients/metadata/zookeeper-metadata.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { awaited, withMetadata } from "../../servers/bookie/cluster-tools.ts";
import {
  ensureFormatted,
  ensureNamespace,
  hasNamespace,
  isFormatted,
} from "../../servers/write-proxy/provision.ts";
import { LedgerTools } from "../ledgers/ledger-tools.ts";
import type { BackupProgress } from "./directory.ts";

export interface ClusterTarget {
  /** The metadata servers of the bookies, and those of the namespaces. */
  readonly metadata: string;
  readonly namespaceServers: string;
  readonly root: string;
  readonly zkTimeoutMs: number;
  readonly timeoutMs: number;
  /** Leave the znodes with the ACL with which they are created. */
  readonly ignoresAcls?: boolean;
}

/** Verifies a backup, deletes what restored metadata servers know of its cluster, and formats a new one. */
export async function resetLedgers(
  backup: BackupReader,
  contents: LedgerContents,
  target: ClusterTarget,
): Promise<void> {
  const { metadata: zkServers, namespaceServers, root, zkTimeoutMs, timeoutMs } = target;
  await promisedTask(backup.verify());
  await withMetadata({ zkServers: namespaceServers, zkTimeoutMs, timeoutMs }, (streamMetadata) =>
    withMetadata({ zkServers, zkTimeoutMs, timeoutMs }, async (metadata) => {
      for (const one of [metadata, streamMetadata]) retryFor(one, timeoutMs);
      const clock = new SystemClock(new Turns());
      const former = { clock, metadata, streamMetadata, root, timeout: timeoutMs * millisecond };
      await promisedTask(resetCluster(former, backup.manifest.cluster, contents));
      await formatIfEmpty(metadata, streamMetadata, contents, target);
    }),
  );
}

/** Verifies a backup, and fills a bookie cluster from it. A cluster that is refused is not changed. */
export async function restoreLedgers(
  backup: BackupReader,
  contents: LedgerContents,
  target: ClusterTarget,
): Promise<void> {
  const { metadata: zkServers, namespaceServers, root, zkTimeoutMs, timeoutMs } = target;
  await promisedTask(backup.verify());
  const access = contents.isProtected ? await restorerAccess(backup) : commandAccess();
  const restore = async (streamMetadata: ZookeeperMetadata): Promise<void> => {
    retryFor(streamMetadata, timeoutMs);
    await withMetadata(
      { zkServers, zkTimeoutMs, timeoutMs },
      (metadata) => formatIfEmpty(metadata, streamMetadata, contents, target),
      access,
    );
    await LedgerTools.use(
      { zkServers, zkTimeoutMs, ledgersRoot: root },
      (tools, ledgerMetadata) => {
        retryFor(ledgerMetadata, timeoutMs);
        return fill(tools, { ledgers: ledgerMetadata, streams: streamMetadata }, backup, contents, target);
      },
      access,
    );
  };
  await withMetadata({ zkServers: namespaceServers, zkTimeoutMs, timeoutMs }, restore, access);
}

/**
 * The command's credentials, and an identity for the znodes that it creates, because it may have no login. The password
 * is a hash of the catalog: another attempt has the same one, and only a holder of the backup can compute it.
 */
async function restorerAccess(backup: BackupReader): Promise<ClusterAccess> {
  const { cluster, startedAtMs, catalog } = backup.manifest;
  const hash = createHash("sha256").update(`${cluster} ${startedAtMs}`);
  await promisedTask(
    backup.read(
      catalog,
      withoutWaiting((records) => {
        for (const record of records) hash.update(record);
      }),
    ),
  );
  return { ...commandAccess(), digest: `quorumlog-restore:${hash.digest("hex")}` };
}

async function formatIfEmpty(
  metadata: Metadata,
  streamMetadata: Metadata,
  { namespaces }: LedgerContents,
  { metadata: servers, namespaceServers, root }: ClusterTarget,
): Promise<void> {
  for (const { path } of namespaces)
    await hasNamespace(streamMetadata, { servers: namespaceServers, path }, { servers, root });
  // A formatted cluster may hold part of this backup, which `restoreCluster` determines.
  if (await isFormatted(metadata, root)) return;
  await promisedTask(refuseStreams(streamMetadata, namespaces));
  await ensureFormatted(metadata, root);
}

async function fill(
  tools: LedgerTools,
  stores: AclStores,
  backup: BackupReader,
  contents: LedgerContents,
  { metadata: servers, namespaceServers, root, timeoutMs, ignoresAcls }: ClusterTarget,
): Promise<void> {
  const streamMetadata = stores.streams;
  const aclStores = ignoresAcls ? undefined : stores;
  const createNamespaces = async (): Promise<void> => {
    for (const { path, binding } of contents.namespaces)
      await ensureNamespace(streamMetadata, { servers: namespaceServers, path }, { servers, root }, binding);
    tools.turns.enter();
  };
  const cluster = {
    context: tools.context,
    streamMetadata,
    aclStores,
    timeout: timeoutMs * millisecond,
    // The servers replace it with all identities of the connection. Bookies share the login among them.
    restorer: contents.isProtected ? { scheme: "auth", id: "" } : { scheme: "world", id: "anyone" },
    createNamespaces: () => awaited(createNamespaces()),
  };
  const progress: BackupProgress = (step, bytes) => {
    // Updates the clock after a slow read, or the next requests would time out at once.
    tools.turns.enter();
    backup.directory.progress(step, bytes);
  };
  await tools.run(
    restoreCluster(cluster, new BackupReader({ ...backup.directory, progress }, backup.manifest), contents),
  );
}
