import type { LogEntry } from "#prod/client/client-options";
import type { LogClient } from "#prod/client/log-client";
import { pause } from "./ack-load.ts";

/** Appends are issued in bursts at this interval. */
const tickMs = 4;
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

/** Append delays since the last sample. */
export interface Stalls {
  /** The longest time without an acknowledgement while appends were in flight. */
  readonly gapMs: number;
  /** The longest time that one append took. */
  readonly appendMs: number;
}

/** Appends numbered entries at a steady pace, and remembers at which index each was acknowledged. */
export class NumberedLoad {
  readonly writer: number;
  /** Log index by entry number, or -1 if the entry has not been acknowledged. */
  readonly indexes: number[] = [];
  /** Failed appends, by error code. */
  readonly faults: Map<string, number> = new Map<string, number>();
  acknowledged: number = 0;
  private readonly options: Options;
  private readonly ended: Promise<void>;
  private running = true;
  private inFlight = 0;
  private quietSince = 0;
  private gapMs = 0;
  private appendMs = 0;

  constructor(options: Options) {
    this.options = options;
    this.writer = options.writer;
    this.ended = this.run();
  }

  private async run(): Promise<void> {
    const { perSecond, inFlightMax } = this.options;
    let at = performance.now();
    let due = 0;
    while (this.running) {
      const since = at;
      at = performance.now();
      // After a stall, catch up by at most one second. A larger burst would change the load.
      due = Math.min(due + ((at - since) * perSecond) / 1_000, perSecond);
      for (; due >= 1 && this.inFlight < inFlightMax; due--) void this.append();
      await pause(tickMs);
    }
    while (this.inFlight > 0) await pause(tickMs);
  }

  private async append(): Promise<void> {
    const { client, entryBytes } = this.options;
    const number = this.indexes.push(unknown) - 1;
    const since = performance.now();
    if (this.inFlight === 0) this.quietSince = since;
    this.inFlight += 1;
    try {
      const { index } = await client.append(numbered(this.writer, number, entryBytes));
      this.indexes[number] = index;
      this.acknowledged += 1;
      const now = performance.now();
      this.gapMs = Math.max(this.gapMs, now - this.quietSince);
      this.appendMs = Math.max(this.appendMs, now - since);
      this.quietSince = now;
    } catch (error) {
      const code = (error as { code?: string }).code ?? (error as Error).name;
      this.faults.set(code, (this.faults.get(code) ?? 0) + 1);
    } finally {
      this.inFlight -= 1;
    }
  }

  stalls(): Stalls {
    const waits = this.inFlight > 0 ? performance.now() - this.quietSince : 0;
    const stalls = {
      gapMs: Math.round(Math.max(this.gapMs, waits)),
      appendMs: Math.round(this.appendMs),
    };
    this.gapMs = 0;
    this.appendMs = 0;
    return stalls;
  }

  /** Stops appending, and waits for the appends in flight. */
  async stop(): Promise<void> {
    this.running = false;
    await this.ended;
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
