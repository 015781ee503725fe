import type * as net from "node:net";
import type { Address, Listener, Service } from "../../../core/io/network.ts";
import { splitAddress } from "../../platform/process/address.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { DialNetwork } from "../../platform/wire/dial-network.ts";
import { FramePort } from "../../platform/wire/frame-port.ts";
import { IncomingBudget } from "../../platform/wire/frame-socket.ts";
import { listenError } from "../../platform/wire/listen-error.ts";
import { PortGuard } from "../../platform/wire/port-guard.ts";
import {
  type Accept,
  PortSecurity,
  type PortSecurityEvents,
  type TlsListen,
} from "../../platform/wire/port-security.ts";
import type { TlsDial } from "../../platform/wire/tls-dial.ts";
import { GrpcPort, type GrpcService } from "../grpc/grpc-port.ts";

/**
 * Budgets for partly received input, across all connections. They are nested, so that clients cannot starve
 * peers, and gRPC calls cannot starve native clients.
 */
const incomingBytesMax = 128 * 1_024 * 1_024;
const clientBytesMax = 96 * 1_024 * 1_024;
const callBytesMax = 48 * 1_024 * 1_024;

export interface NetworkOptions extends PortSecurityEvents {
  /** Without these, connections are plaintext. */
  readonly dial?: TlsDial | undefined;
  readonly listen?: TlsListen | undefined;
  readonly turns: Turns;
  /** The plain methods of the `Log` service. Without it they return `UNIMPLEMENTED`. */
  readonly logService?: GrpcService;
  /** The server's report for `quorumlog status`. */
  readonly report?: () => string;
  /** A dialled node rejected this one, failed verification, or speaks an incompatible protocol. */
  readonly distrusted?: (address: Address, service: Service, why: string) => void;
  /** The message for a client that is rejected by the connection limit. */
  readonly full?: string | undefined;
  /** Whether the process is out of file descriptors. New connections are then rejected immediately. */
  readonly isStarved?: () => boolean;
}

/**
 * The network port over TCP. Peers and clients send a greeting and then exchange frames. The same port serves
 * gRPC for tools and other languages, and the first bytes of a connection select the protocol.
 */
export class TcpNetwork extends DialNetwork<NetworkOptions> {
  override listen(address: Address, accept: Accept, done: (error: Error | undefined) => void): Listener {
    const { turns, listen, logService: service, refused, full, isStarved } = this.options;
    const security = new PortSecurity(listen, this.options, (socket) => guard.detectProtocol(socket, true));
    const incoming = new IncomingBudget(incomingBytesMax);
    const fromClients = new IncomingBudget(clientBytesMax, incoming);
    const frames = new FramePort({ turns, security, accept, incoming, fromClients, full });
    const grpc = new GrpcPort({
      turns,
      security,
      accept,
      service,
      report: this.options.report,
      incoming: new IncomingBudget(callBytesMax, fromClients),
      onLimitExceeded: (from) => refused?.("too-many", from, full),
    });
    const markPlaintext = (socket: net.Socket, secured: boolean): void => {
      if (!secured) security.markPlaintext(socket);
    };
    const guard = new PortGuard({
      accepted: (socket) => turns.handles.addSocket(socket),
      handshake: security.handshake,
      greeted: (socket, greeting, secured) => {
        if (greeting.service === "client" && guard.rejectIfOverLimit(socket)) return;
        markPlaintext(socket, secured);
        frames.greeted(socket, greeting);
      },
      http2: (socket, secured) => {
        if (guard.rejectIfOverLimit(socket)) return;
        markPlaintext(socket, secured);
        grpc.inject(socket);
      },
      refused: (reason, from) => refused?.(reason, from),
      isStarved: () => isStarved?.() === true,
    });
    guard.listen(splitAddress(address), (error) => {
      turns.enter();
      done(error === undefined ? undefined : listenError(address, error));
    });
    return {
      close: turns.handles.add(() => {
        security.close();
        guard.close();
        frames.close();
        grpc.close();
      }),
    };
  }
}
