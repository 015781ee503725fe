import { LogError } from "../../core/base/errors.ts";
import type { Done, Task } from "../../core/base/task.ts";
import { runTask } from "../../core/base/task.ts";
import { isMetadataFault } from "../../core/io/metadata.ts";
import { deepCopy } from "../../core/program/deep-copy.ts";
import type { Dlsn } from "../../core/stream/dlsn.ts";
import { StreamFault, streamFaultOf } from "../../core/stream/fault.ts";
import { ProxyClient } from "../../core/stream/proxy-client.ts";
import { ProxyMembers, proxiesNode } from "../../core/stream/proxy-members.ts";
import { checkNewName, nameFault } from "../../core/stream/stream-name.ts";
import type { StreamPorts } from "../../core/stream/stream-ports.ts";
import { StreamReader } from "../../core/stream/stream-reader.ts";
import {
  checkedObject,
  checkedSignal,
  checkedText,
  checkedTimeoutMs,
  checkedTls,
  checkKeys,
  EntryCopies,
} from "../client/client-input.ts";
import type { TlsOptions } from "../client/client-options.ts";
import { contextFor } from "../client/tls-options.ts";
import { GrpcProxies } from "./grpc-proxies.ts";
import { StreamCluster } from "./stream-cluster.ts";
import { checkedFrom, checkedTxid } from "./stream-input.ts";

export interface StreamClientOptions {
  /** `distributedlog://HOST:PORT/PATH`. */
  readonly namespace: string;
  /** The metadata session timeout, after which the client starts a new session. Default: 10,000. */
  readonly zkTimeoutMs?: number;
  /** For write proxies that use TLS: paths of PEM files, or their bytes. */
  readonly tls?: TlsOptions;
}

/** A record as it is delivered to readers. */
export interface StreamRecord {
  readonly dlsn: Dlsn;
  readonly txid: bigint;
  readonly data: Uint8Array;
}

export interface AppendRecordOptions {
  /** Must not be lower than the previous record's. Default: the proxy's time in milliseconds. */
  readonly txid?: bigint;
}

export interface ReadStreamOptions {
  /**
   * Where to start: the first record, the current last record, after it, a DLSN, or a transaction id.
   * Default: "start".
   */
  readonly from?: "start" | "last" | "end" | Dlsn | { readonly txid: bigint };
  /** Stops the read. */
  readonly signal?: AbortSignal;
}

/**
 * The client API for the streams of one namespace. It writes through the write proxies and reads from the
 * bookies. Create one client and share it.
 */
export class StreamClient {
  private readonly cluster: StreamCluster;
  private readonly proxies: ProxyClient;
  private readonly readers = new Set<StreamReader>();
  private readonly copies = new EntryCopies();
  private members: ProxyMembers | undefined;
  private ports: Promise<StreamPorts> | undefined;
  private isClosed = false;

  /** @throws LogError bad-configuration, StreamFault bad-arguments. */
  constructor(options: StreamClientOptions) {
    checkKeys(checkedObject("options", options), ["namespace", "zkTimeoutMs", "tls"]);
    const namespace = checkedText("namespace", options.namespace);
    this.cluster = new StreamCluster(namespace, checkedTimeoutMs(options.zkTimeoutMs ?? 10_000));
    const { clock, turns } = this.cluster;
    this.proxies = new ProxyClient(clock, new GrpcProxies(turns, contextFor(checkedTls(options.tls))));
  }

  /**
   * Creates a stream.
   * @returns false if it already existed.
   * @throws LogError bad-configuration for an invalid name; StreamFault, with `outcome-unknown` if the stream
   * may exist now.
   */
  async create(stream: string): Promise<boolean> {
    checkNewName(stream);
    const { store } = await this.opened();
    return await this.run(stream, store.create(stream)).catch((fault: Error) => {
      const lost = ["connection-lost", "session-expired", "closed"] as const;
      if (!lost.some((code) => isMetadataFault(fault.cause, code))) throw fault;
      const text = `${fault.message}; the stream may or may not have been created, and calling create again is safe`;
      throw new StreamFault("outcome-unknown", text, fault);
    });
  }

  /** Names of the streams. */
  async list(): Promise<readonly string[]> {
    const { store } = await this.opened();
    return await this.run("", store.list());
  }

  /**
   * Appends a record. Appends are pipelined, and the records of one stream are stored in call order. The data
   * is copied before the call returns.
   * @returns its DLSN, once it is durable.
   * @throws StreamFault. If its `retry` is "unknown", the record may have been stored.
   */
  append(stream: string, data: Uint8Array | string, options: AppendRecordOptions = {}): Promise<Dlsn> {
    return promised((done) => {
      const invalid = nameFault(stream);
      if (invalid !== undefined) throw invalid;
      if (typeof data !== "string" && !(data instanceof Uint8Array))
        throw new StreamFault("bad-arguments", "data is neither text nor a Uint8Array");
      const txid = options?.txid === undefined ? undefined : checkedTxid(options.txid);
      const payload = typeof data === "string" ? new TextEncoder().encode(data) : this.copies.of(data);
      if (!this.isClosed)
        this.members ??= new ProxyMembers(this.cluster, `${this.cluster.namespace}/${proxiesNode}`, (all) =>
          this.proxies.setProxies(all),
        );
      this.cluster.turns.enter();
      this.proxies.write(stream, payload, txid, done);
    });
  }

  /** Yields every record from a position on, and then each new one as soon as it is durable. */
  read(stream: string, { from = "start", signal }: ReadStreamOptions = {}): AsyncGenerator<StreamRecord> {
    // The generator starts later, when the caller may have changed its object.
    return this.records(stream, deepCopy(from), signal);
  }

  private async *records(stream: string, from: unknown, given?: AbortSignal): AsyncGenerator<StreamRecord> {
    const invalid = nameFault(stream);
    if (invalid !== undefined) throw invalid;
    const position = checkedFrom(from);
    const signal = checkedSignal(given === undefined ? {} : { signal: given });
    const ports = await this.opened();
    const reader = new StreamReader(ports, stream, position);
    const close = (): void => {
      this.cluster.turns.enter();
      this.readers.delete(reader);
      reader.close();
    };
    this.readers.add(reader);
    signal?.addEventListener("abort", close, { once: true });
    try {
      while (signal?.aborted !== true) {
        const records = await this.run(stream, reader.next());
        if (records === undefined) return;
        for (const { dlsn, txid, payload } of records) yield { dlsn, txid, data: payload };
      }
    } finally {
      signal?.removeEventListener("abort", close);
      close();
    }
  }

  private async opened(): Promise<StreamPorts> {
    if (this.isClosed) throw new StreamFault("closed", "the client was closed");
    this.ports ??= this.cluster.open().catch((error: Error) => {
      this.ports = undefined;
      if (!(error instanceof LogError)) throw error;
      const code = error.code === "bad-configuration" ? "bad-arguments" : "unavailable";
      throw new StreamFault(code, error.message, error);
    });
    return await this.ports;
  }

  private run<T>(stream: string, task: Task<T>): Promise<T> {
    this.cluster.turns.enter();
    return promised<T>((done) => runTask(task, (error, value) => done(error, value as T))).catch((error) => {
      throw streamFaultOf(stream, error);
    });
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

function promised<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, value) => (error === undefined ? resolve(value) : reject(error)));
  });
}
