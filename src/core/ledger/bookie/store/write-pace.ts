import { kibibyte, type Micros, mebibyte, millisecond } from "../../../base/units.ts";
import type { Clock } from "../../../io/clock.ts";

const chunkBytesMin = 16 * kibibyte;
export const chunkBytesMax: number = mebibyte;
const writeTimeTarget: Micros = 50 * millisecond;
/** An entry log is written this many times as fast as the journal grows, so that it is complete before the next is due. */
const leadFactor = 1.5;

/**
 * Chooses the sizes of the chunks of one entry log. If the journal shares the disk, each of its writes may wait for a
 * chunk, so a chunk is small enough to be written in a short time.
 */
export class WritePace {
  private readonly clock: Pick<Clock, "monotonic">;
  private readonly journalPosition: () => number;
  private readonly journalStart: number;
  /** The size that the disk writes in about the target time. */
  private timelyBytes = chunkBytesMin;
  /** It approximates the latency of a sync, which a smaller chunk does not reduce. */
  private writeTimeMin: Micros = Number.POSITIVE_INFINITY;
  writtenBytes = 0;
  /** When the last chunk was synced; before the first, when the log was started. */
  writtenAt: Micros;
  /** The size of the next chunk. */
  chunkBytes: number = chunkBytesMin;

  constructor(clock: Pick<Clock, "monotonic">, journalPosition: () => number) {
    this.clock = clock;
    this.journalPosition = journalPosition;
    this.journalStart = journalPosition();
    this.writtenAt = clock.monotonic();
  }

  /** Call before a chunk is written. @returns the function to call once it is synced. */
  measure(bytes: number): () => void {
    const startedAt = this.clock.monotonic();
    return () => this.wrote(bytes, this.clock.monotonic() - startedAt);
  }

  private wrote(bytes: number, writeTime: Micros): void {
    this.writtenBytes += bytes;
    this.writtenAt = this.clock.monotonic();
    this.writeTimeMin = Math.min(this.writeTimeMin, writeTime);
    const target = Math.max(writeTimeTarget, 1.5 * this.writeTimeMin);
    if (writeTime < target) this.timelyBytes = Math.min(chunkBytesMax, 2 * this.timelyBytes);
    else if (writeTime > 2 * target) this.timelyBytes = Math.max(chunkBytesMin, this.timelyBytes / 2);
    const overdueBytes = leadFactor * (this.journalPosition() - this.journalStart) - this.writtenBytes;
    this.chunkBytes = Math.min(chunkBytesMax, Math.max(this.timelyBytes, overdueBytes));
  }
}
