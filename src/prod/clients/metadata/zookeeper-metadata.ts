import type { ACL, Client, Event, Stat } from "node-zookeeper-client";
import type { Done } from "../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import {
  type Metadata,
  MetadataFault,
  type MetadataOperation,
  type MetadataResult,
  metadataBytesMax,
  metadataCallsMax,
  type NodeKind,
  type SessionState,
  type Watch,
  type Znode,
  type ZnodeStat,
} from "../../../core/io/metadata.ts";
import type { VersionedAcl } from "../../../core/metadata/acl-store.ts";
import { createFlags, errors } from "../../../core/metadata/codes.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import type { ServerList } from "../../../core/metadata/server-list.ts";
import { ServerWatchdog } from "../../../core/metadata/server-watchdog.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { type ClusterAccess, plainAccess, tlsTo } from "../common/cluster-access.ts";
import { warnOnce } from "../common/command-access.ts";
import { EnsembleIdentity } from "./ensemble-identity.ts";
import { type Dialled, type GuardedClient, guardedClient, libraryAcl, setVersion } from "./guarded-client.ts";
import { type Refusal, serverListOf } from "./server-dialler.ts";
import { aclOf, faultOf, multiFault, statOf } from "./zookeeper-responses.ts";
import { ZookeeperWatches } from "./zookeeper-watches.ts";

export interface ZookeeperMetadataOptions {
  /** A comma-separated list of `host:port`. */
  readonly servers: string;
  readonly sessionTimeoutMs: number;
  /** Without it, connections are plaintext and anonymous. */
  readonly access?: ClusterAccess | undefined;
  /** A znode that lasts as long as the cluster. The client refuses an ensemble that lacks it: see `EnsembleIdentity`. */
  readonly identityPath?: string | undefined;
  /** Also connects to the ensemble's other members, as they change. By default, only with an `identityPath`. */
  readonly followsMembers?: boolean;
  /** A server rejected this client's credentials, or failed verification. */
  readonly distrusted?: ((why: string) => void) | undefined;
}

const flags: { readonly [kind in NodeKind]: number } = {
  persistent: createFlags.persistent,
  ephemeral: createFlags.ephemeral,
  "persistent-sequential": createFlags.persistentSequential,
  "ephemeral-sequential": createFlags.ephemeralSequential,
};

/** A failing write goes through the log like any other, so later reads see every write before it. */
const barrierPath = "/zookeeper/quorumlog-nothing";

/** How long `close` waits for the server, so that a long session timeout does not delay a shutdown. */
const closeTimeMax: Micros = 3_000 * millisecond;

/** The pause before the next session, after one with the wrong ensemble. */
const wrongEnsemblePause: Micros = 500 * millisecond;

type Watcher = (event: Event) => void;
/** The library's errors have a code, but not all are typed as `Error`. */
type Settle<T> = (error: unknown, value: T) => void;

/**
 * The metadata port, implemented with node-zookeeper-client for our ensemble or Apache's. An expired session
 * is replaced automatically.
 */
export class ZookeeperMetadata implements Metadata {
  retryWindow: Metadata["retryWindow"];
  /** As a server last granted it; before that, as requested. */
  sessionTimeout: Micros;
  private readonly list: ServerList;
  private readonly watchdog: ServerWatchdog;
  private readonly options: ZookeeperMetadataOptions;
  private readonly clock: Clock;
  private readonly turns: Turns;
  private readonly listeners = new Set<(state: SessionState) => void>();
  private readonly watches: ZookeeperWatches;
  private identity: EnsembleIdentity | undefined;
  /** Replaces a session that is not verified in time. */
  private unverified: Timer | undefined;
  private wrongEnsemble: Refusal | undefined;
  private current: GuardedClient;
  private connected = false;
  private closed = false;
  /** Pending calls, as functions that fail them. */
  private readonly calls = new Set<(fault: MetadataFault) => void>();
  /**
   * The send time of the latest request that got a response. The servers have heard from this session since
   * then.
   */
  private heardAt: Micros;
  private connectedAt: Micros = 0;
  /** When the latest response arrived. */
  private respondedAt: Micros = Number.NEGATIVE_INFINITY;
  private probe: Timer | undefined;
  private chosenAcl: ((path: string) => readonly Acl[] | undefined) | undefined;

