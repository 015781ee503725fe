import { randomUUID } from "node:crypto";
import { LogError } from "../../../core/base/errors.ts";
import { type Done, runTask, type Task, wait } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { Fault } from "../../../core/io/faults.ts";
import { isMetadataFault } from "../../../core/io/metadata.ts";
import { denialOf } from "../../../core/ledger/denial.ts";
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import { clientFaultOf, StreamFault } from "../../../core/stream/fault.ts";
import { ProxyClient } from "../../../core/stream/proxy-client.ts";
import { ProxyMembers, proxiesNode } from "../../../core/stream/proxy-members.ts";
import { writeFault } from "../../../core/stream/proxy-protocol.ts";
import { checkNewName } from "../../../core/stream/stream-name.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import { type LocatedRecord, type ReadFrom, StreamReader } from "../../../core/stream/stream-reader.ts";
import { deleteStream, truncateStream } from "../../../core/stream/stream-removal.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { checkedHosts, namespaceOn, thisMachineOnly } from "../../platform/process/hosts.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { contextOf } from "../../platform/tls/tls-context.ts";
import { type AppendResults, appendAll, type EntrySource } from "../common/append-all.ts";
import { appendInOrder, type OrderedAppender } from "../common/append-in-order.ts";
import { checkedLimits } from "../common/call-options.ts";
import { type CallLimits, Calls, type RunningCall } from "../common/calls.ts";
import {
  checkedObject,
  checkedSource,
  checkedSwitch,
  checkedText,
  checkedTimeoutMs,
  checkKeys,
  copyOptions,
  EntryCopies,
} from "../common/client-input.ts";
import type { CallOptions } from "../common/client-options.ts";
import { readAccess } from "../common/cluster-access.ts";
import { clusterOptionNames } from "../common/cluster-options.ts";
import { withPromptClose } from "../common/tail-iterator.ts";
import { GrpcProxies } from "./grpc-proxies.ts";
import { OwnAppends } from "./own-appends.ts";
import { StreamCluster } from "./stream-cluster.ts";
import {
  argument,
  checkedPosition,
  checkedStart,
  checkedTxid,
  checkName,
  positionOf,
} from "./stream-input.ts";
import type {
  AppendRecordOptions,
  ReadStreamOptions,
  StreamClientOptions,
  StreamPosition,
  StreamRecord,
} from "./stream-options.ts";

const encoder = new TextEncoder();
const appendOptionNames = ["txid"];
const tailOptionNames = ["from", "after", "follow", "recover", "copy"];

/**
 * The default timeout of `follow: false`. If a writer that still holds the stream's lock has not confirmed its
 * last records, they become readable only with the next append, which may never happen.
 */
const unconfirmedMsMax = 30_000;

/** The validated arguments of a tail. */
interface Tail extends CallLimits {
  readonly stream: string;
  readonly start: ReadFrom;
  readonly follow: boolean;
  readonly recover: boolean;
  readonly copy: boolean;
}

/**
 * The client API for the streams of one namespace. It writes through the write proxies and reads from the
 * bookies. Create one client and share it.
 */
export class StreamClient {
  private readonly cluster: StreamCluster;
  private readonly proxies: ProxyClient;
  private readonly appends: OwnAppends;
  private readonly calls: Calls;
  private readonly timeoutMs: number | undefined;
  private readonly readers = new Set<StreamReader>();
  private readonly copies = new EntryCopies();
  private members: ProxyMembers | undefined;
  private ports: Promise<StreamPorts> | undefined;
  private isClosed = false;

