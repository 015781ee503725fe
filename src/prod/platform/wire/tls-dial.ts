import * as net from "node:net";
import * as tls from "node:tls";
import type { Address, Connection, ConnectionEvents } from "../../../core/io/network.ts";
import { splitAddress } from "../process/address.ts";
import { refusalFrame } from "../tls/access-control.ts";
import type { TlsContext } from "../tls/tls-context.ts";
import { describe, identityOf } from "../tls/tls-identity.ts";
import type { Refused } from "./greeting.ts";

/** The TLS settings for outbound connections. */
export interface TlsDial {
  readonly context: TlsContext;
  /** The node that listens at an address; undefined if the configuration does not name it. */
  nodeAt(address: Address): string | undefined;
  /** Receives the node id from the certificate, if the configuration does not name the node. */
  found?(address: Address, node: string): void;
}

/**
 * The TLS options for one address. Its certificate must have the node role, the expected id, and that host.
 */
export function tlsOptions({ nodeAt, found }: TlsDial, address: Address): tls.ConnectionOptions {
  const { host } = splitAddress(address);
  const expected = nodeAt(address);
  return {
    // SNI does not allow IP addresses (RFC 6066), so send the node's id.
    servername: expected ?? "node",
    checkServerIdentity: (_name, certificate) => {
      const identity = identityOf(certificate.subject);
      const wanted = expected ?? identity.name;
      if (!identity.roles.includes("node") || identity.name !== wanted)
        return new Error(`its certificate belongs to ${describe(identity)}, not to node ${wanted}`);
      const fault = tls.checkServerIdentity(host, certificate);
      if (fault === undefined && expected === undefined) found?.(address, identity.name);
      return fault;
    },
  };
}

/** The TLS options for a third-party server. Its certificate must be for that host. */
export function hostTlsOptions(host: string): tls.ConnectionOptions {
  // SNI does not allow IP addresses (RFC 6066).
  return { host, rejectUnauthorized: true, ...(net.isIP(host) === 0 && { servername: host }) };
}

const untrusted = /self[- ]signed certificate|unable to (get|verify)|unknown ca/i;
const dated = /certificate (has expired|is not yet valid)/i;
const plain = /alert protocol version|wrong version number|packet length too long/i;
const named =
  /certificate belongs to .*|certificate's altnames.*|\w+ certificate purpose|alert (bad certificate|certificate \w+)/i;
/**
 * Explains a handshake that failed authentication. Undefined for other failures, where reconnecting may help.
 */
export function whyDistrusted({ message: details }: Error, address: Address): string | undefined {
  if (plain.test(details))
    return `${address} does not use TLS: omit tlsCa (--tls-ca), or start the node with tlsCert`;
  if (untrusted.test(details))
    return `the certificate of ${address} is not signed by a CA in tlsCa (--tls-ca)`;
  const date = dated.exec(details)?.[0];
  if (date !== undefined)
    return `${address}: its ${date}; renew it (quorumlog certs --renew), or correct this machine's clock`;
  const name = named.exec(details)?.[0];
  return name === undefined ? undefined : `${address} failed the identity check: ${name}`;
}

/**
 * An outbound client connection that reports a rejection as the response to its first frame, and then closes.
 * Callers get `not-authorised` instead of reconnecting until they time out. If the node was only full, they
 * reconnect later.
 */
export class RefusableConnection implements Connection {
  private readonly events: ConnectionEvents;
  private inner: Connection | undefined;
  private refusal: Refused | undefined;
  private closed = false;

  constructor(events: ConnectionEvents) {
    this.events = events;
  }

  attach(inner: Connection): void {
    this.inner = inner;
  }

  /** Called instead of `closed`. */
  refuse(refusal: Refused): void {
    this.refusal = refusal;
    this.events.opened();
  }

  send(frame: Uint8Array, rest?: readonly Uint8Array[]): boolean {
    const { refusal } = this;
    if (refusal === undefined) return this.inner?.send(frame, rest) ?? true;
    const response = refusalFrame(frame, refusal.why, refusal.code);
    setImmediate(() => {
      if (!this.closed) this.events.frame(response);
      if (!this.closed) this.events.closed("closed");
      this.closed = true;
    });
    return true;
  }

  queuedBytes(): number {
    return this.inner?.queuedBytes() ?? 0;
  }

  close(): void {
    this.closed = true;
    this.inner?.close();
  }
}
