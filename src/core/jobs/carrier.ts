import { kibibyte } from "../base/units.ts";
import type { ProgramLog, RetentionOutlook } from "../commitlog/application.ts";
import { CallTexts, encodeCall, encodeCommand } from "./format/command.ts";
import type { Payload, Payloads } from "./state/payloads.ts";

/** The size of one copy, unless a payload is larger. A worker's read of one payload loads its whole entry. */
const copyBytesMax = 64 * kibibyte;
const entriesPerReadMax = 32;

/**
 * Keeps retention from deleting payloads, and a few payloads from pinning a busy log. The leader copies the oldest ones
 * to the end of the log, but only if they fill at most half of what can then be deleted. So the log stays within about
 * twice its live data, and copying costs at most one byte for each byte of garbage.
 */
export class Carrier {
  private readonly log: ProgramLog;
  private readonly payloads: () => Payloads;
  /** The payloads before this index are being copied. At most one read or append is in flight. */
  private before = 0;
  private isBusy = false;
  /** The oldest payload at the previous check. */
  private oldest: Payload | undefined;

  constructor(log: ProgramLog, payloads: () => Payloads) {
    this.log = log;
    this.payloads = payloads;
  }

  /** See `Application.neededFrom`. */
  neededFrom(starts: readonly number[], { bytes }: RetentionOutlook): number {
    const { log } = this;
    const payloads = this.payloads();
    // An operator may have accepted the loss of earlier ones.
    const oldest = payloads.firstFrom(log.firstIndex());
    const lostBytes = payloads.bytesBefore(log.firstIndex());
    // While workers drain a backlog, its oldest payloads are about to be released anyway.
    const share = oldest === this.oldest ? 1 / 2 : 1 / 8;
    this.oldest = oldest;
    const isWorthwhile = (start: number, at: number): boolean =>
      payloads.bytesBefore(start) - lostBytes <= Math.min(share * (bytes[at] as number), log.freeBytes() / 2);
    this.before = starts.findLast(isWorthwhile) ?? 0;
    if (!this.isBusy) log.clock.soon(() => this.copyNext());
    return oldest?.rank ?? Number.POSITIVE_INFINITY;
  }

  /** After a failure, the next check starts again. */
  private copyNext(): void {
    const { log } = this;
    const batch = this.isBusy ? [] : this.nextBatch();
    if (batch.length === 0) return;
    const indexes = [...new Set(batch.map(({ index }) => index))];
    this.isBusy = true;
    log.readMany(indexes, 16 * copyBytesMax, (bodies) => {
      const [texts, places] = [new CallTexts(), [] as [number, number][]];
      for (const { index, offset, length } of batch) {
        const body = bodies[indexes.indexOf(index)];
        if (body === undefined) continue;
        texts.add(body.subarray(offset, offset + length));
        places.push([index, offset]);
      }
      const done = (error: Error | undefined): void => {
        this.isBusy = false;
        if (error === undefined && places.length > 0) log.clock.soon(() => this.copyNext());
      };
      if (places.length === 0) return done(undefined);
      log.append(encodeCommand("other", 0, [encodeCall("carry", "", { places }, texts)]), done);
    });
  }

  private nextBatch(): Payload["slice"][] {
    const payloads = this.payloads();
    const batch: Payload["slice"][] = [];
    let [bytes, entries] = [0, 0];
    let payload = payloads.firstFrom(this.log.firstIndex());
    for (; payload !== undefined && payload.rank < this.before; payload = payloads.after(payload)) {
      bytes += Math.max(payload.length, 256);
      if (payload.rank !== batch.at(-1)?.index) entries += 1;
      if (batch.length > 0 && (bytes > copyBytesMax || entries > entriesPerReadMax)) break;
      batch.push(payload.slice);
    }
    return batch;
  }
}
