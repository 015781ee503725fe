import { LogError } from "../base/errors.ts";
import { type Task, wait } from "../base/task.ts";
import { isAbsent, readCurrent } from "../io/current-metadata.ts";
import { isMetadataFault, type Metadata, type Znode } from "../io/metadata.ts";

/**
 * A namespace's binding: the BookKeeper cluster that stores its streams, and the metadata servers for writers
 * and readers. Nested namespaces without their own binding inherit it.
 */
export interface Binding {
  readonly bkZkServers: string;
  readonly bkLedgersPath: string;
  readonly sanityCheckTxid: boolean;
  readonly encodeRegionId: boolean;
  readonly bkZkServersForReader: string;
  readonly dlZkServersForWriter: string;
  readonly dlZkServersForReader: string;
  readonly aclRootPath?: string | undefined;
  readonly firstSegment?: number | undefined;
  readonly federated?: boolean | undefined;
}

const head = "1\nBKDL\n";

/** Thrift's JSON encoding: fields are keyed by number, and each value by the name of its type. */
type Field = { readonly str?: string; readonly tf?: number; readonly i64?: number };
type Fields = { readonly [number: string]: Field };

export function bindingText(binding: Binding): string {
  const fields: { [number: string]: Field } = {
    "1": { str: binding.bkZkServers },
    "2": { str: binding.bkLedgersPath },
    "3": { tf: Number(binding.sanityCheckTxid) },
    "4": { tf: Number(binding.encodeRegionId) },
    "5": { str: binding.bkZkServersForReader },
    "6": { str: binding.dlZkServersForWriter },
    "7": { str: binding.dlZkServersForReader },
  };
  if (binding.aclRootPath !== undefined) fields["8"] = { str: binding.aclRootPath };
  if (binding.firstSegment !== undefined) fields["9"] = { i64: binding.firstSegment };
  if (binding.federated === true) fields["10"] = { tf: 1 };
  return JSON.stringify(fields);
}

export function encodeBinding(binding: Binding): Uint8Array {
  return new TextEncoder().encode(head + bindingText(binding));
}

/** @throws LogError malformed-frame, wrong-version. */
export function decodeBinding(data: Uint8Array): Binding {
  const text = new TextDecoder().decode(data);
  if (!text.startsWith(head)) {
    const code = /^\d+\n/.test(text) ? "wrong-version" : "malformed-frame";
    throw new LogError(code, `not a namespace binding: ${text.slice(0, 50)}`);
  }
  let fields: Fields;
  try {
    fields = JSON.parse(text.slice(head.length)) as Fields;
  } catch (cause) {
    throw new LogError("malformed-frame", "the namespace binding is not valid JSON", { cause });
  }
  const bkZkServers = fields["1"]?.str;
  const bkLedgersPath = fields["2"]?.str;
  if (bkZkServers === undefined || bkLedgersPath === undefined)
    throw new LogError("malformed-frame", "the namespace binding does not specify a BookKeeper cluster");
  const dlZkServersForWriter = fields["6"]?.str ?? "";
  return {
    bkZkServers,
    bkLedgersPath,
    sanityCheckTxid: fields["3"]?.tf !== 0,
    encodeRegionId: fields["4"]?.tf === 1,
    bkZkServersForReader: fields["5"]?.str ?? bkZkServers,
    dlZkServersForWriter,
    dlZkServersForReader: fields["7"]?.str ?? dlZkServersForWriter,
    aclRootPath: fields["8"]?.str,
    firstSegment: fields["9"]?.i64,
    federated: fields["10"]?.tf === 1 ? true : undefined,
  };
}

/** A binding and the namespace that holds it: the requested one or its nearest bound ancestor. */
export interface Bound {
  readonly binding: Binding;
  readonly path: string;
}

/** @returns undefined if neither the namespace nor any ancestor is bound. */
export function findBinding(metadata: Metadata, namespace: string): Task<Bound | undefined> {
  return readCurrent(metadata, () => nearestBinding(metadata, namespace));
}

function* nearestBinding(metadata: Metadata, namespace: string): Task<Bound | undefined> {
  for (let path = namespace; path !== ""; path = path.slice(0, path.lastIndexOf("/"))) {
    try {
      const { data } = yield* wait<Znode>((done) => metadata.get(path, done));
      if (data.length > 0) return { binding: decodeBinding(data), path };
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
  }
  return undefined;
}

/**
 * The metadata servers of a namespace's bookies. If the binding names the same ensemble for both, they are wherever the
 * namespace is now: the recorded addresses may be unused, or belong to the cluster that this one was restored from.
 * @param servers the connection string at which the binding was read.
 */
export function ledgerServers({ bkZkServers, dlZkServersForWriter }: Binding, servers: string): string {
  const isShared = [dlZkServersForWriter, servers].some((other) => isSameEnsemble(bkZkServers, other));
  return isShared ? servers : bkZkServers;
}

/** Whether two connection strings have a server in common. */
export function isSameEnsemble(one: string, other: string): boolean {
  const known = endpoints(one);
  return endpoints(other).some((endpoint) => known.includes(endpoint));
}

/** Each server of a connection string, with its port and the chroot. */
function endpoints(connectionString: string): readonly string[] {
  const [list = "", ...chroot] = connectionString.split("/");
  return list.split(/[,;]/).map((server) => {
    const address = server.trim().replace(/^localhost(?=:|$)/, "127.0.0.1");
    return [/:\d+$/.test(address) ? address : `${address}:2181`, ...chroot].join("/");
  });
}

/** Creates a namespace with its binding, and any missing ancestors. @throws MetadataFault node-exists. */
export function* createNamespace(metadata: Metadata, path: string, binding: Binding): Task<void> {
  for (let end = path.indexOf("/", 1); end !== -1; end = path.indexOf("/", end + 1)) {
    const above = path.slice(0, end);
    if (yield* isAbsent(metadata, above))
      yield* wait<string>((done) => metadata.create(above, new Uint8Array(0), "persistent", done));
  }
  yield* wait<string>((done) => metadata.create(path, encodeBinding(binding), "persistent", done));
}
