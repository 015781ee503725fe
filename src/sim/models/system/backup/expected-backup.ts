import type { ClusterItem, StreamItem } from "../../../../core/backup/cluster.ts";
import { sameBytes } from "../../../../core/base/bytes.ts";
import { forEachConcurrently, type Task, wait } from "../../../../core/base/task.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import type { Dlsn } from "../../../../core/stream/dlsn.ts";
import { StreamFault } from "../../../../core/stream/fault.ts";
import type { StreamPorts } from "../../../../core/stream/stream-ports.ts";
import { type ReadRecord, StreamReader } from "../../../../core/stream/stream-reader.ts";
import { takeOver } from "../../../../core/stream/takeover.ts";
import { decodeText, parseSegmentNode } from "../../stream/stream-formats.ts";
import {
  compare,
  type ModelRecord,
  positionText,
  recordName,
  type StreamModel,
} from "../../stream/stream-model.ts";
import type { StreamRun } from "../../stream/stream-process.ts";
import { plans } from "../../stream/stream-settings.ts";
import { ledgerPassword, type PlainLedger, payloadOf } from "./plain-ledgers.ts";
import type { ProtectedZnode } from "./protected-znodes.ts";

interface ExpectedStream {
  readonly model: StreamModel;
  readonly hiddenBefore: Dlsn;
  readonly records: readonly ModelRecord[];
}

export function failBackup({ world }: StreamRun, checker: string, message: string, ...about: string[]): void {
  world.fail({ checker, kind: "safety", message, explanation: "", about });
}

/** What had been acknowledged when a backup began. */
export class ExpectedBackup {
  acls: readonly ProtectedZnode[];
  private readonly run: StreamRun;
  private streams: readonly ExpectedStream[];
  private ledgers: readonly { readonly ledger: PlainLedger; readonly acknowledged: number }[];
  private isSettled = false;

  constructor(run: StreamRun, ledgers: readonly PlainLedger[], acls: readonly ProtectedZnode[]) {
    this.acls = [...acls];
    this.run = run;
    this.streams = [...run.created].map((model) => ({
      model,
      hiddenBefore: model.hiddenBefore,
      records: model.records.slice(0, model.stored),
    }));
    this.ledgers = ledgers.map((ledger) => ({ ledger, acknowledged: ledger.acknowledged }));
  }

