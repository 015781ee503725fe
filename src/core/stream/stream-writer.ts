import { assert } from "../base/assert.ts";
import { type Done, runTask, type Task, wait } from "../base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../base/units.ts";
import type { ObservedAction } from "../io/events.ts";
import { isShutdown } from "../io/faults.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import type { LedgerWriter } from "../ledger/client/ledger-writer.ts";
import { continuesRun, Deduplicator, entryStampsMax } from "./deduplicator.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault, streamFaultOf } from "./fault.ts";
import { checkAcknowledged, checkCompleted, checkIdle, checkNextSegment, checkSent } from "./invariants.ts";
import { createNextLedger, startSegment } from "./next-ledger.ts";
import type { ProxyOutcome, RecordOrigin } from "./proxy-protocol.ts";
import { encodeRecords, recordBytesMax, recordSize, type StreamRecord } from "./record.ts";
import type { Segment } from "./segment.ts";
import { aboutSegment } from "./stream-events.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { removeExpired, removeSegment } from "./stream-removal.ts";
import type { StreamCounters } from "./stream-store.ts";
import { completedBy, type StreamEnd, takeOver } from "./takeover.ts";
import { recoverWriters } from "./writer-recovery.ts";
import type { WriterTable } from "./writer-table.ts";

/**
 * Each entry costs every bookie a wake-up and a sync, so entries are large. This is below the size of the largest
 * record, which every reader accepts.
 */
const defaultEntryBytesTarget = 1_000 * kibibyte;
/** Slow bookies get smaller entries. With this many in flight they are never idle, and other streams wait little. */
const entriesPerWindow = 4;
/** Smaller entries would reduce the throughput of a proxy with thousands of busy streams. */
const batchBytesMin = 16 * kibibyte;

interface QueuedRecord {
  readonly payload: Uint8Array;
  readonly txid: bigint;
  readonly origin: RecordOrigin | undefined;
  readonly done: Done<Dlsn>;
}

/** The segment that is currently being written. */
interface OpenSegment {
  readonly segment: Segment;
  readonly ledger: LedgerWriter;
  readonly startedAt: Micros;
  /** Without trailers, so that they do not change where segments end. */
  bytes: number;
  entries: number;
  position: number;
  last: { readonly record: StreamRecord; readonly entryId: number; readonly slot: number } | undefined;
}

interface RecoveredStream extends StreamEnd {
  readonly writers: WriterTable;
}

const retentionRetryDelay: Micros = 10 * second;

/**
 * The single writer of a stream. Records that arrive together are batched into one entry. They are
 * acknowledged in order, once an ack quorum has synced them. After another writer takes the stream over, this
 * one acknowledges nothing.
 */
export class StreamWriter {
  readonly stream: string;
  private readonly ports: StreamPorts;
  readonly config: StreamConfig;
  /** Runs whenever a segment starts. */
  private readonly retention: PeriodicTask;
  private readonly deduplicator: Deduplicator;
  /**
   * The versions that this writer read at its takeover or has written since. It adopts no others, so once
   * another writer has changed the stream, this one cannot start or complete a segment.
   */
  private counters: StreamCounters;
  private nextSequence: number;
  /** The number of records in all completed segments. */
  private records: number;
  /** The transaction id of the last accepted record. It never decreases, because readers search by it. */
  private lastTxid: bigint;
  /**
   * Set only once the segment is in the stream's metadata, so that a successor finds every ledger that has an
   * acknowledged record. All entries in flight belong to it.
   */
  private open: OpenSegment | undefined;
  /** The accepted records that are not in an entry yet, in order. They are certainly not stored. */
  private waiting: QueuedRecord[] = [];
  /** The size of their payloads. */
  private waitingBytes = 0;
  /** Total size of all unacknowledged records: those that wait, and those in flight. */
  private pendingBytes = 0;
  /** The number of entries in flight. */
  private inFlight = 0;
  /**
   * A roll to the next segment is in progress. It starts with no entry in flight, and none is sent until it
   * ends.
   */
  private working = false;
  private flushing = false;
  /**
   * It is final. No record is acknowledged afterwards, because an earlier one may be missing from the stream.
   */
  private failure: StreamFault | undefined;
  private closing = false;
  private readonly onIdle: (() => void)[] = [];