  /** @throws LogError bad-configuration. */
  constructor(options: StreamClientOptions = {}) {
    checkKeys(checkedObject("options", options), [
      "hosts",
      "namespace",
      "timeoutMs",
      "zkTimeoutMs",
      ...clusterOptionNames,
    ]);
    const hosts = checkedHosts(options, "namespace") ?? [thisMachineOnly];
    // A variable that is not set must not select the local namespace.
    const isNamed = "namespace" in options && options.hosts === undefined;
    const namespace = isNamed ? checkedText("namespace", options.namespace as string) : namespaceOn(hosts);
    this.timeoutMs = options.timeoutMs === undefined ? undefined : checkedTimeoutMs(options.timeoutMs);
    const access = readAccess(options);
    this.cluster = new StreamCluster(
      namespace,
      checkedTimeoutMs(options.zkTimeoutMs ?? 10_000, "zkTimeoutMs"),
      access,
    );
    const { clock, turns } = this.cluster;
    this.proxies = new ProxyClient(
      { clock, random: new HostRandom() },
      new GrpcProxies(turns, access.tls && contextOf(access.tls)),
    );
    this.appends = new OwnAppends(this.proxies);
    this.calls = new Calls(
      clock,
      turns,
      ({ code, message, cause, isUncertain }) =>
        new StreamFault(isUncertain ? "outcome-unknown" : code, message, cause),
    );
    this.cluster.metadata.retryWindow = () => this.calls.retryWindow();
  }

  /**
   * Creates a stream.
   * @returns false if it already existed.
   * @throws LogError bad-configuration for an invalid name; StreamFault, with `outcome-unknown` if the stream
   * may exist now.
   */
  async create(stream: string, options?: CallOptions): Promise<boolean> {
    checkNewName(stream);
    const effect = "the stream may or may not have been created, and calling create again is safe";
    return await this.run(
      stream,
      this.limits(options),
      ({ store }) => store.create(stream, randomUUID()),
      effect,
    );
  }

  /** The names of the streams, sorted. A nested stream has its full name, such as `orders/eu`. */
  async list(options?: CallOptions): Promise<readonly string[]> {
    return await this.run("", this.limits(options), ({ store }) => store.listNested());
  }

  /**
   * Permanently hides the records before a position from readers. The segment in progress keeps all of its
   * records.
   * @returns the position before which records are now hidden: `before`, or the start of the segment in
   * progress if that is earlier.
   * @throws StreamFault no-such-stream, outcome-unknown, ...
   */
  async truncate(stream: string, before: StreamPosition, options?: CallOptions): Promise<Dlsn> {
    checkName(stream);
    const dlsn = checkedPosition("before", before);
    function* truncate(ports: StreamPorts): Task<Dlsn> {
      return yield* truncateStream(ports, stream, dlsn);
    }
    const effect = "the stream may or may not have been truncated, and calling truncate again is safe";
    return await this.run(stream, this.limits(options), truncate, effect);
  }

  /**
   * Deletes a stream with all its records. Streams that are nested in it are kept.
   * @returns whether it existed.
   */
  async delete(stream: string, options?: CallOptions): Promise<boolean> {
    checkName(stream);
    function* remove(ports: StreamPorts): Task<boolean> {
      if (yield* ports.store.isAbsent(ports.store.pathOf(stream))) return false;
      yield* deleteStream(ports, stream);
      return true;
    }
    const effect = "the stream may have been deleted in part or in full, and calling delete again is safe";
    return await this.run(stream, this.limits(options), remove, effect);
  }

