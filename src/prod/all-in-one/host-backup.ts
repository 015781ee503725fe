/** The backup of a whole host: a directory with an ordinary backup for each part. */
import * as fs from "node:fs";
import * as path from "node:path";
import { BackupFault } from "../../core/backup/fault.ts";
import { holdsBackup } from "../maintenance/backup/directory.ts";
import { makeDirectories, replaceFileSync, syncDirectory } from "../platform/ports/directory.ts";
import { valuesFileIn } from "../servers/one-machine/server-settings.ts";
import type { HostRecord } from "./host-record.ts";

/** In the order of a restore. Except for `streams`, each is named after the subdirectory of its server. */
const partNames = ["log", "events", "jobs", "metadata", "broker", "name-server", "streams"] as const;

export type PartName = (typeof partNames)[number];

const listName = "parts.json";

/** What there is to back up in a host's directory. */
export function partsOf(directory: string, { services }: HostRecord): readonly PartName[] {
  return partNames.filter((part) => {
    if (part === "name-server") return services.includes("brokers") && fs.existsSync(valuesFileIn(directory));
    return services.includes(part === "broker" ? "brokers" : part);
  });
}

/** Whether a directory is the backup of a host, even an unfinished one. */
export function isHostBackup(directory: string): boolean {
  return fs.existsSync(path.join(directory, listName));
}

/** Creates the directory, unless it is the backup of a host. @throws BackupFault not-empty. */
export function beginHostBackup(directory: string): void {
  if (isHostBackup(directory)) return;
  if (holdsBackup(directory))
    throw new BackupFault(
      "not-empty",
      `${directory} holds the backup of a single service: use another directory`,
    );
  makeDirectories(directory);
  finishHostBackup(directory, []);
  syncDirectory(path.dirname(path.resolve(directory)));
}

/** The list names only parts that have a generation, so a restore notices one that is missing. */
export function finishHostBackup(directory: string, parts: readonly PartName[]): void {
  replaceFileSync(path.join(directory, listName), `${JSON.stringify({ format: 1, parts })}\n`, 0o600);
}

/** @throws BackupFault if no backup to this directory has finished. */
export function partsInBackup(directory: string): readonly PartName[] {
  const file = path.join(directory, listName);
  let list: { readonly format?: unknown; readonly parts?: unknown } | null;
  try {
    list = JSON.parse(fs.readFileSync(file, "utf8"));
  } catch (error) {
    throw new BackupFault("wrong-backup", `cannot read ${file}: ${(error as Error).message}`);
  }
  const parts = list?.parts;
  if (list?.format !== 1 || !Array.isArray(parts) || !parts.every((part) => partNames.includes(part)))
    throw new BackupFault("wrong-backup", `${file} is corrupt, or was written by a later version`);
  if (parts.length === 0) throw new BackupFault("not-whole", `no backup to ${directory} has finished`);
  return partNames.filter((part) => parts.includes(part));
}