  private constructor(ports: StreamPorts, stream: string, config: StreamConfig, end: RecoveredStream) {
    this.ports = ports;
    this.stream = stream;
    this.config = config;
    this.counters = { segments: end.segments, txid: end.txid };
    this.nextSequence = end.nextSequence;
    this.records = end.records;
    this.lastTxid = end.lastTxid;
    this.deduplicator = new Deduplicator(ports.clock, end.writers, end.segments.createdIn, end.nextSequence);
    this.retention = new PeriodicTask(ports, {
      name: "stream-retention",
      round: () => removeExpired(ports, stream, config.retention),
      next: ({ fault, duration }) =>
        fault === undefined || isShutdown(fault) ? undefined : Math.max(retentionRetryDelay, duration),
    });
  }

  /**
   * Takes the stream over from its previous writer. @param done may receive `no-such-stream`, `end-of-stream`
   * or `unavailable`.
   */
  static open(ports: StreamPorts, stream: string, config: StreamConfig, done: Done<StreamWriter>): void {
    runTask(begin(ports, stream, config), (error, end) => {
      if (end === undefined) return done(error, undefined as never);
      if (end.isEnded)
        return done(new StreamFault("end-of-stream", `stream ${stream} has ended`), undefined as never);
      done(undefined, new StreamWriter(ports, stream, config, end));
    });
  }

  /**
   * The immediate response to a record that its client may send more than once.
   * @returns undefined if the record is to be passed to `append`, in the same turn.
   */
  screen(origin: RecordOrigin, bytes: number): ProxyOutcome | undefined {
    if (this.failure !== undefined) return undefined;
    const known = this.deduplicator.check(origin);
    if (known !== undefined) return known;
    const fault = this.capacityFault(bytes);
    return fault && { fault };
  }

  /** @param txid must not be lower than the previous one. Defaults to the current time in milliseconds. */
  append(payload: Uint8Array, txid: bigint | undefined, done: Done<Dlsn>, origin?: RecordOrigin): void {
    const assignedTxid = txid ?? this.defaultTxid();
    const fault = this.refusalOf(payload, assignedTxid);
    if (fault !== undefined) return this.refuse(done, fault);
    this.lastTxid = assignedTxid;
    if (origin !== undefined) this.deduplicator.accept(origin);
    this.waiting.push({ payload, txid: assignedTxid, origin, done });
    this.waitingBytes += payload.length;
    this.pendingBytes += payload.length;
    this.flushSoon();
  }

  private defaultTxid(): bigint {
    const nowMs = Math.floor(this.ports.clock.wall() / millisecond);
    return nowMs > this.lastTxid ? BigInt(nowMs) : this.lastTxid;
  }

  private refusalOf({ length }: Uint8Array, txid: bigint): StreamFault | undefined {
    const { lastTxid } = this;
    if (this.failure !== undefined) return this.failure;
    if (this.closing) return new StreamFault("closed", `the writer of stream ${this.stream} is closed`);
    if (length > recordBytesMax)
      return new StreamFault(
        "record-too-large",
        `the record has ${length} bytes; the limit is ${recordBytesMax}`,
      );
    if (txid < lastTxid)
      return new StreamFault(
        "txid-too-low",
        `transaction id ${txid} is lower than the previous one, ${lastTxid}`,
      );
    return this.capacityFault(length);
  }

  private capacityFault(length: number): StreamFault | undefined {
    const { pendingBytes } = this;
    if (pendingBytes + length > this.config.pendingBytesMax)
      return new StreamFault("pending-full", `${pendingBytes} bytes are already waiting for bookies`);
    return undefined;
  }

  private refuse(done: Done<Dlsn>, fault: StreamFault): void {
    this.ports.clock.soon(() => done(fault, undefined as never));
  }

  private flushSoon(): void {
    if (this.flushing) return;
    this.flushing = true;
    this.ports.clock.soon(() => {
      this.flushing = false;
      this.flush();
    });
  }

