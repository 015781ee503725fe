import { type Task, wait } from "../base/task.ts";
import { mebibyte } from "../base/units.ts";
import { readWholeFile } from "../io/small-file.ts";
import { type BackupDestination, filesName } from "./backup-reader.ts";
import { BackupFault } from "./fault.ts";
import { decodeChecked, encodeChecked } from "./manifest.ts";
import type { BackupFile } from "./record-file.ts";

/** A complete file that no manifest refers to yet. */
export interface KeptFile<File extends BackupFile = BackupFile> {
  /** What it is a part of, such as a ledger. */
  readonly key: string;
  readonly file: File;
}

interface Note {
  readonly cluster: string;
  readonly kept: readonly KeptFile[];
}

export const notePattern: RegExp = /^\d+-\d+\.progress$/;
/** Each attempt at a generation numbers its files in a range of its own. */
const filesPerAttempt = 1_000_000_000;
/** A process that is killed has to copy at most this much again, besides the files that it was writing. */
const unnotedBytesMax: number = mebibyte;

const numberOf = (name: string): number => Number(/-(\d+)\./.exec(name)?.[1] ?? -1);

/** The size at which to end a file. A failure loses that file, so files are small until much has been copied. */
export function fileBytesTarget(copiedBytes: number): number {
  return Math.min(Math.max(4 * mebibyte, copiedBytes / 4), 64 * mebibyte);
}

/**
 * The progress of the attempts at one generation. Notes list the files that are complete, and the next attempt uses
 * those that it can verify.
 *
 * A file that no note lists is never listed again, because notes are published under the lease, and no name is used
 * twice. A writer that has lost its lease can therefore do no harm with a removal that is already in flight.
 */
export class KeptFiles {
  private readonly destination: BackupDestination;
  private readonly cluster: string;
  private readonly generation: number;
  /** The number of this attempt's first file. Each attempt leaves an empty note, so the next one starts higher. */
  readonly firstNumber: number;
  /** The notes that list files. */
  private notes: string[] = [];
  private noteCount = 0;
  /** By name: the files that a note lists, or may list. */
  private readonly files = new Map<string, KeptFile>();
  private unnoted: KeptFile[] = [];
  private unnotedBytes = 0;

  private constructor(destination: BackupDestination, cluster: string, generation: number, first: number) {
    this.destination = destination;
    this.cluster = cluster;
    this.generation = generation;
    this.firstNumber = first;
  }

  /** Begins an attempt, with the files of the earlier ones. */
  static *begin(destination: BackupDestination, cluster: string, generation: number): Task<KeptFiles> {
    const { disk, path } = destination;
    const all = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
    const names = all.filter((name) => name.startsWith(`${generation}-`));
    const highest = names.reduce((most, name) => Math.max(most, numberOf(name)), -1);
    const first = (Math.floor(highest / filesPerAttempt) + 1) * filesPerAttempt;
    const kept = new KeptFiles(destination, cluster, generation, first);
    // It is empty, so that an attempt can begin on a full disk, and free space.
    yield* kept.publish(kept.noteName(0), new Uint8Array(0));
    for (const name of names.filter((one) => notePattern.test(one))) {
      const listed = yield* kept.read(name);
      if (listed.length > 0) kept.notes.push(name);
      for (const one of listed) kept.files.set(one.file.name, one);
    }
    return kept;
  }

  /** In the order in which they were created. */
  get all(): readonly KeptFile[] {
    return [...this.files.values()].sort((a, b) => numberOf(a.file.name) - numberOf(b.file.name));
  }

  /** The files and their notes. */
  get names(): readonly string[] {
    return [...this.files.keys(), ...this.notes, this.noteName(0)];
  }

  /** @param kept its content is durable. */
  *add(kept: KeptFile): Task<void> {
    this.files.set(kept.file.name, kept);
    this.unnoted.push(kept);
    this.unnotedBytes += kept.file.bytes;
    if (this.unnotedBytes >= unnotedBytesMax) yield* this.flush();
  }

  *flush(): Task<void> {
    const { unnoted } = this;
    this.unnoted = [];
    this.unnotedBytes = 0;
    if (unnoted.length > 0) yield* this.write(unnoted);
  }

  /** Deletes files that the source no longer needs, so that failed attempts cannot fill the disk. */
  *discard(isUseless: (kept: KeptFile) => boolean): Task<void> {
    const useless = this.all.filter(isUseless).map(({ file }) => file.name);
    if (useless.length === 0) return;
    for (const name of useless) this.files.delete(name);
    for (const name of [...this.notes.splice(0), ...useless])
      yield* this.destination.lease.remove(`${filesName}/${name}`);
    yield* this.write(this.all);
  }

  private noteName(count: number): string {
    return `${this.generation}-${this.firstNumber + count}.progress`;
  }

  private write(kept: Note["kept"]): Task<void> {
    const name = this.noteName(++this.noteCount);
    this.notes.push(name);
    return this.publish(name, encodeChecked({ cluster: this.cluster, kept }));
  }

  private *publish(name: string, bytes: Uint8Array): Task<void> {
    const { disk, path, lease } = this.destination;
    yield* lease.publish(`${filesName}/${name}`, bytes);
    for (const directory of [path, `${path}/${filesName}`])
      yield* wait<void>((done) => disk.syncDirectory(directory, done));
  }

  /** The files of a corrupt note are copied again. */
  private *read(name: string): Task<Note["kept"]> {
    const { disk, path } = this.destination;
    const bytes = yield* readWholeFile(disk, `${path}/${filesName}/${name}`);
    try {
      const note = bytes && decodeChecked<Note>(name, bytes);
      return note?.cluster === this.cluster ? note.kept : [];
    } catch (error) {
      if (error instanceof BackupFault) return [];
      throw error;
    }
  }
}
