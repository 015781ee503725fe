import { LogError } from "../../../core/base/errors.ts";
import { kibibyte } from "../../../core/base/units.ts";
import type { Sized } from "./append-all.ts";

const pieceBytesMin = 16 * kibibyte;
/** A piece should take about this long, or twice the time of the fastest one. */
const targetMsMin = 400;

/**
 * Stores the batches of one `appendAll` in pieces, one at a time. Their size follows the speed of the servers, because a
 * piece that takes longer than its timeout has an unknown outcome.
 */
export class PacedPieces<Body extends Sized, Position> {
  private readonly store: (piece: readonly Body[]) => Promise<readonly Position[]>;
  private pieceBytes = pieceBytesMin;
  /** A log with an application has a lower limit than the batches. */
  private entriesMax = Number.POSITIVE_INFINITY;
  private fastestMs = Number.POSITIVE_INFINITY;

  constructor(store: PacedPieces<Body, Position>["store"]) {
    this.store = store;
  }

  async *append(batch: readonly Body[]): AsyncGenerator<readonly Position[]> {
    for (let at = 0; at < batch.length;) {
      const { piece, bytes } = this.pieceAt(batch, at);
      const startedAt = performance.now();
      let positions: readonly Position[];
      try {
        positions = await this.store(piece);
      } catch (error) {
        const tooMany = error instanceof LogError && error.code === "batch-too-large";
        if (!tooMany || piece.length === 1) throw error;
        this.entriesMax = piece.length >> 1;
        continue;
      }
      this.adapt(bytes, performance.now() - startedAt);
      yield positions;
      at += piece.length;
    }
  }

  private pieceAt(batch: readonly Body[], from: number): { piece: readonly Body[]; bytes: number } {
    const limit = Math.min(batch.length, from + this.entriesMax);
    let [end, bytes] = [from, 0];
    while (end < limit && bytes < this.pieceBytes) bytes += (batch[end++] as Body).length;
    return { piece: batch.slice(from, end), bytes };
  }

  private adapt(bytes: number, tookMs: number): void {
    this.fastestMs = Math.min(this.fastestMs, tookMs);
    const targetMs = Math.max(targetMsMin, 2 * this.fastestMs);
    const fitting = bytes * Math.min(2, targetMs / tookMs);
    // A short piece that was fast does not show that a full one would be slow.
    this.pieceBytes = Math.max(tookMs > targetMs ? pieceBytesMin : this.pieceBytes, fitting);
  }
}
