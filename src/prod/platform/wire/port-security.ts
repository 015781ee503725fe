import type * as net from "node:net";
import type { Connection, ConnectionEvents, Service } from "../../../core/io/network.ts";
import { type AccessControl, gatedClient, gatedPeer, type Presented } from "../tls/access-control.ts";
import { TlsAcceptor } from "../tls/tls-acceptor.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Action } from "../tls/tls-identity.ts";
import type { FrameStream } from "./frame-stream.ts";
import type { GuardRefusal } from "./port-guard.ts";

/** The TLS settings of a listener. */
export interface TlsListen {
  readonly material: TlsMaterial;
  readonly accessControl: AccessControl;
}

export interface PortSecurityEvents {
  /** A connection was rejected before its greeting, or by a connection limit. `why` gives details, if any. */
  readonly refused?: ((reason: GuardRefusal, from: string, why?: string) => void) | undefined;
  /** A connection's certificate does not authorise its request. */
  readonly denied?: ((service: Service, from: string, why: string) => void) | undefined;
}

export type Accept = (connection: Connection, service: Service) => ConnectionEvents;

/**
 * A port's authentication and authorisation: TLS handshakes, each connection's certificate, and its
 * permissions.
 */
export class PortSecurity {
  private readonly events: PortSecurityEvents;
  private readonly accessControl: AccessControl | undefined;
  private readonly acceptor: TlsAcceptor | undefined;

  /** @param secured receives each connection that has completed its handshake. */
  constructor(
    listen: TlsListen | undefined,
    events: PortSecurityEvents,
    secured: (socket: net.Socket) => void,
  ) {
    this.events = events;
    if (listen === undefined) return;
    this.accessControl = listen.accessControl;
    const failed = (why: string, from: string): void => events.refused?.("tls", from, why);
    this.acceptor = new TlsAcceptor(listen.material, { secured, failed });
  }

  /** Undefined if TLS is not configured. */
  get handshake(): ((socket: net.Socket) => void) | undefined {
    const { acceptor } = this;
    return acceptor && ((socket) => acceptor.accept(socket));
  }

  /** Records a plaintext connection. On a TLS port, its first request is rejected with an explanation. */
  markPlaintext(socket: net.Socket): void {
    this.acceptor?.remember(socket, {
      fault: "this node requires TLS, but the connection is plaintext: set tlsCa (--tls-ca)",
    });
  }

  close(): void {
    this.acceptor?.close();
  }

  /** Whether the client at this address failed to authenticate. */
  isUnauthenticated(from: string): boolean {
    const presented = this.presentedBy(from);
    return presented !== undefined && this.accessControl?.isUnauthenticated(presented) === true;
  }

  /** Why an action is refused; undefined if it is allowed. */
  refusal(
    from: string,
    service: Service,
    wanted: Action,
    presented: Presented | undefined = this.presentedBy(from),
  ): string | undefined {
    const { accessControl } = this;
    if (accessControl === undefined || presented === undefined) return undefined;
    const why =
      service === "client" ? accessControl.refusal(presented, wanted) : accessControl.peerRefusal(presented);
    if (why !== undefined) this.events.denied?.(service, from, why);
    return why;
  }

  /** Reports an authorised connection that exceeds one of the node's limits. */
  reportOverLimit(from: string, why: string): void {
    this.events.refused?.("too-many", from, why);
  }

  /**
   * Passes a connection to the node, and filters out the frames that the remote end is not authorised to
   * send.
   */
  admit(from: string, service: Service, stream: FrameStream, accept: Accept): ConnectionEvents {
    const events = accept(stream, service);
    const presented = this.presentedBy(from);
    if (presented === undefined) return events;
    if (service === "client")
      return gatedClient(events, stream, (action) => this.refusal(from, service, action, presented));
    return gatedPeer(events, presented.identity?.name ?? "", (why) => {
      this.events.denied?.(service, from, why);
      stream.finish("protocol", true);
    });
  }

  /** @returns undefined if TLS is not configured. */
  private presentedBy(from: string): Presented | undefined {
    return this.acceptor?.of(from);
  }
}
