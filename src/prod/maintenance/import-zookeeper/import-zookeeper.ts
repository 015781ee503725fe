import { LogError } from "../../../core/base/errors.ts";
import { zxidText } from "../../../core/metadata/import/zxid.ts";
import { type ApacheDirectories, checkStopped, findApacheFiles } from "./apache-files.ts";
import { Destination, type ImportedServer } from "./destination.ts";
import { type ApacheState, type ReadOptions, readApacheState } from "./read-apache.ts";
import { differencesIn } from "./unsupported.ts";

export interface ImportOptions extends ApacheDirectories, ReadOptions {
  /** Undefined to verify the source without writing anything. */
  readonly to: string | undefined;
  /** Only check that `to` can be used. */
  readonly dryRun?: boolean;
  /** The ids of the new servers. Default: 1, if the source is a standalone server. */
  readonly servers: readonly number[] | undefined;
}

export interface ImportSummary
  extends Pick<ApacheState, "snapshot" | "transactions" | "digest" | "warnings"> {
  /** In hexadecimal, as ZooKeeper prints it. */
  readonly lastZxid: string;
  /** Null for a standalone server. */
  readonly epoch: number | null;
  readonly znodes: number;
  /** Of all paths and data. */
  readonly bytes: number;
  readonly acls: number;
  readonly sessions: number;
  readonly ephemerals: number;
  readonly servers: readonly ImportedServer[];
}

/**
 * Creates the data of new metadata servers from the files of a stopped Apache ZooKeeper, which are only read.
 * @throws LogError, after removing what it had written.
 */
export async function importZookeeper(options: ImportOptions): Promise<ImportSummary> {
  const { to, servers, progress } = options;
  const files = findApacheFiles(options);
  checkStopped(options, files);
  // Importing each member as a single server would create several independent trees.
  if (to !== undefined && servers === undefined && files.epoch !== undefined)
    throw new LogError(
      "bad-configuration",
      `${options.dataDir} is from a member of an ensemble. ` +
        "Import only once, with the ids of all new servers, such as --servers 1,2,3, or --servers 1 for a single server",
    );
  const planned = to === undefined ? undefined : new Destination(to, servers ?? [1]);
  await planned?.check(files);
  const destination = options.dryRun === true ? undefined : planned;
  try {
    await destination?.open();
    const { state, lastZxid, warnings, ...source } = await readApacheState(files, options);
    const { tree, sessions } = state;
    const differences = differencesIn(tree);
    await destination?.write(state, progress);
    checkStopped(options, files);
    await destination?.commit();
    return {
      ...source,
      lastZxid: zxidText(lastZxid),
      epoch: files.epoch ?? null,
      znodes: tree.size,
      bytes: tree.bytes,
      acls: tree.aclCount,
      sessions: sessions.size,
      ephemerals: tree.ephemeralCount,
      servers: destination?.servers ?? [],
      warnings: [...warnings, ...differences],
    };
  } finally {
    await destination?.close();
  }
}
