import { kibibyte, mebibyte } from "../../core/base/units.ts";

/** Only reads of these sizes are compared with zeros. */
const comparedBytesMin = 64 * kibibyte;
const comparedBytesMax = mebibyte;

/**
 * Allocates the buffers for file reads.
 *
 * Recovery reads a whole preallocated segment, which is mostly zeros. With a new buffer for each read, about
 * 30 MiB are filled before the first garbage collection, and the allocator does not return them to the system.
 * Readers must not modify what they read, so reads of zeros share one result, and their buffer is used again.
 */
export class ReadBuffers {
  private zeros: Uint8Array | undefined;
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
    if (filled < comparedBytesMin || filled > comparedBytesMax) return buffer;
    this.zeros ??= new Uint8Array(comparedBytesMax);
    const zeros = this.zeros.subarray(0, filled);
    // The comparison stops at the first difference, so it costs a read of data almost nothing.
    if (Buffer.compare(buffer, zeros) !== 0) return buffer;
    this.spare = buffer;
    return zeros;
  }
}
