import { type BackupScope, backUpCluster } from "../../../core/backup/cluster-backup.ts";
import type { LedgerContents, Manifest } from "../../../core/backup/manifest.ts";
import { LogError } from "../../../core/base/errors.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { Metadata, Znode } from "../../../core/io/metadata.ts";
import { retried, withRetries } from "../../../core/io/metadata-retries.ts";
import { type Binding, findBinding, isSameEnsemble, ledgerServers } from "../../../core/stream/binding.ts";
import { parseNamespaceUri } from "../../../core/stream/namespace-uri.ts";
import { retryFor } from "../../clients/metadata/reconnects.ts";
import type { ZookeeperMetadata } from "../../clients/metadata/zookeeper-metadata.ts";
import { StreamCluster } from "../../clients/streams/stream-cluster.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { LedgerTools } from "../ledgers/ledger-tools.ts";
import { type BackupProgress, withBackupDirectory } from "./directory.ts";

export interface ClusterSource extends Pick<BackupScope, "excluded" | "allowIncomplete" | "retention"> {
  /** URIs. Without any, `metadata` and `root` name the cluster. */
  readonly namespaces: readonly string[];
  readonly metadata: string;
  readonly root: string;
  readonly zkTimeoutMs: number;
  readonly timeoutMs: number;
}

/** Connects to a bookie cluster, and backs it up. */
export async function backUpLedgers(
  source: ClusterSource,
  to: string,
  progress: BackupProgress,
): Promise<Manifest> {
  const { namespaces: uris, zkTimeoutMs, timeoutMs, excluded, allowIncomplete, retention } = source;
  const copy = async (
    { context, turns }: Pick<LedgerTools, "context" | "turns">,
    ledgerMetadata: ZookeeperMetadata,
    streamMetadata: ZookeeperMetadata,
  ): Promise<Manifest> => {
    for (const one of [ledgerMetadata, streamMetadata]) retryFor(one, timeoutMs);
    const namespaces = await readBindings(streamMetadata, uris);
    const aclStores = { ledgers: ledgerMetadata, streams: streamMetadata };
    const cluster = { context, streamMetadata, aclStores, timeout: timeoutMs * millisecond };
    const servers = uris[0] === undefined ? source.metadata : parseNamespaceUri(uris[0]).servers;
    const ofLedgers = namespaces[0] === undefined ? servers : ledgerServers(namespaces[0].binding, servers);
    const isOnCluster = (binding: Binding): boolean =>
      binding.bkLedgersPath === context.store.root &&
      isSameEnsemble(ledgerServers(binding, servers), ofLedgers);
    const scope = { namespaces, isOnCluster, excluded, allowIncomplete, retention };
    return await withBackupDirectory(
      to,
      progress,
      (directory) => promisedTask(backUpCluster(cluster, scope, directory)),
      turns,
    );
  };
  if (uris[0] === undefined)
    return await LedgerTools.use(
      { zkServers: source.metadata, zkTimeoutMs, ledgersRoot: source.root },
      (tools, metadata) => copy(tools, metadata, metadata),
    );
  const streams = new StreamCluster(uris[0], zkTimeoutMs);
  try {
    const context = await promisedTask((await streams.open()).ledgers.begin());
    return await copy(
      { context, turns: streams.turns },
      streams.bookies?.ledgerMetadata ?? streams.metadata,
      streams.metadata,
    );
  } finally {
    await streams.close();
  }
}

async function readBindings(
  metadata: Metadata,
  uris: readonly string[],
): Promise<LedgerContents["namespaces"]> {
  const namespaces = [];
  const clusters = new Set<string>();
  for (const uri of uris) {
    const { servers, path } = parseNamespaceUri(uri);
    const binding = (await promisedTask(withRetries(metadata, () => findBinding(metadata, path))))?.binding;
    clusters.add([servers, binding && ledgerServers(binding, servers), binding?.bkLedgersPath].join(" "));
    if (binding === undefined || clusters.size > 1)
      throw new LogError(
        "bad-configuration",
        `${uri} is not bound to the same servers as ${uris[0]}: back it up to another directory`,
      );
    const { stat } = await promisedTask(retried<Znode>(metadata, (done) => metadata.get(path, done)));
    namespaces.push({ path, createdAtMs: stat.createdAt, binding });
  }
  return namespaces;
}
