import { compareDlsn, type Dlsn } from "../../../core/stream/dlsn.ts";
import { sequenceOfName } from "../../../core/stream/segment.ts";
import type { StreamClient } from "../../../prod/clients/streams/stream-client.ts";
import type { ReadStreamOptions, StreamRecord } from "../../../prod/clients/streams/stream-options.ts";
import { formatDlsn, parseDlsn } from "../../../prod/index.ts";
import type { Cell } from "../../page/api.ts";
import { backwards, type Readable } from "./backwards.ts";
import { timeCell } from "./cells.ts";
import { type Followed, recentRows } from "./live-tail.ts";
import { linkTo, numberIn, type Visit } from "./pages.ts";
import { isForward, type Listed, rowOf } from "./records.ts";
import { type StreamFigures, timeOfTxid } from "./stream-figures.ts";

export const recordHead: readonly string[] = ["Position", "Time or txid", "Size", "Data"];
/** The memory that a decoded record takes besides its data. */
const recordOverheadBytes = 200;

/** Reads one stream in either direction. */
export class StreamRecords {
  private readonly visit: Visit;
  private readonly client: StreamClient;
  private readonly figures: StreamFigures;
  private readonly name: string;

  constructor(visit: Visit, client: StreamClient, figures: StreamFigures, name: string) {
    this.visit = visit;
    this.client = client;
    this.figures = figures;
    this.name = name;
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

  async end(): Promise<Followed> {
    const recent: (readonly Cell[])[] = [];
    let last: Dlsn | undefined;
    for await (const record of this.backward()) {
      last ??= record.dlsn;
      if (recent.unshift(rowOf(this.listed(record))) === recentRows) break;
    }
    return { recent, later: this.follow(last) };
  }

  private async *follow(after: Dlsn | undefined): AsyncGenerator<readonly Cell[]> {
    for await (const record of this.client.tail(this.name, { after, signal: this.visit.signal }))
      yield rowOf(this.listed(record));
  }
}
