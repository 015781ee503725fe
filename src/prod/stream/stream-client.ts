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
  /** After so long without the metadata servers the client begins anew. Default: 10 000. */
  readonly zkTimeoutMs?: number;
  /** For write proxies that speak TLS: paths of PEM files, or their bytes. */
  readonly tls?: TlsOptions;
}

/** A record as readers get it. */
export interface StreamRecord {
  readonly dlsn: Dlsn;
  readonly txid: bigint;
  readonly data: Uint8Array;
}

export interface AppendRecordOptions {
  /** At least that of the record before. Default: the proxy's time in milliseconds. */
  readonly txid?: bigint;
}

export interface ReadStreamOptions {
  /** The first record, the last one of now, those behind it, a place, or a transaction id. Default: "start". */
  readonly from?: "start" | "last" | "end" | Dlsn | { readonly txid: bigint };
  /** Ends the reading. */
  readonly signal?: AbortSignal;
}

/** Streams of one namespace: written through its write proxies, read from its bookies. Make one client and share it. */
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
   * Makes a stream.
   * @returns false when there was one.
   * @throws LogError bad-configuration for an invalid name; StreamFault, with `outcome-unknown` if the stream may exist now.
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
   * Adds a record. Records of one stream land in the order of the calls, without waiting for each other. The data is
   * copied before the call returns.
   * @returns its place, once it is safe. @throws StreamFault: where its `retry` is "unknown", the record may be there.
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
          this.proxies.know(all),
        );
      this.cluster.turns.enter();
      this.proxies.write(stream, payload, txid, done);
    });
  }

  /** Every record from a place on, and then each new one as soon as it is safe. */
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

  /** Ends every call and every connection. */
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
