import type { Done } from "../../../core/base/task.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import {
  MetadataFault,
  type MetadataFaultCode,
  type MetadataOperation,
  type MetadataResult,
  type NodeKind,
  type SessionState,
  type Watch,
  type WatchEvent,
  type Znode,
  type ZnodeStat,
} from "../../../core/io/metadata.ts";
import type { AclStore, VersionedAcl } from "../../../core/metadata/acl-store.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import type { Watcher, WatchKind } from "../../../core/metadata/watches.ts";
import type { SimProcess } from "../../world/process.ts";
import { isRefused, type SimEnsemble } from "./ensemble.ts";
import { bytesOf, dataOf, faultOf, refusalOf, resultOf, statOf, writeOf } from "./outcomes.ts";
import type { ServerView } from "./recent-changes.ts";
import { type MetadataCall, SimMetadataConnection } from "./sim-connection.ts";

const defaultTimeout: Micros = 6 * second;
const readVerbs: readonly string[] = ["get", "exists", "children", "getAcl"];

/** The ensemble's response: a value or a fault. */
type CallResult<T> = { readonly value: T } | { readonly fault: MetadataFault };

interface Call {
  readonly path: string;
  readonly startedAt: Micros;
  readonly timer: Timer;
  /** Sends the call over the current connection. */
  readonly send: () => void;
  readonly fail: (code: MetadataFaultCode) => void;
}

interface Watching {
  readonly path: string;
  readonly watch: Watch;
  readonly watcher: Watcher;
  /** The event that fired. It may not have reached the client yet. */
  event: WatchEvent["type"] | undefined;
}

/**
 * The metadata port of one simulated process, backed by a simulated ensemble. It injects the delays and
 * faults that a client of a real ensemble must tolerate.
 */
export class SimMetadata implements AclStore {
  private ensemble: SimEnsemble;
  /** The ensemble for the next session. */
  private target: SimEnsemble;
  private readonly process: SimProcess;
  private readonly clock: Clock;
  private readonly timeout: Micros;
  private readonly name: string;
  private readonly listeners = new Set<(state: SessionState) => void>();
  /** In call order. */
  private readonly calls = new Set<Call>();
  private readonly watching = new Set<Watching>();
  private connection: SimMetadataConnection;
  private session: bigint | undefined;
  private connected = false;
  private closed = false;
  private heardAt: Micros;
  /** Reads reflect at least this transaction. */
  private seenZxid = 0;
  private requests = 0;
  private dials = 0;
  private isPartitioned = false;
  private chosenAcl: ((path: string) => readonly Acl[] | undefined) | undefined;

  constructor(ensemble: SimEnsemble, process: SimProcess, clock: Clock, timeout: Micros = defaultTimeout) {
    this.ensemble = ensemble;
    this.target = ensemble;
    this.process = process;
    this.clock = clock;
    this.timeout = timeout;
    this.name = `${process.id}@${process.life}`;
    this.heardAt = clock.monotonic() - timeout;
    this.connection = this.dial();
    this.ping();
  }

  /**
   * During a partition, messages between this process and the ensemble are dropped silently. A connection
   * that lost a message breaks afterwards, because TCP never skips data.
   */
  set partitioned(isPartitioned: boolean) {
    this.isPartitioned = isPartitioned;
    if (!isPartitioned && this.connection.hasLost) this.clock.soon(() => this.breakConnection());
  }

  /** Switches to other servers at the same address. The session expires. */
  moveTo(ensemble: SimEnsemble): void {
    this.target = ensemble;
    this.clock.soon(() => {
      if (!this.closed && this.ensemble !== this.target) this.expired();
    });
  }

  // ---- Session

