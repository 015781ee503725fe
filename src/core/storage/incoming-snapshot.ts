import { LogError } from "../base/errors.ts";
import { type Task, wait } from "../base/task.ts";
import { DiskFault, type DiskFile } from "../io/disk.ts";
import type { SnapshotFile } from "./snapshot-files.ts";

/** The staging area for a snapshot received from a peer. */
export interface SnapshotStaging {
  /** Creates an empty file under a temporary name. */
  open(): Task<DiskFile>;
  /** @throws LogError damaged unless it is the snapshot that was offered. */
  read(offer: SnapshotFile, take: (chunk: Uint8Array) => void): Task<void>;
  publish(offer: SnapshotFile): Task<SnapshotFile>;
}

/** The file of a snapshot that is being received in chunks. */
export class IncomingSnapshot {
  private readonly offer: SnapshotFile;
  private readonly staging: SnapshotStaging;
  private file: DiskFile | undefined;
  /** Bytes received so far. */
  bytes = 0;

  constructor(offer: SnapshotFile, staging: SnapshotStaging) {
    this.offer = offer;
    this.staging = staging;
  }

  *begin(): Task<void> {
    this.file = yield* this.staging.open();
  }

  /** Writes the next chunk. */
  *append(chunk: Uint8Array): Task<void> {
    yield* wait<void>((done) => this.file?.write(this.bytes, [chunk], done));
    this.bytes += chunk.length;
  }

  /**
   * Syncs and verifies the complete file, then gives it its final name.
   * @param reader receives the chunks, and throws if they do not form one valid snapshot.
   * @param beforePublish runs while a restart would still ignore the file.
   */
  *finish(
    reader: { add(chunk: Uint8Array): void; checkComplete(): void },
    beforePublish?: Task<void>,
  ): Task<void> {
    yield* wait<void>((done) => this.file?.sync(done));
    this.close();
    yield* this.readBack((chunk) => reader.add(chunk));
    reader.checkComplete();
    if (beforePublish !== undefined) yield* beforePublish;
    yield* this.staging.publish(this.offer);
  }

  /** A failed read here does not imply that the log is bad. The snapshot is simply fetched again. */
  private *readBack(take: (chunk: Uint8Array) => void): Task<void> {
    try {
      yield* this.staging.read(this.offer, take);
    } catch (cause) {
      if (!(cause instanceof DiskFault)) throw cause;
      throw new LogError("damaged", `the snapshot that was fetched cannot be read: ${cause.message}`, {
        cause,
      });
    }
  }

  /** Closes the file, whether complete or abandoned. */
  close(): void {
    this.file?.close(() => undefined);
    this.file = undefined;
  }
}
