import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { type Events, hasAction } from "../../../core/io/events.ts";
import { type Dlsn, dlsnOfText, dlsnText, encodeDlsn } from "../../../core/stream/dlsn.ts";
import { type ReadFrom, StreamReader } from "../../../core/stream/stream-reader.ts";
import type { ScanFrom } from "../../../core/stream/stream-scan.ts";
import { OperationPorts } from "./operation-ports.ts";
import { ReadCheck } from "./read-check.ts";
import { compare, positionText, recordName, type StreamModel, startOf } from "./stream-model.ts";
import { attempt, hasFailed, type StreamProcess } from "./stream-process.ts";

const retryAfter: Micros = 200 * millisecond;
const resumeCheckInterval: Micros = 500 * millisecond;
/** An injected fault hits one of this many first calls of a reader. The first three find its position. */
const interruptedCallsMax = [3, 3, 3, 12];

export function pickScanStart(process: StreamProcess, model: StreamModel): ScanFrom {
  const kind = process.draw(8);
  if (kind === 0) return { dlsn: model.records.length < 150 ? startOf(1) : process.pickPosition(model, 150) };
  if (kind < 5) return { dlsn: process.pickPosition(model) };
  // Often the last transaction id of a segment, which the next one may share.
  const boundary = model.segments.at(-1 - process.draw(2))?.first ?? 0;
  const index = process.pick([boundary, model.stored - process.draw(40)]) - 1;
  return { txid: (model.records[index]?.txid ?? 0n) + process.pick([0n, 0n, 1n]) };
}

export function pickStart(process: StreamProcess, model: StreamModel): ReadFrom {
  return (
    process.pick<ReadFrom | undefined>([
      "start",
      "last",
      "last",
      "end",
      undefined,
      undefined,
      undefined,
      undefined,
    ]) ?? pickScanStart(process, model)
  );
}

/** One `StreamReader`, whose records are checked. */
export class CheckedReader {
  readonly check: ReadCheck;
  /** Where the stream begins, if the reader has failed because its next record was deleted. */
  oldest: Dlsn | undefined;
  private readonly process: StreamProcess;
  private readonly model: StreamModel;
  private readonly ports: OperationPorts;
  private readonly reader: StreamReader;
  private readonly from: ReadFrom;
  private readonly follow: boolean;
  private isClosed = false;
  private isWaiting = false;
  /** If set, the same reader is retried after its next fault, once this task has run. */
  private beforeRetry: (() => Task<unknown>) | undefined;

  constructor(process: StreamProcess, model: StreamModel, from: ReadFrom, follow: boolean, recover = true) {
    this.process = process;
    this.model = model;
    this.from = from;
    this.follow = follow;
    this.check = new ReadCheck(model, from, follow || !recover ? model.confirmed : model.acked);
    const { world, models } = process.run;
    const startedAt = world.now();
    const events: Events = {
      emit: (event) => {
        if (hasAction(event, "starts to read")) this.check.positioned();
        if (hasAction(event, "recovers the abandoned")) {
          const { description } = this.check;
          if ((models.lockedSince.get(model.name) ?? startedAt) < startedAt)
            model.fail("owner-holds-the-lock", `${description} fences a writer that has the lock`);
          if (!recover)
            model.fail("readers-agree", `${description} recovers a ledger, although it must only read`);
          this.ports.checkRecovery(model, description, event.about[0]);
        }
        process.events.emit(event);
      },
    };
    this.ports = new OperationPorts(process);
    const { clock, store, ledgers } = this.ports;
    this.reader = new StreamReader({ clock, store, ledgers, events }, model.name, from, { follow, recover });
    if (process.run.isFinished) return;
    const pause = (): Task<void> => process.sleep(process.draw(retryAfter));
    if (process.draw(8) === 0) this.interrupt(pause);
    else if (process.draw(2) === 0) this.beforeRetry = pause;
  }

  /** Fails one of the reader's first calls. @param beforeRetry runs before the same reader is called again. */
  interrupt(beforeRetry: () => Task<unknown>): void {
    this.ports.failAfter(this.process.draw(this.process.pick(interruptedCallsMax)));
    this.beforeRetry = beforeRetry;
  }

  /** @returns whether it reached its end, as opposed to failing or being closed. */
  *readAll(): Task<boolean> {
    const { clock } = this.process;
    const check = (): void => {
      if (this.isWaiting && !this.isClosed) this.ports.checkCanResume(this.model, this.check.description);
      timer = clock.at(clock.monotonic() + resumeCheckInterval, check);
    };
    let timer = clock.at(clock.monotonic() + resumeCheckInterval, check);
    const isComplete = yield* this.readRecords();
    timer.cancel();
    return isComplete;
  }

