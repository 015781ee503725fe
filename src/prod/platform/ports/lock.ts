import { randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DiskFault } from "../../../core/io/disk.ts";
import { hasSocketFiles, tryKernelLock } from "../process/platform.ts";
import { checkMarker, lockedElsewhere, markerName, placeMarker, sharedOrigin } from "./machine-lock.ts";
import {
  type Answer,
  checkSockets,
  isLockName,
  lockWithSocket,
  type Place,
  releaseMsMax,
  retryMs,
} from "./socket-lock.ts";

export interface DirectoryLock {
  release(): Promise<void>;
}

type Release = () => Promise<void>;

/** The lock file on Windows. A Unix machine that shares the directory takes it for another machine's socket. */
const exclusiveName = "quorumlog-ffffffffffffffff.lock";

/** Node.js closes a file handle when it is garbage collected, which would end the kernel's lock. */
const unreleased = new Set<readonly Release[]>();

/**
 * Locks a directory against all other processes. No single mechanism works everywhere, so there are three:
 * - A socket excludes the processes of this machine, of any version. Windows has none.
 * - The kernel's lock, which Node.js cannot take on Linux. macOS needs it too, because there the socket of a
 *   suspended process refuses connections once its backlog is full.
 * - A marker excludes other machines on a shared file system. It never expires, because its owner may be paused.
 * @param answer see `askHolder`.
 * @throws DiskFault locked, or the file system's error.
 */
export async function lockDirectory(directory: string, answer?: Answer): Promise<DirectoryLock> {
  const held: Release[] = [];
  unreleased.add(held);
  const release = async (): Promise<void> => {
    unreleased.delete(held);
    await held.pop()?.().finally(release);
  };
  try {
    if (hasSocketFiles()) {
      const place = await checkedPlace(directory);
      held.push(await lockWithSocket(place, answer));
      held.push(await lockInKernel(directory));
      if (place.origin !== undefined) {
        held.push(await placeMarker(directory, place.origin));
        // Until now, version 0.3 on another machine could have replaced our socket with its own.
        await checkNoForeignLock(directory, [markerName, `quorumlog-${place.origin}`]);
      }
    } else {
      held.push(await lockInKernel(directory));
      await checkNoForeignLock(directory, [exclusiveName]);
      // SMB enforces the exclusive mode for all machines, but other network drives may ignore it.
      if (!(await isOpenExclusively(directory))) held.push(await placeMarker(directory, randomUUID()));
    }
    return { release };
  } catch (error) {
    await release();
    throw error;
  }
}

/**
 * For a reader that cannot create a file in the directory. Other processes may still be able to write there.
 * @throws DiskFault locked.
 */
export async function checkUnlocked(directory: string): Promise<void> {
  if (hasSocketFiles()) return await checkSockets(await checkedPlace(directory));
  if (await isOpenExclusively(directory)) throw inUse(directory);
  await checkNoForeignLock(directory, [exclusiveName]);
}

function inUse(directory: string): DiskFault {
  return new DiskFault("locked", `${directory} is in use by another process`);
}

async function checkedPlace(directory: string): Promise<Place> {
  const origin = await sharedOrigin(directory);
  if (origin !== undefined) await checkMarker(directory, origin);
  return { directory, origin };
}

async function lockInKernel(directory: string): Promise<Release> {
  for (const deadline = performance.now() + releaseMsMax; ; await pause(retryMs)) {
    const handle = await tryKernelLock(directory, exclusiveName);
    if (handle !== "busy") return async () => await handle?.close();
    if (performance.now() > deadline) throw inUse(directory);
  }
}

async function isOpenExclusively(directory: string): Promise<boolean> {
  try {
    await fs.readFile(path.join(directory, exclusiveName));
    return false;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EBUSY" && code !== "ENOENT") throw error;
    return code === "EBUSY";
  }
}

async function checkNoForeignLock(directory: string, ownPrefixes: readonly string[]): Promise<void> {
  const locks = (await fs.readdir(directory)).filter((name) => isLockName(name) && name.endsWith(".lock"));
  if (!locks.every((name) => ownPrefixes.some((own) => name.startsWith(own))))
    throw lockedElsewhere(directory);
}
