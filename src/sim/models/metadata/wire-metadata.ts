import type { ByteReader, ByteWriter } from "../../../core/base/bytes.ts";
import type { Done } from "../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import {
  MetadataFault,
  type MetadataFaultCode,
  type MetadataOperation,
  type MetadataResult,
  type NodeKind,
  type SessionState,
  type Watch,
  type Znode,
  type ZnodeStat,
} from "../../../core/io/metadata.ts";
import type { Address } from "../../../core/io/network.ts";
import type { LockMetadata } from "../../../core/lock/lock-ports.ts";
import { openAcl } from "../../../core/metadata/acl.ts";
import { createFlags, errors, operations } from "../../../core/metadata/codes.ts";
import { buffer, ustring } from "../../../core/metadata/jute.ts";
import { createRequest, paths, pathWatch, setWatches } from "../../../core/metadata/records.ts";
import type { ServerList } from "../../../core/metadata/server-list.ts";
import { ClientWatches } from "./client-watches.ts";
import { bytesOf, faultOf, refusalOf } from "./outcomes.ts";
import { SessionClient, type SessionHost, type SessionResponse } from "./session-client.ts";
import { getMulti, getStat, operationTypes, putMulti, putOperation } from "./wire-operations.ts";

interface Request<T> {
  readonly type: number;
  readonly path: string;
  readonly bytes?: number;
  put(w: ByteWriter): void;
  /** Decodes a successful response. @throws MetadataFault. */
  get(r: ByteReader): T;
  /** The result for a missing znode, if that is not a fault. */
  missing?(): T;
}

interface Call {
  timer: Timer;
  send(): void;
  fail(code: MetadataFaultCode): void;
}

const verbs = new Map<number, string>(Object.entries(operations).map(([verb, type]) => [type, verb]));

/** The metadata port of one simulated process, as a client of simulated metadata servers. */
export class WireMetadata implements LockMetadata {
  readonly sessionTimeout: Micros;
  private readonly clock: Clock;
  private readonly process: SessionHost["process"];
  private readonly client: SessionClient;
  private readonly watches = new ClientWatches();
  private readonly listeners = new Set<(state: SessionState) => void>();
  /** In call order. All are in flight while the client is connected, and none is otherwise. */
  private readonly calls = new Set<Call>();
  private isConnected = false;
  private isClosed = false;
  private heardAt: Micros;
  private respondedAt: Micros = Number.NEGATIVE_INFINITY;

  /** @param timeout the session timeout, which the servers must grant. */
  constructor(host: SessionHost, servers: readonly Address[], timeout: Micros) {
    const { clock } = host;
    this.clock = clock;
    this.process = host.process;
    this.sessionTimeout = timeout;
    this.heardAt = clock.monotonic() - timeout;
    this.client = new SessionClient({
      host,
      servers,
      timeoutMs: timeout / millisecond,
      waitsWhileResponding: true,
      now: () => clock.monotonic(),
      events: {
        ready: (_, isNew) => this.connected(isNew),
        lost: () => this.disconnected(),
        expired: () => this.expired(),
        heard: (sentAt) => {
          this.heardAt = Math.max(this.heardAt, sentAt);
          this.respondedAt = clock.monotonic();
        },
        event: (event) => this.watches.fire(event),
      },
    });
    this.client.connect();
    this.ping();
  }

  followMembers(): ServerList {
    this.client.servers.follow(this, "plain");
    return this.client.servers;
  }

  private connected(isNew: boolean): void {
    this.isConnected = true;
    // Watches go first: a read must not see a change before its event.
    const watches = this.watches.request(this.client.lastZxid);
    if (!isNew) this.send(operations.setWatches, (w) => setWatches.put(w, watches));
    for (const call of this.calls) call.send();
    this.notify("connected");
  }

  private disconnected(): void {
    if (!this.isConnected) return;
    this.isConnected = false;
    this.failAll("connection-lost");
    this.notify("suspended");
  }

  private expired(): void {
    this.failAll("session-expired");
    this.watches.endAll();
    this.notify("expired");
  }

  private failAll(code: MetadataFaultCode): void {
    for (const call of [...this.calls]) call.fail(code);
  }

  private notify(state: SessionState): void {
    if (!this.isClosed) for (const listener of [...this.listeners]) this.clock.soon(() => listener(state));
  }

  private ping(): void {
    this.clock.at(this.clock.monotonic() + Math.floor(this.sessionTimeout / 4), () => {
      if (this.isClosed) return;
      this.send(operations.ping, () => undefined);
      this.ping();
    });
  }

  private send(type: number, put: (w: ByteWriter) => void, done?: (response: SessionResponse) => void): void {
    this.client.sendRequest(type, put, (response) => {
      this.client.lastZxid = Math.max(this.client.lastZxid, response.zxid);
      done?.(response);
    });
  }

