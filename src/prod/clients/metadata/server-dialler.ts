import { randomInt } from "node:crypto";
import * as net from "node:net";
import { errors } from "../../../core/metadata/codes.ts";
import { ServerList } from "../../../core/metadata/server-list.ts";
import { probeWord } from "../../../core/metadata/server-watchdog.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { latest } from "../../platform/process/watched-files.ts";
import { type TlsContext, wireContextOf } from "../../platform/tls/tls-context.ts";
import { hostTlsOptions, whyDistrusted } from "../../platform/wire/tls-dial.ts";
import { type ClusterAccess, tlsTo } from "../common/cluster-access.ts";
import { SaslLogin } from "./sasl-login.ts";

export interface Server {
  readonly host: string;
  readonly port: number;
}

/** Why the servers did not admit this client. */
export interface Refusal {
  readonly why: string;
  /** Whether every server has said so. Otherwise it is a guess, and waiting may help. */
  readonly isCertain: boolean;
}

export interface SocketEvents {
  connected(): void;
  data(chunk: Buffer): void;
}

const defaultPort = 2_181;
/** The size of a reply without a record, including its length. Its error code comes last. */
const bareReplyBytes = 20;

/** The servers of a connection string. The library's own parser splits IPv6 addresses at their first colon. */
export function serversOf(connectionString: string): Server[] {
  const [list = ""] = connectionString.split("/");
  return list
    .split(",")
    .filter((one) => one !== "")
    .map((one) => {
      const [, host = one, port = defaultPort] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(one.trim()) ?? [];
      return { host: host.replace(/^\[|\]$/g, ""), port: Number(port) };
    });
}

export function serverListOf(connectionString: string): ServerList {
  const addresses = serversOf(connectionString).map(({ host, port }) => joinAddress(host, port));
  return new ServerList(addresses, randomInt(addresses.length));
}

/** Opens connections to metadata servers, with TLS and a login if configured, and remembers why they were refused. */
export class ServerDialler {
  private readonly access: ClusterAccess;
  private readonly context: TlsContext | undefined;
  private readonly serverCount: number;
  private readonly onRefusal: (why: string) => void;
  /** By address, since a server last answered a request. */
  private readonly refusals = new Map<string, Refusal>();

  /** @param onRefusal is called when one server has certainly refused. */
  constructor(access: ClusterAccess, serverCount: number, onRefusal: (why: string) => void) {
    const material = tlsTo("metadata", access);
    this.access = access;
    this.context = material && wireContextOf(material);
    this.serverCount = serverCount;
    this.onRefusal = onRefusal;
  }

  get refusal(): Refusal | undefined {
    const all = [...this.refusals.values()];
    const certain = all.filter(({ isCertain }) => isCertain);
    const why = (certain[0] ?? all[0])?.why;
    return why === undefined ? undefined : { why, isCertain: certain.length >= this.serverCount };
  }

  hasRefused({ host, port }: Server): boolean {
    return this.refusals.get(joinAddress(host, port))?.isCertain === true;
  }

  /** @param host where to connect, if the server's name is already resolved. */
  private open(server: Server, host = server.host): net.Socket {
    const { context } = this;
    const { port } = server;
    return context === undefined
      ? net.connect({ host, port })
      : context.connect({ ...hostTlsOptions(server.host), host, port });
  }

  /** See `WatchedConnection.probe`. @param ip the address of the watched connection, because a name may have several. */
  probe(server: Server, ip: string | undefined, done: (response: string) => void): () => void {
    const socket = this.open(server, ip);
    socket.once("data", (chunk: Buffer) => done(chunk.toString("latin1")));
    socket.on("error", () => done("")).once("close", () => done(""));
    socket.write(probeWord);
    return () => void socket.destroy();
  }

  dial(server: Server, events: SocketEvents): net.Socket {
    const { context } = this;
    const { login } = this.access;
    const address = joinAddress(server.host, server.port);
    const socket = this.open(server);
    let isAccepted = false;
    let isRefused = false;
    /** The chunks passed on. The first is the connect response, and the second begins with the first reply. */
    let chunks = 0;
    const refuse = (why: string): void => {
      isRefused = true;
      this.refusals.set(address, { why, isCertain: true });
      this.onRefusal(why);
    };
    const pass = (chunk: Buffer): void => {
      chunks += 1;
      if (chunks === 2 && isLoginRequired(chunk)) refuse(`${address} requires a login: ${howToLogIn}`);
      else if (chunks === 2) this.refusals.clear();
      events.data(chunk);
    };
    let sasl =
      login &&
      new SaslLogin(latest(login), {
        send: (bytes) => void socket.write(bytes),
        done: (held) => {
          sasl = undefined;
          pass(held);
        },
        failed: (why) => {
          refuse(`${address} ${why}`);
          socket.destroy();
        },
      });
    socket.once("connect", () => {
      isAccepted = true;
      socket.setNoDelay(true);
    });
    socket.once(context === undefined ? "connect" : "secureConnect", () => events.connected());
    socket.on("data", (chunk: Buffer) => {
      // A TLS port may answer plaintext with an alert.
      if (chunks === 0 && context === undefined && isTlsAlert(chunk)) socket.destroy();
      else if (sasl === undefined) pass(chunk);
      else sasl.receive(chunk);
    });
    socket.on("error", (error) => {
      const why = whyDistrusted(error, address);
      if (why !== undefined) refuse(why);
    });
    socket.once("close", () => {
      if (isRefused) return;
      if (!isAccepted || chunks > 0) this.refusals.delete(address);
      else
        this.refusals.set(address, {
          why: `${address} accepts connections but opens no session. It may have no leader, be overloaded, or be at its limit of maxClientCnxns. ${this.guess}`,
          isCertain: false,
        });
    });
    return socket;
  }

  private get guess(): string {
    return this.context === undefined
      ? "If that is its secureClientPort, use a certificate and set clusterTls (QUORUMLOG_CLUSTER_TLS) to all"
      : "Check that this is its secureClientPort, and that this client has a certificate with a role, signed by its CA. If the metadata servers have no TLS, set clusterTls (QUORUMLOG_CLUSTER_TLS) to none";
  }
}

const howToLogIn = "set zkLoginFile, QUORUMLOG_CLIENT_LOGIN or the option login";

const isLoginRequired = (reply: Buffer): boolean =>
  reply.length >= bareReplyBytes && reply.readInt32BE(bareReplyBytes - 4) === errors.authRequired;

const isTlsAlert = (chunk: Buffer): boolean => chunk.length === 7 && chunk[0] === 0x15 && chunk[1] === 0x03;
