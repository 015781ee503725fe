import { randomInt } from "node:crypto";
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { ACL, Client, Transaction } from "node-zookeeper-client";
import zookeeper from "node-zookeeper-client";
// @ts-expect-error: this part of the library has no types.
import connectionManager from "node-zookeeper-client/lib/ConnectionManager.js";
// @ts-expect-error: nor has this one.
import exception from "node-zookeeper-client/lib/Exception.js";
import { ByteWriter } from "../../../core/base/bytes.ts";
import { openAcl } from "../../../core/metadata/acl.ts";
import { createFlags, operations } from "../../../core/metadata/codes.ts";
import { ustring } from "../../../core/metadata/jute.ts";
import { type Acl, createRequest, requestHeader } from "../../../core/metadata/records.ts";
import type { ServerList } from "../../../core/metadata/server-list.ts";
import type { WatchedConnection } from "../../../core/metadata/server-watchdog.ts";
import { startConnectTimer } from "../../platform/wire/connect-timer.ts";
import { framed } from "../../platform/wire/start-tls.ts";
import { type ClusterAccess, plainAccess } from "../common/cluster-access.ts";
import { protectedAcl } from "./protect-tree.ts";
import { type Refusal, type Server, ServerDialler, serverListOf, serversOf } from "./server-dialler.ts";
import { type Packet, WatchRestorer } from "./set-watches.ts";

/** The private fields of node-zookeeper-client that we patch. They match version 1.2.1 exactly. */
interface ConnectionManager {
  state: number;
  xid: number;
  pendingBuffer: Buffer | null;
  connectTimeout: number;
  sessionTimeout: number;
  socket?: Socket;
  chrootPath?: string;
  packetQueue: EventEmitter & { queue: Packet[] };
  watcherManager: WatcherManager;
  /** The library resets it when a session opens. */
  serverAttempts: number;
  connect(): void;
  setState(state: number): void;
  findNextServer(found: (server: Server) => void): void;
  queue(request: object, callback: (error: Error | null) => void): void;
  onSocketDrain(): void;
  onSocketConnected(): void;
  onSocketData(buffer: Buffer): void;
  onSocketClosed(hasError: boolean): void;
  onPacketQueueReadable(): void;
}

const watchKinds = [
  ["registerDataWatcher", "dataWatchers"],
  ["registerChildWatcher", "childWatchers"],
  ["registerExistenceWatcher", "existenceWatchers"],
] as const;

type WatcherManager = Record<(typeof watchKinds)[number][0], (path: string, watcher: unknown) => void> &
  Record<(typeof watchKinds)[number][1], Record<string, EventEmitter>>;

interface ExceptionModule {
  create(code: number): Error;
  readonly SYSTEM_ERROR: number;
  readonly CONNECTION_LOSS: number;
  readonly SESSION_EXPIRED: number;
}

interface Library {
  createClient(
    servers: string,
    options: { sessionTimeout: number; spinDelay: number; retries: number },
  ): Client;
}

/** The library's connection states. */
interface States {
  readonly CONNECTING: number;
  readonly CONNECTED: number;
  readonly SESSION_EXPIRED: number;
  readonly CLOSED: number;
}

/** The xid wraps around here. The library would count on until its four bytes overflow, and then throw. */
const xidMax = 2 ** 30;
/** Longest pause before the first server of the list is tried again. */
const spinDelayMs = 500;

export interface GuardedClient {
  readonly client: Client;
  /** The ACL for new znodes. */
  readonly acl: ACL[];
  refusal(): Refusal | undefined;
  /** ZooKeeper's `sync`, which the library lacks. */
  sync(done: (error: Error | null) => void): void;
  /** The library lacks this too. It ignores a chroot. */
  createContainer(path: string, done: (error: Error | null) => void): void;
  /**
   * Drops the connection, as a server failure would. The client connects to the next server and keeps its
   * session.
   */
  reconnect(): void;
  /** Drops the connection permanently. An open session expires by timeout. */
  abandon(): void;
}

/** A connection that the client has begun to open. */
export interface Dialled {
  readonly socket: Socket;
  readonly probe: WatchedConnection["probe"];
}

export interface GuardOptions {
  readonly dialled?: (connection: Dialled) => void;
  /** Chooses the server for each attempt. By default, those of the connection string take turns. */
  readonly list?: ServerList;
  readonly access?: ClusterAccess | undefined;
  /** A server accepted a connection, and closed it without completing the handshake. */
  readonly refused?: () => void;
  /** A server rejected this client's credentials, or failed verification. */
  readonly distrusted?: ((why: string) => void) | undefined;
}

/**
 * A node-zookeeper-client instance with workarounds for its known bugs, applied per instance where possible:
 *
 * - it hung forever on a server that accepted the connection and never responded;
 * - it parsed the rest of a truncated response as the start of the next connection's first response;
 * - it never completed requests that were still unsent when the session expired;
 * - its xid overflowed after 2^31 requests;
 * - an unknown error code crashed the process;
 * - it printed a leak warning for the eleventh watch on one path;
 * - it re-registered all watches in one request, which servers reject above 1 MiB;
 * - it made one system call per request;
 * - it has no TLS, no SASL, and no IPv6 addresses.
 */
