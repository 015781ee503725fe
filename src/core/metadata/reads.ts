import type { ByteReader, ByteWriter } from "../base/bytes.ts";
import { restorePath } from "../io/metadata.ts";
import { type Identity, permits, withoutDigests } from "./acl.ts";
import { type ErrorCode, type EventType, errors, eventTypes, operations, permissions } from "./codes.ts";
import { configPath, type EnsembleConfig } from "./ensemble-config.ts";
import { buffer, ustring } from "./jute.ts";
import {
  aclVector,
  clientInfos,
  multiEnd,
  multiHeader,
  paths,
  pathType,
  pathWatch,
  type SetWatches,
  setWatches,
} from "./records.ts";
import { viewRestore } from "./restore-znode.ts";
import { serversPath } from "./server-list.ts";
import type { SkippedZxids } from "./snapshot.ts";
import type { Tree } from "./tree.ts";
import { type Watcher, type Watches, type WatchKind, watchModes } from "./watches.ts";
import { putStat, type ZnodeView } from "./znode.ts";

/** The context of a read: this server's current state. */
export interface ReadContext {
  readonly tree: Tree;
  readonly ensemble: EnsembleConfig;
  readonly skipped: readonly SkippedZxids[];
  readonly watches: Watches;
  readonly watcher: Watcher;
  readonly session: bigint;
  /** The identities at the time of the request. The watcher may have gained more since. */
  readonly identities: readonly Identity[];
  /** Size limit for the response record. A read that would exceed it stops and fails. */
  readonly bytesMax: number;
}

/**
 * Decodes the request and writes the response record. @returns the error code; on error, the output is
 * discarded.
 */
type Read = (context: ReadContext, r: ByteReader, w: ByteWriter) => ErrorCode;

const reads: ReadonlyMap<number, Read> = new Map<number, Read>([
  [operations.exists, exists],
  [operations.getData, getData],
  [operations.getACL, getAcl],
  [operations.getChildren, (context, r, w) => getChildren(context, r, w, false)],
  [operations.getChildren2, (context, r, w) => getChildren(context, r, w, true)],
  [operations.getAllChildrenNumber, getAllChildrenNumber],
  [operations.getEphemerals, getEphemerals],
  [operations.multiRead, multiRead],
  [operations.whoAmI, whoAmI],
  [operations.addWatch, addWatch],
  [operations.checkWatches, (context, r) => checkWatches(context, r, false)],
  [operations.removeWatches, (context, r) => checkWatches(context, r, true)],
  [operations.setWatches, (context, r) => restoreWatches(context, setWatches.get(r))],
  [operations.setWatches2, restoreAllWatches],
]);

export function isRead(type: number): boolean {
  return reads.has(type);
}

/** @throws LogError malformed-frame. */
export function executeRead(type: number, context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  return (reads.get(type) as Read)(context, r, w);
}

function view({ tree, ensemble, skipped }: ReadContext, path: string): ZnodeView | undefined {
  if (path === configPath || path === serversPath) return ensemble.view(tree, path);
  return path === restorePath ? viewRestore(tree, skipped, configPath) : tree.view(path);
}

function find(context: ReadContext, path: string | null, perms: number): ZnodeView | ErrorCode {
  if (path === null) return errors.marshalling;
  const seen = view(context, path);
  if (seen === undefined) return errors.noNode;
  if (!permits(seen.znode.acl, perms, context.identities)) return errors.noAuth;
  return seen;
}

function exists(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const { path, watch } = pathWatch.get(r);
  if (path === null) return errors.marshalling;
  // The other reads report such a path as NoNode.
  if (path.includes("\0")) return errors.badArguments;
  const seen = find(context, path, permissions.read);
  if (watch && seen !== errors.noAuth) context.watches.add("data", path, context.watcher);
  if (typeof seen === "number") return seen;
  putStat(w, seen);
  return errors.ok;
}

function getData(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const { path, watch } = pathWatch.get(r);
  const seen = find(context, path, permissions.read);
  if (typeof seen === "number") return seen;
  if (watch) context.watches.add("data", path as string, context.watcher);
  buffer.put(w, seen.znode.data);
  putStat(w, seen);
  return errors.ok;
}

function getChildren(context: ReadContext, r: ByteReader, w: ByteWriter, withStat: boolean): ErrorCode {
  const { path, watch } = pathWatch.get(r);
  const seen = find(context, path, permissions.read);
  if (typeof seen === "number") return seen;
  if (!context.tree.childrenOf(path as string).put(w, context.bytesMax)) return errors.marshalling;
  if (watch) context.watches.add("children", path as string, context.watcher);
  if (withStat) putStat(w, seen);
  return errors.ok;
}

/** @returns false if they do not fit. */
function putNames({ bytesMax }: ReadContext, w: ByteWriter, names: ReadonlySet<string>): boolean {
  w.u32(names.size);
  for (const name of names) {
    ustring.put(w, name);
    if (w.position > bytesMax) return false;
  }
  return true;
}

function getAcl(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const seen = find(context, ustring.get(r), permissions.read | permissions.admin);
  if (typeof seen === "number") return seen;
  const { acl } = seen.znode;
  aclVector.put(w, permits(acl, permissions.admin, context.identities) ? acl : withoutDigests(acl));
  putStat(w, seen);
  return errors.ok;
}

function getAllChildrenNumber(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const path = ustring.get(r);
  const seen = find(context, path, permissions.read);
  if (typeof seen === "number") return seen;
  w.u32(context.tree.descendantCount(path as string));
  return errors.ok;
}

