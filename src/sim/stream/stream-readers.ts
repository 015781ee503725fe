import { runTask } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond } from "../../core/base/units.ts";
import type { Dlsn } from "../../core/stream/dlsn.ts";
import { compareDlsn, firstDlsn } from "../../core/stream/dlsn.ts";
import type { StreamFault } from "../../core/stream/fault.ts";
import type { ReadFrom, ReadRecord } from "../../core/stream/stream-reader.ts";
import { StreamReader } from "../../core/stream/stream-reader.ts";
import type { StreamProcess } from "./proxies.ts";
import type { StreamOracle } from "./stream-oracle.ts";
import { positionText } from "./stream-oracle.ts";

const retryAfter: Micros = 200 * millisecond;

/** Tails one stream. After a fault, it restarts after the last record that it read. */
export class StreamFollower {
  private readonly ports: StreamProcess;
  private readonly oracle: StreamOracle;
  private readonly from: ReadFrom;
  private last: Dlsn | undefined;
  private fault: StreamFault | undefined;

  constructor(ports: StreamProcess, oracle: StreamOracle, from: ReadFrom) {
    this.ports = ports;
    this.oracle = oracle;
    this.from = from;
    this.begin();
  }

  /** Describes what it has not read yet. */
  get waitingFor(): string | undefined {
    const { highestAcked, stream } = this.oracle;
    // A reader that starts at the end, perhaps again after a fault, has no known position until it receives a
    // record.
    if (this.from === "end" && this.last === undefined) return undefined;
    if (highestAcked === undefined || (this.last !== undefined && compareDlsn(this.last, highestAcked) >= 0))
      return undefined;
    const has = this.last === undefined ? "nothing" : positionText(this.last);
    return `${positionText(highestAcked)} of stream ${stream}; it has ${has}${this.fault === undefined ? "" : `: ${this.fault.message}`}`;
  }

  private begin(): void {
    const { last } = this;
    const from = last === undefined ? this.from : { dlsn: { ...last, slot: last.slot + 1 } };
    this.read(new StreamReader(this.ports, this.oracle.stream, from));
  }

  private read(reader: StreamReader): void {
    const { clock } = this.ports;
    runTask(reader.next(), (error, records = []) => {
      if (error === undefined) {
        for (const record of records) this.take(record);
        return clock.soon(() => this.read(reader));
      }
      const { code } = error as StreamFault;
      if (code !== "unavailable" && code !== "stream-taken") throw error;
      this.fault = error as StreamFault;
      reader.close();
      clock.at(clock.monotonic() + retryAfter, () => this.begin());
    });
  }

  private take({ dlsn, txid, payload }: ReadRecord): void {
    const { from, last } = this;
    const isFirst = last === undefined;
    // If it started mid-stream, the predecessor of its first record is unknown.
    const isFromStart = typeof from === "object" && "dlsn" in from && from.dlsn === firstDlsn;
    this.last = dlsn;
    if (!isFirst || isFromStart)
      this.oracle.read({ text: new TextDecoder().decode(payload), txid, dlsn }, last);
  }
}
