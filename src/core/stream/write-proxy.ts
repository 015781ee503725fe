import type { Done, Task } from "../base/task.ts";
import { runTask, wait } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import { second } from "../base/units.ts";
import type { Metadata, Znode } from "../io/metadata.ts";
import { anyVersion, isMetadataFault, MetadataFault } from "../io/metadata.ts";
import { isFatal } from "../wire/containment.ts";
import type { Dlsn } from "./dlsn.ts";
import type { StreamFaultCode } from "./fault.ts";
import { StreamFault, streamFaultOf } from "./fault.ts";
import { writeFault } from "./proxy-protocol.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { StreamWriter } from "./stream-writer.ts";

/** What came of a write: its place, or who owns the stream. */
export type Written = { readonly dlsn: Dlsn } | { readonly owner: string };

interface Write {
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  readonly done: Done<Written>;
}

/** One stream at this proxy: being opened, with the writes that wait for that, or open. */
interface Owned {
  writer: StreamWriter | undefined;
  /** The znode that says who owns the stream. */
  lock: string;
  readonly waiting: Write[];
}

export interface WriteProxyOptions {
  readonly ports: StreamPorts;
  readonly metadata: Metadata;
  readonly namespace: string;
  readonly config: StreamConfig;
  /** As clients reach this one: `host:port`. */
  readonly self: string;
  /** Receives an exception that kept one stream from being opened. Without it the exception is thrown again. */
  readonly report?: (error: unknown) => void;
}

/** A stream that somebody else has just taken is left to him for so long. */
const yieldTime: Micros = second;
/** What a writer tells that has lost its stream. */
const lostBy: readonly StreamFaultCode[] = ["stream-taken", "outcome-unknown", "closed"];
/** Records that wait until the proxy has a stream. */
const waitingMax = 10_000;

/**
 * Writes streams for clients that cannot, or should not, write them themselves. Each stream has one owner among the proxies, by the
 * lowest lock of its znode; the others name him. The lock is a hint, and only saves the proxies from taking a stream from each other all
 * the time. That two owners never both acknowledge a record is the bookies' doing, who shut the older one out.
 */
export class WriteProxy {
  private readonly options: WriteProxyOptions;
  private readonly owned = new Map<string, Owned>();
  private readonly yieldedAt = new Map<string, Micros>();
  private closed = false;
  private readonly forgetSession: () => void;

  constructor(options: WriteProxyOptions) {
    this.options = options;
    // The locks went with the session. Whoever takes a stream now shuts this proxy out.
    this.forgetSession = options.metadata.onSession((state) => {
      if (state === "expired") for (const stream of [...this.owned.keys()]) this.leave(stream);
    });
  }

  get streams(): number {
    return this.owned.size;
  }

  /** @param done is told who owns the stream when it is somebody else. */
  write(stream: string, payload: Uint8Array, txid: bigint | undefined, done: Done<Written>): void {
    if (this.closed) return this.refuse(done, new StreamFault("closed", "the proxy is stopping"));
    const invalid = writeFault(stream, payload);
    if (invalid !== undefined) return this.refuse(done, invalid);
    const write = { payload, txid, done };
    const owned = this.owned.get(stream);
    if (owned?.writer !== undefined) return this.append(stream, owned.writer, write);
    if (owned !== undefined) {
      if (owned.waiting.length >= waitingMax)
        return this.refuse(done, new StreamFault("pending-full", `stream ${stream} is being opened`));
      owned.waiting.push(write);
      return;
    }
    const acquired: Owned = { writer: undefined, lock: "", waiting: [write] };
    this.owned.set(stream, acquired);
    runTask(this.acquire(stream, acquired), (error, owner) => this.acquired(stream, acquired, error, owner));
  }

  private refuse(done: Done<Written>, fault: StreamFault): void {
    this.options.ports.clock.soon(() => done(fault, undefined as never));
  }

  private append(stream: string, writer: StreamWriter, { payload, txid, done }: Write): void {
    writer.append(payload, txid, (error, dlsn) => {
      if (error === undefined) return done(undefined, { dlsn });
      if (error instanceof StreamFault && lostBy.includes(error.code)) {
        this.yieldedAt.set(stream, this.options.ports.clock.monotonic());
        if (this.owned.get(stream)?.writer === writer) this.leave(stream);
      }
      done(error, undefined as never);
    });
  }

  /** @returns the owner when it is somebody else. */
  private *acquire(stream: string, owned: Owned): Task<string | undefined> {
    const { metadata, namespace, self, ports, config } = this.options;
    const locks = `${namespace}/${stream}/<default>/lock`;
    const yielded = this.yieldedAt.get(stream);
    if (yielded !== undefined && ports.clock.monotonic() - yielded < yieldTime) {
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
    owned.writer = yield* wait<StreamWriter>((done) => StreamWriter.open(ports, stream, config, done));
    return undefined;
  }

  /** Who has the lowest lock. */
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
      // It ends with the session at the latest.
      if (!(fault instanceof MetadataFault)) throw fault;
    }
  }

  private acquired(stream: string, owned: Owned, error: Error | undefined, owner: string | undefined): void {
    const waiting = owned.waiting.splice(0);
    const { writer } = owned;
    if (writer !== undefined && error === undefined && this.owned.get(stream) === owned) {
      for (const write of waiting) this.append(stream, writer, write);
      return;
    }
    if (this.owned.get(stream) === owned) this.owned.delete(stream);
    if (error !== undefined || writer !== undefined) runTask(this.unlock(owned), () => undefined);
    const fault =
      error === undefined
        ? new StreamFault("unavailable", "the session with the metadata servers has ended")
        : this.openingFault(stream, error);
    for (const { done } of waiting) {
      if (owner !== undefined) done(undefined, { owner });
      else done(fault, undefined as never);
    }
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

  /** Writes no more of a stream. */
  private leave(stream: string): void {
    const owned = this.owned.get(stream);
    if (owned?.writer === undefined) return;
    this.owned.delete(stream);
    const { writer } = owned;
    writer.close(() => runTask(this.unlock(owned), () => undefined));
  }

  /** Completes the segments of its streams and lets others have them. */
  close(done: () => void): void {
    this.closed = true;
    this.forgetSession();
    const writers = [...this.owned.values()];
    this.owned.clear();
    let left = writers.length;
    if (left === 0) return this.options.ports.clock.soon(done);
    const one = (): void => {
      left -= 1;
      if (left === 0) done();
    };
    for (const owned of writers) {
      if (owned.writer === undefined) one();
      else owned.writer.close(() => runTask(this.unlock(owned), one));
    }
  }
}

/** Somebody was faster, and may take the record: it has not been written. */
function notOpened(fault: StreamFault): StreamFault {
  return fault.code === "stream-taken" ? new StreamFault("unavailable", fault.message, fault) : fault;
}
