import { sameBytes } from "../../../core/base/bytes.ts";
import { isAbsent } from "../../../core/io/current-metadata.ts";
import { anyVersion, isMetadataFault, type Metadata, type Znode } from "../../../core/io/metadata.ts";
import {
  type Binding,
  createNamespace,
  encodeBinding,
  findBinding,
  ledgerServers,
} from "../../../core/stream/binding.ts";
import type { NamespaceUri } from "../../../core/stream/namespace-uri.ts";
import { repeatIfLost } from "../../clients/metadata/reconnects.ts";
import { CommandFault } from "../../platform/process/command-fault.ts";
import { promised, promisedTask } from "../../platform/process/promised.ts";
import { initCluster } from "../bookie/cluster-tools.ts";

async function exists(metadata: Metadata, path: string): Promise<boolean> {
  return !(await promisedTask(isAbsent(metadata, path)));
}

export function isFormatted(metadata: Metadata, root: string): Promise<boolean> {
  return repeatIfLost(metadata, () => exists(metadata, `${root}/available`));
}

export function notFormatted(root: string): CommandFault {
  const text = `there is no ledger metadata at ${root}\nCheck --root, or run \`quorumlog ledger format\`.`;
  return new CommandFault("not-formatted", text);
}

/**
 * Creates the metadata of a bookie cluster, with the parents of its root. It never erases anything.
 * @returns false if it already existed.
 */
export async function ensureFormatted(metadata: Metadata, root: string): Promise<boolean> {
  if (await isFormatted(metadata, root)) return false;
  // DistributedLog's guide creates an empty root by hand. A root with children cannot be removed.
  await repeatIfLost(metadata, () => promised<void>((done) => metadata.remove(root, anyVersion, done))).catch(
    (error: unknown) => {
      if (!isMetadataFault(error, "no-node") && !isMetadataFault(error, "not-empty")) throw error;
    },
  );
  if ((await promisedTask(initCluster(metadata, root))) !== undefined) return true;
  // Another client may have formatted it meanwhile.
  if (await isFormatted(metadata, root)) return false;
  throw new CommandFault("not-empty", `${root} holds other data; choose another --root`);
}

async function emptyZnode(metadata: Metadata, path: string): Promise<Znode> {
  const znode = await promised<Znode>((done) => metadata.get(path, done));
  if (znode.data.length === 0) return znode;
  throw new CommandFault("not-empty", `${path} holds other data; choose another path`);
}

/**
 * Whether a namespace exists, and is bound to a bookie cluster.
 * @throws CommandFault if it is bound to another, or its znode holds something else.
 */
export function hasNamespace(
  metadata: Metadata,
  uri: NamespaceUri,
  ledgers: { readonly servers: string; readonly root: string },
): Promise<boolean> {
  return repeatIfLost(metadata, () => isBound(metadata, uri, ledgers));
}

async function isBound(
  metadata: Metadata,
  { servers, path }: NamespaceUri,
  ledgers: { readonly servers: string; readonly root: string },
): Promise<boolean> {
  if (!(await exists(metadata, path))) return false;
  const bound = await promisedTask(findBinding(metadata, path));
  if (bound === undefined) {
    await emptyZnode(metadata, path);
    return false;
  }
  const { bkZkServers, bkLedgersPath } = bound.binding;
  const isSame =
    [bkZkServers, ledgerServers(bound.binding, servers)].includes(ledgers.servers) &&
    bkLedgersPath === ledgers.root;
  if (isSame) return true;
  // Streams may exist under an inherited binding too, and would lose their ledgers.
  throw new CommandFault(
    "already-bound",
    `${path} is bound to the ledgers at ${bkZkServers}${bkLedgersPath}; \`dlog admin bind\` changes a binding`,
  );
}

/**
 * Creates a namespace whose streams are stored in a bookie cluster.
 * @returns false if it was already bound to that cluster. @throws CommandFault if it is bound to another.
 */
export async function ensureNamespace(
  metadata: Metadata,
  uri: NamespaceUri,
  ledgers: { readonly servers: string; readonly root: string },
  settings: Partial<Binding> = {},
): Promise<boolean> {
  try {
    return await bindIfNew(metadata, uri, ledgers, settings);
  } catch (error) {
    const isConflict =
      isMetadataFault(error, "node-exists") ||
      isMetadataFault(error, "bad-version") ||
      (error instanceof CommandFault && error.code === "not-empty");
    // Another client may have bound it meanwhile.
    if (isConflict && (await hasNamespace(metadata, uri, ledgers))) return false;
    throw error;
  }
}

async function bindIfNew(
  metadata: Metadata,
  { servers, path }: NamespaceUri,
  ledgers: { readonly servers: string; readonly root: string },
  settings: Partial<Binding>,
): Promise<boolean> {
  if (await hasNamespace(metadata, { servers, path }, ledgers)) return false;
  const binding: Binding = {
    sanityCheckTxid: true,
    encodeRegionId: false,
    ...settings,
    bkZkServers: ledgers.servers,
    bkLedgersPath: ledgers.root,
    bkZkServersForReader: ledgers.servers,
    dlZkServersForWriter: servers,
    dlZkServersForReader: servers,
  };
  if (!(await repeatIfLost(metadata, () => exists(metadata, path))))
    await createBound(metadata, path, binding);
  else {
    const { stat } = await repeatIfLost(metadata, () => emptyZnode(metadata, path));
    await writeBinding(metadata, path, binding, () =>
      promised((done) => metadata.set(path, encodeBinding(binding), stat.version, done)),
    );
  }
  return true;
}

/** Creates the znode of a namespace, and its ancestors. @throws MetadataFault node-exists. */
export function createBound(metadata: Metadata, path: string, binding: Binding): Promise<void> {
  return writeBinding(metadata, path, binding, () => promisedTask(createNamespace(metadata, path, binding)));
}

/** Repeats a conditional write. A retry may conflict with an earlier attempt whose response was lost. */
function writeBinding(
  metadata: Metadata,
  path: string,
  binding: Binding,
  write: () => Promise<unknown>,
): Promise<void> {
  return repeatIfLost(metadata, async (isRetry) => {
    try {
      await write();
    } catch (error) {
      const isConflict = isMetadataFault(error, "node-exists") || isMetadataFault(error, "bad-version");
      if (!isRetry || !isConflict || error.path !== path) throw error;
      const { data } = await promised<Znode>((done) => metadata.get(path, done));
      if (!sameBytes(data, encodeBinding(binding))) throw error;
    }
  });
}
