import type { LogEnd } from "../base/entry.ts";
import { type Call, type Task, wait } from "../base/task.ts";
import { type Disk, type DiskFile, removeFile } from "../io/disk.ts";
import { createEmpty } from "../io/replace-file.ts";
import { IncomingSnapshot } from "./incoming-snapshot.ts";
import { readState, readStateHeader, type StateHeader, writeState } from "./state-file.ts";

/** A complete snapshot on disk, under its final name. */
export interface SnapshotFile extends StateHeader {
  readonly bytes: number;
}

const namePattern = /^snapshot-(\d{16})$/;
/** Temporary names for a snapshot being written, and for one being received from a peer. */
const unfinishedName = "snapshot.new";
const incomingName = "snapshot.part";

export function isSnapshotName(name: string): boolean {
  return namePattern.test(name);
}

function nameOf({ index }: LogEnd): string {
  return `snapshot-${String(index).padStart(16, "0")}`;
}

/** The snapshots in a log directory. Each file is named after its last index. */
export class SnapshotFiles {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly readBytes: number | undefined;
  /** Ascending. */
  private files: SnapshotFile[] = [];
  /** The names of corrupt snapshots. They stay on disk until a later snapshot makes them obsolete. */
  private readonly corrupt = new Set<string>();

  /** @param readBytes the size of one read when a snapshot is restored. */
  constructor(disk: Disk, directory: string, readBytes?: number) {
    this.readBytes = readBytes;
    this.disk = disk;
    this.directory = directory;
  }

  get all(): readonly SnapshotFile[] {
    return this.files;
  }

  path({ end }: Pick<SnapshotFile, "end">): string {
    return `${this.directory}/${nameOf(end)}`;
  }

  /** Lists the snapshots, and removes partial ones left by a crash. */
  *open(names: readonly string[]): Task<void> {
    for (const name of names.filter((one) => one === unfinishedName || one === incomingName))
      yield* wait<void>((done) => this.disk.remove(`${this.directory}/${name}`, done));
    for (const name of names.filter((one) => namePattern.test(one))) {
      const known = yield* readStateHeader(this.disk, `${this.directory}/${name}`);
      if (known !== undefined && nameOf(known.header.end) === name)
        this.files.push({ ...known.header, bytes: known.bytes });
      else this.corrupt.add(name);
    }
    this.files.sort((a, b) => a.end.index - b.end.index);
  }

  /**
   * Writes a snapshot chunk by chunk, syncs it and gives it its final name.
   * @param ready is awaited before the rename: a snapshot must not be ahead of the synced log.
   * @param releaseSpace is called on a full disk. If it yields false, the write fails.
   */
  *write(
    header: StateHeader,
    chunks: Iterator<Uint8Array>,
    ready: Call<void>,
    releaseSpace: Call<boolean> = (done) => done(undefined, false),
  ): Task<SnapshotFile> {
    let bytes = 0;
    try {
      const { disk, directory } = this;
      bytes = yield* writeState({ disk, directory, name: unfinishedName }, header, chunks, releaseSpace);
    } finally {
      // Close the iterator: until then, the program keeps old versions of its state for this reader.
      chunks.return?.();
    }
    yield* wait<void>(ready);
    return yield* this.name(unfinishedName, { ...header, bytes });
  }

  /** Starts receiving a snapshot that a peer offered. One at a time. */
  receive(offer: SnapshotFile): IncomingSnapshot {
    return new IncomingSnapshot(offer, {
      open: () => createEmpty(this.disk, this.directory, incomingName),
      read: (snapshot, take) => this.stream(snapshot, take, `${this.directory}/${incomingName}`),
      publish: (snapshot) => this.name(incomingName, snapshot),
    });
  }

  private *name(unfinished: string, snapshot: SnapshotFile): Task<SnapshotFile> {
    const path = `${this.directory}/${unfinished}`;
    yield* wait<void>((done) => this.disk.rename(path, this.path(snapshot), done));
    yield* wait<void>((done) => this.disk.syncDirectory(this.directory, done));
    this.corrupt.delete(nameOf(snapshot.end));
    this.files = [...this.files.filter(({ end }) => end.index !== snapshot.end.index), snapshot];
    this.files.sort((a, b) => a.end.index - b.end.index);
    return snapshot;
  }

  /** Reads part of the file, to send it to a peer. */
  *readChunk(snapshot: SnapshotFile, offset: number, bytesMax: number): Task<Uint8Array> {
    const file = yield* wait<DiskFile>((done) => this.disk.open(this.path(snapshot), "existing", done));
    try {
      return yield* wait<Uint8Array>((done) => file.read(offset, bytesMax, done));
    } finally {
      file.close(() => undefined);
    }
  }

  *read(snapshot: SnapshotFile): Task<Uint8Array[]> {
    const chunks: Uint8Array[] = [];
    yield* this.stream(snapshot, (chunk) => chunks.push(chunk));
    return chunks;
  }

  /** Passes the chunks to `take` as they are read. */
  *stream(
    snapshot: SnapshotFile,
    take: (chunk: Uint8Array) => void,
    path: string = this.path(snapshot),
  ): Task<void> {
    yield* readState(this.disk, path, snapshot, take, { readBytes: this.readBytes });
  }

  *remove(snapshot: SnapshotFile): Task<void> {
    this.files = this.files.filter((one) => one !== snapshot);
    yield* this.removeFile(nameOf(snapshot.end));
  }

  /** Stops using a snapshot that is corrupt or missing. */
  markCorrupt(snapshot: SnapshotFile): void {
    if (!this.files.includes(snapshot)) return;
    this.files = this.files.filter((one) => one !== snapshot);
    this.corrupt.add(nameOf(snapshot.end));
  }

  *removeCorruptBefore({ end }: SnapshotFile): Task<void> {
    for (const name of this.corrupt) {
      if (name < nameOf(end) && this.corrupt.delete(name)) yield* this.removeFile(name);
    }
  }

  private removeFile(name: string): Task<void> {
    return removeFile(this.disk, `${this.directory}/${name}`);
  }
}
