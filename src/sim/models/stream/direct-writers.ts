import { type Task, wait } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { type Events, hasAction } from "../../../core/io/events.ts";
import type { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import { ledgerPath } from "../../../core/ledger/metadata/ledger-path.ts";
import type { StreamFault } from "../../../core/stream/fault.ts";
import { createNextLedger, startSegment } from "../../../core/stream/next-ledger.ts";
import type { Segment } from "../../../core/stream/segment.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import { removeExpired, truncateStream } from "../../../core/stream/stream-removal.ts";
import { type StreamCounters, StreamStore } from "../../../core/stream/stream-store.ts";
import { StreamWriter } from "../../../core/stream/stream-writer.ts";
import { takeOver } from "../../../core/stream/takeover.ts";
import { bytesOf, foreignEntry, type Slot } from "./stream-formats.ts";
import { recordName, startOf } from "./stream-model.ts";
import { attempt, hasFailed, type StreamProcess, type Target } from "./stream-process.ts";
import { CheckedReader, pickStart } from "./stream-readers.ts";
import { namespace } from "./stream-settings.ts";
import { endWrite, oversized, padding, payloadBytesMax } from "./stream-writers.ts";

/** The faults of a writer that has lost its stream. */
const lostCodes = ["stream-taken", "outcome-unknown", "closed", "unavailable"];

/** Writers that take a stream over without its lock, and so compete with its proxy and with each other. */
export class DirectWriters {
  private readonly process: StreamProcess;
  private sessions = 0;

  constructor(process: StreamProcess) {
    this.process = process;
  }

  *writeAny(): Task<void> {
    const { process } = this;
    const target = process.pickStream((plan) =>
      plan.hasDirectWriters === true ? (plan.weight === 0 ? 3 : 1) : 0,
    );
    if (target === undefined) return;
    const overtaken = target.plan.weight === 0 ? process.pick(["writer", "reader", "none", "none"]) : "none";
    if (overtaken === "writer") yield* this.overtakeWriter(target);
    else if (overtaken === "reader") yield* this.overtakeReader(target);
    else if (process.draw(2) === 0)
      yield* this.write(target, process.pick(["close", "close", "die", "abort"]));
    else hasFailed(target.model, yield* attempt(target.model.name, this.writeForeign(target)), lostCodes);
  }

  /**
   * Opens a `StreamWriter` and appends a burst, whose refusals are known exactly.
   * @param end "close" closes the writer with its records in flight; "die" stops it before it confirms them;
   * "abort" closes its ledger client while its first entry is in flight.
   * @returns whether a record was acknowledged, and the writer ended as planned.
   */
  *write(
    target: Target,
    end: "close" | "die" | "abort",
    store: StreamStore = this.process.store,
  ): Task<boolean> {
    const { process } = this;
    const { model } = target;
    const { clock, run } = process;
    const ledgers = end === "close" ? process.ledgers : process.newLedgers();
    const events: Events = {
      emit: (event) => {
        process.events.emit(event);
        if (end === "abort" && hasAction(event, "starts"))
          clock.at(clock.monotonic() + process.draw(millisecond), () => ledgers.close());
      },
    };
    const lagMax = process.pick([0, 0, 5 * millisecond, 5 * second]);
    const ports: StreamPorts = { clock: process.unsteadyClock(lagMax), store, events, ledgers };
    const opening = wait<StreamWriter>((done) =>
      StreamWriter.open(ports, model.name, run.settings.config, done),
    );
    const writer = yield* attempt(model.name, opening);
    if (hasFailed(model, writer, model.isEnded ? [...lostCodes, "end-of-stream"] : lostCodes)) {
      if (end !== "close") ledgers.close();
      return false;
    }
    const burst = {
      name: `${process.name}.d${this.sessions++}`,
      pending: 0,
      bytes: 0,
      acked: 0,
      txid: -1n,
      isClosing: false,
    };
    let onIdle = (): void => undefined;
    const append = (n: number): void => {
      const size = process.draw(20);
      const text = size === 0 ? "" : `${burst.name}#${n}${padding(process)}`;
      const payload = size === 1 ? oversized.subarray(process.draw(2)) : bytesOf(text);
      const txid = process.pickTxid(target);
      const refusal = burst.isClosing
        ? "closed"
        : refusalOf(payload.length, txid, burst, run.settings.config.pendingBytesMax);
      // Whether the first transaction ids are too low depends on what the takeover found.
      const isUnsure = txid !== undefined && txid < model.txidMax && refusal !== "txid-too-low";
      if (isUnsure && n > 0) return;
      if (refusal === undefined && !isUnsure) {
        burst.bytes += payload.length;
        burst.txid = txid ?? burst.txid;
      }
      model.submit(text, txid);
      burst.pending += 1;
      writer.append(payload, txid, (error, dlsn) => {
        const code = (error as StreamFault | undefined)?.code;
        endWrite(process, target, text, error, dlsn);
        // `closed` invites a retry, but later records may have reached the successor of a writer that is closing.
        const isLost =
          refusal === undefined && lostCodes.includes(code ?? "") && (end !== "close" || code !== "closed");
        if (code !== refusal && !isLost && !(isUnsure && code === "txid-too-low"))
          model.fail(
            "stream-refusals",
            `${recordName(text)} ends with ${code}, not ${refusal}`,
            undefined,
            text,
          );
        if (error === undefined) burst.acked += 1;
        if (--burst.pending === 0) onIdle();
      });
      // An unsure record must not count against the limit of the others.
      if (isUnsure) burst.isClosing = true;
    };
    const count = process.pick([1, 4, 12, 30]);
    for (let n = 0; n < count && !burst.isClosing; n++) append(n);
    const idle = wait<void>((done) => {
      onIdle = () => done(undefined, undefined);
    });
    if (end !== "close") {
      yield* idle;
      ledgers.close();
      return burst.acked > 0;
    }
    const closing = wait<void>((done) => {
      writer.close(done);
      burst.isClosing = true;
      append(count);
    });
    if (hasFailed(model, yield* attempt(model.name, closing), lostCodes)) return false;
    const newest = model.segments.findLast(({ entries }) =>
      entries.at(-1)?.some(({ text }) => text.startsWith(`${burst.name}#`)),
    );
    if (newest !== undefined && newest.node.summary === undefined)
      model.fail("segments-are-right", "its writer has closed without completing it", newest.node.sequence);
    if (burst.pending > 0) yield* idle;
    return burst.acked > 0;
  }

  /** Writes a segment as Apache's writer does, with control records, record sets and LZ4, and leaves it open. */
  *writeForeign(target: Target, count: number = this.process.draw(4)): Task<void> {
    const { process } = this;
    const { model, plan } = target;
    const { store, run } = process;
    const stream = model.name;
    const end = yield* takeOver(process, stream, yield* store.read(stream));
    if (end.isEnded) return;
    const { ledger, segments } = yield* createNextLedger(
      process,
      { stream, config: run.settings.config },
      end,
    );
    let txid = [end.lastTxid, model.txidMax].reduce((a, b) => (a > b ? a : b));
    const segment: Segment = {
      ledgerId: ledger.ledgerId,
      sequence: end.nextSequence,
      firstTxid: txid,
      completed: undefined,
      truncation: "active",
      minActive: { entryId: 0, slot: 0 },
      startRecords: -1,
      region: 0,
    };
    yield* startSegment(process, stream, segment, { ...end, segments });
    const name = `${process.name}.f${this.sessions++}`;
    let position = 0;
    const group = (): Slot[] => {
      if (position > 0) txid += BigInt(process.draw(2));
      return Array.from({ length: process.pick([1, 1, 2, 5]) }, () => {
        const text = `${name}#${position++}${padding(process)}${"y".repeat(process.pick([0, 0, 0, 300]))}`;
        model.submit(text, txid);
        return { kind: "record", text, txid, position };
      });
    };
    const send = function* (groups: readonly (readonly Slot[])[]): Task<void> {
      const entry = foreignEntry(groups, process.draw(2) === 0);
      process.foreignEntries.set(entry, groups.flat());
      yield* wait<number>((done) => {
        try {
          ledger.append(entry, done);
        } catch (error) {
          process.clock.soon(() => done(error as Error, -1));
        }
      });
    };
    if (count === 0 && process.draw(2) === 0) return yield* this.raceForEmptySegment(target);
    for (let entries = count; entries > 0; entries--) {
      yield* send(Array.from({ length: 1 + process.draw(3) }, group));
      if (process.draw(2) === 0) yield* send([[{ kind: "control", text: "control", txid, position }]]);
      yield* process.sleep(process.draw(30 * millisecond));
    }
    if (plan.isTransient !== true || position === 0 || process.draw(2) === 0) return;
    const before = process.draw(3) === 0 ? [] : [group()];
    yield* send([...before, [{ kind: "end", text: "", txid: 2n ** 63n - 1n, position }]]);
    yield* new CheckedReader(process, model, { dlsn: startOf(segment.sequence) }, true).readFor(second);
  }

  /** A read fails, and is retried after another writer has taken over. Both writers die without confirming. */
  private *overtakeReader(target: Target): Task<void> {
    const { process } = this;
    const { model } = target;
    const write = (): Task<boolean> => this.write(target, "die");
    yield* write();
    if (model.isDeleted) return;
    // A read from "last" makes the most calls before it has a position.
    const from = process.draw(2) === 0 ? "last" : pickStart(process, model);
    const reader = new CheckedReader(process, model, from, process.draw(4) === 0);
    reader.interrupt(write);
    // The read runs in the background, so that it does not delay the next writer.
    process.spawn(reader.readFor(4 * second));
  }

  /** A writer stalls before it completes a segment, until others have completed and deleted that segment. */
  private *overtakeWriter(target: Target): Task<void> {
    const { process } = this;
    const overtake = this.replaceAllSegments(target);
    class StallingStore extends StreamStore {
      override *complete(stream: string, segment: Segment, counters: StreamCounters): Task<StreamCounters> {
        yield* overtake;
        return yield* super.complete(stream, segment, counters);
      }
    }
    yield* this.write(target, "close", new StallingStore(process.metadata, namespace));
  }

  /** Writes new segments, and deletes the earlier ones: first while the oldest ledger is protected, then all. */
  private *replaceAllSegments(target: Target): Task<void> {
    const { process } = this;
    const { model } = target;
    const { clock, store, run } = process;
    const { retention } = run.settings.config;
    for (let n = 0; n < 2; n++) yield* this.write(target, "close");
    const before = startOf(Math.max(1, model.lastCompleted));
    model.truncations.push(before);
    yield* truncateStream(process, model.name, before);
    const isStored = (ledgerId: bigint): boolean =>
      run.cluster.ensemble.view(`${run.cluster.root}/${ledgerPath("hierarchical", ledgerId)}`) !== undefined;
    const [oldest, ...others] = model.segments
      .slice(0, before.segment - 1)
      .map(({ node }) => node.ledgerId)
      .filter(isStored);
    const denial = new LedgerFault("not-authorised", `ledger ${oldest} is protected`);
    const remove: Ledgers["remove"] = (ledgerId, done) =>
      ledgerId === oldest ? clock.soon(() => done(denial, false)) : process.ledgers.remove(ledgerId, done);
    const metadataOf: Ledgers["metadataOf"] = (ledgerId) => process.ledgers.metadataOf(ledgerId);
    const ledgers = Object.assign(Object.create(process.ledgers) as Ledgers, { remove, metadataOf });
    try {
      yield* removeExpired({ clock, store, ledgers }, model.name, retention);
    } catch (error) {
      if (error !== denial) throw error;
      if (others.some(isStored))
        model.fail("retention-is-exact", `protected ledger ${oldest} keeps later ones from being deleted`);
    }
    yield* removeExpired(process, model.name, retention);
  }

  /** Two writers delete an empty segment. One of them stalls until the other has reused its name. */
  private *raceForEmptySegment(target: Target): Task<void> {
    const { process } = this;
    const stall = 200 * millisecond + process.draw(300 * millisecond);
    class StallingStore extends StreamStore {
      override *forget(stream: string, segment: Segment): Task<void> {
        yield* process.sleep(stall);
        yield* super.forget(stream, segment);
      }
    }
    process.spawn(this.write(target, "close", new StallingStore(process.metadata, namespace)));
    yield* process.sleep(100 * millisecond);
    yield* this.write(target, "die");
  }
}

/** Why a writer must refuse a record, given what it has accepted in the same turn. */
function refusalOf(
  bytes: number,
  txid: bigint | undefined,
  accepted: { readonly bytes: number; readonly txid: bigint },
  pendingBytesMax: number,
): string | undefined {
  if (bytes > payloadBytesMax) return "record-too-large";
  if (txid !== undefined && txid < accepted.txid) return "txid-too-low";
  return accepted.bytes + bytes > pendingBytesMax ? "pending-full" : undefined;
}
