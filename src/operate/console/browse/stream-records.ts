import { compareDlsn, type Dlsn } from "../../../core/stream/dlsn.ts";
import { sequenceOfName } from "../../../core/stream/segment.ts";
import type { StreamClient } from "../../../prod/clients/streams/stream-client.ts";
import type { ReadStreamOptions, StreamRecord } from "../../../prod/clients/streams/stream-options.ts";
import { formatDlsn, parseDlsn } from "../../../prod/index.ts";
import type { TailBatch } from "../../page/api.ts";
import { backwards, type Readable } from "./backwards.ts";
import { timeCell } from "./cells.ts";
import { type Followed, latestRows } from "./live-tail.ts";
import { linkTo, numberIn, type Visit } from "./pages.ts";
import { isForward, type Listed, rowOf } from "./records.ts";
import { type StreamFigures, timeOfTxid } from "./stream-figures.ts";

export const recordHead: readonly string[] = ["Position", "Time or txid", "Size", "Data"];
/** The memory that a decoded record takes besides its data. */
const recordOverheadBytes = 200;

/** Reads one stream in either direction. */
export class StreamRecords implements Followed {
  private readonly visit: Visit;
  private readonly client: StreamClient;
  private readonly figures: StreamFigures;
  private readonly name: string;
  /** A tail's cursor is this, and the position of the last record shown, if any. A stream that is created again has another. */
  private readonly cursorPrefix: string;

  constructor(
    visit: Visit,
    client: StreamClient,
    figures: StreamFigures,
    { name, createdAt }: { readonly name: string; readonly createdAt: number },
  ) {
    this.visit = visit;
    this.client = client;
    this.figures = figures;
    this.name = name;
    this.cursorPrefix = `${createdAt}@`;
  }

  /** A visitor must not fence or close the ledger of a writer that has died. */
  private forward(from: ReadStreamOptions["from"]): AsyncIterable<StreamRecord> {
    return this.client.tail(this.name, { from, follow: false, recover: false, signal: this.visit.signal });
  }

  async first(from: Dlsn | "last"): Promise<StreamRecord | undefined> {
    for await (const record of this.forward(from)) return record;
    return undefined;
  }

  private async *between(from: Dlsn, to: number): AsyncGenerator<StreamRecord> {
    for await (const record of this.forward(from)) {
      if (record.dlsn.segment > from.segment || record.dlsn.entryId >= to) return;
      yield record;
    }
  }

  private async *backward(until?: Dlsn): AsyncGenerator<StreamRecord> {
    const last = (await this.first("last"))?.dlsn;
    if (last === undefined) return;
    const start = until !== undefined && compareDlsn(until, last) < 0 ? until : last;
    for (const znode of await this.figures.segmentNames(this.name)) {
      const sequence = sequenceOfName(znode);
      if (sequence > start.segment) continue;
      const segment = await this.figures.segment(this.name, znode);
      if (segment?.truncation === "truncated") return;
      const stored = sequence === last.segment ? last.entryId : (segment?.completed?.lastEntryId ?? -1);
      const end = 1 + (sequence === start.segment ? Math.min(stored, start.entryId) : stored);
      const first = segment?.minActive ?? { entryId: 0, slot: 0 };
      const entries: Readable<StreamRecord> = {
        between: (from, to) =>
          this.between(
            { segment: sequence, entryId: from, slot: from === first.entryId ? first.slot : 0 },
            to,
          ),
        bytesOf: ({ data }) => data.length + recordOverheadBytes,
      };
      for await (const record of backwards(entries, {
        first: Math.max(0, first.entryId),
        end,
      }))
        if (compareDlsn(record.dlsn, start) <= 0) yield record;
    }
  }

  private listed({ dlsn, txid, data }: StreamRecord): Listed {
    const cursor = formatDlsn(dlsn);
    const describe = () => ({
      cells: [cursor, timeCell(timeOfTxid(txid)) || `${txid}`],
      link: linkTo(this.visit, "record", { name: this.name, position: cursor }),
    });
    return { cursor, data, describe };
  }

  /** The records that the visit's parameters select. */
  async *selected(): AsyncGenerator<Listed> {
    const { from, until } = this.visit.query;
    const time = numberIn(this.visit, "time");
    const start = from ? parseDlsn(from) : time === undefined ? "start" : { txid: BigInt(time) };
    const records = isForward(this.visit)
      ? this.forward(start)
      : this.backward(until ? parseDlsn(until) : undefined);
    for await (const record of records) yield this.listed(record);
  }

  private positionOf(cursor = ""): Dlsn | undefined {
    const position = cursor.startsWith(this.cursorPrefix) ? cursor.slice(this.cursorPrefix.length) : "";
    return position === "" ? undefined : parseDlsn(position);
  }

  async latest(after: string | undefined, rowsMax: number): Promise<TailBatch> {
    const shown = this.positionOf(after);
    let last: Dlsn | undefined;
    // A truncation may have deleted the last record shown, and later ones.
    let isJoined = shown === undefined;
    async function* unseen(stream: StreamRecords): AsyncGenerator<Listed> {
      for await (const record of stream.backward()) {
        if (shown !== undefined && compareDlsn(record.dlsn, shown) <= 0) {
          isJoined = true;
          return;
        }
        last ??= record.dlsn;
        yield stream.listed(record);
      }
    }
    const { rows, hasMore } = await latestRows(unseen(this), rowsMax);
    const isAfterGap = hasMore || (!isJoined && rows.length > 0);
    last ??= shown;
    return { rows, isAfterGap, cursor: this.cursorPrefix + (last === undefined ? "" : formatDlsn(last)) };
  }

  async *follow(after: string): AsyncGenerator<TailBatch> {
    const options = { after: this.positionOf(after), signal: this.visit.signal };
    for await (const record of this.client.tail(this.name, options)) {
      const listed = this.listed(record);
      yield { rows: [rowOf(listed)], isAfterGap: false, cursor: this.cursorPrefix + listed.cursor };
    }
  }
}