  constructor(options: ZookeeperMetadataOptions, clock: Clock, turns: Turns) {
    this.options = options;
    this.clock = clock;
    this.turns = turns;
    this.watchdog = new ServerWatchdog(clock, new HostRandom());
    this.watches = new ZookeeperWatches(turns);
    this.sessionTimeout = options.sessionTimeoutMs * millisecond;
    this.heardAt = clock.monotonic() - this.sessionTimeout;
    this.identity =
      options.identityPath === undefined ? undefined : new EnsembleIdentity(options.identityPath);
    const { access = plainAccess, followsMembers = this.identity !== undefined } = options;
    this.list = serverListOf(options.servers);
    if (followsMembers) this.list.follow(this, tlsTo("metadata", access) === undefined ? "plain" : "secure");
    this.current = this.begin();
    this.keepAlive();
  }

  /** Why no server has admitted this client, if that is known. */
  get refusal(): Refusal | undefined {
    return this.current.refusal() ?? this.wrongEnsemble;
  }

  /** For the message of a timeout; undefined while a server is responding. */
  get awaited(): string | undefined {
    const isSilent = this.clock.monotonic() - this.heardAt > this.sessionTimeout / 2;
    if (this.connected && this.refusal === undefined && !isSilent) return undefined;
    const why = this.refusal === undefined ? "" : `: ${this.refusal.why}`;
    return `a metadata server at ${this.options.servers}${why}`;
  }

  // ---- Session

  private begin(): GuardedClient {
    let hasSession = false;
    const refused = (): void => {
      this.turns.enter();
      // Servers that were restored from a backup reject a client that has seen a later zxid, and never report
      // its session as expired.
      if (hasSession && this.current === guarded && this.clock.monotonic() > this.leaseUntil())
        this.expired(guarded);
    };
    const guarded = guardedClient(this.options.servers, this.options.sessionTimeoutMs, {
      ...this.options,
      refused,
      list: this.list,
      dialled: (dialled) => this.watch(dialled),
    });
    const { client } = guarded;
    const on = (event: string, handle: () => void): void => {
      client.on(event, () => {
        this.turns.enter();
        if (this.current === guarded) handle();
      });
    };
    on("connected", () => {
      hasSession = true;
      this.setSessionTimeout(
        (client as Client & { getSessionTimeout(): number }).getSessionTimeout() * millisecond,
      );
      if (this.identity?.isVerified === false) this.verify(this.identity, guarded);
      else this.onConnected();
    });
    on("disconnected", () => {
      if (!this.connected) return;
      this.connected = false;
      if (!this.closed) this.notify("suspended");
    });
    on("expired", () => this.expired(guarded));
    client.connect();
    return guarded;
  }

  private setSessionTimeout(granted: Micros): void {
    if (granted === this.sessionTimeout || this.closed) return;
    this.sessionTimeout = granted;
    this.probe?.cancel();
    this.keepAlive();
  }

  private watch({ socket, probe }: Dialled): void {
    const { watchdog, turns } = this;
    const connection = {
      // With one server, there is no other to move to.
      isWaiting: () => this.list.hasSeveral && (!this.connected || this.calls.size > 0),
      probe: (done: (response: string) => void) =>
        probe((response) => {
          turns.enter();
          done(response);
        }),
      leave: () => void socket.destroy(),
    };
    turns.enter();
    watchdog.watch(connection);
    socket.on("data", () => {
      turns.enter();
      watchdog.heard();
    });
    socket.once("close", () => watchdog.closed(connection));
  }

  private onConnected(): void {
    this.connected = true;
    this.connectedAt = this.clock.monotonic();
    // Only a response from now on renews the lease. Until then the session may have expired.
    this.ping();
    this.notify("connected");
  }

