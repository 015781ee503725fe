import { randomBytes } from "node:crypto";
import type { NodeId } from "../../../core/base/brand.ts";
import type { EntryContent } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import type { Member } from "../../../core/raft/members.ts";
import { firstEntries, firstTerm, formatAfter } from "../../../core/restore/first-entries.ts";
import { readIdentity } from "../../../core/storage/format/identity.ts";
import { defaultStoreLimits } from "../../../core/storage/options.ts";
import { makeDirectories } from "../../platform/ports/directory.ts";
import { lockDirectory } from "../../platform/ports/lock.ts";
import { OverlayDisk } from "../../platform/ports/overlay-disk.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { findLog, type LogLocation } from "../../runtime/data-directory/find-log.ts";
import {
  findNameless,
  locationFor,
  putInPlace,
  removeUnfinished,
  unfinishedName,
} from "../../runtime/data-directory/put-in-place.ts";
import { type Copied, copyLog, type LogSource } from "./copy-log.ts";
import { faultOf, type ReadableLog } from "./open-to-read.ts";
import { restoreAt } from "./saved-positions.ts";

/** The part of a stopped node's log, or of a backup, that can seed a new group. */
export interface RecoverableLog {
  readonly node: NodeId;
  readonly group: string;
  readonly cluster: string;
  readonly first: number;
  /** The last entry of the readable prefix, and its term. */
  readonly last: number;
  readonly term: number;
  /** The size of the whole log. */
  readonly bytes: number;
  /** Why the usable prefix stops before `end`, if it does. */
  readonly flaw: string | undefined;
  readonly end: number;
}

export function recoverableLogOf({
  identity,
  recovered,
}: Pick<ReadableLog, "identity" | "recovered">): RecoverableLog {
  const { start, end, corruptIndexes, meta, terms } = recovered;
  const [corruptRange] = corruptIndexes;
  const { divergedAt = Number.POSITIVE_INFINITY } = meta;
  const last = Math.min(end.index, (corruptRange?.first ?? Number.POSITIVE_INFINITY) - 1, divergedAt - 1);
  const unread =
    corruptRange !== undefined && `entries ${corruptRange.first} to ${corruptRange.last} cannot be read`;
  const differs = last < end.index && `entry ${divergedAt} diverges from a leader's log`;
  return {
    node: identity.node,
    group: identity.group,
    cluster: identity.cluster,
    first: start.index + 1,
    last,
    term: terms.findLast(({ firstIndex }) => firstIndex <= last)?.term ?? start.term,
    bytes: end.pos - start.pos,
    flaw: (corruptRange !== undefined && last === corruptRange.first - 1 ? unread : differs) || undefined,
    end: end.index,
  };
}

/** The disk space of a copy: its entries, its snapshot, and the rest of its last segment and the preallocated one. */
export function spaceForCopy(log: ReadableLog): number {
  const snapshotBytes = Math.max(0, ...log.store.snapshots.all.map(({ bytes }) => bytes));
  const { segmentBytes, reserveBytes } = defaultStoreLimits;
  return recoverableLogOf(log).bytes + snapshotBytes + 2 * segmentBytes + reserveBytes;
}

/** Compares logs as an election does: by last term, then by length. */
export function isMoreUpToDate(one: RecoverableLog, other: RecoverableLog): boolean {
  return one.term === other.term ? one.last > other.last : one.term > other.term;
}

export interface NewGroup {
  /** The configured data directory of the new group's first node. */
  readonly data: string;
  readonly node: NodeId;
  /** The last entry of the new log. */
  readonly last: number;
}

/** The node that owns a directory's log; undefined if there is no readable identity. */
export async function ownerOf(data: string): Promise<NodeId | undefined> {
  const location = findLog(data);
  if (location === undefined) return undefined;
  try {
    return (await promisedTask(readIdentity(new OverlayDisk(location.root), location.name))).node;
  } catch (error) {
    if (error instanceof LogError || error instanceof DiskFault) return undefined;
    throw error;
  }
}

/** Completes a recovery that a crash interrupted at its last step. @returns whether there was one. */
export async function finishInterrupted(data: string): Promise<boolean> {
  const location = findNameless(data);
  if (location === undefined) return false;
  const copy = await promisedTask(readIdentity(new OverlayDisk(location.root), unfinishedName(location)));
  // In any earlier stage the copy is incomplete.
  if (copy.stage !== "active") return false;
  putInPlace(location, undefined);
  return true;
}

/** The name under which the previous log is set aside, next to the new one. */
export function formerName(location: LogLocation, now: Date): string {
  return `${location.name}.former-${now.toISOString().slice(0, 19).replaceAll(/[-:]/g, "")}`;
}

/**
 * Creates the directory of a new group's only voter from a log. The group gets a new cluster id, so no node
 * of the former group can join it. The existing log in `data` is untouched until the new one is durable, and
 * is then set aside.
 * @returns the new path of the former log; undefined if there was none.
 * @throws LogError directory-in-use, damaged, disk-full, disk-error.
 */
export async function makeNewGroup(
  log: LogSource,
  { data, node, last }: NewGroup,
): Promise<string | undefined> {
  const location = locationFor(data, log.location);
  const former = findLog(data) === undefined ? undefined : formerName(location, new Date());
  const release = await lockUnless(location.root === log.location.root, location.root);
  try {
    removeUnfinished(location);
    const cluster = randomBytes(16).toString("hex");
    const restore = restoreAt(location);
    const identity = {
      formatVersion: formatAfter(restore),
      cluster,
      node,
      voters: [],
      stage: "active" as const,
    };
    const name = unfinishedName(location);
    const { voters } = log.identity;
    const ending = ({ directoryId, members }: Copied): readonly EntryContent[] =>
      firstEntries(
        restore,
        membersOfNew({ node, address: "", directory: directoryId }, members ?? voters.map(learner)),
      );
    const termAfter = (lastTerm: number): number => firstTerm(restore, lastTerm);
    await copyLog(log, { root: location.root, name, identity, last, ending, termAfter, small: false });
    putInPlace(location, former);
    return former === undefined ? undefined : `${location.root}/${former}`;
  } finally {
    await release();
  }
}

/** A learner whose address comes from the configuration. */
function learner(node: NodeId): Member {
  return { node, address: "", directory: "" };
}

/**
 * The former group's members, with the first node as the only voter. The others are promoted once they rejoin
 * with new directories.
 */
function membersOfNew(first: Member, former: readonly Member[]): readonly Member[] {
  const address = former.find(({ node }) => node === first.node)?.address ?? "";
  const others = former.filter(({ node }) => node !== first.node).map((one) => ({ ...one, directory: "" }));
  return [...others, { ...first, address }].sort((a, b) => (a.node < b.node ? -1 : 1));
}

/** Locks a directory against other processes, unless the reader of the log already holds that lock. */
async function lockUnless(isLocked: boolean, root: string): Promise<() => Promise<void>> {
  if (isLocked) return () => Promise.resolve();
  try {
    makeDirectories(root);
    const lock = await lockDirectory(root);
    return () => lock.release();
  } catch (error) {
    const fault = faultOf(root, error as Error);
    if (fault instanceof LogError) throw fault;
    throw new LogError("bad-configuration", `${root}: ${fault.message}`, { cause: error });
  }
}