  private *readRecords(): Task<boolean> {
    const { process, model, reader, check, follow } = this;
    let countMax = Number.POSITIVE_INFINITY;
    for (;;) {
      this.isWaiting = true;
      const records = yield* attempt(model.name, reader.next());
      this.isWaiting = false;
      if (this.isClosed && records !== undefined)
        model.fail("readers-agree", `${check.description} continues after it was closed`);
      if (this.isClosed || model.isDeleted) return false;
      if (
        hasFailed(model, records, ["records-deleted", ...(follow && model.isEnded ? ["end-of-stream"] : [])])
      ) {
        if (records.code === "records-deleted") {
          process.run.world.world.count("stream-reader-overtaken");
          check.overtaken(records.oldest);
          this.oldest = records.oldest;
        }
        if (records.code === "end-of-stream") check.end(model.records.length);
        const { beforeRetry } = this;
        if (records.code !== "unavailable" || beforeRetry === undefined || process.run.isFinished)
          return records.code === "end-of-stream";
        this.beforeRetry = undefined;
        yield* beforeRetry();
        this.ports.noteRetry();
        continue;
      }
      if (records === undefined) {
        if (follow) model.fail("readers-agree", `${check.description} stops following`);
        check.end();
        return true;
      }
      if (!follow && countMax === Number.POSITIVE_INFINITY)
        countMax =
          this.from === "last" || this.from === "end"
            ? this.countAfterOne(records[0]?.dlsn)
            : model.records.length;
      for (const one of records) {
        const record = check.deliver(one);
        if (record !== undefined && record.index >= countMax)
          model.failAt(record, "readers-agree", `is beyond the end of ${check.description}`);
      }
      // A slow consumer, whose segments may be deleted meanwhile.
      if (process.draw(40) === 0 && !process.run.isFinished) yield* process.sleep(process.draw(2 * second));
    }
  }

  /** Without `follow`, a read from "last" delivers one record, and one from "end" delivers none. */
  private countAfterOne(first: Dlsn | undefined): number {
    return this.from === "last" && first !== undefined ? this.model.indexOf(first) + 1 : 0;
  }

  /** Reads until the end, a fault or the timeout, and closes the reader. @returns as `readAll`. */
  *readFor(timeout: Micros): Task<boolean> {
    const { clock } = this.process;
    const timer = clock.at(clock.monotonic() + timeout, () => {
      if (this.reader.isAwaitingConfirmation) {
        this.process.run.world.world.count("stream-read-unconfirmed");
        this.ports.checkStillPolls(this.model, this.check.description);
      }
      this.close();
    });
    const isComplete = yield* this.readAll();
    timer.cancel();
    this.end();
    return isComplete;
  }

  /** Closes the reader after `readAll` has returned. */
  end(): void {
    this.close();
    this.ports.checkReleased(this.model, this.check.description);
  }

  private close(): void {
    this.isClosed = true;
    this.reader.close();
  }
}

/** Tails one stream. After a fault, it resumes after the last record that it read, or at the oldest position. */
export class StreamFollower {
  private readonly model: StreamModel;
  private readonly process: StreamProcess;
  private reader: CheckedReader | undefined;
  private isEnded = false;

  constructor(process: StreamProcess, model: StreamModel, from: ReadFrom) {
    this.process = process;
    this.model = model;
    process.spawn(this.follow(from));
  }

  /** Describes what it has not read yet. */
  get waitingFor(): string | undefined {
    const missing =
      this.isEnded || this.model.isDeleted ? undefined : this.reader?.check.missing(this.model.acked);
    if (missing === undefined) return undefined;
    return `${this.process.name} waits for ${recordName(missing.text)} at ${positionText(missing.dlsn)} of stream ${this.model.name}`;
  }

  private *follow(start: ReadFrom): Task<void> {
    const { process, model } = this;
    for (let from = start; !this.isEnded && !model.isDeleted; yield* process.sleep(retryAfter)) {
      this.reader = new CheckedReader(process, model, from, true);
      this.isEnded = yield* this.reader.readAll();
      this.reader.end();
      const last = this.reader.check.last?.dlsn;
      if (last !== undefined) from = { dlsn: { ...last, slot: last.slot + 1 } };
      if (this.reader.oldest !== undefined) from = { dlsn: this.reader.oldest };
    }
  }
}

/** A position as a client gets it back after storing it as text. */
export function savedPosition(process: StreamProcess, model: StreamModel, dlsn: Dlsn): Dlsn {
  const text = process.pick([positionText, dlsnText, encodeDlsn])(dlsn);
  const parsed = dlsnOfText(text);
  if (parsed === undefined || compare(parsed, dlsn) !== 0 || dlsnOfText(`x${text}`) !== undefined)
    model.fail("readers-agree", `position ${positionText(dlsn)} does not survive its text, ${text}`);
  return parsed ?? dlsn;
}

/** A short read, with or without `follow`. */
export function* readBriefly(process: StreamProcess): Task<void> {
  const model = process.pickStream()?.model;
  if (model === undefined) return;
  const start = pickStart(process, model);
  const from =
    typeof start === "object" && "dlsn" in start
      ? { dlsn: savedPosition(process, model, start.dlsn) }
      : start;
  const follow = process.draw(3) === 0;
  const timeout = process.draw(8) === 0 ? process.draw(40 * millisecond) : (follow ? 0.6 : 3) * second;
  yield* new CheckedReader(process, model, from, follow, process.draw(3) > 0).readFor(timeout);
}
