import { ByteReader, ByteWriter, getU32 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import type { LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Call, type Done, type Task, wait } from "../base/task.ts";
import { DiskFault, isFull, removeFile } from "../io/disk.ts";
import { decodeOrCorrupt } from "./decode-or-corrupt.ts";
import { decodeManifest, encodeManifest, type SegmentManifest } from "./format/manifest.ts";
import type { LogFiles } from "./log-files.ts";
import { chunkBytesMax, readState, readStateHeader, type StateHeader, writeState } from "./state-file.ts";

const checkpointName = "checkpoint";
const temporaryName = "checkpoint.new";
const manifestVersion = 1;
/** The size of the first chunk, which holds the manifest's length and checksum. */
const headBytes = 16;

/** A checkpoint whose segment manifest has been read. */
export interface ReadCheckpoint {
  readonly end: LogEnd;
  readonly manifest: SegmentManifest;
  /** Reads the state, in snapshot format. @throws LogError damaged, DiskFault. */
  stream(take: (chunk: Uint8Array) => void): Task<void>;
}

/**
 * A local file that speeds up the next start: the state as of an entry near the log's end, and a manifest of
 * the segments before it. It is only an optimization. If it is missing or invalid in any way, recovery reads
 * the whole log.
 */
export class Checkpoint {
  private readonly files: LogFiles;
  /** A checkpoint may exist on disk. */
  private exists = false;
  /** It is being written or removed. */
  private busy = false;
  /** The log has changed since the checkpoint being written was started. */
  private outdated = false;
  /** The sync of a removal failed. A restart may find the file, even if a later sync succeeds. */
  private syncFailure: unknown;
  private waiting: Done<void>[] = [];

  constructor(files: LogFiles) {
    this.files = files;
  }

  private path(name: string): string {
    return `${this.files.directory}/${name}`;
  }

  /** @returns undefined if there is no valid checkpoint. */
  *read(names: readonly string[]): Task<ReadCheckpoint | undefined> {
    const { disk } = this.files;
    if (names.includes(temporaryName))
      yield* wait<void>((done) => disk.remove(this.path(temporaryName), done));
    if (!names.includes(checkpointName)) return undefined;
    this.exists = true;
    try {
      const known = yield* readStateHeader(disk, this.path(checkpointName));
      if (known === undefined) return undefined;
      const { end } = known.header;
      const [path, state] = [this.path(checkpointName), { end, bytes: known.bytes }];
      const first: Uint8Array[] = [];
      const isEnough = (): boolean => hasManifest(first);
      const from = yield* readState(disk, path, state, (chunk) => first.push(chunk), { isEnough });
      const { manifest, chunks } = this.decode(first[0] ?? new Uint8Array(0), first.slice(1));
      return {
        end,
        manifest,
        *stream(take) {
          for (const chunk of chunks) take(chunk);
          if (from < state.bytes) yield* readState(disk, path, state, take, { from });
        },
      };
    } catch (error) {
      // It is from a later version, corrupt, or owned by another user. The log has all the same information.
      if (error instanceof LogError || error instanceof DiskFault) return undefined;
      throw error;
    }
  }

  private decode(
    head: Uint8Array,
    chunks: readonly Uint8Array[],
  ): { manifest: SegmentManifest; chunks: readonly Uint8Array[] } {
    return decodeOrCorrupt("a checkpoint", () => {
      const r = new ByteReader(head);
      const [version, seed, bytes, checksum] = [r.u32(), r.u32(), r.u32(), r.u32()];
      if (version !== manifestVersion || seed !== this.files.seed)
        throw new LogError("damaged", "a checkpoint of another log, or in another format");
      const manifest = new Uint8Array(Math.min(bytes, chunks.length * chunkBytesMax));
      let [at, count] = [0, 0];
      for (; at < bytes; count++) {
        const chunk = chunks[count];
        if (chunk === undefined || at + chunk.length > bytes)
          throw new LogError("damaged", "the checkpoint's segment manifest is incomplete");
        manifest.set(chunk, at);
        at += chunk.length;
      }
      if (crc32c(manifest) !== checksum)
        throw new LogError("damaged", "the checkpoint's segment manifest is corrupt");
      return { manifest: decodeManifest(new ByteReader(manifest)), chunks: chunks.slice(count) };
    });
  }

  /**
   * Replaces the checkpoint. The caller has checked that the state's last entry is synced in the log.
   * @param chunks throws LogError stopping to cancel the write.
   * @param ready is awaited before the checkpoint gets its name.
   * @returns whether it was written: false if the disk is full or the log changed in the meantime.
   */
  *write(
    header: StateHeader,
    manifest: SegmentManifest,
    chunks: Iterator<Uint8Array>,
    ready?: Call<void>,
  ): Task<boolean> {
    const { disk, directory } = this.files;
    if (this.busy) {
      chunks.return?.();
      return false;
    }
    this.busy = true;
    this.outdated = false;
    try {
      const all = this.encode(manifest, chunks);
      yield* writeState({ disk, directory, name: temporaryName }, header, all, (done) =>
        done(undefined, false),
      );
      if (ready !== undefined) yield* wait<void>(ready);
      if (!this.outdated) {
        this.exists = true;
        yield* wait<void>((done) => disk.rename(this.path(temporaryName), this.path(checkpointName), done));
        yield* this.files.syncDirectory();
      }
      if (this.outdated) yield* this.removeFile();
      return !this.outdated;
    } catch (error) {
      const isCancelled = error instanceof LogError && error.code === "stopping";
      if (!isCancelled && !isFull(error as Error)) throw error;
      return false;
    } finally {
      // Close the iterator: until then, the program keeps old versions of its state for this reader.
      chunks.return?.();
      this.release();
    }
  }

  private release(): void {
    this.busy = false;
    for (const done of this.waiting.splice(0)) done(undefined, undefined);
  }

  private *encode(manifest: SegmentManifest, chunks: Iterator<Uint8Array>): Generator<Uint8Array, void> {
    const bytes = encodeManifest(manifest);
    yield new ByteWriter(headBytes)
      .u32(manifestVersion)
      .u32(this.files.seed)
      .u32(bytes.length)
      .u32(crc32c(bytes))
      .finish();
    for (let at = 0; at < bytes.length; at += chunkBytesMax) yield bytes.subarray(at, at + chunkBytesMax);
    for (let next = chunks.next(); next.done !== true; next = chunks.next()) yield next.value;
  }

  /**
   * The log no longer matches the manifest, or is corrupt. Removes the checkpoint, so that the next start
   * reads the whole log.
   */
  *remove(): Task<void> {
    this.outdated = true;
    while (this.busy) yield* wait<void>((done) => this.waiting.push(done));
    this.busy = true;
    try {
      yield* this.removeFile();
    } finally {
      this.release();
    }
  }

  private *removeFile(): Task<void> {
    if (this.syncFailure !== undefined) throw this.syncFailure;
    if (!this.exists) return;
    yield* removeFile(this.files.disk, this.path(checkpointName));
    this.exists = false;
    try {
      yield* this.files.syncDirectory();
    } catch (error) {
      this.syncFailure = error;
      throw error;
    }
  }
}

/** Whether the first chunks of a checkpoint include its whole manifest. */
function hasManifest([head, ...rest]: readonly Uint8Array[]): boolean {
  return head !== undefined && rest.reduce((sum, { length }) => sum + length, 0) >= getU32(head, 8);
}
