/** A memory budget for partial frames, shared by several connections. */
export interface ReadBudget {
  /** @returns whether the budget had that many bytes. */
  take(bytes: number): boolean;
  release(bytes: number): void;
}

/** A frame's buffer is at most this many times the bytes received, unless it is no larger than a block. */
const growth = 4;
/** Smaller pieces are copied into blocks of this size, because a retained chunk costs more than its bytes. */
const blockBytes = 4_096;
const noBytes: Uint8Array = new Uint8Array(0);

/**
 * A frame that spans several chunks of input. Its buffer is allocated once, when a quarter of it has arrived, so a
 * length that is merely claimed allocates nothing. Until then the chunks themselves are retained.
 */
export class PartialFrame {
  private readonly frameBytes: number;
  private readonly budget: ReadBudget | undefined;
  /** The bytes received. They are in `buffer` once it exists, and before that in `pieces` followed by `block`. */
  private filled = 0;
  private buffer: Uint8Array | undefined;
  private pieces: Uint8Array[] = [];
  /** The unused end of the latest block. Its first `blockFilled` bytes are not yet in `pieces`. */
  private block = noBytes;
  private blockFilled = 0;
  /** Taken from the budget: the size of `buffer`, or of all chunks and blocks that are retained. */
  private charged = 0;

  constructor(frameBytes: number, budget: ReadBudget | undefined) {
    this.frameBytes = frameBytes;
    this.budget = budget;
  }

  /** The frame, once all of it has arrived. It fills its buffer. */
  get complete(): Uint8Array | undefined {
    return this.filled === this.frameBytes ? this.buffer : undefined;
  }

  /**
   * Adds the frame's bytes that start at an offset in a chunk.
   * @param chunk must not change afterwards.
   * @returns the offset after them; -1 if the budget is exhausted.
   */
  add(chunk: Uint8Array, at: number): number {
    const piece = chunk.subarray(at, at + this.frameBytes - this.filled);
    const filled = this.filled + piece.length;
    if (this.buffer === undefined && this.frameBytes <= Math.max(blockBytes, growth * filled)) {
      if (!this.charge(this.frameBytes)) return -1;
      this.buffer = this.join();
    }
    if (this.buffer !== undefined) this.buffer.set(piece, this.filled);
    else if (!this.retain(piece, chunk.length)) return -1;
    this.filled = filled;
    return at + piece.length;
  }

  /** Returns the frame's memory to the budget, when it is complete or abandoned. */
  release(): void {
    this.charge(0);
  }

  private retain(piece: Uint8Array, chunkBytes: number): boolean {
    // The first piece may be a small part of a chunk that held other frames.
    if (piece.length >= blockBytes && chunkBytes <= growth * piece.length) {
      if (!this.charge(this.charged + chunkBytes)) return false;
      this.endRun();
      this.pieces.push(piece);
      return true;
    }
    const fitting = Math.min(piece.length, this.block.length - this.blockFilled);
    this.block.set(piece.subarray(0, fitting), this.blockFilled);
    this.blockFilled += fitting;
    if (fitting === piece.length) return true;
    const bytes = Math.max(blockBytes, piece.length - fitting);
    if (!this.charge(this.charged + bytes)) return false;
    this.endRun();
    this.block = new Uint8Array(bytes);
    this.block.set(piece.subarray(fitting));
    this.blockFilled = piece.length - fitting;
    return true;
  }

  /** Moves the bytes in the block to `pieces`. */
  private endRun(): void {
    if (this.blockFilled === 0) return;
    this.pieces.push(this.block.subarray(0, this.blockFilled));
    this.block = this.block.subarray(this.blockFilled);
    this.blockFilled = 0;
  }

  private join(): Uint8Array {
    this.endRun();
    const buffer = new Uint8Array(this.frameBytes);
    let at = 0;
    for (const piece of this.pieces) {
      buffer.set(piece, at);
      at += piece.length;
    }
    this.pieces = [];
    this.block = noBytes;
    return buffer;
  }

  /** Sets the total that is taken from the budget. @returns whether the budget allows it. */
  private charge(bytes: number): boolean {
    if (bytes <= this.charged) this.budget?.release(this.charged - bytes);
    else if (this.budget?.take(bytes - this.charged) === false) return false;
    this.charged = bytes;
    return true;
  }
}
