import { mebibyte, millisecond } from "../base/units.ts";
import { decodeEntry, type SweepEntry } from "./log-entry.ts";
import type { MetadataLog } from "./server.ts";
import { isDue, writeOf } from "./state.ts";
import type { Tree } from "./tree.ts";

const pathsMax = 10_000;
/** The paths of a sweep entry have at most this size, unless it has only one. */
const bytesMax = mebibyte;
const encoder = new TextEncoder();

export interface Sweep extends Pick<SweepEntry, "paths" | "time"> {
  /** False if it omits znodes that may be due. */
  readonly isComplete: boolean;
}

/**
 * Chooses the containers and TTL znodes that the leader deletes. A TTL is compared with the proven age of the znode's
 * last change, because any server may have stamped its `mtime`, with any clock.
 *
 * Servers of every version apply the entry by comparing its time with the `mtime`, so it gets the earliest time at
 * which all its znodes pass. That would not protect a TTL znode that an earlier entry renews, so those are omitted.
 */
export function planSweep(tree: Tree, log: Pick<MetadataLog, "ageOf" | "pendingCommands">): Sweep {
  const paths: string[] = [];
  let [time, bytes, isComplete] = [0, 0, true];
  let mayChange: ((path: string) => boolean) | undefined;
  for (const path of tree.expirable) {
    const seen = tree.view(path);
    if (seen === undefined) continue;
    const { mtime, mzxid, ttl } = seen.znode;
    if (!isDue(seen, mtime + Math.floor(log.ageOf(mzxid) / millisecond))) continue;
    mayChange ??= pendingChanges(log.pendingCommands());
    if (mayChange(path)) {
      isComplete = false;
      continue;
    }
    bytes += encoder.encode(path).length;
    if (paths.length > 0 && (paths.length >= pathsMax || bytes > bytesMax))
      return { paths, time, isComplete: false };
    paths.push(path);
    if (ttl > 0) time = Math.max(time, mtime + ttl + 1);
  }
  return { paths, time, isComplete };
}

/** @returns whether these entries may set a znode's data, or delete it so that another can take its path. */
function pendingChanges(bodies: readonly Uint8Array[] | undefined): (path: string) => boolean {
  if (bodies === undefined) return () => true;
  const paths = new Set<string | null>();
  for (const body of bodies) {
    const entry = decodeEntry(body);
    if (entry?.kind === "sweep") for (const path of entry.paths) paths.add(path);
    if (entry?.kind !== "request") continue;
    const write = writeOf(entry);
    for (const part of write.op === "multi" ? write.parts : [write])
      if (part.op === "setData" || part.op === "delete") paths.add(part.path);
  }
  return (path) => paths.has(path);
}
