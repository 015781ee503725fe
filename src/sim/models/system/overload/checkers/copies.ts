import { kibibyte } from "../../../../../core/base/units.ts";
import type { SimConnection } from "../../../../world/connection.ts";
import { type Mark, marksIn } from "../marks.ts";

/** Less is never reported: it is one window, which a sender may have to repeat. */
const toleratedBytes = 512 * kibibyte;

interface Received {
  readonly distinct: Set<number>;
  distinctBytes: number;
  bytes: number;
}

/** Counts how often each write is sent to each process, in each protocol. */
export class Copies {
  private readonly bytesOf: (mark: Mark) => number;
  private readonly receivers = new Map<string, Received>();

  constructor(bytesOf: (mark: Mark) => number) {
    this.bytesOf = bytesOf;
  }

  onSent({ link, service }: Pick<SimConnection, "link" | "service">, frame: Uint8Array): void {
    for (const mark of marksIn(frame)) {
      const name = `${link.to.id} over ${service}`;
      const received = this.receivers.getOrInsertComputed(name, () => ({
        distinct: new Set(),
        distinctBytes: 0,
        bytes: 0,
      }));
      const key = mark.sequence * 1_000 + mark.client;
      const bytes = this.bytesOf(mark);
      received.bytes += bytes;
      if (!received.distinct.has(key)) received.distinctBytes += bytes;
      received.distinct.add(key);
    }
  }

  /** The receiver that was sent the most copies of its writes, on average. */
  get worst(): { readonly receiver: string; readonly copies: number } {
    let worst = { receiver: "", copies: 1 };
    for (const [receiver, { bytes, distinctBytes }] of this.receivers)
      if (bytes - distinctBytes > toleratedBytes && bytes / distinctBytes > worst.copies)
        worst = { receiver, copies: bytes / distinctBytes };
    return worst;
  }
}
