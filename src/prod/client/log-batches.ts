import { LogError } from "../../core/base/errors.ts";
import { kibibyte } from "../../core/base/units.ts";
import type { AppendResult } from "../../core/client/client.ts";
import { appendedAt } from "./append-all.ts";
import type { Appended } from "./client-options.ts";

const pieceBytesMin = 16 * kibibyte;
/** A piece should take about this long, or twice the time of the fastest one. */
const targetMsMin = 400;

/**
 * Appends the batches of one `appendAll` to a log, in atomic pieces. Their size follows the speed of the log, because a
 * piece that takes longer than its timeout has an unknown outcome.
 */
export class LogBatches {
  private readonly append: (piece: readonly Uint8Array[]) => Promise<AppendResult>;
  private pieceBytes = pieceBytesMin;
  /** A log with an application has a lower limit than the batches. */
  private entriesMax = Number.POSITIVE_INFINITY;
  private fastestMs = Number.POSITIVE_INFINITY;

  constructor(append: LogBatches["append"]) {
    this.append = append;
  }

  async *appendInPieces(batch: readonly Uint8Array[]): AsyncGenerator<readonly Appended[]> {
    for (let at = 0; at < batch.length; ) {
      const { piece, bytes } = this.pieceAt(batch, at);
      const startedAt = performance.now();
      let result: AppendResult;
      try {
        result = await this.append(piece);
      } catch (error) {
        const tooMany = error instanceof LogError && error.code === "batch-too-large";
        if (!tooMany || piece.length === 1) throw error;
        this.entriesMax = piece.length >> 1;
        continue;
      }
      this.adapt(bytes, performance.now() - startedAt);
      yield result.indexes.map((_, entry) => appendedAt(result, entry));
      at += piece.length;
    }
  }

  private pieceAt(
    batch: readonly Uint8Array[],
    from: number,
  ): { piece: readonly Uint8Array[]; bytes: number } {
    const limit = Math.min(batch.length, from + this.entriesMax);
    let [end, bytes] = [from, 0];
    while (end < limit && bytes < this.pieceBytes) bytes += (batch[end++] as Uint8Array).length;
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
