import { concatBytes } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { chunkKinds, openChunk } from "../../commitlog/snapshot-chunk.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { chunkBytesMax, isHeaderOf, stateHeaderBytes, takeChunks } from "../../storage/state-file.ts";

/** Verifies a snapshot file as it is read for a peer, without any additional reads. */
export class SnapshotVerifier {
  private readonly snapshot: SnapshotFile;
  /** The offset of the next part. */
  private offset = 0;
  /** The start of an incomplete header or chunk. */
  private pending: Uint8Array = new Uint8Array(0);
  private hasHeader = false;
  private chunks = 0;
  private ended = false;

  constructor(snapshot: SnapshotFile) {
    this.snapshot = snapshot;
  }

  /**
   * Takes a part of the file. One that does not continue the previous part is skipped.
   * @returns false if the file is corrupt.
   */
  accepts(offset: number, bytes: Uint8Array): boolean {
    if (bytes.length === 0) return false;
    if (offset !== this.offset) return true;
    this.offset += bytes.length;
    this.pending = concatBytes([this.pending, bytes]);
    if (!this.verifyPending()) return false;
    if (this.offset < this.snapshot.bytes) return this.pending.length <= chunkBytesMax + 4;
    // The file may be corrupted later, so the next transfer is verified too.
    const isComplete = this.ended && this.pending.length === 0;
    [this.offset, this.chunks, this.hasHeader] = [0, 0, false];
    return isComplete;
  }

  private verifyPending(): boolean {
    try {
      if (!this.hasHeader) {
        if (this.pending.length < stateHeaderBytes) return true;
        if (!isHeaderOf(this.pending.subarray(0, stateHeaderBytes), this.snapshot.end)) return false;
        this.pending = this.pending.subarray(stateHeaderBytes);
        this.hasHeader = true;
      }
      const chunks: Uint8Array[] = [];
      this.pending = this.pending.subarray(takeChunks(this.pending, chunks));
      for (const chunk of chunks) this.ended = openChunk(chunk, this.chunks++).kind === chunkKinds.end;
      return true;
    } catch (error) {
      if (error instanceof LogError) return false;
      throw error;
    }
  }
}
