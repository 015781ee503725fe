import type { LogEntry } from "#prod/clients/common/client-options";
import type { LogClient } from "#prod/clients/log/log-client";
import { Load } from "./load.ts";

/** The writer and the number of an entry. */
export const numberedBytesMin = 8;
const unknown = -1;

interface Options {
  /** A client of any build. */
  readonly client: Pick<LogClient, "append" | "close">;
  /** Distinguishes the entries of different loads. */
  readonly writer: number;
  readonly entryBytes: number;
  readonly perSecond: number;
  readonly inFlightMax: number;
}

/** Appends numbered entries at a steady pace, and remembers at which index each was acknowledged. */
export class NumberedLoad extends Load {
  readonly writer: number;
  /** Log index by entry number, or -1 if the entry has not been acknowledged. */
  readonly indexes: number[] = [];

  constructor({ client, writer, entryBytes, perSecond, inFlightMax }: Options) {
    super();
    this.writer = writer;
    const append = async (): Promise<void> => {
      const number = this.indexes.push(unknown) - 1;
      this.indexes[number] = (await client.append(numbered(writer, number, entryBytes))).index;
    };
    this.start(append, { perSecond, lanes: inFlightMax });
  }
}

function numbered(writer: number, number: number, bytes: number): Uint8Array {
  const data = new Uint8Array(bytes).fill(number);
  const view = new DataView(data.buffer);
  view.setUint32(0, writer);
  view.setUint32(4, number);
  return data;
}

/** Reads a log with the entries of numbered loads from one index to another, and compares it with what was acknowledged. */
export class NumberedVerifier {
  /** The first few mismatches. */
  readonly wrong: string[] = [];
  first: number | undefined;
  last: number = -1;
  count: number = 0;
  /** Log index by writer and entry number. */
  private readonly seen = new Map<number, Map<number, number>>();
  private readonly latest = new Map<number, number>();

  take({ index, data }: Pick<LogEntry, "index" | "data">): void {
    const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
    const [writer, number] = [view.getUint32(0), view.getUint32(4)];
    const latest = this.latest.get(writer) ?? -1;
    if (index <= this.last) this.report(`entry ${index} came after entry ${this.last}`);
    if (number <= latest) this.report(`number ${number} of writer ${writer} came after ${latest}`);
    if (data.length > numberedBytesMin && data[data.length - 1] !== (number & 255))
      this.report(`entry ${index} has other bytes than were appended`);
    this.first ??= index;
    this.last = index;
    this.count += 1;
    this.latest.set(writer, number);
    const seen = this.seen.get(writer) ?? new Map<number, number>();
    this.seen.set(writer, seen.set(number, index));
  }

  /** Every entry acknowledged at index `from` or later must have been read at its acknowledged index. */
  compare({ writer, indexes }: NumberedLoad, from: number): void {
    const seen = this.seen.get(writer);
    for (const [number, index] of indexes.entries()) {
      if (index < from) continue;
      const found = seen?.get(number);
      if (found !== index)
        this.report(
          `number ${number} of writer ${writer}, acknowledged at ${index}, is at ${found ?? "no index"}`,
        );
    }
  }

  private report(what: string): void {
    if (this.wrong.length < 10) this.wrong.push(what);
  }
}
