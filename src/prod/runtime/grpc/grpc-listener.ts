import type * as net from "node:net";
import { type Server, ServerCredentials } from "@grpc/grpc-js";
import { joinAddress } from "../../platform/process/address.ts";
import type { Presented } from "../../platform/tls/access-control.ts";
import { selfSigned } from "../../platform/tls/self-signed.ts";
import { TlsAcceptor, type TlsPolicy } from "../../platform/tls/tls-acceptor.ts";
import type { TlsMaterial } from "../../platform/tls/tls-files.ts";
import { listenError } from "../../platform/wire/listen-error.ts";
import { PortGuard } from "../../platform/wire/port-guard.ts";
import { limitUnsentBytes } from "./grpc-acceptor.ts";

const drainMsMax = 300;

export interface GrpcListenerOptions {
  /** Without it, connections are plaintext. */
  readonly tls: { readonly material: TlsMaterial; readonly policy?: TlsPolicy } | undefined;
  /** The refusal that the calls of a plaintext client get at a TLS port. Without it, the client is disconnected. */
  readonly whyNotPlaintext?: string;
  /** Without `tls`, also accept TLS, with a self-signed certificate. */
  readonly isPermissive?: boolean;
  /** Called when a TLS handshake fails. */
  readonly failed?: (why: string, from: string) => void;
  readonly isStarved?: (() => boolean) | undefined;
}

/** The client port of a proxy: gRPC, over TLS if certificates are configured. */
export class GrpcListener {
  private readonly guard: PortGuard;
  private readonly acceptor: TlsAcceptor | undefined;
  /** Created for the first TLS client of a permissive port. */
  private permissive: TlsAcceptor | undefined;
  private readonly sockets = new Set<net.Socket>();
  private readonly drain: (graceMs: number) => void;

  constructor(grpc: Server, { tls, whyNotPlaintext, isPermissive, failed, isStarved }: GrpcListenerOptions) {
    // TLS is terminated here, so gRPC sees plaintext.
    const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    limitUnsentBytes(grpc);
    this.drain = (graceMs) => injector.drain(graceMs);
    const events = {
      secured: (socket: net.Socket) => this.guard.detectProtocol(socket, true),
      failed: (why: string, from: string) => failed?.(why, from),
    };
    const acceptor = tls && new TlsAcceptor(tls.material, events, tls.policy);
    this.acceptor = acceptor;
    const handshake = (socket: net.Socket): void => {
      if (acceptor !== undefined) return acceptor.accept(socket);
      this.permissive ??= new TlsAcceptor(selfSigned(), events, {
        minVersion: "TLSv1.2",
        certificate: "ignore",
      });
      this.permissive.accept(socket);
    };
    this.guard = new PortGuard({
      handshake: acceptor !== undefined || isPermissive === true ? handshake : undefined,
      http2: (socket, secured) => {
        if (acceptor !== undefined && !secured) {
          if (whyNotPlaintext === undefined) return void socket.destroy();
          acceptor.remember(socket, { fault: whyNotPlaintext });
        }
        this.sockets.add(socket);
        socket.once("close", () => this.sockets.delete(socket));
        injector.injectConnection(socket);
      },
      // A client of the log, at the wrong port.
      greeted: (socket) => socket.destroy(),
      refused: () => undefined,
      isStarved: () => isStarved?.() === true,
    });
  }

  get connections(): number {
    return this.sockets.size;
  }

  /** @returns the port in use. @throws LogError unavailable */
  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const fail = (error: Error): void => reject(listenError(joinAddress(host, port), error));
      try {
        this.guard.listen({ host, port }, (error) =>
          error === undefined ? resolve(this.guard.port) : fail(error),
        );
      } catch (error) {
        // The port number is out of range.
        fail(error as Error);
      }
    });
  }

  /**
   * @param peer the remote address, as gRPC reports it.
   * @returns undefined if TLS is not configured.
   */
  presentedBy(peer: string): Presented | undefined {
    return this.acceptor?.of(peer);
  }

  /** Stops listening, and asks the clients to disconnect. @param graceMs for their calls in flight. */
  close(graceMs: number = drainMsMax): void {
    this.guard.close();
    this.acceptor?.close();
    this.permissive?.close();
    this.drain(graceMs);
  }

  disconnectAll(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}
