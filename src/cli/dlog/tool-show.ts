import type { Task } from "../../core/base/task.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import { type Dlsn, dlsnText, firstDlsn } from "../../core/stream/dlsn.ts";
import type { Segment } from "../../core/stream/segment.ts";
import { openLedger, type StreamPorts } from "../../core/stream/stream-ports.ts";
import type { ReadRecord } from "../../core/stream/stream-reader.ts";
import { activeSegments, countRecords, lastRecordOf, scanStream } from "../../core/stream/stream-scan.ts";
import { endOfStreamTxid } from "../../core/stream/takeover.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { write } from "../log/log-output.ts";
import { ignoredForce, json, numberOf, stream, type ToolCommand, uri, withStream } from "./tool-command.ts";

const afterLast: Dlsn = { segment: Number.MAX_SAFE_INTEGER, entryId: 0, slot: 0 };
/** As DistributedLog numbers them. */
const status = { active: 0, partially: 1, truncated: 2 } as const;

interface Overview {
  readonly first: ReadRecord | undefined;
  readonly last: ReadRecord | undefined;
  readonly isEnded: boolean;
  /** The number of records that have not been truncated. */
  readonly records: number;
  readonly segments: readonly Segment[];
}

function* readOverview(ports: StreamPorts, name: string): Task<Overview> {
  const { all, txid } = yield* ports.store.read(name);
  let first: ReadRecord | undefined;
  // biome-ignore lint/correctness/useYield: a scan waits for each step, and this one is over at once
  yield* scanStream(ports, name, all, { dlsn: firstDlsn }, function* ([record]) {
    first = record;
    return false;
  });
  const last = yield* lastRecordOf(ports, all);
  const records = yield* countRecords(ports, all, firstDlsn, afterLast);
  return { first, last, isEnded: txid.last === endOfStreamTxid, records, segments: all };
}

/** How many fragments of the segments' ledgers each bookie has. */
function* placement(ports: StreamPorts, segments: readonly Segment[]): Task<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const { segment } of activeSegments(segments)) {
    try {
      const reader = yield* openLedger(ports, segment.ledgerId, false);
      for (const { bookies } of reader.metadata.fragments)
        for (const bookie of bookies) counts.set(bookie, (counts.get(bookie) ?? 0) + 1);
      reader.close();
    } catch (fault) {
      if (!(fault instanceof LedgerFault) || fault.code !== "no-such-ledger") throw fault;
      printError(`log segment ${segment.sequence}: ${fault.message}`);
    }
  }
  return new Map([...counts].sort(([a], [b]) => (a < b ? -1 : 1)));
}

function segmentText({ ledgerId, sequence, firstTxid, completed, ...more }: Segment): string {
  const fields = {
    LogSegmentId: ledgerId,
    firstTxId: firstTxid,
    lastTxId: completed?.lastTxid ?? "",
    completionTime: completed?.at ?? "",
    recordCount: completed?.records ?? "",
    regionId: more.region,
    status: status[more.truncation],
    logSegmentSequenceNumber: sequence,
    lastEntryId: completed?.lastEntryId ?? "",
    lastSlotId: completed?.lastSlot ?? "",
    inprogress: completed === undefined,
    minActiveDLSN: dlsnText({ segment: sequence, ...more.minActive }),
    startSequenceId: more.startRecords,
  };
  const shown = Object.entries(fields).filter(([, value]) => value !== "");
  return `${sequence}\t: [${shown.map(([key, value]) => `${key}:${value}`).join(", ")}]\n`;
}

function segmentJson({ ledgerId, sequence, firstTxid, completed, ...more }: Segment): object {
  const { lastTxid, at, lastEntryId, lastSlot, records } = completed ?? {};
  const { truncation, minActive, startRecords } = more;
  return {
    segment: sequence,
    ledgerId: String(ledgerId),
    isCompleted: completed !== undefined,
    truncation,
    firstTxid: String(firstTxid),
    ...(completed === undefined
      ? {}
      : { lastTxid: String(lastTxid), completedAt: at, lastEntryId, lastSlot, records }),
    ...(truncation === "partially" ? { minActive } : {}),
    ...(startRecords < 0 ? {} : { startRecords }),
  };
}

function overviewText({ first, last, isEnded, records }: Overview): string {
  if (first === undefined || last === undefined)
    return `Stream : (endOfStreamMarked=${isEnded}, recordCount=0)\n`;
  const positions = `firstDlsn=${dlsnText(first.dlsn)}, lastDlsn=${dlsnText(last.dlsn)}`;
  return `Stream : (firstTxId=${first.txid}, lastTxid=${last.txid}, ${positions}, endOfStreamMarked=${isEnded}, recordCount=${records})\n`;
}

function overviewJson(name: string, { first, last, isEnded, records }: Overview): object {
  const positionOf = (record: ReadRecord | undefined): object | null =>
    record === undefined ? null : { dlsn: record.dlsn, txid: String(record.txid) };
  return { stream: name, first: positionOf(first), last: positionOf(last), isEnded, records };
}

async function show(args: DashArguments): Promise<boolean> {
  const { options } = args;
  const [from = 0, to = Number.MAX_SAFE_INTEGER] = [numberOf(args, "fl"), numberOf(args, "ll")];
  return await withStream(args, async (ports, name, run) => {
    const overview = await run(readOverview(ports, name));
    const segments = overview.segments.filter(({ sequence }) => sequence >= from && sequence <= to);
    const bookies = options.has("lp") ? await run(placement(ports, segments)) : undefined;
    if (options.has("json")) {
      const listed = options.has("ns") ? {} : { segments: segments.map(segmentJson) };
      const placed = bookies === undefined ? {} : { placement: Object.fromEntries(bookies) };
      await write(`${JSON.stringify({ ...overviewJson(name, overview), ...placed, ...listed })}\n`);
      return true;
    }
    await write(overviewText(overview));
    if (bookies !== undefined) {
      const all = [...bookies.values()].reduce((sum, count) => sum + count, 0);
      await write("Ledger Placement :\n");
      for (const [bookie, count] of bookies)
        await write(`${bookie.padStart(35)}\t${((100 * count) / all).toFixed(2).padStart(6)}%\t\t${count}\n`);
    }
    if (options.has("ns")) return true;
    await write("Ledgers :\n");
    for (const segment of segments) await write(segmentText(segment));
    return true;
  });
}

export const showCommand: ToolCommand = {
  about: "show a stream and its log segments",
  options: [
    uri,
    stream,
    { short: "ns", long: "no-log-segments", about: "omit the log segments" },
    { short: "fl", long: "first-ledger", value: "number", about: "the first log segment to show" },
    { short: "ll", long: "last-ledger", value: "number", about: "the last log segment to show" },
    { short: "lp", long: "placement-stats", about: "show how the segments are spread over the bookies" },
    { ...json, about: "one JSON object" },
    ignoredForce,
  ],
  run: show,
};
