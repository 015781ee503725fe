import fs from "node:fs";
import path from "node:path";
import {
  type BackupDestination,
  type BackupDirectory,
  BackupReader,
  filesName,
} from "../../../core/backup/backup-reader.ts";
import { BackupFault } from "../../../core/backup/fault.ts";
import type { BackupLease } from "../../../core/backup/lease.ts";
import { isManifestName, manifestName } from "../../../core/backup/manifest.ts";
import { directoryFault, makeDirectories } from "../../platform/ports/directory.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { OverlayDisk } from "../../platform/ports/overlay-disk.ts";
import { isLockName } from "../../platform/ports/socket-lock.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { namesIn } from "../../platform/process/read-file.ts";
import { Turns } from "../../platform/process/turn.ts";
import { findLog } from "../../runtime/data-directory/find-log.ts";
import { faultOf } from "../copy-log/open-to-read.ts";
import { withReadLock, withWriteLock } from "./destination-lock.ts";

export type BackupProgress = BackupDirectory["progress"];

/** What a first backup may find: the remains of an interrupted one, and the files of a new volume. */
const harmlessNames = [filesName, `${manifestName}.new`, "lost+found"];

/** Whether a backup to this directory has finished. */
export function holdsBackup(directory: string): boolean {
  return namesIn(directory).some(isManifestName);
}

/** Creates and locks the directory of a backup. @throws BackupFault wrong-backup; LogError. */
export async function withBackupDirectory<T>(
  to: string,
  progress: BackupProgress,
  work: (directory: BackupDestination) => Promise<T>,
  turns: Turns = new Turns(),
): Promise<T> {
  const at = path.resolve(to);
  try {
    const names = fs.existsSync(at) ? fs.readdirSync(at) : [];
    const other = names.find(
      (name) => !harmlessNames.includes(name) && !isLockName(name) && !name.startsWith("."),
    );
    if (other !== undefined && !holdsBackup(at))
      throw new BackupFault(
        "wrong-backup",
        `${to} is not a backup, and contains ${other}: use a new directory`,
      );
    if (!names.includes(filesName)) createPrivate(path.join(at, filesName));
    const disk = new FileDisk(path.dirname(at), turns);
    const locked = (lease: BackupLease): Promise<T> =>
      work({ disk, path: path.basename(at), progress, lease });
    return await withWriteLock(at, turns, () => progress("waiting", 0), locked);
  } catch (error) {
    const setting = { key: "--to", value: to, origin: "command line" };
    throw (
      ("syscall" in (error as Error) && directoryFault(setting, error as Error)) ||
      faultOf(to, error as Error)
    );
  }
}

/** The files hold all data, and the passwords of ledgers. */
function createPrivate(directory: string): void {
  makeDirectories(path.dirname(directory));
  // Another backup may be starting too.
  fs.mkdirSync(directory, { mode: 0o700, recursive: true });
}

/** Opens a backup, which may be on a read-only disk, and keeps the next one from deleting it. @throws BackupFault, LogError. */
export async function withBackup<T>(
  from: string,
  progress: BackupProgress,
  work: (backup: BackupReader) => Promise<T>,
): Promise<T> {
  const at = path.resolve(from);
  if (!fs.existsSync(at)) throw new BackupFault("wrong-backup", `${from} does not exist`);
  if (!fs.statSync(at).isDirectory())
    throw new BackupFault(
      "wrong-backup",
      `${from} is a file: specify the backup's directory, and unpack an archive first`,
    );
  if (!holdsBackup(at) && findLog(at) !== undefined)
    throw new BackupFault(
      "wrong-backup",
      `${from} is a node's directory, or was written by \`dump --out\`: use \`quorumlog recover --from\``,
    );
  try {
    const directory = { disk: new OverlayDisk(path.dirname(at)), path: path.basename(at), progress };
    return await withReadLock(at, new Turns(), () => promisedTask(BackupReader.open(directory)).then(work));
  } catch (error) {
    throw faultOf(from, error as Error);
  }
}
