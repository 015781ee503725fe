import { ConcurrencyLimit } from "../base/concurrency-limit.ts";
import { type Done, runSteps, runTask, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import { requestOverheadBytes } from "../io/delay-window.ts";
import type { ObservedAction } from "../io/events.ts";
import { pause } from "../io/pause.ts";
import { isFatal } from "../wire/containment.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault, type StreamFaultCode, streamFaultOf } from "./fault.ts";
import { originFault, type ProxyOutcome, type ProxyWrite, writeFault } from "./proxy-protocol.ts";
import { StreamAdmission } from "./stream-admission.ts";
import { lostLockFault, type StreamLock, StreamLocks, type StreamLocksOptions } from "./stream-locks.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { StreamWriter } from "./stream-writer.ts";

/** The result of a write: the record's DLSN, the stream's owner, or a new session. */
export type Written = Exclude<ProxyOutcome, { readonly fault: StreamFault }>;

export interface WriteContext extends Pick<ProxyWrite, "origin" | "unreachable"> {
  /** The response for a queued record that would overtake one that has been rejected meanwhile. */
  readonly earlierRejection?: () => ProxyOutcome | undefined;
}

interface Write {
  readonly context: WriteContext;
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  readonly done: Done<Written>;
}

/** A stream at this proxy: either open, or being opened or released, with writes queued. */
interface Owned {
  /** Undefined while the stream is being opened or released. */
  writer: StreamWriter | undefined;
  readonly lock: StreamLock;
  /** In arrival order. They are passed on as soon as there is a writer, so no later write overtakes them. */
  readonly waiting: Write[];
  readonly requestedAt: Micros;
  lastWriteAt: Micros;
  /** Set while the stream is being released. Called when that has finished. */
  onReleased?: () => void;
}

export interface WriteProxyLimits {
  /** A stream without a write for this long is released. Undefined keeps it. */
  readonly idleTimeout: Micros | undefined;
  /** How many streams are opened at a time, and how many start or complete a segment. The others wait. */
  readonly concurrentStreamsMax: number;
}

export const defaultWriteProxyLimits: WriteProxyLimits = {
  idleTimeout: 300 * second,
  concurrentStreamsMax: 128,
};

export interface WriteProxyOptions extends StreamLocksOptions {
  readonly config: StreamConfig;
  readonly limits?: WriteProxyLimits;
  /** Receives an exception that kept one stream from being opened. Without it the exception is thrown again. */
  readonly report?: (error: unknown) => void;
}

/** How often the proxy looks for idle streams, per idle timeout. */
const sweepsPerIdleTimeout = 4;
/** The faults with which a writer reports that it has lost its stream. */
const ownershipLostCodes: readonly StreamFaultCode[] = ["stream-taken", "outcome-unknown", "closed"];
/** Maximum number of records queued while the proxy acquires a stream. */
const waitingMax = 10_000;
/** A stopping proxy releases its streams in up to this many batches, which fit into the time limit of a drain. */
const handOverBatchesMax = 30;
const handOverInterval: Micros = 100 * millisecond;
/** The smallest batch, as a share of the streams that a proxy opens at a time. */
const handOverBatchShare = 1 / 32;

/** Writes to streams on behalf of clients. One proxy owns each stream, and the others redirect to it. */
export class WriteProxy {
  private readonly options: WriteProxyOptions;
  /**
   * A stream stays here until its writer has closed, so the proxy does not open a second writer that would
   * fence the first. Being here proves no ownership: another proxy may already have fenced the stream.
   */
  private readonly owned = new Map<string, Owned>();
  private readonly locks: StreamLocks;
  private readonly admission: StreamAdmission;
  private readonly writerPorts: StreamPorts;
  private readonly opening: ConcurrencyLimit;
  private readonly idleTimeout: Micros | undefined;
  private readonly handOverBatchMin: number;
  private sweeper: Timer | undefined;
  /** It opens no more streams. */
  private isStopping = false;
  private readonly unsubscribe: () => void;

  constructor(options: WriteProxyOptions) {
    this.options = options;
    this.locks = new StreamLocks(options);
    this.admission = new StreamAdmission(options.ports.clock, (stream) => this.owned.has(stream));
    options.ports.tasks?.queues.set("records", () => ({ ...this.admission.load, resource: "bookies" }));
    const { idleTimeout, concurrentStreamsMax } = options.limits ?? defaultWriteProxyLimits;
    this.idleTimeout = idleTimeout;
    this.handOverBatchMin = concurrentStreamsMax * handOverBatchShare;
    this.opening = new ConcurrencyLimit(concurrentStreamsMax);
    this.writerPorts = {
      ...options.ports,
      segmentChanges: new ConcurrencyLimit(concurrentStreamsMax),
    };
    // The locks expired with the session. The next proxy to take a stream will fence this one.
    this.unsubscribe = options.metadata.onSession((state) => {
      if (state === "expired") for (const stream of [...this.owned.keys()]) this.release(stream);
    });
  }

  get streams(): number {
    return this.owned.size;
  }

  /** @param done may be called synchronously, so that a rejection is known before the client's next record. */
  write(
    stream: string,
    payload: Uint8Array,
    txid: bigint | undefined,
    done: Done<Written>,
    context: WriteContext = {},
  ): void {
    const invalid = writeFault(stream, payload) ?? (context.origin && originFault(context.origin));
    if (invalid !== undefined) return this.refuse(done, invalid);
    // Clients that do not name themselves share one queue, because each may have reconnected.
    const client = context.origin?.writer ?? "";
    this.admission.submit(
      { stream, client, bytes: payload.length + requestOverheadBytes },
      done,
      (finish) => {
        const write = { payload, txid, done: finish, context };
        if (!rejectIfOvertaking(write)) this.dispatch(stream, write);
      },
    );
  }

  private dispatch(stream: string, write: Write): void {
    const owned = this.owned.get(stream);
    if (owned !== undefined) owned.lastWriteAt = this.options.ports.clock.monotonic();
    if (owned?.writer !== undefined) return this.append(stream, owned.writer, write);
    if (owned !== undefined) {
      if (owned.waiting.length >= waitingMax)
        return respond(write.done, {
          fault: new StreamFault("pending-full", `stream ${stream} is being opened`),
        });
      owned.waiting.push(write);
      return;
    }
    this.open(stream, [write]);
  }

  /** Opens a stream without a write, unless it has an owner. That completes the segment of a writer that has died. */
  *recover(stream: string): Task<void> {
    if (this.isStopping || this.owned.has(stream)) return;
    const owned = this.own(stream, []);
    yield* wait<void>((done) =>
      runTask(this.acquire(stream, owned), (error, owner) => {
        const isUnused = owned.waiting.length === 0;
        this.acquired(stream, owned, error, owner);
        // Its lock would keep Apache's writers out, and readers from recovering a later segment.
        if (isUnused && this.owned.get(stream) === owned) this.release(stream, true);
        done(error, undefined);
      }),
    );
  }

  private own(stream: string, waiting: Write[]): Owned {
    const now = this.options.ports.clock.monotonic();
    const lock = { stream, path: "" };
    const owned: Owned = { writer: undefined, lock, waiting, requestedAt: now, lastWriteAt: now };
    this.owned.set(stream, owned);
    this.scheduleSweep();
    return owned;
  }

  private open(stream: string, waiting: Write[]): void {
    if (this.isStopping) return this.refuseAsStopping(waiting);
    const owned = this.own(stream, waiting);
    this.opening.enter((release) => {
      const [first] = waiting;
      // The proxy has stopped, and has refused the writes.
      if (first === undefined) return release();
      // Hold the slot until the first record has its result, so that it also covers starting a segment.
      const done: Done<Written> = (error, written) => {
        first.done(error, written);
        release();
      };
      waiting[0] = { ...first, done };
      runTask(this.acquire(stream, owned), (error, owner) => this.acquired(stream, owned, error, owner));
    });
  }

  private refuse(done: Done<Written>, fault: StreamFault): void {
    this.options.ports.clock.soon(() => done(fault, undefined as never));
  }

  private refuseAsStopping(writes: readonly Write[]): void {
    for (const { done } of writes) this.refuse(done, new StreamFault("closed", "the proxy is stopping"));
  }

  private append(stream: string, writer: StreamWriter, { payload, txid, done, context }: Write): void {
    const { origin } = context;
    const outcome = origin && writer.screen(origin, payload.length);
    if (outcome !== undefined) return respond(done, outcome);
    const onStored: Done<Dlsn> = (error, dlsn) => {
      if (error === undefined) return done(undefined, { dlsn });
      const isLost = error instanceof StreamFault && ownershipLostCodes.includes(error.code);
      if (isLost && this.owned.get(stream)?.writer === writer) this.release(stream);
      done(isLost && origin !== undefined ? resendable(error) : error, undefined as never);
    };
    writer.append(payload, txid, onStored, origin);
  }

  /** @returns the owner if it is another proxy. */
  private *acquire(stream: string, owned: Owned): Task<string | undefined> {
    const { ports, config } = this.options;
    const unreachable = new Set(owned.waiting.flatMap(({ context }) => context.unreachable ?? []));
    const owner = yield* this.locks.acquire(owned.lock, { unreachable, since: owned.requestedAt });
    if (owner !== undefined) {
      yield* this.locks.release(owned.lock);
      return owner;
    }
    ports.events?.emit({ action: "locks", about: [`stream ${stream}`], isHandOver: true });
    let isLost = false;
    // Deleting a stream deletes its locks too, and its writer must not serve a new stream of the same name.
    this.locks.hold(owned.lock, () => {
      isLost = true;
      if (this.owned.get(stream) === owned) this.release(stream);
    });
    const writer = yield* wait<StreamWriter>((done) =>
      StreamWriter.open(this.writerPorts, stream, config, done),
    );
    if (isLost) throw lostLockFault(stream);
    owned.writer = writer;
    return undefined;
  }

  private unlockInBackground({ lock }: Owned, done?: () => void): void {
    runTask(this.locks.release(lock), (bug) => {
      if (bug !== undefined) throw bug;
      done?.();
    });
  }

  private acquired(stream: string, owned: Owned, error: Error | undefined, owner: string | undefined): void {
    const waiting = owned.waiting.splice(0);
    const { writer } = owned;
    if (writer !== undefined && error === undefined && this.owned.get(stream) === owned) {
      for (const write of waiting) if (!rejectIfOvertaking(write)) this.append(stream, writer, write);
      return;
    }
    if (this.owned.get(stream) === owned) this.owned.delete(stream);
    if (error !== undefined || writer !== undefined) this.unlockInBackground(owned);
    const outcome =
      owner !== undefined ? { owner } : { fault: this.openingFault(stream, error ?? lostLockFault(stream)) };
    for (const { done } of waiting) respond(done, outcome);
  }

  private openingFault(stream: string, error: Error): StreamFault {
    try {
      return notOpened(streamFaultOf(stream, error));
    } catch (bug) {
      if (this.options.report === undefined || isFatal(bug)) throw bug;
      this.options.report(bug);
      return new StreamFault(
        "unavailable",
        `the proxy failed to open stream ${stream}; its log has the cause`,
        bug,
      );
    }
  }

  /**
   * Stops writing a stream, and releases its lock. Writes that arrive meanwhile wait and then reopen the stream.
   * Otherwise the proxy would fence itself, and they could overtake the records in flight.
   */
  private release(stream: string, isIdle = false): void {
    const owned = this.owned.get(stream);
    if (owned?.writer === undefined) return;
    const releasing: Owned = { ...owned, writer: undefined, waiting: [] };
    this.owned.set(stream, releasing);
    const action: ObservedAction = isIdle ? "releases the idle" : "releases";
    this.options.ports.events?.emit({ action, about: [`stream ${stream}`], isHandOver: !isIdle });
    releasing.onReleased = () => {
      this.owned.delete(stream);
      const waiting = releasing.waiting.filter((write) => !rejectIfOvertaking(write));
      if (waiting.length > 0) this.open(stream, waiting);
      else this.admission.forgetIfUnused(stream);
    };
    owned.writer.close(() => this.unlockInBackground(releasing, () => releasing.onReleased?.()));
  }

  private scheduleSweep(): void {
    const { idleTimeout } = this;
    const { clock } = this.options.ports;
    if (idleTimeout === undefined || this.owned.size === 0) return;
    this.sweeper ??= clock.at(clock.monotonic() + Math.ceil(idleTimeout / sweepsPerIdleTimeout), () => {
      this.sweeper = undefined;
      const now = clock.monotonic();
      for (const [stream, owned] of this.owned)
        if (owned.writer?.isIdle === true && now - owned.lastWriteAt >= idleTimeout)
          this.release(stream, true);
      this.scheduleSweep();
    });
  }

  /** Completes the segments of its streams and releases their locks, starting with the most recently written. */
  close(done: () => void): void {
    this.isStopping = true;
    this.sweeper?.cancel();
    runSteps(this.releaseInBatches(), () => this.closeRemaining(() => this.whenNoneWaits(done)));
  }

  /** The records that waited for their turn are being refused. Their clients must receive that before the proxy exits. */
  private whenNoneWaits(done: () => void): void {
    const { clock } = this.options.ports;
    if (this.admission.load.waitingBytes === 0) done();
    else clock.at(clock.monotonic() + millisecond, () => this.whenNoneWaits(() => clock.soon(done)));
  }

  /** The other streams are served meanwhile. If all moved at once, each would wait for all to be opened. */
  private *releaseInBatches(): Task<void> {
    const streams = [...this.owned].sort(([, a], [, b]) => b.lastWriteAt - a.lastWriteAt);
    const batchSize = Math.ceil(Math.max(this.handOverBatchMin, streams.length / handOverBatchesMax));
    while (streams.length > batchSize) {
      for (const [stream] of streams.splice(0, batchSize)) this.release(stream);
      yield* pause(this.options.ports.clock, handOverInterval);
    }
  }

  private closeRemaining(done: () => void): void {
    this.unsubscribe();
    const writers = [...this.owned.values()];
    this.owned.clear();
    let left = writers.length;
    if (left === 0) return this.options.ports.clock.soon(done);
    const onClosed = (): void => {
      left -= 1;
      if (left === 0) done();
    };
    for (const owned of writers) {
      // Queued records have not been written. Report that now, while the client is still connected.
      this.refuseAsStopping(owned.waiting.splice(0));
      if (owned.onReleased !== undefined) owned.onReleased = onClosed;
      else if (owned.writer === undefined) this.options.ports.clock.soon(onClosed);
      else owned.writer.close(() => this.unlockInBackground(owned, onClosed));
    }
  }
}

/** Another proxy took the stream first. The record was not written, so it can be retried there. */
function notOpened(fault: StreamFault): StreamFault {
  return fault.code === "stream-taken" ? new StreamFault("unavailable", fault.message, fault) : fault;
}

/** `outcome-unknown` is final for a client, but the stream's next writer can determine this outcome. */
function resendable(fault: StreamFault): StreamFault {
  return fault.code === "outcome-unknown" ? new StreamFault("stream-taken", fault.message, fault) : fault;
}

function respond(done: Done<Written>, outcome: ProxyOutcome): void {
  if ("fault" in outcome) done(outcome.fault, undefined as never);
  else done(undefined, outcome);
}

/** @returns whether the write was rejected. */
function rejectIfOvertaking({ context, done }: Write): boolean {
  const rejection = context.earlierRejection?.();
  if (rejection !== undefined) respond(done, rejection);
  return rejection !== undefined;
}
