import type * as net from "node:net";
import type { Connection, ConnectionEvents, Service } from "../../core/io/network.ts";
import type { Gatekeeper, Presented } from "../tls/gatekeeper.ts";
import { gatedClient, gatedPeer } from "../tls/gatekeeper.ts";
import { TlsDoor } from "../tls/tls-door.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Action } from "../tls/tls-identity.ts";
import type { FrameStream } from "./frame-stream.ts";
import type { GuardRefusal } from "./port-guard.ts";

/** The TLS settings of a listener. */
export interface TlsListen {
  readonly material: TlsMaterial;
  readonly gatekeeper: Gatekeeper;
}

export interface EntranceEvents {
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
export class Entrance {
  private readonly events: EntranceEvents;
  private readonly gatekeeper: Gatekeeper | undefined;
  private readonly door: TlsDoor | undefined;

  /** @param secured receives each connection that has completed its handshake. */
  constructor(listen: TlsListen | undefined, events: EntranceEvents, secured: (socket: net.Socket) => void) {
    this.events = events;
    if (listen === undefined) return;
    this.gatekeeper = listen.gatekeeper;
    const failed = (why: string, from: string): void => events.refused?.("tls", from, why);
    this.door = new TlsDoor(listen.material, { secured, failed });
  }

  /** Undefined if TLS is not configured. */
  get handshake(): ((socket: net.Socket) => void) | undefined {
    const { door } = this;
    return door && ((socket) => door.accept(socket));
  }

  /** Records a plaintext connection. On a TLS port, its first request is rejected with an explanation. */
  plain(socket: net.Socket): void {
    this.door?.remember(socket, {
      fault: "this node requires TLS, but the connection is plaintext: set tlsCa (--tls-ca)",
    });
  }

  close(): void {
    this.door?.close();
  }

  /** Whether the client at this address failed to authenticate. */
  isStranger(from: string): boolean {
    const presented = this.shownBy(from);
    return presented !== undefined && this.gatekeeper?.isStranger(presented) === true;
  }

  /** Why an action is refused; undefined if it is allowed. */
  refusal(
    from: string,
    service: Service,
    wanted: Action,
    presented: Presented | undefined = this.shownBy(from),
  ): string | undefined {
    const { gatekeeper } = this;
    if (gatekeeper === undefined || presented === undefined) return undefined;
    const why =
      service === "client" ? gatekeeper.refusal(presented, wanted) : gatekeeper.peerRefusal(presented);
    if (why !== undefined) this.events.denied?.(service, from, why);
    return why;
  }

  /** Reports an authorised connection that exceeds one of the node's limits. */
  turnedAway(from: string, why: string): void {
    this.events.refused?.("too-many", from, why);
  }

  /**
   * Passes a connection to the node, and filters out the frames that the remote end is not authorised to
   * send.
   */
  admit(from: string, service: Service, stream: FrameStream, accept: Accept): ConnectionEvents {
    const events = accept(stream, service);
    const presented = this.shownBy(from);
    if (presented === undefined) return events;
    if (service === "client")
      return gatedClient(events, stream, (action) => this.refusal(from, service, action, presented));
    return gatedPeer(events, presented.identity?.name ?? "", (why) => {
      this.events.denied?.(service, from, why);
      stream.finish("protocol", true);
    });
  }

  /** @returns undefined if TLS is not configured. */
  private shownBy(from: string): Presented | undefined {
    return this.door?.of(from);
  }
}