function getEphemerals(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const prefix = ustring.get(r) ?? "";
  const found = [...context.tree.ephemeralsOf(context.session)].filter((path) => path.startsWith(prefix));
  return putNames(context, w, new Set(found)) ? errors.ok : errors.marshalling;
}

function whoAmI({ identities }: ReadContext, _: ByteReader, w: ByteWriter): ErrorCode {
  const userOf = ({ scheme, id }: Identity): string =>
    scheme === "digest" ? id.slice(0, id.indexOf(":")) : id;
  clientInfos.put(
    w,
    identities.map((identity) => ({ authScheme: identity.scheme, user: userOf(identity) })),
  );
  return errors.ok;
}

/** The reads are independent: a failure affects only its own result. */
function multiRead(context: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  for (let header = multiHeader.get(r); !header.done; header = multiHeader.get(r)) {
    const { type } = header;
    if (type !== operations.getData && type !== operations.getChildren) return errors.marshalling;
    const { path } = pathWatch.get(r);
    const seen = find(context, path, permissions.read);
    const err = typeof seen === "number" ? seen : errors.ok;
    multiHeader.put(w, { type: typeof seen === "number" ? operations.error : type, done: false, err });
    if (typeof seen === "number") w.u32(seen);
    else if (type === operations.getData) {
      buffer.put(w, seen.znode.data);
      putStat(w, seen);
    } else context.tree.childrenOf(path as string).put(w, context.bytesMax);
    if (w.position > context.bytesMax) return errors.marshalling;
  }
  multiHeader.put(w, multiEnd);
  return errors.ok;
}

const kinds: readonly WatchKind[] = ["data", "children"];
const modes = [watchModes.persistent, watchModes.recursive] as const;

function addWatch({ watches, watcher }: ReadContext, r: ByteReader, w: ByteWriter): ErrorCode {
  const { path, type } = pathType.get(r);
  const mode = modes[type];
  if (path === null || mode === undefined) return errors.marshalling;
  watches.addPersistent(path, watcher, mode);
  w.u32(errors.ok);
  return errors.ok;
}

/** The watches that each type of checkWatches and removeWatches selects. */
const watchTypes: { readonly [type: number]: readonly [kinds: readonly WatchKind[], modes: number] } = {
  1: [["children"], watchModes.once],
  2: [["data"], watchModes.once],
  3: [kinds, watchModes.any],
  4: [kinds, watchModes.persistent],
  5: [kinds, watchModes.recursive],
};

function checkWatches(context: ReadContext, r: ByteReader, remove: boolean): ErrorCode {
  const { watches, watcher } = context;
  const { path, type } = pathType.get(r);
  const requested = watchTypes[type];
  if (path === null || requested === undefined) return errors.marshalling;
  const [selectedKinds, selectedModes] = requested;
  // A change consumes a one-time watch even if it is not reported, so the watch's absence would reveal it.
  const visible = isHidden(context, path) ? selectedModes & ~watchModes.once : selectedModes;
  const isFound = selectedKinds.some((kind) => watches.has(kind, path, watcher, visible));
  if (remove) for (const kind of selectedKinds) watches.remove(kind, path, watcher, selectedModes);
  return isFound ? errors.ok : errors.noWatcher;
}

/** Whether the znode exists, and the client may not read it. Any client can find out that a znode is missing. */
function isHidden({ tree, identities }: ReadContext, path: string): boolean {
  const znode = tree.get(path);
  return znode !== undefined && !permits(znode.acl, permissions.read, identities);
}

/**
 * Restores a reconnected client's watches. Those that it missed since its last seen zxid fire immediately, if the
 * client may read the znode. Otherwise the watch is set as if nothing had changed.
 */
function restoreWatches(context: ReadContext, requested: SetWatches): ErrorCode {
  const { tree, ensemble, watches, watcher } = context;
  const restore = (kind: WatchKind, path: string, missed: EventType | undefined): void => {
    if (missed === undefined || isHidden(context, path)) watches.add(kind, path, watcher);
    else watcher.event(missed, path, -1);
  };
  const since = requested.relativeZxid;
  for (const path of named(requested.dataWatches)) {
    const znode = tree.get(path);
    if (znode === undefined) restore("data", path, eventTypes.deleted);
    else if (znode.mzxid > since) restore("data", path, eventTypes.dataChanged);
    else if (path === configPath && ensemble.mayHaveChangedSince(since))
      restore("data", path, eventTypes.dataChanged);
    else restore("data", path, undefined);
  }
  for (const path of named(requested.existWatches))
    restore("data", path, tree.get(path) === undefined ? undefined : eventTypes.created);
  for (const path of named(requested.childWatches)) {
    const znode = tree.get(path);
    if (znode === undefined) restore("children", path, eventTypes.deleted);
    else restore("children", path, znode.pzxid > since ? eventTypes.childrenChanged : undefined);
  }
  return errors.ok;
}

function named(list: SetWatches["dataWatches"]): readonly string[] {
  return (list ?? []).map((path) => path ?? "");
}

function restoreAllWatches(context: ReadContext, r: ByteReader): ErrorCode {
  const requested = setWatches.get(r);
  const persistent = [paths.get(r), paths.get(r)];
  restoreWatches(context, requested);
  for (const [at, mode] of modes.entries())
    for (const path of persistent[at] ?? []) context.watches.addPersistent(path ?? "", context.watcher, mode);
  return errors.ok;
}
