import * as net from "node:net";
import type { Done } from "../../../core/base/task.ts";
import type { Address, Listener } from "../../../core/io/network.ts";
import type {
  AcceptedEvents,
  OutboundEvents,
  OutboundWire,
  Permission,
  TlsUpgrade,
  WireConnection,
  WireListenOptions,
  WireNetwork,
  WireProtocol,
} from "../../../core/io/wire.ts";
import { joinAddress, splitAddress } from "../process/address.ts";
import type { Turns } from "../process/turn.ts";
import { clientRefusal } from "../tls/access-control.ts";
import { addressOf, TlsAcceptor } from "../tls/tls-acceptor.ts";
import { type TlsContext, wireContextOf } from "../tls/tls-context.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Contained } from "./contained-log.ts";
import { listenError } from "./listen-error.ts";
import { bindHost } from "./own-host.ts";
import { UpgradeAcceptor } from "./start-tls.ts";
import { WireAcceptor } from "./wire-acceptor.ts";
import { dialWire } from "./wire-dial.ts";

const permissions: readonly Permission[] = ["read", "append", "admin", "node"];
const notPlaintext = "this server requires TLS, but the connection is plaintext";

type Handshakes = Pick<TlsAcceptor, "accept" | "close">;

export interface WireTls {
  readonly material: TlsMaterial;
  /** Whether clients must present a certificate signed by a CA in `ca`. */
  readonly clientAuth: boolean;
  /** Also serve clients that do not ask for TLS. Only for a protocol with an `upgrade`. */
  readonly acceptsPlaintext?: boolean;
}

export interface WireTcpOptions {
  readonly turns: Turns;
  /** Without it, connections are plaintext. */
  readonly tls?: WireTls | undefined;
  /** Receives exceptions that a client's request caused. Default: standard error. */
  readonly contained?: Contained | undefined;
  /** Whether the process is out of file descriptors. New connections are then rejected immediately. */
  readonly isStarved?: () => boolean;
  /** A server that was dialled has no TLS or failed verification, or a client's switch to TLS failed. */
  readonly distrusted?: ((why: string) => void) | undefined;
}

/** Third-party protocols over TCP, or over TLS if configured. */
export class WireTcp implements WireNetwork {
  private readonly options: WireTcpOptions;
  private context: TlsContext | undefined;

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
    const { upgrade } = options.protocol;
    const failedUpgrade = (why: string, from: string): void =>
      this.options.distrusted?.(`client ${from} failed to start TLS: ${why}`);
    const handshakes =
      secured &&
      (upgrade === undefined
        ? tlsAcceptorOf(acceptor, secured, options)
        : upgradeAcceptorOf(acceptor, secured, upgrade, failedUpgrade));
    const server = net.createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      turns.handles.addSocket(socket);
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
      ip: () => (server.address() as net.AddressInfo | null)?.address,
      close: turns.handles.add(() => {
        server.close();
        handshakes?.close();
        acceptor.close();
      }),
    };
  }

  connect(address: Address, protocol: WireProtocol, events: OutboundEvents): OutboundWire {
    const { turns, tls: secured, distrusted } = this.options;
    this.context ??= secured && wireContextOf(secured.material);
    return dialWire(address, protocol, events, { turns, context: this.context, distrusted });
  }
}

/** Reports a malformed address like any other listen error. */
function listenAt(server: net.Server, address: Address, done: () => void): void {
  try {
    const { host, port } = splitAddress(address);
    server.listen({ host: bindHost(host), port, backlog: 1_024 }, done);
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
  const certificate = clientAuth ? "require" : "optional";
  const handshakes = new TlsAcceptor(
    material,
    { secured, failed },
    { minVersion: "TLSv1.2", http2: false, certificate },
  );
  return handshakes;
}

/**
 * For a protocol that switches to TLS by a request. It has a response for an unauthenticated client too, so such a
 * client is passed on without any permission.
 */
function upgradeAcceptorOf(
  acceptor: WireAcceptor,
  { material, clientAuth, acceptsPlaintext }: WireTls,
  upgrade: TlsUpgrade,
  failed: (why: string, from: string) => void,
): Handshakes {
  const secured = (socket: net.Socket): void => {
    const { identity, subject, fault } = handshakes.of(addressOf(socket));
    const refusals = new Map(
      permissions.map((needs) => [needs, fault ?? clientRefusal(identity, clientAuth, needs)]),
    );
    acceptor.adopt(socket, (needs) => refusals.get(needs), subject);
  };
  const handshakes = new TlsAcceptor(material, { secured, failed }, { minVersion: "TLSv1.2", http2: false });
  const upgrades = new UpgradeAcceptor(upgrade, {
    upgraded: (socket) => handshakes.accept(socket),
    plaintext: (socket) => acceptor.adopt(socket, () => (acceptsPlaintext ? undefined : notPlaintext)),
    failed,
  });
  return {
    accept: (socket) => upgrades.accept(socket),
    close: () => {
      upgrades.close();
      handshakes.close();
    },
  };
}
