import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { type Task, wait } from "../../../core/base/task.ts";
import { readCurrent } from "../../../core/io/current-metadata.ts";
import type { DiskLock } from "../../../core/io/disk.ts";
import { anyVersion, isMetadataFault, type Metadata, MetadataFault } from "../../../core/io/metadata.ts";
import {
  apacheDirectory,
  isBookieFile,
  ledgerFiles,
} from "../../../core/ledger/bookie/identity/directories.ts";
import { recreateCookie } from "../../../core/ledger/bookie/identity/identity.ts";
import { formatCluster, readInstanceId, readLayout } from "../../../core/ledger/metadata/cluster.ts";
import { ensureNode } from "../../../core/ledger/metadata/ledger-ids.ts";
import { bookieIds } from "../../../core/ledger/metadata/registration.ts";
import type { ClusterAccess } from "../../clients/common/cluster-access.ts";
import { commandAccess } from "../../clients/common/command-access.ts";
import { acrossReconnects, retryFor } from "../../clients/metadata/reconnects.ts";
import { waitForMetadata } from "../../clients/metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../../clients/metadata/zookeeper-metadata.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { promised, promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { BookieSettings } from "./bookie-config.ts";
import { nameOnDisk } from "./bookie-disk.ts";

const connectMsMax = 10_000;

interface MetadataTarget extends Pick<BookieSettings, "zkServers" | "zkTimeoutMs"> {
  /** A caller's time limit. It extends the wait for the first response, and the retries of each step. */
  readonly timeoutMs?: number;
}

/**
 * Runs `work` with a client of the metadata servers that the configuration names. Its retries continue in a new
 * session, so it must not rely on an ephemeral znode.
 * @throws LogError unavailable.
 */
export async function withMetadata<T>(
  { zkServers, zkTimeoutMs, timeoutMs = 0 }: MetadataTarget,
  work: (metadata: ZookeeperMetadata) => Promise<T>,
  access: ClusterAccess = commandAccess(),
): Promise<T> {
  const turns = new Turns();
  const metadata = new ZookeeperMetadata(
    { servers: zkServers, sessionTimeoutMs: zkTimeoutMs, access },
    new SystemClock(turns),
    turns,
  );
  const waitMsMax = Math.max(connectMsMax, timeoutMs);
  retryFor(metadata, waitMsMax);
  try {
    await waitForMetadata(metadata, zkServers, waitMsMax);
    return await work(metadata);
  } finally {
    await new Promise<void>((resolve) => metadata.close(() => resolve()));
  }
}

/** Lets a core task wait for a promise, for example for a slow reader of the output. */
export function* awaited(promise: Promise<void>): Task<void> {
  yield* wait<void>((done) => {
    promise.then(
      () => done(undefined, undefined),
      (error: Error) => done(error, undefined),
    );
  });
}

/** Deletes a znode and everything below it. A missing znode is not an error. */
export function* removeAll(metadata: Metadata, znode: string): Task<void> {
  let names: readonly string[];
  try {
    names = yield* wait<readonly string[]>((done) => metadata.children(znode, done));
  } catch (fault) {
    if (isMetadataFault(fault, "no-node")) return;
    throw fault;
  }
  for (const name of names) yield* removeAll(metadata, `${znode}/${name}`);
  try {
    yield* wait<void>((done) => metadata.remove(znode, anyVersion, done));
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
  }
}

/**
 * Formats a cluster. It gets a new instance id, so bookies with ledgers of the old cluster refuse to start.
 * @throws LogError while bookies of the old cluster are registered.
 */
export function* formatMetadata(metadata: Metadata, root: string): Task<void> {
  yield* acrossReconnects(metadata, () => removeCluster(metadata, root));
  if ((yield* initCluster(metadata, root)) === undefined) throw new MetadataFault("node-exists", root);
}

function* removeCluster(metadata: Metadata, root: string): Task<void> {
  let registered: readonly string[] = [];
  try {
    const { writable, readOnly } = yield* readCurrent(metadata, () => bookieIds(metadata, root));
    registered = [...writable, ...readOnly];
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
  }
  if (registered.length > 0)
    throw new LogError("bad-configuration", `stop the bookies first: ${registered.join(", ")}`);
  yield* removeAll(metadata, root);
}

/** Creates a cluster, and the ancestors of its root. @returns its instance id; undefined if the root exists. */
export function* initCluster(metadata: Metadata, root: string): Task<string | undefined> {
  const parent = root.slice(1, Math.max(1, root.lastIndexOf("/")));
  const instanceId = randomUUID();
  return yield* acrossReconnects(metadata, function* (isRetry) {
    if (parent !== "") yield* ensureNode(metadata, "", parent);
    try {
      yield* formatCluster(metadata, root, { layout: "hierarchical", instanceId });
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
      // A bookie that was waiting for the cluster may create the same layout first.
      if (fault.path === `${root}/LAYOUT`) return instanceId;
      if (!isRetry || !(yield* hasInstanceId(metadata, root, instanceId))) return undefined;
      // An earlier attempt created the cluster, but perhaps not its layout.
      yield* readLayout(metadata, root);
    }
    return instanceId;
  });
}

function* hasInstanceId(metadata: Metadata, root: string, instanceId: string): Task<boolean> {
  try {
    return (yield* readInstanceId(metadata, root)) === instanceId;
  } catch (fault) {
    if (!isMetadataFault(fault, "no-node")) throw fault;
    return false;
  }
}

/** A bookie's journal and ledger directories, as absolute paths. */
export function directoriesOf(settings: BookieSettings): readonly string[] {
  return [settings.journalDirectory, settings.ledgerDirectory, ...settings.extraLedgerDirectories].map(
    (one) => path.resolve(one),
  );
}

export function holdsData(settings: BookieSettings): boolean {
  return directoriesOf(settings).some((one) => fs.existsSync(one) && bookieFilesIn(one).length > 0);
}

/** Our files and Apache BookKeeper's. The bookie must not delete anything else in the directory. */
function bookieFilesIn(directory: string): readonly string[] {
  return fs.readdirSync(directory).filter((name) => isBookieFile(name) || name === apacheDirectory);
}

/** Deletes a bookie's files. @throws LogError directory-in-use while it runs. */
export async function formatBookie(settings: BookieSettings): Promise<void> {
  const directories = directoriesOf(settings);
  for (const directory of directories) fs.mkdirSync(directory, { recursive: true });
  const disk = new FileDisk("/", new Turns());
  const lock = await promised<DiskLock>((done) =>
    disk.lock(nameOnDisk(settings.ledgerDirectory), done),
  ).catch((cause: Error) => {
    throw new LogError("directory-in-use", cause.message, { cause });
  });
  for (const directory of directories)
    for (const name of bookieFilesIn(directory))
      fs.rmSync(path.join(directory, name), { recursive: true, force: true });
  await promised<void>((done) => lock.release(done));
}

/** Recreates the cluster's copy of a bookie's cookie from its directory. @throws LogError */
export async function restoreCookie(metadata: Metadata, settings: BookieSettings): Promise<void> {
  const { id, ledgerDirectory, ledgersRoot: root } = settings;
  const file = path.join(ledgerDirectory, ledgerFiles.cookie);
  if (!fs.existsSync(file))
    throw new LogError("wrong-directory", `${file} does not exist. Run this command on the bookie's machine`);
  await promisedTask(recreateCookie(metadata, { id, root, ledgerDirectory }, fs.readFileSync(file)));
}
