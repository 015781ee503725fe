import * as net from "node:net";
import * as tls from "node:tls";
import type { Done } from "../../core/base/task.ts";
import type { Address, Listener } from "../../core/io/network.ts";
import type {
  AcceptedEvents,
  OutboundEvents,
  OutboundWire,
  Permission,
  RemoteEnd,
  WireConnection,
  WireListenOptions,
  WireNetwork,
  WireProtocol,
} from "../../core/io/wire.ts";
import { WireStream } from "../../core/wire/wire-stream.ts";
import { isLoopback, joinAddress, splitAddress } from "../base/address.ts";
import type { Turns } from "../base/turn.ts";
import { clientRefusal } from "../tls/access-control.ts";
import { addressOf, TlsAcceptor } from "../tls/tls-acceptor.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Contained } from "./contained-log.ts";
import { bufferLimits } from "./frame-stream.ts";
import { listenError } from "./listen-error.ts";
import { SocketPipe } from "./socket-pipe.ts";
import { WireAcceptor } from "./wire-acceptor.ts";

/** An outbound connection fails with `timeout` if it is not established within this time. */
const connectMsMax = 5_000;

export interface WireTls {
  readonly material: TlsMaterial;
  /** Whether clients must present a certificate signed by a CA in `ca`. */
  readonly clientAuth: boolean;
}

export interface WireTcpOptions {
  readonly turns: Turns;
  /** Without it, connections are plaintext. */
  readonly tls?: WireTls | undefined;
  /** Receives exceptions that a client's request caused. Default: standard error. */
  readonly contained?: Contained | undefined;
  /** Whether the process is out of file descriptors. New connections are then rejected immediately. */
  readonly isStarved?: () => boolean;
}

/** Third-party protocols over TCP, or over TLS if configured. */
export class WireTcp implements WireNetwork {
  private readonly options: WireTcpOptions;

  constructor(options: WireTcpOptions) {
    this.options = options;
  }

  listen(
    options: WireListenOptions,
    accept: (connection: WireConnection) => AcceptedEvents | undefined,
    done: Done<Address>,
  ): Listener {
    const { turns, tls: secured } = this.options;
    const { address } = options;
    const acceptor = new WireAcceptor(options, accept, turns, this.options.contained);
    const handshakes = secured && tlsAcceptorOf(acceptor, secured, options);
    const server = net.createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      if (this.options.isStarved?.() === true) socket.destroy();
      else if (handshakes === undefined) acceptor.adopt(socket);
      else handshakes.accept(socket);
    });
    const failed = (error: Error): void => {
      turns.enter();
      done(listenError(address, error), address);
    };
    server.maxConnections = acceptor.connectionsMax;
    server.on("drop", (from) => acceptor.reportOverLimit(from?.remoteAddress));
    server.once("error", failed);
    listenAt(server, address, () => {
      server.off("error", failed);
      // Running out of descriptors fails an accept, not the listener.
      server.on("error", (error) => options.turnedAway?.("", error.message));
      turns.enter();
      const { port } = server.address() as net.AddressInfo;
      done(undefined, joinAddress(splitAddress(address).host, port));
    });
    return {
      close: () => {
        server.close();
        handshakes?.close();
        acceptor.close();
      },
    };
  }

  connect(address: Address, protocol: WireProtocol, events: OutboundEvents): OutboundWire {
    const { turns, tls: secured } = this.options;
    const { host, port } = splitAddress(address);
    const to = { host, port, noDelay: true, allowHalfOpen: true };
    const socket =
      secured === undefined ? net.connect(to) : tls.connect({ ...to, ...dialTls(secured, host) });
    const remote: RemoteEnd = { host, port, isLoopback: isLoopback(host) };
    const pipe = new SocketPipe(socket, turns);
    const stream = new WireStream(pipe, false, { protocol, remote, limits: bufferLimits.client });
    stream.dial(events);
    pipe.attach(stream);
    const timer = setTimeout(() => {
      stream.lost("timeout");
      socket.destroy();
    }, connectMsMax);
    socket.once("close", () => clearTimeout(timer));
    socket.once(secured === undefined ? "connect" : "secureConnect", () => {
      clearTimeout(timer);
      stream.opened();
    });
    return stream;
  }
}

/** Reports a malformed address like any other listen error. */
function listenAt(server: net.Server, address: Address, done: () => void): void {
  try {
    server.listen({ ...splitAddress(address), backlog: 1_024 }, done);
  } catch (error) {
    process.nextTick(() => server.emit("error", error));
  }
}

/** Third-party protocols cannot explain a rejected certificate, so such a client is disconnected. */
function tlsAcceptorOf(
  acceptor: WireAcceptor,
  { material, clientAuth }: WireTls,
  options: WireListenOptions,
): TlsAcceptor {
  const failed = (why: string, from: string): void => options.turnedAway?.(from, why);
  const secured = (socket: net.Socket): void => {
    const { identity, subject } = handshakes.of(addressOf(socket));
    const refusal = (needs: Permission): string | undefined => clientRefusal(identity, clientAuth, needs);
    const why = refusal("read");
    if (why === undefined) return acceptor.adopt(socket, refusal, subject);
    failed(`its certificate was rejected: ${why}`, socket.remoteAddress ?? "");
    socket.destroy();
  };
  // Request a certificate even if clients need none: nodes and administrators present theirs to get their roles.
  const certificate = clientAuth ? "require" : "request";
  const handshakes = new TlsAcceptor(
    material,
    { secured, failed },
    { minVersion: "TLSv1.2", http2: false, certificate },
  );
  return handshakes;
}

function dialTls({ material: { ca, cert, key } }: WireTls, host: string): tls.ConnectionOptions {
  // SNI does not allow IP addresses (RFC 6066).
  const name = net.isIP(host) === 0 ? { servername: host } : {};
  return { ca, cert, key, minVersion: "TLSv1.2", ...name };
}