  private dial(): SimMetadataConnection {
    this.dials += 1;
    const connection = new SimMetadataConnection(this.ensemble, this.process, `${this.name}#${this.dials}`, {
      isPartitioned: () => this.isPartitioned,
      reset: () => this.breakConnection(),
    });
    const startedAt = this.clock.monotonic();
    connection.toServer(() => {
      const isAlive = this.session !== undefined && this.ensemble.touch(this.session);
      if (this.session !== undefined && !isAlive) return connection.toClient(() => this.expired());
      const id = isAlive ? this.session : this.ensemble.open(this.timeout, () => undefined);
      this.catchUp();
      connection.toClient(() => this.sessionEstablished(id, startedAt));
    });
    return connection;
  }

  private sessionEstablished(session: bigint | undefined, startedAt: Micros): void {
    this.session = session;
    this.connected = true;
    this.heardAt = Math.max(this.heardAt, startedAt);
    // Redeliver the events that were in flight on the broken connection.
    for (const watching of this.watching) this.deliverEvent(watching);
    for (const call of this.calls) call.send();
    this.notifySession("connected");
  }

  private expired(): void {
    this.session = undefined;
    this.connected = false;
    this.connection.break();
    for (const call of [...this.calls]) call.fail("session-expired");
    const ended = [...this.watching];
    this.watching.clear();
    for (const { path, watch, watcher } of ended) {
      this.ensemble.forget(watcher);
      watch({ type: "session-ended", path });
    }
    this.ensemble = this.target;
    this.notifySession("expired");
    if (!this.closed) this.connection = this.dial();
  }

  /** Breaks the connection. Requests in flight may or may not have taken effect. */
  breakConnection(): void {
    const { connected } = this;
    this.connected = false;
    this.connection.break();
    for (const call of [...this.calls]) call.fail("connection-lost");
    if (connected) this.notifySession("suspended");
    if (!this.closed) this.connection = this.dial();
  }

  private ping(): void {
    const now = this.clock.monotonic();
    // Round down, because even a drifting clock reports whole microseconds.
    this.clock.at(now + Math.floor(this.timeout / 6), () => {
      if (this.closed) return;
      const silence = this.clock.monotonic() - this.heardAt;
      if (silence > (this.timeout * 2) / 3) this.breakConnection();
      else if (this.connected) this.sendHeartbeat();
      this.ping();
    });
  }

  private sendHeartbeat(): void {
    const startedAt = this.clock.monotonic();
    const { connection, session } = this;
    connection.toServer(() => {
      if (session !== undefined && this.ensemble.touch(session))
        connection.toClient(() => {
          this.heardAt = Math.max(this.heardAt, startedAt);
        });
      else connection.toClient(() => this.expired());
    });
  }

  private notifySession(state: SessionState): void {
    for (const listener of [...this.listeners]) this.clock.soon(() => listener(state));
  }

  leaseUntil(): Micros {
    return this.heardAt + this.timeout;
  }