  private flush(): void {
    if (this.working || this.failure !== undefined) return;
    const { open } = this;
    if (open === undefined || this.isFull(open)) {
      if (this.waiting.length === 0) return;
      // Wait for the old segment's last entries before starting the next one, so that records stay in order.
      if (open !== undefined && this.inFlight > 0) return;
      return this.work(this.roll());
    }
    const { entryBytesTarget = defaultEntryBytesTarget } = this.config;
    const batchBytes = Math.min(
      entryBytesTarget,
      Math.max(batchBytesMin, open.ledger.windowBytes / entriesPerWindow),
    );
    while (this.waiting.length > 0 && !this.isFull(open)) {
      // An entry costs as much as many records, so a small batch waits for the entry in flight and keeps
      // growing.
      if (this.inFlight > 0 && (this.waitingBytes < batchBytes || !open.ledger.hasRoom)) return;
      this.send(open, this.takeBatch(batchBytes));
    }
  }

  private isFull({ bytes, startedAt }: OpenSegment): boolean {
    const age = this.ports.clock.monotonic() - startedAt;
    return bytes >= this.config.segmentBytesMax || (bytes > 0 && age >= this.config.segmentSpan);
  }

  /** The records of the next entry. */
  private takeBatch(bytesMax: number): QueuedRecord[] {
    let bytes = 0;
    let count = 0;
    let stamps = 0;
    let previous: RecordOrigin | undefined;
    for (const record of this.waiting) {
      bytes += recordSize(record);
      if (record.origin !== undefined && !continuesRun(previous, record.origin)) stamps += 1;
      if (count > 0 && (bytes > bytesMax || stamps > entryStampsMax)) break;
      previous = record.origin;
      count += 1;
    }
    const taken = this.waiting.splice(0, count);
    for (const { payload } of taken) this.waitingBytes -= payload.length;
    return taken;
  }

  private send(open: OpenSegment, batch: readonly QueuedRecord[]): void {
    assert(open === this.open && !this.working, "records are sent only to the open segment");
    const records = batch.map(({ payload, txid }) => {
      open.position += 1;
      return { txid, payload, position: open.position, control: false, endOfStream: false };
    });
    checkSent(open.last?.record.txid ?? open.segment.firstTxid, records);
    const trailer = {
      ...(records.at(-1) as StreamRecord),
      payload: this.deduplicator.seal(open.segment.sequence, open.entries++, batch),
      control: true,
    };
    const entry = encodeRecords([...records, trailer]);
    open.bytes += entry.length - recordSize(trailer);
    this.inFlight += 1;
    const onStored: Done<number> = (error, entryId) => {
      this.inFlight -= 1;
      if (error !== undefined) this.fail(withUnknownOutcome(streamFaultOf(this.stream, error)));
      const slot = records.length - 1;
      if (error === undefined) {
        const last = { record: records[slot] as StreamRecord, entryId, slot };
        checkAcknowledged(open.last, last);
        open.last = last;
        this.deduplicator.markDurable(open.segment.sequence, entryId);
      }
      for (let at = 0; at < batch.length; at++) {
        const one = batch[at] as QueuedRecord;
        this.pendingBytes -= one.payload.length;
        if (this.failure !== undefined) one.done(this.failure, undefined as never);
        else one.done(undefined, { segment: open.segment.sequence, entryId, slot: at });
      }
      this.settled();
    };
    try {
      open.ledger.append(entry, onStored);
    } catch (error) {
      onStored(error as Error, -1);
    }
  }

  private settled(): void {
    this.flush();
    if (this.isIdle) for (const notify of this.onIdle.splice(0)) notify();
  }

  /** Every record has its result. */
  get isIdle(): boolean {
    return this.inFlight === 0 && this.waiting.length === 0 && !this.working;
  }

  private work(task: Task<void>): void {
    this.working = true;
    this.changeSegment(task, true, (error) => {
      this.working = false;
      if (error !== undefined) this.fail(streamFaultOf(this.stream, error));
      this.settled();
    });
  }

  private changeSegment(task: Task<void>, isUrgent: boolean, done: (error: Error | undefined) => void): void {
    const { segmentChanges } = this.ports;
    if (segmentChanges === undefined) runTask(task, done);
    else segmentChanges.run(task, done, isUrgent);
  }

