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
import type { TlsMaterial } from "../tls/tls-files.ts";
import { identityOf } from "../tls/tls-identity.ts";
import type { Contained } from "./contained-log.ts";
import { bufferLimits } from "./frame-stream.ts";
import { listenError } from "./listen-error.ts";
import { SocketPipe } from "./socket-pipe.ts";
import { WireAcceptor } from "./wire-acceptor.ts";

/** An outbound connection fails with `timeout` if it is not established within this time. */
const connectMsMax = 5_000;
const handshakeMsMax = 5_000;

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
    const server = secured === undefined ? plainServer(acceptor) : tlsServer(acceptor, secured, options);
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

function plainServer(acceptor: WireAcceptor): net.Server {
  return net.createServer({ noDelay: true, allowHalfOpen: true }, (socket) => acceptor.adopt(socket));
}

function tlsServer(
  acceptor: WireAcceptor,
  { material, clientAuth }: WireTls,
  options: WireListenOptions,
): tls.Server {
  const { ca, cert, key } = material;
  const server = tls.createServer(
    {
      ca,
      cert,
      key,
      minVersion: "TLSv1.2",
      // Even if clients need no certificate: nodes and administrators present theirs to get their roles.
      requestCert: true,
      // We reject invalid certificates below, where we can report the reason.
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMsMax,
      noDelay: true,
      allowHalfOpen: true,
    },
    (socket) => {
      // A resumed session counts as authorized even if it never had a certificate.
      const subject = socket.authorized ? socket.getPeerCertificate().subject : undefined;
      const identity = subject && identityOf(subject);
      const refusal = (needs: Permission): string | undefined => clientRefusal(identity, clientAuth, needs);
      const why = clientAuth && !socket.authorized ? String(socket.authorizationError) : refusal("read");
      if (why === undefined) return acceptor.adopt(socket, refusal);
      options.turnedAway?.(socket.remoteAddress ?? "", `its certificate was rejected: ${why}`);
      socket.destroy();
    },
  );
  server.on("tlsClientError", (error, socket) => {
    options.turnedAway?.(socket.remoteAddress ?? "", error.message);
    socket.destroy();
  });
  return server;
}

function dialTls({ material: { ca, cert, key } }: WireTls, host: string): tls.ConnectionOptions {
  // SNI does not allow IP addresses (RFC 6066).
  const name = net.isIP(host) === 0 ? { servername: host } : {};
  return { ca, cert, key, minVersion: "TLSv1.2", ...name };
}