  private verify(identity: EnsembleIdentity, guarded: GuardedClient): void {
    const replaceAfter = (delay: Micros): void => {
      this.unverified?.cancel();
      this.unverified = this.clock.at(this.clock.monotonic() + delay, () => {
        this.current = this.begin();
        guarded.abandon();
      });
    };
    replaceAfter(this.sessionTimeout);
    guarded.client.exists(identity.path, (error, stat) => {
      this.turns.enter();
      if (this.closed || this.current !== guarded) return;
      if (error) return replaceAfter(wrongEnsemblePause);
      if (identity.verify(stat ? statOf(stat) : undefined)) {
        this.unverified?.cancel();
        this.wrongEnsemble = undefined;
        return this.onConnected();
      }
      const found = `${identity.path} ${stat ? "is a different znode" : "does not exist"} there`;
      const why = `a metadata server at ${this.options.servers} belongs to another cluster: ${found}. If the cluster was replaced on purpose, restart this process`;
      this.wrongEnsemble = { why, isCertain: false };
      (this.options.distrusted ?? warnOnce)(why);
      guarded.client.close();
      replaceAfter(wrongEnsemblePause);
    });
  }

  private expired(old: GuardedClient): void {
    this.unverified?.cancel();
    this.identity?.sessionEnded();
    this.connected = false;
    if (!this.closed) this.current = this.begin();
    old.abandon();
    this.endCalls("session-expired");
    this.watches.end();
    this.notify("expired");
  }

  private notify(state: SessionState): void {
    for (const listener of [...this.listeners]) this.clock.soon(() => listener(state));
  }

  /**
   * Pings the server six times per session timeout, on which `SessionLease` relies. Reconnects if it has not
   * responded for two thirds of that timeout.
   */
  private keepAlive(): void {
    const now = this.clock.monotonic();
    this.probe = this.clock.at(now + this.sessionTimeout / 6, () => {
      if (this.closed) return;
      // The time before this connection opened does not count against its server.
      const silence = this.clock.monotonic() - Math.max(this.respondedAt, this.connectedAt);
      if (this.connected && silence > (this.sessionTimeout * 2) / 3) this.current.reconnect();
      else if (this.connected) this.ping();
      this.keepAlive();
    });
  }

  /** Sets `identityPath`, for a client that had to connect to learn it. */
  identifyBy(path: string): void {
    this.identity = new EnsembleIdentity(path);
    this.ping();
  }

  private ping(): void {
    const { identity } = this;
    this.exists(identity?.path ?? "/", (error, stat) => {
      if (error === undefined) identity?.observe(stat);
    });
  }

  leaseUntil(): Micros {
    return this.heardAt + this.sessionTimeout;
  }