  /** Completes the current segment, and starts the next one. */
  private *roll(): Task<void> {
    const previous = this.open?.segment.sequence;
    yield* this.complete();
    const { ledger, segments: reserved } = yield* createNextLedger(this.ports, this, this.counters);
    this.counters = { ...this.counters, segments: reserved };
    const segment: Segment = {
      ledgerId: ledger.ledgerId,
      sequence: this.nextSequence,
      firstTxid: this.waiting[0]?.txid ?? this.lastTxid,
      completed: undefined,
      truncation: "active",
      minActive: { entryId: 0, slot: 0 },
      startRecords: -1,
      region: 0,
    };
    checkNextSegment(previous, segment.sequence);
    const segments = yield* startSegment(this.ports, this.stream, segment, this.counters);
    this.counters = { ...this.counters, segments };
    this.ports.events?.emit({
      action: "starts" satisfies ObservedAction,
      about: aboutSegment(this.stream, segment),
      isHandOver: true,
    });
    this.nextSequence += 1;
    const startedAt = this.ports.clock.monotonic();
    this.open = { segment, ledger, startedAt, bytes: 0, entries: 0, position: 0, last: undefined };
    this.retention.run();
  }

  private *complete(): Task<void> {
    const { open } = this;
    if (open === undefined) return;
    assert(this.inFlight === 0, "a segment is completed with no entry in flight");
    checkCompleted(open.last, open.position);
    yield* wait<number>((done) => open.ledger.close(done));
    const about = aboutSegment(this.stream, open.segment);
    this.ports.events?.emit({ action: "closes the ledger of", about, isHandOver: true });
    this.open = undefined;
    if (open.last === undefined) return yield* removeSegment(this.ports, this.stream, open.segment);
    const done = completedBy(open.segment, open.last, this.records, this.ports.clock.wall() / millisecond);
    this.counters = yield* this.ports.store.complete(this.stream, done, this.counters);
    this.ports.events?.emit({ action: "completes", about, values: { records: open.position } });
    this.records += open.position;
  }

  /**
   * Stops acknowledging. Unsent records are certainly not written, so the caller may retry them on another
   * writer. That is unsafe once this writer is closing, because later records may already have reached its
   * successor.
   */
  private fail(fault: StreamFault): void {
    if (this.failure === undefined)
      this.ports.events?.emit({
        action: "stops writing",
        about: this.open ? aboutSegment(this.stream, this.open.segment) : [`stream ${this.stream}`],
        values: { fault: fault.code },
      });
    this.failure ??= fault;
    this.retention.stop();
    const why = `this writer lost the stream: ${this.failure.message}`;
    const reported = this.closing ? this.failure : new StreamFault("closed", why, this.failure);
    const waiting = this.waiting.splice(0);
    this.waitingBytes = 0;
    for (const { payload, done } of waiting) {
      this.pendingBytes -= payload.length;
      done(reported, undefined as never);
    }
  }

  /** Waits for the records in flight, and completes the segment. */
  close(done: Done<void>): void {
    this.closing = true;
    const { isIdle } = this;
    const end = (): void => {
      this.retention.stop();
      checkIdle(this.waitingBytes, this.pendingBytes);
      if (this.failure !== undefined) return done(this.failure, undefined);
      // Clients are waiting to continue a busy stream at its next writer.
      this.changeSegment(this.complete(), !isIdle, (error) =>
        done(error === undefined ? undefined : streamFaultOf(this.stream, error), undefined),
      );
    };
    if (isIdle) this.ports.clock.soon(end);
    else this.onIdle.push(end);
  }
}

/** For a record that was sent to bookies: without their responses, it may or may not be on an ack quorum. */
function withUnknownOutcome(fault: StreamFault): StreamFault {
  return fault.code === "stream-taken" ? fault : new StreamFault("outcome-unknown", fault.message, fault);
}

function* begin(ports: StreamPorts, stream: string, config: StreamConfig): Task<RecoveredStream> {
  try {
    const end = yield* takeOver(ports, stream, yield* ports.store.read(stream));
    return { ...end, writers: yield* recoverWriters(ports, stream, end.lastSegment, config.writerRunsMax) };
  } catch (error) {
    // `streamFaultOf` rethrows a bug, which reaches the caller unchanged.
    throw streamFaultOf(stream, error);
  }
}
