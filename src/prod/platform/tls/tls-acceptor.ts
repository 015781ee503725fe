import { constants, X509Certificate } from "node:crypto";
import type * as net from "node:net";
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from "node:tls";
import { latest, sourceOf } from "../process/watched-files.ts";
import type { Presented } from "./access-control.ts";
import { distinguishedName } from "./distinguished-name.ts";
import { closeWhenDistrusted, hasLostCa } from "./distrust.ts";
import type { TlsMaterial } from "./tls-files.ts";
import { identityOf } from "./tls-identity.ts";

const handshakeMsMax = 5_000;
/** A client whose certificate was rejected is disconnected after this time, so that it retries with renewed files. */
const rejectedMsMax = 5_000;

/** How a port differs from the default, which suits quorumlog's own clients. */
export interface TlsPolicy {
  /** Apache's clients may run on a JVM without TLS 1.3. Default: `TLSv1.3`. */
  readonly minVersion?: "TLSv1.2" | "TLSv1.3";
  /** Whether to negotiate HTTP/2. Default: true. */
  readonly http2?: boolean;
  /**
   * `require` disconnects a client without a valid certificate, where the protocol cannot carry an
   * explanation. `ignore` does not ask for one. `optional` serves a client with an invalid certificate like one
   * without. Default: `request`, which leaves it to the port to explain a refusal.
   */
  readonly certificate?: "require" | "request" | "optional" | "ignore";
}

export interface TlsAcceptorEvents {
  secured(socket: net.Socket): void;
  /** The handshake failed: the remote end rejected our certificate, uses another TLS version, or lacks a required certificate. */
  failed(why: string, from: string): void;
}

/**
 * The server side of TLS handshakes, for the protocol ports of every service. By default a client with an
 * invalid certificate, or none, completes the handshake and gets an explanation on its first call, because a
 * TLS alert tells the user nothing.
 */
export class TlsAcceptor {
  private readonly server: Server;
  private readonly presented = new Map<string, Presented>();
  /** Connections with a handshake in progress, by remote address. */
  private readonly handshaking = new Map<string, net.Socket>();
  private readonly unwatch: (() => void) | undefined;

  constructor(material: TlsMaterial, events: TlsAcceptorEvents, policy: TlsPolicy = {}) {
    const { minVersion = "TLSv1.3", http2 = true, certificate = "request" } = policy;
    // A session ticket would admit a client based on a certificate that was verified long ago.
    const common: SecureContextOptions = { minVersion, secureOptions: constants.SSL_OP_NO_TICKET };
    this.server = createServer(
      {
        ...latest(material),
        ...common,
        requestCert: certificate !== "ignore",
        rejectUnauthorized: false,
        ...(http2 && { ALPNProtocols: ["h2"] }),
        handshakeTimeout: handshakeMsMax,
      },
      (socket) => {
        socket.allowHalfOpen = this.handshaking.get(addressOf(socket))?.allowHalfOpen ?? false;
        this.handshaking.delete(addressOf(socket));
        const presented = presentedBy(socket);
        if (certificate === "require" && presented.identity === undefined) {
          events.failed(presented.fault ?? "no certificate was presented", socket.remoteAddress ?? "");
          return void socket.destroy();
        }
        if (presented.identity !== undefined) closeWhenDistrusted(material, socket);
        if (presented.fault !== undefined && certificate === "request") {
          const timer = setTimeout(() => socket.destroy(), rejectedMsMax).unref();
          socket.once("close", () => clearTimeout(timer));
        }
        this.remember(socket, presented);
        events.secured(socket);
      },
    );
    this.server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      // A client that simply disconnected is not a handshake failure.
      if (error.code !== "ECONNRESET") events.failed(whyFailed(error), socket.remoteAddress ?? "");
      socket.destroy();
    });
    this.unwatch = sourceOf(material)?.watch({
      changed: (current, previous) => {
        this.server.setSecureContext({ ...current, ...common });
        // They would still be verified with the removed CA.
        if (hasLostCa(current, previous)) this.abortHandshakes();
      },
    });
  }

  /** Accepts a connection that begins with a TLS handshake. */
  accept(socket: net.Socket): void {
    const address = addressOf(socket);
    // The socket has already closed.
    if (socket.remoteAddress === undefined) return void socket.destroy();
    this.handshaking.set(address, socket);
    socket.once("close", () => {
      if (this.handshaking.get(address) === socket) this.handshaking.delete(address);
    });
    // The TLS socket inherits this. If it stayed half open, each TCP probe would end in a handshake timeout.
    const { allowHalfOpen } = socket;
    socket.allowHalfOpen = false;
    this.server.emit("connection", socket);
    socket.allowHalfOpen = allowHalfOpen;
  }

  /** The number of tracked connections. */
  get size(): number {
    return this.handshaking.size + this.presented.size;
  }

  close(): void {
    this.unwatch?.();
    this.abortHandshakes();
  }

  private abortHandshakes(): void {
    for (const socket of this.handshaking.values()) socket.destroy();
  }

  /** What the remote end presented. `address` includes the port, as gRPC reports it. */
  of(address: string): Presented {
    return this.presented.get(address) ?? { fault: "this connection is closed" };
  }

  /** @param socket is tracked until it closes. */
  remember(socket: net.Socket, presented: Presented): void {
    const address = addressOf(socket);
    this.presented.set(address, presented);
    socket.once("close", () => {
      // Another connection may have reused the address by now.
      if (this.presented.get(address) === presented) this.presented.delete(address);
    });
  }
}

/** The remote address of a connection, in gRPC's format. */
export function addressOf(socket: net.Socket): string {
  return `${socket.remoteAddress}:${socket.remotePort}`;
}

export function presentedBy(socket: TLSSocket): Presented {
  // Null if the socket is already destroyed.
  const certificate = socket.getPeerCertificate() ?? {};
  const { subject } = certificate as Partial<typeof certificate>;
  if (subject === undefined) return {};
  if (socket.authorized)
    return {
      identity: identityOf(subject),
      subject: distinguishedName(new X509Certificate(certificate.raw)),
    };
  const error = socket.authorizationError as unknown;
  return { fault: `the presented certificate was rejected: ${refusalText(error)}` };
}

/** Explains OpenSSL's error codes. */
function refusalText(error: unknown): string {
  const code = String(
    error instanceof Error ? ((error as NodeJS.ErrnoException).code ?? error.message) : error,
  );
  const descriptions: { readonly [code: string]: string } = {
    CERT_HAS_EXPIRED: "it has expired; renew it (quorumlog certs --renew)",
    CERT_NOT_YET_VALID: "it is not valid yet; is a clock wrong?",
    DEPTH_ZERO_SELF_SIGNED_CERT: "it is self-signed, and is not in this node's tlsCa",
    SELF_SIGNED_CERT_IN_CHAIN: "its CA is not in this node's tlsCa",
    UNABLE_TO_GET_ISSUER_CERT: "its CA is not in this node's tlsCa",
    UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "its CA is not in this node's tlsCa",
    UNABLE_TO_VERIFY_LEAF_SIGNATURE: "its CA is not in this node's tlsCa",
  };
  return descriptions[code] ?? code;
}

/** OpenSSL's messages contain addresses and source paths, and describe plaintext as a wrong version. */
function whyFailed({ code, message, reason }: NodeJS.ErrnoException & { reason?: string }): string {
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER") return "this port requires TLS, but the client sent plaintext";
  return reason ?? message;
}
