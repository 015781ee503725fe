/** Locks a backup's directory. Unlike the lock of a data directory, this one expires. */
import fs from "node:fs/promises";
import path from "node:path";
import { filesName } from "../../../core/backup/backup-reader.ts";
import { BackupLease, type LeasePorts, leaseTimeout } from "../../../core/backup/lease.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import { asFault } from "../../../core/io/faults.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { type DirectoryLock, lockDirectory } from "../../platform/ports/lock.ts";
import { sharedOrigin } from "../../platform/ports/machine-lock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { isLockName } from "../../platform/ports/socket-lock.ts";
import { hasSocketFiles } from "../../platform/process/platform.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { Turns } from "../../platform/process/turn.ts";

/** Version 0.4 knows no leases. It takes this empty file for the socket of another machine, and does not start. */
const signName = "quorumlog-eeeeeeeeeeeeeeee.lock";
/** A lock of 0.4 has no heartbeat, and its owner cannot be fenced, so it expires only after this long without a write. */
const oldLockIdleMsMax = 60 * 60 * 1_000;

const isLocked = (error: unknown): boolean => error instanceof DiskFault && error.code === "locked";

/** @param waiting see `LeasePorts`. @throws DiskFault locked, or the file system's error. */
export async function withWriteLock<T>(
  directory: string,
  turns: Turns,
  waiting: () => void,
  work: (lease: BackupLease) => Promise<T>,
): Promise<T> {
  const local = await lockIfLocal(directory);
  const lease = new BackupLease(leasePorts(directory, turns, local, waiting), "writer");
  try {
    await promisedTask(lease.acquire());
    if (local !== undefined) return await work(lease);
    await excludeOldVersion(directory);
    return await work(lease).finally(() => promisedTask(lease.remove(signName)).catch(asFault));
  } finally {
    await promisedTask(lease.release());
    await local?.release();
  }
}

/**
 * Keeps backups from deleting what is being read, if the directory is writable. No lock blocks a reader: it verifies
 * checksums, so at worst it fails.
 */
export async function withReadLock<T>(directory: string, turns: Turns, work: () => Promise<T>): Promise<T> {
  const local = await lockIfLocal(directory).catch((error: unknown) => void asFault(error));
  const ports = leasePorts(directory, turns, local, () => undefined);
  const lease = new BackupLease(ports, "reader");
  try {
    await promisedTask(lease.share()).catch(asFault);
    return await work();
  } finally {
    await promisedTask(lease.release());
    await local?.release().catch(() => undefined);
  }
}

function leasePorts(
  directory: string,
  turns: Turns,
  local: DirectoryLock | undefined,
  waiting: () => void,
): LeasePorts {
  turns.enter();
  return {
    disk: new FileDisk(path.dirname(directory), turns),
    path: path.basename(directory),
    clock: new SystemClock(turns),
    random: new HostRandom(),
    hasLocalLock: local !== undefined,
    timeout: leaseTimeout,
    waiting,
  };
}

/**
 * On a local file system, the kernel shows at once whether the previous owner is dead.
 * @returns undefined on any other, or if no socket can be created. @throws DiskFault locked.
 */
async function lockIfLocal(directory: string): Promise<DirectoryLock | undefined> {
  try {
    if (!hasSocketFiles() || (await sharedOrigin(directory)) !== undefined) return undefined;
    return await lockDirectory(directory);
  } catch (error) {
    if (isLocked(error)) throw error;
    return undefined;
  }
}

/** @throws DiskFault locked if version 0.4 may be using the directory. */
async function excludeOldVersion(directory: string): Promise<void> {
  const sign = path.join(directory, signName);
  const oldLocks = async (): Promise<readonly string[]> =>
    (await fs.readdir(directory)).filter(
      (name) => isLockName(name) && name.endsWith(".lock") && name !== signName,
    );
  for (;;) {
    await fs.writeFile(sign, "");
    const names = await oldLocks();
    if (names.length === 0) return;
    await fs.rm(sign, { force: true });
    const isExpired = (await idleMs(directory, names)) >= oldLockIdleMsMax;
    // Locking removes what a dead process of this machine has left, and refuses anything else.
    if (!isExpired) await (await lockDirectory(directory)).release();
    for (const name of names) await fs.rm(path.join(directory, name), { recursive: true, force: true });
  }
}

/** The time since the last write, by the file system's own clock: the directory has just been modified. */
async function idleMs(directory: string, locks: readonly string[]): Promise<number> {
  const modifiedAt = async (...names: string[]): Promise<number> =>
    (await fs.lstat(path.join(directory, ...names))).mtimeMs;
  let last = 0;
  for (const name of locks) last = Math.max(last, await modifiedAt(name));
  for (const name of await fs.readdir(path.join(directory, filesName)))
    last = Math.max(last, await modifiedAt(filesName, name));
  return (await modifiedAt()) - last;
}