  onSession(listener: (state: SessionState) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  close(done: Done<void>): void {
    const { session } = this;
    this.closed = true;
    for (const call of [...this.calls]) call.fail("closed");
    const end = (): void => {
      this.connection.break();
      done(undefined, undefined);
    };
    if (session === undefined || !this.connected) return this.clock.soon(end);
    const timer = this.clock.at(this.clock.monotonic() + Math.floor(this.timeout / 3), end);
    this.connection.toServer(() => {
      this.ensemble.end(session);
      this.connection.toClient(() => {
        timer.cancel();
        end();
      });
    });
  }

  // ---- Calls

  private call<T>(
    { verb, path }: MetadataCall,
    bytes: number,
    execute: (session: bigint) => CallResult<T>,
    done: Done<T>,
  ): void {
    const refuse = (code: MetadataFaultCode): void =>
      this.clock.soon(() => done(new MetadataFault(code, path), undefined as never));
    const refusal = this.closed ? "closed" : refusalOf(path, bytes, this.calls.size);
    if (refusal !== undefined) return refuse(refusal);
    const startedAt = this.clock.monotonic();
    const settle = (result: CallResult<T>): void => {
      if (!this.calls.delete(call)) return;
      call.timer.cancel();
      if ("fault" in result) done(result.fault, undefined as never);
      else done(undefined, result.value);
    };
    const call: Call = {
      path,
      startedAt,
      timer: this.clock.at(startedAt + this.timeout, () => call.fail("connection-lost")),
      send: () => this.send({ verb, path }, startedAt, execute, settle),
      // Fail asynchronously, because this may run inside one of the caller's own calls.
      fail: (code) => this.clock.soon(() => settle({ fault: new MetadataFault(code, path) })),
    };
    this.calls.add(call);
    if (this.connected) call.send();
  }

  private send<T>(
    call: MetadataCall,
    startedAt: Micros,
    execute: (session: bigint) => CallResult<T>,
    settle: (result: CallResult<T>) => void,
  ): void {
    const { connection, session } = this;
    this.requests += 1;
    const breakPoint = this.breakPointOf(this.requests);
    connection.toServer(() => {
      if (session === undefined || !this.ensemble.touch(session))
        return connection.toClient(() => this.expired());
      if (breakPoint === "before") return connection.toClient(() => this.breakConnection());
      const result = execute(session);
      if (!readVerbs.includes(call.verb)) this.catchUp();
      if (breakPoint === "after") return connection.toClient(() => this.breakConnection());
      connection.toClient(() => {
        this.heardAt = Math.max(this.heardAt, startedAt);
        settle(result);
      }, call);
    }, call);
  }

  private catchUp(): void {
    this.seenZxid = this.ensemble.lastZxid;
  }

  /** A server may lag until the client writes, syncs or is notified. Watches are set in the latest state. */
  private serverView(watch: Watch | undefined): ServerView {
    if (watch !== undefined) this.catchUp();
    return this.ensemble.viewAfter(this.seenZxid);
  }

  /** Whether the connection breaks at this request: before it takes effect, or after. */
  private breakPointOf(request: number): string | undefined {
    const { faults, world } = this.ensemble;
    const kind = "metadata-break";
    return world.decisions.decide({ kind, key: `${this.name}#${request}` }, () => {
      if (faults.breakEvery === 0) return undefined;
      const drawn = world.random.stream(`metadata(${this.name}).break`).draw(request);
      if (drawn % faults.breakEvery !== 0) return undefined;
      world.count(kind);
      return Math.floor(drawn / faults.breakEvery) % 2 === 0 ? "before" : "after";
    });
  }

  /**
   * The watch is set at the ensemble when the read executes, and its event is delivered before any later
   * response.
   */
  private watch(kind: WatchKind, path: string, watch: Watch | undefined): void {
    if (watch === undefined) return;
    const watcher = this.ensemble.watch(kind, path, (type) => {
      watching.event = type;
      this.catchUp();
      this.deliverEvent(watching);
    });
    const watching: Watching = { path, watch, watcher, event: undefined };
    this.watching.add(watching);
  }

  private deliverEvent(watching: Watching): void {
    const { event, path, watch } = watching;
    if (event === undefined) return;
    this.connection.toClient(() => {
      if (this.watching.delete(watching)) watch({ type: event, path });
    });
  }

  get(path: string, done: Done<Znode>, watch?: Watch): void {
    const execute = (): CallResult<Znode> => {
      const seen = this.serverView(watch).view(path);
      if (seen === undefined) return { fault: new MetadataFault("no-node", path) };
      this.watch("data", path, watch);
      return { value: { data: dataOf(seen), stat: statOf(seen) } };
    };
    this.call({ verb: "get", path }, 0, execute, done);
  }

  exists(path: string, done: Done<ZnodeStat | undefined>, watch?: Watch): void {
    const execute = (): CallResult<ZnodeStat | undefined> => {
      const seen = this.serverView(watch).view(path);
      this.watch("data", path, watch);
      return { value: seen === undefined ? undefined : statOf(seen) };
    };
    this.call({ verb: "exists", path }, 0, execute, done);
  }

  children(path: string, done: Done<readonly string[]>, watch?: Watch): void {
    const execute = (): CallResult<readonly string[]> => {
      const server = this.serverView(watch);
      if (server.view(path) === undefined) return { fault: new MetadataFault("no-node", path) };
      this.watch("children", path, watch);
      return { value: [...server.childrenOf(path)].sort() };
    };
    this.call({ verb: "children", path }, 0, execute, done);
  }

  private write<T>(
    operation: MetadataOperation,
    valueFrom: (result: MetadataResult) => T,
    done: Done<T>,
  ): void {
    const bytes = "data" in operation ? operation.data.length : 0;
    const execute = (session: bigint): CallResult<T> => {
      const outcome = this.ensemble.write(session, this.writeOf(operation));
      if (isRefused(outcome)) return { fault: faultOf(operation.path, outcome.err) };
      return { value: valueFrom(resultOf(operation, outcome)) };
    };
    this.call({ verb: operation.type, path: operation.path }, bytes, execute, done);
  }

  create(path: string, data: Uint8Array, kind: NodeKind, done: Done<string>): void {
    const pathOf = (result: MetadataResult): string => (result.type === "create" ? result.path : path);
    this.write({ type: "create", path, data, kind }, pathOf, done);
  }

  set(path: string, data: Uint8Array, version: number, done: Done<ZnodeStat>): void {
    const stat = (result: MetadataResult): ZnodeStat => (result as { stat: ZnodeStat }).stat;
    this.write({ type: "set", path, data, version }, stat, done);
  }

  remove(path: string, version: number, done: Done<void>): void {
    this.write({ type: "remove", path, version }, () => undefined, done);
  }

  multi(operations: readonly MetadataOperation[], done: Done<readonly MetadataResult[]>): void {
    const [first] = operations;
    if (first === undefined) return this.clock.soon(() => done(undefined, []));
    const execute = (session: bigint): CallResult<readonly MetadataResult[]> => {
      const outcome = this.ensemble.write(session, {
        op: "multi",
        parts: operations.map((one) => this.writeOf(one)),
      });
      const { parts = [] } = outcome;
      const refused = parts.findIndex(({ err }) => err !== 0);
      const part = parts[refused];
      if (part !== undefined) return { fault: faultOf(operations[refused]?.path ?? "", part.err, refused) };
      return { value: operations.map((one, at) => resultOf(one, parts[at] ?? outcome)) };
    };
    this.call({ verb: "multi", path: first.path }, bytesOf(operations), execute, done);
  }

  createWith(aclOf: (path: string) => readonly Acl[] | undefined): void {
    this.chosenAcl = aclOf;
  }

  private writeOf(operation: MetadataOperation): ReturnType<typeof writeOf> {
    return writeOf(operation, this.chosenAcl?.(operation.path));
  }

  getAcl(path: string, done: Done<VersionedAcl>): void {
    const execute = (): CallResult<VersionedAcl> => {
      const seen = this.serverView(undefined).view(path);
      if (seen === undefined) return { fault: new MetadataFault("no-node", path) };
      return { value: { acl: seen.znode.acl, version: seen.znode.aversion, childrenCount: seen.children } };
    };
    this.call({ verb: "getAcl", path }, 0, execute, done);
  }

  setAcl(path: string, { acl, version }: VersionedAcl, done: Done<void>): void {
    const execute = (session: bigint): CallResult<void> => {
      const outcome = this.ensemble.write(session, { op: "setACL", path, acl, version });
      return isRefused(outcome) ? { fault: faultOf(path, outcome.err) } : { value: undefined };
    };
    this.call({ verb: "setAcl", path }, 0, execute, done);
  }

  sync(path: string, done: Done<void>): void {
    this.call({ verb: "sync", path }, 0, () => ({ value: undefined }), done);
  }
}
