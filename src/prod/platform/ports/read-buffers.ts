import { kibibyte } from "../../../core/base/units.ts";
import { sharedZeros, sharedZerosBytesMax } from "../../../core/io/shared-zeros.ts";

/** Smaller reads are not compared with zeros. */
const comparedBytesMin = 64 * kibibyte;

/**
 * Allocates the buffers for file reads.
 *
 * Recovery reads a whole preallocated segment, which is mostly zeros. With a new buffer for each read, about
 * 30 MiB are filled before the first garbage collection, and the allocator does not return them to the system.
 * Readers must not modify what they read, so reads of zeros share one result, and their buffer is used again.
 */
export class ReadBuffers {
  private spare: Uint8Array | undefined;

  /** @returns a buffer with arbitrary content, for a read to overwrite. */
  take(length: number): Uint8Array {
    const { spare } = this;
    if (spare?.length !== length) return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
    this.spare = undefined;
    return spare;
  }

  /**
   * @param buffer from `take`. The caller must not use it afterwards.
   * @returns the content of its first `filled` bytes, which the reader may retain.
   */
  finish(buffer: Uint8Array, filled: number): Uint8Array {
    if (filled < buffer.length) return buffer.slice(0, filled);
    if (filled < comparedBytesMin || filled > sharedZerosBytesMax) return buffer;
    const zeros = sharedZeros(filled);
    // The comparison stops at the first difference, so it costs a read of data almost nothing.
    if (Buffer.compare(buffer, zeros) !== 0) return buffer;
    this.spare = buffer;
    return zeros;
  }
}
