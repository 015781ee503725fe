import { ConcurrencyLimit } from "../base/concurrency-limit.ts";
import { type Done, runTask, type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import { anyVersion, isMetadataFault, type Metadata, MetadataFault, type Znode } from "../io/metadata.ts";
import { isFatal } from "../wire/containment.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault, type StreamFaultCode, streamFaultOf } from "./fault.ts";
import { writeFault } from "./proxy-protocol.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { StreamWriter } from "./stream-writer.ts";

/** The result of a write: the record's DLSN, or the stream's owner. */
export type Written = { readonly dlsn: Dlsn } | { readonly owner: string };

interface Write {
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  readonly done: Done<Written>;
}

/** A stream at this proxy: either open, or being opened or released, with writes queued. */
interface Owned {
  writer: StreamWriter | undefined;
  /** This proxy's lock znode for the stream. */
  lock: string;
  readonly waiting: Write[];
  lastWriteAt: Micros;
  /** Set while an idle stream is being released. Called when that has finished. */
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

export interface WriteProxyOptions {
  readonly ports: StreamPorts;
  readonly metadata: Metadata;
  readonly namespace: string;
  readonly config: StreamConfig;
  readonly limits?: WriteProxyLimits;
  /** This proxy's address for clients: `host:port`. */
  readonly self: string;
  /** Receives an exception that kept one stream from being opened. Without it the exception is thrown again. */
  readonly report?: (error: unknown) => void;
}

/** After losing a stream, the proxy defers to the new owner for this long. */
const yieldTime: Micros = second;
/** How often the proxy looks for idle streams, per idle timeout. */
const sweepsPerIdleTimeout = 4;
const watchRetryTime: Micros = second;
/** The faults with which a writer reports that it has lost its stream. */
const ownershipLostCodes: readonly StreamFaultCode[] = ["stream-taken", "outcome-unknown", "closed"];
/** Maximum number of records queued while the proxy acquires a stream. */
const waitingMax = 10_000;

/**
 * Writes to streams on behalf of clients. Each stream is owned by the proxy with the lowest lock znode, and
 * the other proxies redirect to it. The lock is only a hint that keeps proxies from repeatedly taking a
 * stream from each other. Safety comes from fencing: the bookies reject the older of two owners.
 */
export class WriteProxy {
  private readonly options: WriteProxyOptions;
  private readonly owned = new Map<string, Owned>();
  private readonly yieldedAt = new Map<string, Micros>();
  private readonly writerPorts: StreamPorts;
  private readonly opening: ConcurrencyLimit;
  private readonly idleTimeout: Micros | undefined;
  private sweeper: Timer | undefined;
  private closed = false;
  private readonly unsubscribe: () => void;

  constructor(options: WriteProxyOptions) {
    this.options = options;
    const { idleTimeout, concurrentStreamsMax } = options.limits ?? defaultWriteProxyLimits;
    this.idleTimeout = idleTimeout;
    this.opening = new ConcurrencyLimit(concurrentStreamsMax);
    this.writerPorts = { ...options.ports, segmentChanges: new ConcurrencyLimit(concurrentStreamsMax) };
    // The locks expired with the session. The next proxy to take a stream will fence this one.
    this.unsubscribe = options.metadata.onSession((state) => {
      if (state === "expired") for (const stream of [...this.owned.keys()]) this.release(stream);
    });
  }

  get streams(): number {
    return this.owned.size;
  }

  /** @param done receives the stream's owner if that is another proxy. */
  write(stream: string, payload: Uint8Array, txid: bigint | undefined, done: Done<Written>): void {
    if (this.closed) return this.refuse(done, new StreamFault("closed", "the proxy is stopping"));
    const invalid = writeFault(stream, payload);
    if (invalid !== undefined) return this.refuse(done, invalid);
    const write = { payload, txid, done };
    const owned = this.owned.get(stream);
    if (owned !== undefined) owned.lastWriteAt = this.options.ports.clock.monotonic();
    if (owned?.writer !== undefined) return this.append(stream, owned.writer, write);
    if (owned !== undefined) {
      if (owned.waiting.length >= waitingMax)
        return this.refuse(done, new StreamFault("pending-full", `stream ${stream} is being opened`));
      owned.waiting.push(write);
      return;
    }
    this.open(stream, [write]);
  }

  private open(stream: string, waiting: Write[]): void {
    const lastWriteAt = this.options.ports.clock.monotonic();
    const owned: Owned = { writer: undefined, lock: "", waiting, lastWriteAt };
    this.owned.set(stream, owned);
    this.scheduleSweep();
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

  private append(stream: string, writer: StreamWriter, { payload, txid, done }: Write): void {
    writer.append(payload, txid, (error, dlsn) => {
      if (error === undefined) return done(undefined, { dlsn });
      if (error instanceof StreamFault && ownershipLostCodes.includes(error.code)) {
        this.yieldedAt.set(stream, this.options.ports.clock.monotonic());
        if (this.owned.get(stream)?.writer === writer) this.release(stream);
      }
      done(error, undefined as never);
    });
  }

  /** @returns the owner if it is another proxy. */
  private *acquire(stream: string, owned: Owned): Task<string | undefined> {
    const { metadata, namespace, self, ports, config } = this.options;
    const locks = `${namespace}/${stream}/<default>/lock`;
    const yielded = this.yieldedAt.get(stream);
    if (yielded !== undefined && ports.clock.monotonic() - yielded < yieldTime) {
      yield* ports.store.sync();
      const owner = yield* this.ownerOf(locks);
      if (owner !== undefined && owner !== self) return owner;
    }
    this.yieldedAt.delete(stream);
    const data = new TextEncoder().encode(self);
    const name = `${locks}/member_${encodeURIComponent(self)}_`;
    owned.lock = yield* wait<string>((done) => metadata.create(name, data, "ephemeral-sequential", done));
    const owner = yield* this.ownerOf(locks);
    if (owner !== undefined && owner !== self) {
      yield* this.unlock(owned);
      return owner;
    }
    ports.events?.emit({ action: "locks", about: [`stream ${stream}`], isHandOver: true });
    owned.writer = yield* wait<StreamWriter>((done) =>
      StreamWriter.open(this.writerPorts, stream, config, done),
    );
    return undefined;
  }

  /** The holder of the lowest lock. */
  private *ownerOf(locks: string): Task<string | undefined> {
    const { metadata } = this.options;
    const names = yield* wait<readonly string[]>((done) => metadata.children(locks, done));
    const inOrder = [...names].sort((a, b) => (a.slice(-10) < b.slice(-10) ? -1 : 1));
    for (const name of inOrder) {
      try {
        const { data } = yield* wait<Znode>((done) => metadata.get(`${locks}/${name}`, done));
        return new TextDecoder().decode(data);
      } catch (fault) {
        if (!isMetadataFault(fault, "no-node")) throw fault;
      }
    }
    return undefined;
  }

  private *unlock({ lock }: Owned): Task<void> {
    if (lock === "") return;
    try {
      yield* wait<void>((done) => this.options.metadata.remove(lock, anyVersion, done));
    } catch (fault) {
      // The lock expires with the session anyway.
      if (!(fault instanceof MetadataFault)) throw fault;
    }
  }

  private unlockInBackground(owned: Owned, done?: () => void): void {
    runTask(this.unlock(owned), (bug) => {
      if (bug !== undefined) throw bug;
      done?.();
    });
  }

  private acquired(stream: string, owned: Owned, error: Error | undefined, owner: string | undefined): void {
    const waiting = owned.waiting.splice(0);
    const { writer } = owned;
    if (writer !== undefined && error === undefined && this.owned.get(stream) === owned) {
      for (const write of waiting) this.append(stream, writer, write);
      this.watchLock(stream, owned);
      return;
    }
    if (this.owned.get(stream) === owned) this.owned.delete(stream);
    if (error !== undefined || writer !== undefined) this.unlockInBackground(owned);
    const fault =
      error === undefined
        ? new StreamFault("unavailable", "the session with the metadata servers has ended")
        : this.openingFault(stream, error);
    for (const { done } of waiting) {
      if (owner !== undefined) done(undefined, { owner });
      else done(fault, undefined as never);
    }
  }

  /**
   * Releases a stream whose lock is deleted. Deleting a stream deletes its locks, and the writer of the old
   * stream must not serve a new one of the same name.
   */
  private watchLock(stream: string, owned: Owned): void {
    const { metadata, ports } = this.options;
    const isOwned = (): boolean => this.owned.get(stream) === owned;
    const again = (): void => this.watchLock(stream, owned);
    if (!isOwned()) return;
    const onRead: Done<Znode> = (error) => {
      if (error === undefined || !isOwned()) return;
      if (isMetadataFault(error, "no-node")) this.release(stream);
      else ports.clock.at(ports.clock.monotonic() + watchRetryTime, again);
    };
    metadata.get(owned.lock, onRead, again);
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

  /** Stops writing a stream, and releases its lock. */
  private release(stream: string): void {
    const owned = this.owned.get(stream);
    if (owned?.writer === undefined) return;
    this.owned.delete(stream);
    this.options.ports.events?.emit({ action: "releases", about: [`stream ${stream}`], isHandOver: true });
    const { writer } = owned;
    writer.close(() => this.unlockInBackground(owned));
  }

  private scheduleSweep(): void {
    const { idleTimeout } = this;
    const { clock } = this.options.ports;
    if (idleTimeout === undefined || this.owned.size === 0) return;
    this.sweeper ??= clock.at(clock.monotonic() + Math.ceil(idleTimeout / sweepsPerIdleTimeout), () => {
      this.sweeper = undefined;
      const now = clock.monotonic();
      for (const [stream, at] of this.yieldedAt) if (now - at >= yieldTime) this.yieldedAt.delete(stream);
      for (const [stream, owned] of this.owned)
        if (owned.writer?.isIdle === true && now - owned.lastWriteAt >= idleTimeout)
          this.releaseIdle(stream, owned, owned.writer);
      this.scheduleSweep();
    });
  }

  /** Writes that arrive meanwhile wait and then reopen the stream. Otherwise the proxy would fence itself. */
  private releaseIdle(stream: string, { lock, lastWriteAt }: Owned, writer: StreamWriter): void {
    const releasing: Owned = { writer: undefined, lock, waiting: [], lastWriteAt };
    this.owned.set(stream, releasing);
    this.options.ports.events?.emit({ action: "releases the idle", about: [`stream ${stream}`] });
    releasing.onReleased = () => {
      this.owned.delete(stream);
      if (releasing.waiting.length > 0) this.open(stream, releasing.waiting);
    };
    writer.close(() => this.unlockInBackground(releasing, () => releasing.onReleased?.()));
  }

  /** Completes the segments of its streams and releases their locks, starting with the most recently written. */
  close(done: () => void): void {
    this.closed = true;
    this.unsubscribe();
    this.sweeper?.cancel();
    const writers = [...this.owned.values()].sort((a, b) => b.lastWriteAt - a.lastWriteAt);
    this.owned.clear();
    let left = writers.length;
    if (left === 0) return this.options.ports.clock.soon(done);
    const onClosed = (): void => {
      left -= 1;
      if (left === 0) done();
    };
    for (const owned of writers) {
      // Queued records have not been written. Report that now, while the client is still connected.
      for (const write of owned.waiting.splice(0))
        this.refuse(write.done, new StreamFault("closed", "the proxy is stopping"));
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
