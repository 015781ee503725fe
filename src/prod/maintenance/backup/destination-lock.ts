/** Locks a backup's directory. Unlike the lock of a data directory, this one expires. */
import path from "node:path";
import { BackupLease, type LeasePorts, leaseTimeout } from "../../../core/backup/lease.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import { asFault } from "../../../core/io/faults.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { type DirectoryLock, lockDirectory } from "../../platform/ports/lock.ts";
import { sharedOrigin } from "../../platform/ports/machine-lock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { hasSocketFiles } from "../../platform/process/platform.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { Turns } from "../../platform/process/turn.ts";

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
    return await work(lease);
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
