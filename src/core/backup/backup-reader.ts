import { forEachInPool, type Task, wait, withoutWaiting } from "../base/task.ts";
import { type Disk, DiskFault, isMissing } from "../io/disk.ts";
import { readWholeFile } from "../io/small-file.ts";
import { BackupFault, corruptBackup } from "./fault.ts";
import { generationsOf } from "./generations.ts";
import type { BackupLease } from "./lease.ts";
import { decodeChecked, isManifestName, type Manifest, manifestName } from "./manifest.ts";
import { type BackupFile, type RecordVisitor, readRecords } from "./record-file.ts";

export interface BackupDirectory {
  readonly disk: Disk;
  readonly path: string;
  /** Called as work is done, or while a lock is in the way. It may throw, to interrupt the work. */
  progress(step: "verified" | "copied" | "waiting", bytes: number): void;
}

/** A directory that this process may write to. */
export interface BackupDestination extends BackupDirectory {
  readonly lease: BackupLease;
}

/** A record of the catalog, in JSON: a log, a ledger or a stream. */
export interface CatalogItem {
  readonly files: readonly BackupFile[];
}

export const filesName = "files";
/** The generation that wrote the file, its number in that generation, and what it holds. */
export const backupFilePattern: RegExp = /^\d+-\d+\.(catalog|snapshot|log|imported|ledger-\d+)$/;

/** One generation of a backup; by default the newest. Every method may throw BackupFault corrupt-backup. */
export class BackupReader<Item extends CatalogItem = CatalogItem> {
  readonly directory: BackupDirectory;
  readonly manifest: Manifest;

  constructor(directory: BackupDirectory, manifest: Manifest) {
    this.directory = directory;
    this.manifest = manifest;
  }

  static *find<Item extends CatalogItem>(directory: BackupDirectory): Task<BackupReader<Item> | undefined> {
    const manifest = yield* newestManifest(directory);
    return manifest && new BackupReader(directory, manifest);
  }

  /** @throws BackupFault incomplete-backup. */
  static *open<Item extends CatalogItem>(directory: BackupDirectory): Task<BackupReader<Item>> {
    const found = yield* BackupReader.find<Item>(directory);
    if (found !== undefined) return found;
    const why = "the backup was interrupted or only partly copied, or this is not a backup";
    throw new BackupFault("incomplete-backup", `${directory.path} has no ${manifestName}: ${why}`);
  }

  /** This generation and the earlier ones, oldest first. */
  get generations(): readonly BackupReader<Item>[] {
    return generationsOf(this.manifest).map((one) => new BackupReader(this.directory, one));
  }

  /** @throws BackupFault no-such-generation. */
  select(generation: number): BackupReader<Item> {
    const { generations, directory } = this;
    const found = generations.find(({ manifest }) => manifest.generation === generation);
    if (found !== undefined) return found;
    const [first, last] = [generations[0]?.manifest.generation, this.manifest.generation];
    const kept = first === last ? `only generation ${last}` : `generations ${first} to ${last}`;
    throw new BackupFault(
      "no-such-generation",
      `${directory.path} has ${kept}, not ${generation}: \`quorumlog restore --list\` describes them`,
    );
  }

  read(file: BackupFile, visit: RecordVisitor): Task<void> {
    return readFile(this.directory, file, visit);
  }

  forEachItem(visit: (item: Item) => Task<void>, width = 1): Task<void> {
    const decoder = new TextDecoder();
    return this.read(this.manifest.catalog, (records) =>
      forEachInPool(records, width, (record) => visit(JSON.parse(decoder.decode(record)) as Item)),
    );
  }

  /**
   * Reads every byte of this generation.
   * @param intact the names of the files that need not be read again. Those that are verified are added.
   */
  verify(intact: Set<string> = new Set()): Task<void> {
    const { directory } = this;
    return this.forEachItem(function* ({ files }) {
      for (const file of files) {
        if (!intact.has(file.name)) yield* verifyFile(directory, file);
        intact.add(file.name);
      }
    });
  }

  /** Verifies all generations, and reads each shared file once. The fault names those that can still be restored. */
  *verifyAll(): Task<void> {
    const intact = new Set<string>();
    const usable: number[] = [];
    const corrupt: number[] = [];
    let fault: BackupFault | undefined;
    for (const one of this.generations) {
      try {
        yield* one.verify(intact);
        usable.push(one.manifest.generation);
      } catch (error) {
        if (!(error instanceof BackupFault)) throw error;
        corrupt.push(one.manifest.generation);
        fault = error;
      }
    }
    if (fault === undefined) return;
    const lists = `Corrupt generations: ${corrupt.join(", ")}. Intact generations: ${usable.join(", ") || "none"}`;
    throw new BackupFault("corrupt-backup", `${fault.message}.\n${lists}`);
  }
}

/** A commit that was interrupted, or could not replace `backup.json`, leaves several manifests. One may be torn. */
function* newestManifest(directory: BackupDirectory): Task<Manifest | undefined> {
  const { disk, path } = directory;
  let newest: Manifest | undefined;
  let fault: BackupFault | undefined;
  for (const name of yield* manifestNames(directory)) {
    const bytes = yield* readWholeFile(disk, `${path}/${name}`);
    try {
      const manifest = bytes && decodeChecked<Manifest>(name, bytes);
      if (manifest !== undefined && (newest === undefined || isNewer(manifest, newest))) newest = manifest;
    } catch (error) {
      if (!(error instanceof BackupFault)) throw error;
      fault ??= error;
    }
  }
  if (newest === undefined && fault !== undefined) throw fault;
  return newest;
}

/** A manifest is written again, with the same generation, only to expire earlier ones. */
function isNewer(one: Manifest, other: Manifest): boolean {
  return (one.generation - other.generation || generationsOf(other).length - generationsOf(one).length) > 0;
}

/** `backup.json` comes first, because version 0.4 ignores the others. */
function* manifestNames({ disk, path }: BackupDirectory): Task<readonly string[]> {
  try {
    const names = yield* wait<readonly string[]>((done) => disk.list(path, done));
    return names.filter(isManifestName).reverse();
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

export function readFile(
  { disk, path }: BackupDirectory,
  file: BackupFile,
  visit: RecordVisitor,
  extent?: "first block",
): Task<void> {
  if (!backupFilePattern.test(file.name)) throw corruptBackup(file.name, "is not a valid name");
  return readRecords(disk, `${path}/${filesName}/${file.name}`, file, visit, extent);
}

function verifyFile(directory: BackupDirectory, file: BackupFile): Task<void> {
  return readFile(
    directory,
    file,
    withoutWaiting((records) => directory.progress("verified", totalBytes(records))),
  );
}

export function* isIntact(directory: BackupDirectory, file: BackupFile): Task<boolean> {
  try {
    yield* verifyFile(directory, file);
    return true;
  } catch (error) {
    if (error instanceof BackupFault || (error instanceof DiskFault && error.code === "io")) return false;
    throw error;
  }
}

export function totalBytes(records: readonly Uint8Array[]): number {
  return records.reduce((sum, { length }) => sum + length, 0);
}
