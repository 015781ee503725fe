import { QuorumlogError } from "../base/errors.ts";

export type BackupFaultCode =
  /** The directory has no manifest: no backup to it has finished. */
  | "incomplete-backup"
  /** A file of the backup is missing or corrupt. */
  | "corrupt-backup"
  /** The directory holds something else, or a backup that this one must not replace. */
  | "wrong-backup"
  /** The target of a restore has data. */
  | "not-empty"
  /** The source cannot prove that it has every acknowledged entry. */
  | "not-current"
  /** The node was removed from its group, or has not joined it. */
  | "not-a-member"
  /** The backup lacks entries, ACLs or streams that the user has not agreed to omit. */
  | "not-whole"
  /** The directory does not have the requested generation. */
  | "no-such-generation"
  /** Another backup has taken over the directory. */
  | "lock-lost";

export class BackupFault extends QuorumlogError<BackupFaultCode> {
  override readonly name = "BackupFault";

  constructor(code: BackupFaultCode, message: string) {
    super(code, message, "never");
  }
}

export function corruptBackup(file: string, problem: string): BackupFault {
  return new BackupFault(
    "corrupt-backup",
    `${file} ${problem}. Use another copy of the backup, or back up to a new directory`,
  );
}
