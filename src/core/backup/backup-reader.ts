import { forEachInPool, type Task, withoutWaiting } from "../base/task.ts";
import { type Disk, DiskFault } from "../io/disk.ts";
import { readWholeFile } from "../ledger/bookie/small-file.ts";
import { BackupFault, corruptBackup } from "./fault.ts";
import { decodeManifest, type Manifest, manifestName } from "./manifest.ts";
import { type BackupFile, type RecordVisitor, readRecords } from "./record-file.ts";

export interface BackupDirectory {
  readonly disk: Disk;
  readonly path: string;
  /** Called as work is done. It may throw, to interrupt the work. */
  progress(step: "verified" | "copied", bytes: number): void;
}

/** A record of the catalog, in JSON: a log, a ledger or a stream. */
export interface CatalogItem {
  readonly files: readonly BackupFile[];
}

export const filesName = "files";
/** The generation that wrote the file, its number in that generation, and what it holds. */
export const backupFilePattern: RegExp = /^\d+-\d+\.(catalog|snapshot|log|imported|ledger-\d+)$/;

/** A complete backup. Every method may throw BackupFault corrupt-backup. */
export class BackupReader<Item extends CatalogItem = CatalogItem> {
  readonly directory: BackupDirectory;
  readonly manifest: Manifest;

  constructor(directory: BackupDirectory, manifest: Manifest) {
    this.directory = directory;
    this.manifest = manifest;
  }

  static *find<Item extends CatalogItem>(directory: BackupDirectory): Task<BackupReader<Item> | undefined> {
    const bytes = yield* readWholeFile(directory.disk, `${directory.path}/${manifestName}`);
    return bytes && new BackupReader(directory, decodeManifest(bytes));
  }

  /** @throws BackupFault incomplete-backup. */
  static *open<Item extends CatalogItem>(directory: BackupDirectory): Task<BackupReader<Item>> {
    const found = yield* BackupReader.find<Item>(directory);
    if (found !== undefined) return found;
    const why = "the backup was interrupted or only partly copied, or this is not a backup";
    throw new BackupFault("incomplete-backup", `${directory.path} has no ${manifestName}: ${why}`);
  }

  read(file: BackupFile, visit: RecordVisitor): Task<void> {
    const { disk, path } = this.directory;
    if (!backupFilePattern.test(file.name)) throw corruptBackup(file.name, "is not a valid name");
    return readRecords(disk, `${path}/${filesName}/${file.name}`, file, visit);
  }

  forEachItem(visit: (item: Item) => Task<void>, width = 1): Task<void> {
    const decoder = new TextDecoder();
    return this.read(this.manifest.catalog, (records) =>
      forEachInPool(records, width, (record) => visit(JSON.parse(decoder.decode(record)) as Item)),
    );
  }

  /** Reads every byte. */
  verify(): Task<void> {
    return this.forEachItem(({ files }) => forEachInPool(files, 1, (file) => this.verifyFile(file)));
  }

  *isIntact(file: BackupFile): Task<boolean> {
    try {
      yield* this.verifyFile(file);
      return true;
    } catch (error) {
      if (error instanceof BackupFault || (error instanceof DiskFault && error.code === "io")) return false;
      throw error;
    }
  }

  private verifyFile(file: BackupFile): Task<void> {
    const { directory } = this;
    return this.read(
      file,
      withoutWaiting((records) => {
        directory.progress("verified", totalBytes(records));
      }),
    );
  }
}

export function totalBytes(records: readonly Uint8Array[]): number {
  return records.reduce((sum, { length }) => sum + length, 0);
}
