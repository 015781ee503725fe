import { LogError } from "../../base/errors.ts";
import { type Micros, mebibyte, millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { rangeAt, union } from "../../storage/entry-range.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { Health } from "../health.ts";
import type { OpenedGroup } from "../open-group.ts";

/** The scrubber's name as a log reader. */
const scrubberReader = "the scrubber";

/** The size of a read and the pause after it: at most 50 MiB per second, about a tenth of a CPU. */
const chunkBytes = mebibyte;
const pause: Micros = 20 * millisecond;
/** The delay before retrying after a disk error. */
const retryDelay: Micros = 500 * millisecond;

/**
 * The scrubber. A start from a checkpoint skips most of the log. This reads the skipped part once, in the
 * background, to find corruption while peers still have good copies.
 */
export class Scrubber {
  private readonly clock: Clock;
  private readonly health: Health;
  private readonly store: LogStore;
  /** The index before the group's first entry. */
  private readonly startIndex: () => number;
  /** The last entry that recovery skipped. */
  private readonly last: number;
  private next: number;
  private timer: Timer | undefined;
  private stopped = false;

  constructor(clock: Clock, health: Health, { recovered, store }: OpenedGroup, startIndex: () => number) {
    this.startIndex = startIndex;
    this.clock = clock;
    this.health = health;
    this.store = store;
    this.last = recovered.readFrom.index;
    this.next = recovered.start.index + 1;
    if (this.next <= this.last) this.schedule(pause);
  }

  private schedule(time: Micros): void {
    this.timer = this.clock.at(this.clock.monotonic() + time, () => this.read());
  }

  private get firstRetained(): number {
    return Math.max(this.store.start.index, this.startIndex()) + 1;
  }

  private read(): void {
    const { health, store } = this;
    // Skip trimmed entries, and known corruption, which `Repair` or `Backfill` handles.
    this.next = Math.max(this.next, this.firstRetained);
    const { all, ignored } = store.writer.corruptRanges;
    const known = union([...all, ...ignored, ...store.backfill.ranges]);
    this.next = (rangeAt(known, this.next)?.after.index ?? this.next - 1) + 1;
    if (this.next > this.last) return;
    const { next } = this;
    store.read(next, { last: this.last, bytesMax: chunkBytes, scrub: true }, (error, value) => {
      if (this.stopped) return;
      if (error !== undefined) {
        // A record that was trimmed during the read needs no repair, and neither does a gap.
        if (next >= this.firstRetained && !rangeAt(store.gaps, next))
          health.readFailed(next, error, scrubberReader);
        return this.schedule(error instanceof LogError ? pause : retryDelay);
      }
      health.readSucceeded(scrubberReader);
      this.next = (value.entries.at(-1)?.index ?? this.last) + 1;
      this.schedule(pause);
    });
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
  }
}