export function guardedClient(
  servers: string,
  sessionTimeoutMs: number,
  {
    access = plainAccess,
    refused = () => undefined,
    distrusted = () => undefined,
    dialled,
    list = serverListOf(servers),
  }: GuardOptions = {},
): GuardedClient {
  const library = zookeeper as unknown as Library;
  const { STATES } = connectionManager as { STATES: States };
  const exceptions = exception as ExceptionModule;
  tolerateUnknownCodes(exceptions);
  const client = library.createClient(servers, {
    sessionTimeout: sessionTimeoutMs,
    spinDelay: spinDelayMs,
    // A retry would repeat creates that may have taken effect.
    retries: 0,
  });
  const connection = (client as unknown as { connectionManager: ConnectionManager }).connectionManager;
  checkFields(connection);
  // A handshake waits for a sync. A caller that probes its server does not need this timer to detect a failure.
  boundHandshake(connection, STATES, dialled === undefined ? 0 : (sessionTimeoutMs * 2) / 3);
  failUnsentOnClose(connection, STATES, exceptions);
  batchWrites(connection);
  wrapXids(connection);
  splitWatches(connection);
  allowManyWatchers(connection.watcherManager);
  reportRefusals(connection, STATES, refused);
  const cancelPause = takeServersFrom(list, connection);
  const dialler = new ServerDialler(access, serversOf(servers).length, distrusted);
  const stopDialling = dialWith(dialler, connection, STATES, dialled);
  if (access.digest !== undefined) client.addAuthInfo("digest", Buffer.from(access.digest));
  const acl =
    access.zkEnableSecurity && access.login !== undefined ? protectedAcl(access.login.user) : openAcl;
  return {
    client,
    acl: libraryAcl(acl),
    refusal: () => dialler.refusal,
    sync: (done) =>
      connection.queue(
        ownRequest(operations.sync, (w) => ustring.put(w, "/")),
        done,
      ),
    createContainer: (path, done) => {
      const request = { path, data: new Uint8Array(0), acl, flags: createFlags.container };
      connection.queue(
        ownRequest(operations.createContainer, (w) => createRequest.put(w, request)),
        done,
      );
    },
    reconnect: () => connection.socket?.destroy(),
    abandon: () => {
      stopDialling();
      cancelPause();
      connection.socket?.destroy();
    },
  };
}

/** Like the library, pauses after each round of failures. @returns a function that cancels the pause. */
function takeServersFrom(list: ServerList, connection: ConnectionManager): () => void {
  let pause: NodeJS.Timeout | undefined;
  connection.findNextServer = (found) => {
    const [server] = serversOf(list.next()) as [Server];
    if (connection.serverAttempts++ < list.addresses.length) return process.nextTick(found, server);
    connection.serverAttempts = 1;
    pause = setTimeout(found, randomInt(spinDelayMs), server);
  };
  return () => clearTimeout(pause);
}

/** Replaces the library's `connect`, which knows only plain TCP. @returns a function that ends all further attempts. */
function dialWith(
  dialler: ServerDialler,
  connection: ConnectionManager,
  states: States,
  dialled: GuardOptions["dialled"],
): () => void {
  let isStopped = false;
  let pause: NodeJS.Timeout | undefined;
  const dial = (server: Server): void => {
    if (isStopped) return;
    const socket = dialler.dial(server, {
      connected: () => {
        stopTimer();
        connection.onSocketConnected();
      },
      data: (chunk) => connection.onSocketData(chunk),
    });
    const stopTimer = startConnectTimer(socket, {
      host: server.host,
      timeoutMs: connection.connectTimeout,
      timedOut: () => socket.destroy(),
    });
    connection.socket = socket;
    dialled?.({ socket, probe: (done) => dialler.probe(server, socket.remoteAddress, done) });
    socket.on("drain", () => connection.onSocketDrain());
    socket.on("close", (hasError) => connection.onSocketClosed(hasError));
  };
  connection.connect = () => {
    if (isStopped) return;
    connection.setState(states.CONNECTING);
    connection.findNextServer((server) => {
      if (isStopped || !dialler.hasRefused(server)) return dial(server);
      // A server that requires a login opens the session first, after which the library would retry without a pause.
      pause = setTimeout(dial, spinDelayMs + randomInt(spinDelayMs), server);
    });
  };
  return () => {
    isStopped = true;
    clearTimeout(pause);
  };
}

/** The library disconnects on a response of a type that it does not know, so this one is presented as a delete. */
function ownRequest(type: number, put: (w: ByteWriter) => void): object {
  const header = { xid: 0, type: operations.delete };
  const toBuffer = (): Buffer => {
    const w = new ByteWriter();
    requestHeader.put(w, { xid: header.xid, type });
    put(w);
    return framed(w.finish());
  };
  return { header, payload: null, toBuffer };
}