  /**
   * Appends a record. Appends are pipelined, and the records of one stream are stored once each, in call order. The
   * data is copied before the call returns. While the proxy has no room the call waits, up to its timeout.
   * @returns its DLSN, once it is durable.
   * @throws StreamFault. If its `retry` is "unknown", the record may have been stored.
   */
  append(stream: string, data: Uint8Array | string, options?: AppendRecordOptions): Promise<Dlsn> {
    try {
      checkName(stream);
      const payload = this.payloadOf(data);
      const limits = this.limits(options, appendOptionNames);
      const txid = options?.txid === undefined ? undefined : checkedTxid(options.txid);
      const canBeInterrupted = limits.timeoutMs !== undefined || limits.signal !== undefined;
      return canBeInterrupted ? this.write(stream, payload, txid, limits) : this.send(stream, payload, txid);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Appends the records of an iterable, with backpressure. It reads up to 1,024 records ahead. After an error the stream
   * has a prefix of them, unless its `retry` is "unknown". Leaving the loop stops it, with no append in flight.
   * @returns each record's DLSN, in order. `timeoutMs` applies to each batch.
   */
  appendAll(
    stream: string,
    records: EntrySource<Uint8Array | string>,
    options?: CallOptions,
  ): AppendResults<Dlsn> {
    checkName(stream);
    const given = copyOptions(options);
    const appender: OrderedAppender<Dlsn> = {
      calls: this.calls,
      append: (payload, done, timeout) => {
        this.beginWrite(stream, payload);
        const id = this.appends.write(stream, payload, undefined, done, timeout);
        return id === undefined ? undefined : () => this.appends.withdraw(stream, id);
      },
      uncertain: (error, effect) => new StreamFault("outcome-unknown", `${error.message}; ${effect}`, error),
    };
    return appendAll(
      argument(() => checkedSource(records)),
      () => {
        const limits = { ...this.limits(given), waitingFor: () => this.awaitedProxy(stream) };
        return {
          signal: limits.signal,
          bodyOf: (data) => this.payloadOf(data),
          append: (batch) => appendInOrder(appender, batch, limits),
          cancelled: (message, cause) => new StreamFault("cancelled", message, cause),
        };
      },
    );
  }

  private payloadOf(data: Uint8Array | string): Uint8Array {
    if (typeof data === "string") return encoder.encode(data);
    if (data instanceof Uint8Array) return this.copies.of(data);
    throw new StreamFault("bad-arguments", "data is neither text nor a Uint8Array");
  }

  /** The common case of `write`, without its bookkeeping. */
  private send(stream: string, payload: Uint8Array, txid: bigint | undefined): Promise<Dlsn> {
    this.cluster.turns.enter();
    this.beginWrite(stream, payload);
    return new Promise((resolve, reject) => {
      this.appends.write(stream, payload, txid, (error, dlsn) => {
        if (error === undefined) resolve(dlsn);
        else reject(error);
      });
    });
  }

  /** Checks a record, and starts to follow the list of proxies. */
  private beginWrite(stream: string, payload: Uint8Array): void {
    const fault = this.isClosed ? closedFault() : writeFault(stream, payload);
    if (fault !== undefined) throw fault;
    this.members ??= new ProxyMembers(
      this.cluster,
      `${this.cluster.namespace}/${proxiesNode}`,
      (all, namespaceId) => this.proxies.setProxies(all, namespaceId),
      (fault) => void this.explainNoProxies(fault),
    );
  }

  /** The namespace may yet be created, so appends keep waiting. */
  private async explainNoProxies(fault: Fault): Promise<void> {
    const { namespace } = this.cluster;
    const none = `no write proxy has registered in namespace ${namespace}`;
    this.proxies.whyNoProxies = isMetadataFault(fault, "no-node")
      ? await this.opened().then(
          () => none,
          ({ message }: Error) => message,
        )
      : `the list of proxies cannot be read: ${(denialOf(fault) ?? fault).message}`;
  }

  private awaitedProxy(stream: string): string {
    const { metadata } = this.cluster;
    const why = this.proxies.whyWaiting(stream);
    const proxy = `a write proxy of stream ${stream}${why === undefined ? "" : `: ${why}`}`;
    return this.proxies.hasProxies ? proxy : (metadata.awaited ?? proxy);
  }

  private write(
    stream: string,
    payload: Uint8Array,
    txid: bigint | undefined,
    limits: CallLimits,
  ): Promise<Dlsn> {
    return this.calls.run<Dlsn>(limits, (done, call) => {
      this.beginWrite(stream, payload);
      const id = this.appends.write(
        stream,
        payload,
        txid,
        done,
        limits.timeoutMs && limits.timeoutMs * millisecond,
      );
      call.waitingFor = () => this.awaitedProxy(stream);
      call.abandon = () =>
        id === undefined || this.appends.withdraw(stream, id)
          ? undefined
          : "the record may or may not be in the stream";
    });
  }

  /**
   * Yields the records from a position on, exactly once and in order, and then each new one as soon as it is
   * durable. Leaving the loop ends the tail.
   * @throws StreamFault; `records-deleted`, with `oldest`, if the next record has expired or was truncated;
   * `cancelled` when the signal is aborted, and `closed` when the client is.
   */
  tail(stream: string, options?: ReadStreamOptions): AsyncGenerator<StreamRecord, void, undefined> {
    return this.records(() => this.checkedTail(stream, options), []);
  }

  /** As `tail`, but the loop ends without an error when the signal is aborted or the client is closed. */
  read(stream: string, options?: ReadStreamOptions): AsyncGenerator<StreamRecord, void, undefined> {
    const quietCodes = this.isClosed ? ["cancelled"] : ["cancelled", "closed"];
    return this.records(() => this.checkedTail(stream, options), quietCodes);
  }

  private checkedTail(stream: string, given: ReadStreamOptions | undefined): Tail {
    checkName(stream);
    const options = argument(() => checkedObject("options", given ?? {}));
    const { signal, timeoutMs = unconfirmedMsMax } = this.limits(options, tailOptionNames);
    const follow = argument(() => checkedSwitch(options.follow ?? true, "follow"));
    return {
      stream,
      start: checkedStart(options),
      follow,
      recover: argument(() => checkedSwitch(options.recover ?? true, "recover")),
      copy: argument(() => checkedSwitch(options.copy ?? true, "copy")),
      signal,
      timeoutMs: follow ? undefined : timeoutMs,
      waitingFor: () => this.awaitedServers(stream),
    };
  }

  /** @param quietCodes errors that end the loop instead of being thrown. */
  private records(
    check: () => Tail,
    quietCodes: readonly string[],
  ): AsyncGenerator<StreamRecord, void, undefined> {
    // Check now, because the caller may change its options before the loop starts; but throw from the loop.
    let tail: Tail | Error;
    try {
      tail = check();
    } catch (error) {
      tail = error as Error;
    }
    const left = new AbortController();
    return withPromptClose(this.recordsUntil(left.signal, tail, quietCodes), () => left.abort());
  }

  private async *recordsUntil(
    left: AbortSignal,
    tail: Tail | Error,
    quietCodes: readonly string[],
  ): AsyncGenerator<StreamRecord, void, undefined> {
    if (tail instanceof Error) throw tail;
    const { stream, start, follow, recover, copy, signal } = tail;
    const own = follow && start === "end" ? this.appends.watch(stream) : undefined;
    let reader: StreamReader | undefined;
    let endWait: Done<undefined> | undefined;
    const close = (): void => {
      this.cluster.turns.enter();
      endWait?.(undefined, undefined);
      own?.close();
      if (reader !== undefined && this.readers.delete(reader)) reader.close();
    };
    const next = (done: Done<readonly LocatedRecord[] | undefined>): void => {
      endWait = done;
      const read = (ports: StreamPorts): Promise<readonly LocatedRecord[] | undefined> | undefined => {
        if (left.aborted || this.isClosed || endWait === undefined) return undefined;
        this.cluster.turns.enter();
        reader ??= new StreamReader(ports, stream, start, { follow, recover, firstOwnAppend: own?.first });
        this.readers.add(reader);
        return promisedTask(reader.next());
      };
      this.opened()
        .then(read)
        .then(
          (records) => done(this.isClosed ? closedFault() : undefined, records),
          (error: Error) => done(error, undefined),
        );
    };
    left.addEventListener("abort", close);
    try {
      while (!left.aborted) {
        const records = await this.calls.run(tail, next);
        if (records === undefined) return;
        for (const record of records) {
          const { dlsn, txid, payload } = record;
          // Drop the rest of the batch. The next read throws the reason.
          if (signal?.aborted === true || this.isClosed) break;
          // The records of an entry share its buffer.
          yield { dlsn, position: positionOf(record), txid, data: copy ? new Uint8Array(payload) : payload };
        }
      }
    } catch (error) {
      if (!(error instanceof StreamFault)) throw error;
      if (error.code === "timeout" && reader?.isAwaitingConfirmation === true)
        throw unconfirmedFault(stream, error);
      if (!quietCodes.includes(error.code)) throw error;
    } finally {
      close();
      endWait = undefined;
    }
  }

  private limits(options: CallOptions | undefined, names?: readonly string[]): CallLimits {
    return argument(() => checkedLimits(options, this.timeoutMs, names));
  }

  private awaitedServers(stream: string): string {
    const { metadata, servers } = this.cluster;
    const bookies = stream === "" ? "" : ` or the bookies of stream ${stream}`;
    return metadata.awaited ?? `the metadata servers at ${servers}${bookies}`;
  }

  private async opened(): Promise<StreamPorts> {
    if (this.isClosed) throw closedFault();
    this.ports ??= this.cluster.open().catch((error: Error) => {
      this.ports = undefined;
      if (this.isClosed) throw closedFault();
      const denial = denialOf(error);
      if (denial !== undefined) throw new StreamFault("not-authorised", denial.message, error);
      if (isMetadataFault(error, "connection-lost") || isMetadataFault(error, "session-expired"))
        throw new StreamFault("unavailable", "no metadata server is reachable", error);
      if (!(error instanceof LogError)) throw error;
      const code = error.code === "bad-configuration" ? "bad-arguments" : "unavailable";
      throw new StreamFault(code, error.message, error);
    });
    return await this.ports;
  }

  /** @param effect for a task that changes something: what may have happened if it does not complete. */
  private run<T>(
    stream: string,
    limits: CallLimits,
    task: (ports: StreamPorts) => Task<T>,
    effect?: string,
  ): Promise<T> {
    function* guarded(ports: StreamPorts): Task<T> {
      try {
        return yield* task(ports);
      } catch (error) {
        const fault = clientFaultOf(stream, error);
        if (effect === undefined || (fault.code !== "unavailable" && fault.code !== "closed")) throw fault;
        throw new StreamFault("outcome-unknown", `${fault.message}; ${effect}`, fault);
      }
    }
    return this.calls.runAfter<StreamPorts, T>(
      { ...limits, waitingFor: () => this.awaitedServers(stream) },
      () => this.opened(),
      (ports, done, call) => {
        call.abandon = () => effect;
        runTask(whileRunning(call, guarded(ports)), (error, value) => done(error, value as T));
      },
    );
  }

  /** Cancels all calls and closes all connections. */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    this.cluster.turns.enter();
    this.members?.close();
    this.proxies.close();
    for (const reader of this.readers) reader.close();
    await this.cluster.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Starts no further step once the caller has stopped waiting: a late retry could undo what the caller does next. */
function* whileRunning<T>(call: RunningCall, task: Task<T>): Task<T | undefined> {
  let step = task.next();
  while (step.done !== true && !call.isOver) {
    const start = step.value;
    const [error, value] = yield* wait<[Error | undefined, unknown]>((done) =>
      start((...result) => done(undefined, result)),
    );
    step = error === undefined ? task.next(value) : task.throw(error);
  }
  return step.done === true ? step.value : undefined;
}

function closedFault(): StreamFault {
  return new StreamFault("closed", "the client was closed");
}

function unconfirmedFault(stream: string, timeout: StreamFault): StreamFault {
  const why = `the writer of stream ${stream} has not confirmed its last records`;
  const advice = "If it has failed, the next append to the stream recovers them";
  return new StreamFault("timeout", `${timeout.message}: ${why}. ${advice}`, timeout);
}