  /** Call when the backup has ended. It need not have what has been deleted by then. */
  settle(): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.acls = this.acls.filter(({ isDeleted }) => !isDeleted());
    this.ledgers = this.ledgers.filter(({ ledger }) => !ledger.isDeleted);
    this.streams = this.streams
      .filter(({ model }) => !model.isDeleted)
      .map((stream) => ({
        ...stream,
        records: stream.records.filter(({ dlsn }) => compare(dlsn, stream.model.hiddenBefore) >= 0),
      }));
  }

  private fail(about: string, what: string): void {
    failBackup(this.run, "backup-is-complete", `${about}: ${what}`, about);
  }

  /** A run restores only one generation, but checks the catalog of each. */
  checkCatalog(items: readonly ClusterItem[]): void {
    const ends = new Map<bigint, number>();
    for (const item of items)
      if (item.type === "ledger")
        ends.set(
          BigInt(item.id),
          Math.min(
            item.files.at(-1)?.lastEntryId ?? -1,
            decodeLedgerMetadata(Uint8Array.from(item.metadata)).lastEntryId,
          ),
        );
    const has = (ledgerId: bigint, entryId: number): boolean => (ends.get(ledgerId) ?? -2) >= entryId;
    for (const {
      ledger: { ledgerId },
      acknowledged,
    } of this.ledgers)
      if (!has(ledgerId, acknowledged))
        this.fail(`ledger ${ledgerId}`, `the backup lacks entry ${acknowledged}`);
    for (const { model, records } of this.streams) {
      const fail = (what: string): void => this.fail(`stream ${model.name}`, `the backup ${what}`);
      const item = items.find((one): one is StreamItem => one.type === "stream" && one.name === model.name);
      if (item === undefined) return fail("lacks it");
      const segments = item.segments.map(parseSegmentNode);
      for (const [at, { sequence, ledgerId, summary, truncation }] of segments.entries()) {
        const [, lastTxid = "0", lastEntryId] = summary?.split("/") ?? [];
        if (sequence - at !== segments[0]?.sequence) fail(`has a gap before segment ${sequence}`);
        if (sequence > item.lastSegment || BigInt(lastTxid) > BigInt(item.lastTxid))
          fail(`has counters that are older than segment ${sequence}`);
        if (summary !== undefined && truncation !== 2 && !has(ledgerId, Number(lastEntryId)))
          fail(`lists segment ${sequence} without its entries`);
      }
      for (const { dlsn } of records) {
        const segment = segments.find(
          ({ sequence, truncation }) => sequence === dlsn.segment && truncation !== 2,
        );
        if (segment === undefined || !has(segment.ledgerId, dlsn.entryId))
          return fail(`lacks the record at ${positionText(dlsn)}`);
      }
    }
  }

  /** Reads everything back as an application would, and continues each stream. */
  *checkRestored(ports: StreamPorts): Task<void> {
    for (const {
      ledger: { ledgerId },
      acknowledged,
    } of this.ledgers) {
      const reader = yield* wait<LedgerReader>((done) =>
        ports.ledgers.open(ledgerId, { password: ledgerPassword, recover: false, isBrief: true }, done),
      );
      if (!reader.isClosed || reader.lastAddConfirmed < acknowledged)
        this.fail(`ledger ${ledgerId}`, `it is not restored up to entry ${acknowledged}`);
      for (let entryId = 0; entryId <= reader.lastAddConfirmed; entryId++) {
        const { payload } = yield* wait<Entry>((done) => reader.read(entryId, done));
        if (!sameBytes(payload, payloadOf(ledgerId, entryId)))
          this.fail(`ledger ${ledgerId}`, `entry ${entryId} is restored with other content`);
      }
    }
    yield* forEachConcurrently(this.streams, plans.length, (stream) => this.checkStream(ports, stream));
  }

  private *checkStream(ports: StreamPorts, { model, hiddenBefore, records }: ExpectedStream): Task<void> {
    const fail = (what: string): void => this.fail(`stream ${model.name}`, `after the restore, ${what}`);
    const reader = new StreamReader(ports, model.name, "start", { follow: false });
    const found: ReadRecord[] = [];
    try {
      for (let some = yield* reader.next(); some !== undefined; some = yield* reader.next())
        found.push(...some);
    } finally {
      reader.close();
    }
    const contents = new Map(
      found.map(({ dlsn, txid, payload }) => [positionText(dlsn), `${txid} ${decodeText(payload)}`]),
    );
    for (const { dlsn, txid, text } of records)
      if (contents.get(positionText(dlsn)) !== `${txid} ${text}`)
        return fail(`${recordName(text)} is not at ${positionText(dlsn)}`);
    if (found.some(({ dlsn }) => compare(dlsn, hiddenBefore) < 0)) fail("truncated records are visible");
    const { segments } = yield* ports.store.read(model.name);
    const saved = model.records[model.stored - 1]?.dlsn;
    const resumes = saved !== undefined && (yield* canResume(ports, model.name, saved));
    const end = yield* takeOver(ports, model.name, yield* ports.store.read(model.name));
    if (
      end.nextSequence < hiddenBefore.segment ||
      found.some(({ dlsn, txid }) => dlsn.segment >= end.nextSequence || txid > end.lastTxid)
    )
      fail(`a writer continues at segment ${end.nextSequence} and transaction id ${end.lastTxid}`);
    if (resumes && saved.segment > segments.last)
      failBackup(
        this.run,
        "restore-skips-nothing",
        `stream ${model.name}: a reader resumes after ${positionText(saved)}, but a writer continues at segment ${end.nextSequence}`,
      );
  }
}

/** Whether a reader accepts a position that it has saved in the source. */
function* canResume(ports: StreamPorts, stream: string, saved: Dlsn): Task<boolean> {
  const reader = new StreamReader(
    ports,
    stream,
    { dlsn: { ...saved, slot: saved.slot + 1 }, resumes: true },
    { follow: false },
  );
  try {
    yield* reader.next();
    return true;
  } catch (error) {
    if (error instanceof StreamFault && error.code === "bad-arguments") return false;
    // The position is in the stream, although the records after it have expired.
    if (error instanceof StreamFault && error.code === "records-deleted") return true;
    throw error;
  } finally {
    reader.close();
  }
}