  private call<T>(request: Request<T>, done: Done<T>): void {
    const { type, path, bytes = 0 } = request;
    const reject = (code: MetadataFaultCode): void =>
      this.clock.soon(() => done(new MetadataFault(code, path), undefined as never));
    const refusal = this.isClosed ? "closed" : refusalOf(path, bytes, this.calls.size);
    if (refusal !== undefined) return reject(refusal);
    const finish = (): boolean => {
      call.timer.cancel();
      return this.calls.delete(call);
    };
    const check = (): void => {
      const dueAt = this.respondedAt + this.sessionTimeout;
      if (this.isConnected && this.clock.monotonic() < dueAt) call.timer = this.clock.at(dueAt, check);
      else call.fail("connection-lost");
    };
    const call: Call = {
      timer: this.clock.at(this.clock.monotonic() + this.sessionTimeout, check),
      send: () => this.send(type, request.put, (response) => finish() && complete(request, response, done)),
      fail: (code) => finish() && reject(code),
    };
    this.calls.add(call);
    this.process.steps?.noteOperation(verbs.get(type) ?? "call", path, [path]);
    if (this.isConnected) call.send();
  }

  leaseUntil(): Micros {
    return this.heardAt + this.sessionTimeout;
  }

  onSession(listener: (state: SessionState) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  close(done: Done<void>): void {
    this.isClosed = true;
    this.failAll("closed");
    const end = (): void => {
      timer.cancel();
      this.client.close();
      done(undefined, undefined);
    };
    const wait = this.isConnected ? Math.floor(this.sessionTimeout / 3) : 0;
    const timer = this.clock.at(this.clock.monotonic() + wait, end);
    this.send(operations.closeSession, () => undefined, end);
  }

  get(path: string, done: Done<Znode>, watch?: Watch): void {
    const get = (r: ByteReader): Znode => {
      this.watches.add("dataWatches", path, watch);
      return { data: buffer.get(r)?.slice() ?? new Uint8Array(0), stat: getStat(r) };
    };
    this.call({ ...read(operations.getData, path, watch), get }, done);
  }

  exists(path: string, done: Done<ZnodeStat | undefined>, watch?: Watch): void {
    const get = (r: ByteReader): ZnodeStat | undefined => {
      this.watches.add("dataWatches", path, watch);
      return getStat(r);
    };
    const missing = (): undefined => void this.watches.add("existWatches", path, watch);
    this.call({ ...read(operations.exists, path, watch), get, missing }, done);
  }

  children(path: string, done: Done<readonly string[]>, watch?: Watch): void {
    const get = (r: ByteReader): readonly string[] => {
      this.watches.add("childWatches", path, watch);
      return (paths.get(r) ?? []).map(String).sort();
    };
    this.call({ ...read(operations.getChildren, path, watch), get }, done);
  }

  create(path: string, data: Uint8Array, kind: NodeKind, done: Done<string>): void {
    this.call({ ...write({ type: "create", path, data, kind }), get: (r) => ustring.get(r) ?? "" }, done);
  }

  createContainer(path: string, done: Done<void>): void {
    const put = (w: ByteWriter): void =>
      createRequest.put(w, { path, data: new Uint8Array(0), acl: openAcl, flags: createFlags.container });
    this.call({ type: operations.createContainer, path, put, get: () => undefined }, done);
  }

  set(path: string, data: Uint8Array, version: number, done: Done<ZnodeStat>): void {
    this.call({ ...write({ type: "set", path, data, version }), get: getStat }, done);
  }

  remove(path: string, version: number, done: Done<void>): void {
    this.call({ ...write({ type: "remove", path, version }), get: () => undefined }, done);
  }

  multi(parts: readonly MetadataOperation[], done: Done<readonly MetadataResult[]>): void {
    const [first] = parts;
    if (first === undefined) return this.clock.soon(() => done(undefined, []));
    const request = { type: operations.multi, path: first.path, bytes: bytesOf(parts) };
    this.call({ ...request, put: (w) => putMulti(w, parts), get: (r) => getMulti(r, parts) }, done);
  }

  sync(path: string, done: Done<void>): void {
    this.call({ type: operations.sync, path, put: (w) => ustring.put(w, path), get: () => undefined }, done);
  }
}

function read(type: number, path: string, watch: Watch | undefined): Omit<Request<never>, "get"> {
  return { type, path, put: (w) => pathWatch.put(w, { path, watch: watch !== undefined }) };
}

function write(operation: MetadataOperation): Omit<Request<never>, "get"> {
  const bytes = "data" in operation ? operation.data.length : 0;
  const { type, path } = operation;
  return { type: operationTypes[type], path, bytes, put: (w) => putOperation(w, operation) };
}

function complete<T>(
  { path, get, missing }: Request<T>,
  { err, body }: SessionResponse,
  done: Done<T>,
): void {
  if (err === errors.noNode && missing !== undefined) return done(undefined, missing());
  if (err !== errors.ok) return done(faultOf(path, err), undefined as never);
  let value: T;
  try {
    value = get(body);
  } catch (error) {
    if (!(error instanceof MetadataFault)) throw error;
    return done(error, undefined as never);
  }
  done(undefined, value);
}