  onSession(listener: (state: SessionState) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** Stops without notifying the servers, like a killed process. The session lasts until it times out. */
  simulateCrash(): void {
    this.closed = true;
    this.probe?.cancel();
    this.unverified?.cancel();
    this.current.abandon();
  }

  close(done: Done<void>): void {
    const { current, connected } = this;
    const first = !this.closed;
    this.closed = true;
    this.probe?.cancel();
    this.unverified?.cancel();
    this.watchdog.stop();
    if (!first || !connected) {
      if (first) current.abandon();
      return this.clock.soon(() => {
        this.endCalls();
        done(undefined, undefined);
      });
    }
    let finished = false;
    const end = (): void => {
      if (finished) return;
      finished = true;
      timer.cancel();
      current.abandon();
      this.watches.end();
      this.endCalls();
      done(undefined, undefined);
    };
    const timer = this.clock.at(
      this.clock.monotonic() + Math.min(this.sessionTimeout / 3, closeTimeMax),
      end,
    );
    current.client.once("disconnected", () => {
      this.turns.enter();
      this.clock.soon(end);
    });
    current.client.close();
  }

  /**
   * Fails all pending calls. Without a connection nothing else would, and their timers would keep the process
   * alive for a session timeout.
   */
  private endCalls(code: "closed" | "session-expired" = "closed"): void {
    for (const end of [...this.calls]) end(new MetadataFault(code, "/"));
  }

  // ---- Calls

  /** Makes one library call. `done` runs exactly once, in a later turn, and at the latest after a session timeout of silence. */
  private call<T>(path: string, make: (client: Client, settle: Settle<T>) => void, done: Done<T>): void {
    const refuse = (fault: MetadataFault): void => this.clock.soon(() => done(fault, undefined as never));
    if (this.closed) return refuse(new MetadataFault("closed", path));
    if (this.calls.size >= metadataCallsMax) return refuse(new MetadataFault("busy", path));
    const startedAt = this.clock.monotonic();
    const end = (fault: MetadataFault): void => settle(fault, undefined as never);
    this.watchdog.sending();
    this.calls.add(end);
    let isSynchronous = true;
    const settle = (error: unknown, value: T): void => {
      if (!this.calls.delete(end)) return;
      timer.cancel();
      this.identity?.withdraw(send);
      const fault = error === null || error === undefined ? undefined : faultOf(path, error);
      const hasResponse = fault === undefined || !localFaults.has(fault.code);
      if (hasResponse) this.respondedAt = this.clock.monotonic();
      if (hasResponse && startedAt > this.heardAt) this.heardAt = startedAt;
      // The library fails its calls before it leaves a closed socket, and would write a retry to that socket.
      if (isSynchronous || fault?.code === "connection-lost") this.clock.soon(() => done(fault, value));
      else done(fault, value);
    };
    // Responses arrive in order, so any other shows that this call is only queued.
    const check = (): void => {
      const dueAt = this.respondedAt + this.sessionTimeout;
      if (this.clock.monotonic() < dueAt) timer = this.clock.at(dueAt, check);
      else end(new MetadataFault("connection-lost", path));
    };
    let timer = this.clock.at(startedAt + this.sessionTimeout, check);
    const send = (): void => {
      try {
        make(this.current.client, (error, value) => {
          this.turns.enter();
          settle(error, value);
        });
      } catch (cause) {
        // The library validates paths with assertions.
        settle(new MetadataFault("bad-arguments", path, -1, cause), undefined as never);
      }
    };
    if (this.identity === undefined) send();
    else this.identity.whenVerified(send);
    isSynchronous = false;
  }

  create(path: string, data: Uint8Array, kind: NodeKind, done: Done<string>): void {
    if (this.tooLarge(path, data.length, done)) return;
    this.call<string>(
      path,
      (client, settle) => client.create(path, bufferOf(data), this.aclFor(path), flags[kind], settle),
      done,
    );
  }

  createContainer(path: string, done: Done<void>): void {
    this.call<void>(
      path,
      (_, settle) => this.current.createContainer(path, (error) => settle(error, undefined)),
      done,
    );
  }

  /** A read that may set a watch. The watch is removed if the read fails. */
  private read<T>(
    path: string,
    watch: Watch | undefined,
    make: (client: Client, settle: Settle<T>, watcher: Watcher | undefined) => void,
    done: Done<T>,
  ): void {
    const watching = this.watches.add(path, watch);
    this.call<T>(
      path,
      (client, settle) => make(client, settle, watching?.watcher),
      (error, value) => {
        if (error !== undefined) this.watches.drop(watching);
        done(error, value);
      },
    );
  }

  get(path: string, done: Done<Znode>, watch?: Watch): void {
    const make = (client: Client, settle: Settle<Znode>, watcher: Watcher | undefined): void => {
      const onResponse = (error: unknown, data: Buffer | undefined, stat: Stat): void =>
        settle(error, error ? (undefined as never) : { data: bytesOf(data), stat: statOf(stat) });
      if (watcher === undefined) client.getData(path, onResponse);
      else client.getData(path, watcher, onResponse);
    };
    this.read(path, watch, make, done);
  }

  exists(path: string, done: Done<ZnodeStat | undefined>, watch?: Watch): void {
    const make = (
      client: Client,
      settle: Settle<ZnodeStat | undefined>,
      watcher: Watcher | undefined,
    ): void => {
      const onResponse = (error: unknown, stat: Stat | null): void =>
        settle(error, stat ? statOf(stat) : undefined);
      if (watcher === undefined) client.exists(path, onResponse);
      else client.exists(path, watcher, onResponse);
    };
    this.read(path, watch, make, done);
  }

  children(path: string, done: Done<readonly string[]>, watch?: Watch): void {
    const make = (client: Client, settle: Settle<readonly string[]>, watcher: Watcher | undefined): void => {
      const onResponse = (error: unknown, names: string[] | undefined): void =>
        settle(error, names === undefined ? [] : [...names].sort());
      if (watcher === undefined) client.getChildren(path, onResponse);
      else client.getChildren(path, watcher, onResponse);
    };
    this.read(path, watch, make, done);
  }

  set(path: string, data: Uint8Array, version: number, done: Done<ZnodeStat>): void {
    if (this.tooLarge(path, data.length, done)) return;
    const write = (client: Client, settle: Settle<ZnodeStat>): void =>
      client.setData(path, bufferOf(data), version, (error, stat) =>
        settle(error, error ? (undefined as never) : statOf(stat)),
      );
    this.call<ZnodeStat>(path, write, done);
  }

  remove(path: string, version: number, done: Done<void>): void {
    const write = (client: Client, settle: Settle<void>): void =>
      client.remove(path, version, (error) => settle(error, undefined));
    this.call<void>(path, write, done);
  }

  multi(operations: readonly MetadataOperation[], done: Done<readonly MetadataResult[]>): void {
    const [first] = operations;
    if (first === undefined) return this.clock.soon(() => done(undefined, []));
    let bytes = 0;
    for (const one of operations) bytes += one.path.length + ("data" in one ? one.data.length : 0);
    if (this.tooLarge(first.path, bytes, done)) return;
    const write = (client: Client, settle: Settle<readonly MetadataResult[]>): void => {
      const transaction = client.transaction();
      for (const one of operations) {
        if (one.type === "create")
          transaction.create(one.path, bufferOf(one.data), this.aclFor(one.path), flags[one.kind]);
        else if (one.type === "set") transaction.setData(one.path, bufferOf(one.data));
        else if (one.type === "remove") transaction.remove(one.path);
        else transaction.check(one.path);
        if (one.type !== "create") setVersion(transaction, one.version);
      }
      transaction.commit((error, results: readonly Outcome[] | undefined) => {
        if (error) return settle(multiFault(operations, error, results ?? []), []);
        settle(
          null,
          operations.map((one, at) => resultOf(one, results?.[at])),
        );
      });
    };
    this.call<readonly MetadataResult[]>(first.path, write, done);
  }

  sync(path: string, done: Done<void>): void {
    const write = (client: Client, settle: Settle<void>): void =>
      client.setData(barrierPath, Buffer.alloc(0), -1, (error) => {
        const code = (error as { code?: number } | null)?.code;
        // A certificate with the role `read` may not even attempt a write.
        if (code === errors.noAuth) this.current.sync((failure) => settle(failure, undefined));
        else settle(code === errors.noNode ? null : error, undefined);
      });
    this.call<void>(path, write, done);
  }

  getAcl(path: string, done: Done<VersionedAcl>): void {
    const read = (client: Client, settle: Settle<VersionedAcl>): void =>
      client.getACL(path, (error, acl, stat) =>
        settle(
          error,
          error
            ? (undefined as never)
            : { acl: aclOf(acl), version: stat.aversion, childrenCount: stat.numChildren },
        ),
      );
    this.call(path, read, done);
  }

  setAcl(path: string, { acl, version }: VersionedAcl, done: Done<void>): void {
    const write = (client: Client, settle: Settle<void>): void =>
      client.setACL(path, libraryAcl(acl), version, (error) => settle(error, undefined));
    this.call(path, write, done);
  }

  createWith(aclOf: (path: string) => readonly Acl[] | undefined): void {
    this.chosenAcl = aclOf;
  }

  private aclFor(path: string): ACL[] {
    const chosen = this.chosenAcl?.(path);
    return chosen === undefined ? this.current.acl : libraryAcl(chosen);
  }

  private tooLarge<T>(path: string, bytes: number, done: Done<T>): boolean {
    if (bytes <= metadataBytesMax) return false;
    this.clock.soon(() => done(new MetadataFault("too-large", path), undefined as never));
    return true;
  }
}

/** Errors that do not come from a server's response. */
const localFaults: ReadonlySet<string> = new Set([
  "connection-lost",
  "session-expired",
  "closed",
  "bad-arguments",
]);

interface Outcome {
  readonly err?: number;
  readonly path?: string;
  readonly stat?: Stat;
}

function resultOf({ type }: MetadataOperation, outcome: Outcome | undefined): MetadataResult {
  if (type === "create") return { type, path: outcome?.path ?? "" };
  if (type === "set") return { type, stat: statOf(outcome?.stat as Stat) };
  return { type };
}

function bufferOf(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length);
}

function bytesOf(data: Buffer | undefined | null): Uint8Array {
  return data ? new Uint8Array(data) : new Uint8Array(0);
}
