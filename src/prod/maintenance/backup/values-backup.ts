import fs from "node:fs";
import path from "node:path";
import type { BackupReader } from "../../../core/backup/backup-reader.ts";
import { writeBackup } from "../../../core/backup/backup-writer.ts";
import { BackupFault } from "../../../core/backup/fault.ts";
import type { Manifest, Retention } from "../../../core/backup/manifest.ts";
import { LogError } from "../../../core/base/errors.ts";
import { withoutWaiting } from "../../../core/base/task.ts";
import { replaceFile } from "../../../core/io/replace-file.ts";
import { decodeValues } from "../../../core/name-server/values-file.ts";
import { makeDirectories } from "../../platform/ports/directory.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { faultOf } from "../copy-log/open-to-read.ts";
import { type BackupProgress, withBackupDirectory } from "./directory.ts";

/** Whether the source of a backup is a file, such as the `kvConfigPath` of a name server. */
export function isFile(source: string): boolean {
  return fs.existsSync(source) && fs.statSync(source).isFile();
}

/** A name server replaces its file before it acknowledges a change, so one read is current. @throws BackupFault, LogError. */
export async function backUpValues(
  file: string,
  to: string,
  progress: BackupProgress,
  retention: Retention,
): Promise<Manifest> {
  const request = { cluster: "name-server", startedAtMs: Date.now(), retention };
  const { bytes, values } = readValues(file);
  return await withBackupDirectory(to, progress, (directory) =>
    promisedTask(
      writeBackup(directory, request, function* (writer) {
        const copy = yield* writer.writeFile("snapshot", (records) => records.append([bytes]));
        yield* writer.add({ files: [copy] });
        return { kind: "values", values };
      }),
    ),
  );
}

function readValues(file: string): { readonly bytes: Uint8Array; readonly values: number } {
  try {
    const bytes = fs.readFileSync(file);
    return { bytes, values: [...decodeValues(bytes).values()].reduce((sum, { size }) => sum + size, 0) };
  } catch (cause) {
    const text = `--data must be a node's directory or a name server's kvConfigPath, and ${file} cannot be read as one`;
    throw new LogError("bad-configuration", `${text}: ${(cause as Error).message}`, { cause });
  }
}

/** @throws BackupFault, LogError. */
export async function restoreValues(backup: BackupReader, file: string): Promise<void> {
  if (fs.existsSync(file))
    throw new BackupFault(
      "not-empty",
      `${file} exists: specify the kvConfigPath of a name server without values`,
    );
  const parts: Uint8Array[] = [];
  await promisedTask(
    backup.forEachItem(function* ({ files }) {
      for (const one of files)
        yield* backup.read(
          one,
          withoutWaiting((records) => parts.push(...records)),
        );
    }),
  );
  const directory = path.resolve(file, "..");
  try {
    makeDirectories(directory);
    const disk = new FileDisk(path.dirname(directory), new Turns());
    await promisedTask(
      replaceFile(disk, path.basename(directory), path.basename(file), Buffer.concat(parts)),
    );
  } catch (error) {
    throw faultOf(file, error as Error);
  }
}
