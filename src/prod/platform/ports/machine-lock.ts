/** The part of a directory's lock that excludes other machines. See `lockDirectory`. */
import { createHash, randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import * as os from "node:os";
import * as path from "node:path";
import { DiskFault } from "../../../core/io/disk.ts";
import { bootId, isLocalFileSystem } from "../process/platform.ts";

/**
 * A directory with one empty file, `ORIGIN@HOST`. Versions up to 0.3 take it for the socket of a dead process,
 * fail to remove it, and so do not start either. The name sorts first, so they fail before they remove our socket.
 */
export const markerName = "quorumlog-0000000000000000.lock";

/**
 * A Unix socket accepts connections only from the kernel and the mount through which it was created. An origin
 * identifies those, in ten hexadecimal digits.
 * @returns undefined if no other machine can be using the directory.
 */
export async function sharedOrigin(directory: string): Promise<string | undefined> {
  // For a file server, the directory that a client has locked is local.
  if ((await isLocalFileSystem(directory)) && (await readOwner(directory)) === undefined) return undefined;
  const identity = [bootId() || randomUUID(), os.hostname(), (await fs.stat(directory)).dev];
  return createHash("sha256").update(identity.join()).digest("hex").slice(0, 10);
}

/** @returns undefined if there is no marker. Both fields are empty while it is being created. */
async function readOwner(directory: string): Promise<{ origin: string; host: string } | undefined> {
  try {
    const [name = ""] = await fs.readdir(path.join(directory, markerName));
    const [origin = "", host = ""] = name.split("@");
    return { origin, host };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw error;
  }
}

export function lockedElsewhere(directory: string, host = ""): DiskFault {
  return new DiskFault(
    "locked",
    `${directory} is in use by a process on ${host || "another machine"}, or was when that process crashed: ` +
      "on a shared file system, this cannot be checked. If no process on any machine uses the directory, " +
      `remove ${path.join(directory, "quorumlog*.lock")} recursively`,
  );
}

/** @throws DiskFault locked if the directory has the marker of another origin. */
export async function checkMarker(directory: string, origin: string): Promise<void> {
  const owner = await readOwner(directory);
  if (owner !== undefined && owner.origin !== origin) throw lockedElsewhere(directory, owner.host);
}

/**
 * Creates the marker. The file server decides whose `mkdir` succeeds, whereas a listing may be cached. The
 * caller has excluded all processes of its own origin, so a marker of that origin is a dead one's.
 * @returns a function that removes the marker.
 * @throws DiskFault locked.
 */
export async function placeMarker(directory: string, origin: string): Promise<() => Promise<void>> {
  const marker = path.join(directory, markerName);
  const ownerFile = path.join(marker, `${origin}@${encodeURIComponent(os.hostname())}`);
  try {
    await fs.mkdir(marker);
    await fs.writeFile(ownerFile, "").catch(async (error: unknown) => {
      await fs.rm(marker, { recursive: true });
      throw error;
    });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    const owner = await readOwner(directory);
    if (owner?.origin !== origin) throw lockedElsewhere(directory, owner?.host);
  }
  return async () => {
    // An operator may have removed ours, and another machine created its own.
    if ((await readOwner(directory))?.origin === origin) await fs.rm(marker, { recursive: true });
  };
}
