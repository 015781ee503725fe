import { assert } from "../base/assert.ts";
import type { MetadataEntry } from "./log-entry.ts";
import { nameOf, parentOf } from "./path.ts";
import type { Tree } from "./tree.ts";

/** Called after every entry. Clients order what they see by zxid, and all servers must assign the same ones. */
export function checkZxid(entry: MetadataEntry, before: number, after: number): void {
  assert(after >= before, "the zxid never goes backwards");
  assert(after - before <= transactionsMax(entry), "an entry uses at most one zxid per transaction");
}

function transactionsMax(entry: MetadataEntry): number {
  if (entry.kind === "restore") return Number.POSITIVE_INFINITY;
  if (entry.kind === "expire") return entry.sessions.length;
  if (entry.kind === "sweep") return entry.paths.length;
  return entry.kind === "connect" || entry.kind === "request" ? 1 : 0;
}

export function checkRemovable(tree: Tree, path: string): void {
  assert(tree.childrenOf(path).size === 0, "only a znode without children is deleted");
}

export function checkSessionEnded(tree: Tree, session: bigint): void {
  assert(tree.ephemeralsOf(session).size === 0, "a session's ephemeral znodes are deleted with it");
}

/** @param before the tree's totals when the multi began. */
export function checkRolledBack(tree: Tree, before: Pick<Tree, "size" | "bytes">): void {
  assert(
    tree.size === before.size && tree.bytes === before.bytes,
    "a failed multi leaves the tree unchanged",
  );
}

export function checkCreated(tree: Tree, path: string): void {
  const parent = parentOf(path);
  assert(tree.get(parent)?.owner === 0n, "a new znode has a parent that is not ephemeral");
  assert(tree.childrenOf(parent).has(nameOf(path)), "a new znode is listed among its parent's children");
}

/** Called periodically. Whatever a connection holds on a server is released with it. */
export function checkReleased(
  connections: number,
  attached: number,
  watches: { readonly count: number; readonly bytes: number },
): void {
  assert(attached <= connections, "only an open connection is attached to a session");
  assert(
    connections > 0 || (watches.count === 0 && watches.bytes === 0),
    "a server without connections has no watches",
  );
}

export function checkInFlight(requests: number, bytes: number): void {
  assert((requests === 0) === (bytes === 0), "only requests without a response count as bytes in flight");
}
