import { type LedgerMetadata, lastFragment } from "../../../core/ledger/metadata/ledger-metadata.ts";
import { digestOf } from "../../../core/ledger/protocol/digest.ts";
import { decodeEntry } from "../../../core/ledger/protocol/entry.ts";
import { findForRepair } from "../../../core/ledger/repair/unreadable.ts";
import { decodeRecords } from "../../../core/stream/record.ts";
import { isSegmentName, type Segment, sequenceOfName } from "../../../core/stream/segment.ts";
import { StreamStore } from "../../../core/stream/stream-store.ts";
import { sumOf } from "../../../prod/servers/broker/admin-responses.ts";
import type { MetadataSession } from "../../inspect/collect/metadata-session.ts";
import { openStore } from "../../inspect/collect/placements.ts";
import type { Namespace } from "../../inspect/snapshot.ts";
import type { Cell } from "../../page/api.ts";
import { amountCell, count, rateCell, sizeCell, timeCell } from "./cells.ts";
import { LedgerBookies } from "./ledger-bookies.ts";
import type { Visit } from "./pages.ts";

/** What is unknown is absent. */
interface Figures {
  readonly records?: number | undefined;
  readonly bytes?: number | undefined;
  readonly perSecond?: number | undefined;
  readonly lastAt?: number | undefined;
}

/** The totals of a stream with more segments are extrapolated. */
const segmentsMax = 48;
const rateWindowMs = 60_000;
/** The rate is measured from the first of these entries, counted from the end, that is within the window. */
const rateDistances = [1_024, 64, 4];

export const figureNames: readonly string[] = ["Records", "Size", "Rate", "Last record"];

/** By default, a transaction id is the time of the append. Those from 2001 to 2096 are taken to be times. */
export const timeOfTxid = (txid: bigint): number | undefined =>
  txid >= 1e12 && txid < 4e12 ? Number(txid) : undefined;

/** Reads the segments of a namespace's streams, and measures them. */
export class StreamFigures {
  private readonly visit: Visit;
  private readonly session: MetadataSession;
  private readonly namespace: Namespace;
  private readonly store: StreamStore;
  private ledgers: ReturnType<typeof openStore> | undefined;

  constructor(visit: Visit, session: MetadataSession, namespace: Namespace) {
    this.visit = visit;
    this.session = session;
    this.namespace = namespace;
    this.store = new StreamStore(session.port, namespace.path);
  }

  /** The znodes of a stream's segments, newest first. */
  async segmentNames(stream: string): Promise<readonly string[]> {
    const names = (await this.session.children(`${this.store.pathOf(stream)}/ledgers`)) ?? [];
    return names.filter(isSegmentName).sort((a, b) => sequenceOfName(b) - sequenceOfName(a));
  }

  segment(stream: string, znode: string): Promise<Segment | undefined> {
    return this.session.run(this.store.segment(stream, znode));
  }

  /** One cell for each of `figureNames`. */
  async cells(stream: string): Promise<readonly Cell[]> {
    const names = await this.segmentNames(stream);
    const segments = await Promise.all(names.slice(0, segmentsMax).map((name) => this.segment(stream, name)));
    const all = await Promise.all(
      segments.flatMap((segment) =>
        segment && segment.truncation !== "truncated" ? [this.measure(segment)] : [],
      ),
    );
    const isTruncated = segments.some((segment) => segment && segment.truncation !== "active");
    const scale = isTruncated ? 1 : Math.max(1, names.length / segmentsMax);
    const total = (name: "records" | "bytes"): number =>
      Math.round(scale * sumOf(all.map((figures) => figures[name] ?? 0)));
    const isEstimate = isTruncated || scale > 1 || all.some(({ bytes }) => bytes === undefined);
    const { perSecond, lastAt }: Figures = all[0] ?? { perSecond: 0 };
    const isUnknown = all.length > 0 && all.every(({ bytes }) => bytes === undefined);
    return [
      isUnknown && total("records") === 0 ? "" : amountCell(count(total("records")), isEstimate),
      isUnknown ? "" : sizeCell(total("bytes"), isEstimate),
      perSecond === undefined ? "" : rateCell(perSecond),
      timeCell(lastAt),
    ];
  }

  async measure({ ledgerId, completed }: Segment): Promise<Figures> {
    const { visit, session, namespace } = this;
    const known = completed && {
      records: completed.records,
      perSecond: 0,
      lastAt: timeOfTxid(completed.lastTxid),
    };
    const cluster = visit.snapshot.bookieClusters.find(
      ({ root, metadata }) => root === namespace.root && metadata === namespace.metadata,
    );
    if (cluster === undefined) return { ...known };
    this.ledgers ??= openStore(session, cluster.root);
    const metadata = (await session.run(findForRepair(await this.ledgers, ledgerId)))?.metadata;
    if (known !== undefined || metadata === undefined) return { ...known, bytes: metadata?.length };
    return await measureOpen(new LedgerBookies(visit, cluster, ledgerId), metadata);
  }
}

/** Every entry holds the size of its ledger so far, and every record its number in the segment. */
async function measureOpen(bookies: LedgerBookies, metadata: LedgerMetadata): Promise<Figures> {
  const digest = digestOf(metadata.digestType ?? "CRC32", metadata.password ?? new Uint8Array(0));
  const sample = async (entryId?: number) => {
    const entry = await bookies.entry(metadata, entryId);
    const record = entry && decodeRecords(decodeEntry(digest, entry.encoded, entry).payload).at(-1);
    return (
      entry &&
      record && {
        entryId: entry.entryId,
        bytes: entry.length,
        records: record.position,
        lastAt: timeOfTxid(record.txid),
      }
    );
  };
  const now = Date.now();
  const last = await sample();
  if (last?.lastAt === undefined) return { ...last };
  if (now - last.lastAt > rateWindowMs) return { ...last, perSecond: 0 };
  for (const distance of rateDistances) {
    const entryId = Math.max(lastFragment(metadata).firstEntryId, last.entryId - distance);
    const { records = 0, lastAt = 0 } = (await sample(entryId)) ?? {};
    if (now - lastAt <= rateWindowMs && records < last.records)
      return { ...last, perSecond: (last.records - records) / Math.max(1, (now - lastAt) / 1_000) };
  }
  return { ...last, perSecond: 1_000 / rateWindowMs };
}
