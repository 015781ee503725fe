import { getU32, putU32 } from "../../../../core/base/bytes.ts";
import { kibibyte } from "../../../../core/base/units.ts";
import { type Application, type Command, noOutcome } from "../../../../core/commitlog/application.ts";

const chunkBytes = 8 * kibibyte;

/** Counts commands. Every chunk of its snapshot repeats the count, so that a transfer takes many requests. */
export class PaddedCounter implements Application {
  private count = 0;
  private readonly chunks: number;
  /** The count after each entry, shared by all replicas. */
  private readonly counts: Map<number, number>;
  private readonly diverged: (message: string) => void;

  constructor(chunks: number, counts: Map<number, number>, diverged: (message: string) => void) {
    this.chunks = chunks;
    this.counts = counts;
    this.diverged = diverged;
  }

  apply({ index }: Command): Uint8Array {
    this.count += 1;
    const expected = this.counts.getOrInsert(index, this.count);
    if (this.count !== expected)
      this.diverged(`entry ${index} is command ${this.count} here, and ${expected} elsewhere`);
    return noOutcome;
  }

  snapshot(): Iterator<Uint8Array> {
    const chunk = new Uint8Array(chunkBytes);
    putU32(chunk, 0, this.count);
    return Array.from({ length: this.chunks }, () => chunk).values();
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const counts = Array.from(chunks, (chunk) => getU32(chunk, 0));
    this.count = counts[0] ?? 0;
    if (counts.length !== this.chunks || counts.some((count) => count !== this.count))
      this.diverged(`a snapshot of ${this.chunks} equal chunks was restored as ${counts.join(", ")}`);
  }
}