export function libraryAcl(acl: readonly Acl[]): ACL[] {
  return acl.map(({ perms, id }) => new zookeeper.ACL(perms, new zookeeper.Id(id.scheme ?? "", id.id ?? "")));
}

/** In another version the fields may differ, and the patches would silently do nothing. */
function checkFields(connection: ConnectionManager): void {
  const wanted = ["findNextServer", "onSocketConnected", "onSocketClosed", "onPacketQueueReadable"] as const;
  const hasAllFields =
    wanted.every((name) => typeof connection[name] === "function") &&
    Array.isArray(connection.packetQueue?.queue) &&
    typeof connection.xid === "number" &&
    connection.pendingBuffer === null;
  if (!hasAllFields) throw new Error("node-zookeeper-client must be version 1.2.1");
}

/** The library stops its timer once TCP connects. Extend the timeout to the server's first response. */
function boundHandshake(connection: ConnectionManager, states: States, timeoutMsMin: number): void {
  const connected = connection.onSocketConnected;
  connection.onSocketConnected = () => {
    connected.call(connection);
    const { socket } = connection;
    const timer = setTimeout(
      () => {
        if (connection.socket === socket && connection.state === states.CONNECTING) socket?.destroy();
      },
      Math.max(connection.connectTimeout, timeoutMsMin),
    );
    timer.unref();
  };
}

function splitWatches(connection: ConnectionManager): void {
  const restorer = new WatchRestorer();
  const connected = connection.onSocketConnected;
  connection.onSocketConnected = () => {
    connected.call(connection);
    restorer.split(connection.packetQueue.queue, connection.chrootPath);
  };
}

/** Each reader of a ledger or a stream watches the same znode, and the library keeps one emitter per path. */
function allowManyWatchers(manager: WatcherManager): void {
  for (const [method, emitters] of watchKinds) {
    const register = manager[method];
    manager[method] = (path, watcher) => {
      manager[emitters][path] ??= new EventEmitter().setMaxListeners(0);
      register.call(manager, path, watcher);
    };
  }
}

function reportRefusals(connection: ConnectionManager, states: States, refused: () => void): void {
  const { onSocketConnected: connected, onSocketClosed: closed } = connection;
  let wasAccepted = false;
  connection.onSocketConnected = () => {
    wasAccepted = true;
    connected.call(connection);
  };
  connection.onSocketClosed = (hasError) => {
    if (wasAccepted && connection.state === states.CONNECTING) refused();
    wasAccepted = false;
    closed.call(connection, hasError);
  };
}

function failUnsentOnClose(connection: ConnectionManager, states: States, exceptions: ExceptionModule): void {
  const closed = connection.onSocketClosed;
  connection.onSocketClosed = (hasError) => {
    const expired = connection.state === states.SESSION_EXPIRED;
    connection.pendingBuffer = null;
    closed.call(connection, hasError);
    if (connection.state !== states.CLOSED) return;
    const unsent = connection.packetQueue.queue.splice(0);
    const code = expired ? exceptions.SESSION_EXPIRED : exceptions.CONNECTION_LOSS;
    for (const { callback } of unsent) callback?.(exceptions.create(code));
  };
}

/** The requests of one turn share a write, so that the server also reads and commits them together. */
function batchWrites(connection: ConnectionManager): void {
  const send = connection.onPacketQueueReadable;
  connection.onPacketQueueReadable = () => {
    const { socket } = connection;
    if (socket?.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    send.call(connection);
  };
}

function wrapXids(connection: ConnectionManager): void {
  const send = connection.onPacketQueueReadable;
  connection.onPacketQueueReadable = () => {
    if (connection.xid > xidMax) connection.xid = 1;
    send.call(connection);
  };
  // The library bound its own function to the queue.
  connection.packetQueue.removeAllListeners("readable");
  connection.packetQueue.on("readable", () => connection.onPacketQueueReadable());
}

/** The library shares its error codes between all clients, so this patch is applied only once. */
function tolerateUnknownCodes(exceptions: ExceptionModule & { guarded?: boolean }): void {
  if (exceptions.guarded === true) return;
  exceptions.guarded = true;
  const { create } = exceptions;
  exceptions.create = (code) => {
    try {
      return create.call(exceptions, code);
    } catch {
      const error = create.call(exceptions, exceptions.SYSTEM_ERROR);
      return Object.assign(error, { code, message: `the server refused with code ${code}` });
    }
  };
}

/** The library treats version 0 as unset, which would make a conditional write unconditional. */
export function setVersion(transaction: Transaction, version: number): void {
  const { ops } = transaction as unknown as { ops: { version: number }[] };
  const last = ops.at(-1);
  if (last !== undefined) last.version = version;
}
