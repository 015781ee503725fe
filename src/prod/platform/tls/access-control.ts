import { ByteReader, ByteWriter } from "../../../core/base/bytes.ts";
import { type FaultCode, LogError } from "../../../core/base/errors.ts";
import { type ClientRequest, faultOf } from "../../../core/commitlog/protocol.ts";
import { frameTypeAt, requestIdAt } from "../../../core/commitlog/protocol-frame.ts";
import { requestTypes } from "../../../core/commitlog/request-codec.ts";
import { encodeResponse } from "../../../core/commitlog/response-codec.ts";
import type { Connection, ConnectionEvents } from "../../../core/io/network.ts";
import type { Permission } from "../../../core/io/wire.ts";
import { decodeHello, frameTypes, readFrameHeader } from "../../../core/node/peers/peer-frame.ts";
import { type Action, type Authorise, authoriseByRole, describe, type Identity } from "./tls-identity.ts";

/** The certificate that the remote end presented: verified, rejected, or none. */
export interface Presented {
  readonly identity?: Identity;
  /** The verified certificate's whole subject, in the form of RFC 2253. */
  readonly subject?: string | undefined;
  /** Why all its requests are rejected. */
  readonly fault?: string;
}

export interface AccessControlOptions {
  /** Whether the port serves other nodes. */
  readonly acceptsPeers: boolean;
  /** Whether clients must present a certificate. Nodes always must. */
  readonly clientAuth: boolean;
  readonly authorise: Authorise;
  /** Explains a refusal by `authorise` where no client role would help. */
  readonly whyRefused?: (who: string) => string;
}

/** Authorises requests on a TLS port. Its methods return a reason to refuse, or undefined to allow. */
export class AccessControl {
  private readonly options: AccessControlOptions;

  constructor(options: AccessControlOptions) {
    this.options = options;
  }

  /**
   * Any node certificate may connect as a peer, under its own name. Membership is decided by the log, which
   * this node may not have yet.
   */
  peerRefusal({ identity, fault }: Presented): string | undefined {
    if (fault !== undefined) return fault;
    if (identity === undefined)
      return "a node must present its certificate (tlsCert, tlsKey), but none was presented";
    if (this.options.acceptsPeers && identity.roles.includes("node")) return undefined;
    return `the certificate belongs to ${describe(identity)}; peers need OU=node`;
  }

  /** Whether a client failed to authenticate, so that all its requests are rejected. */
  isUnauthenticated({ identity, fault }: Presented): boolean {
    return fault !== undefined || (identity === undefined && this.options.clientAuth);
  }

  refusal({ identity, fault }: Presented, action: Action): string | undefined {
    if (fault !== undefined) return fault;
    if (identity === undefined && this.options.clientAuth)
      return "a client certificate is required (--tls-cert, --tls-key), but none was presented";
    // A node proposes and reads on behalf of its program. As leader it could write the log anyway.
    if (action !== "admin" && identity !== undefined && this.peerRefusal({ identity }) === undefined)
      return undefined;
    if (this.options.authorise(identity, action)) return undefined;
    const who = identity === undefined ? "a client without a certificate" : describe(identity);
    return this.options.whyRefused?.(who) ?? `${who} does not have the role ${action}`;
  }
}

/**
 * The same rules for the ports of other protocols: ZooKeeper's, and RocketMQ's remoting and gRPC.
 * @param identity undefined for a client without a verified certificate.
 */
export function clientRefusal(
  identity: Identity | undefined,
  clientAuth: boolean,
  needs: Permission,
): string | undefined {
  const accessControl = new AccessControl({ acceptsPeers: true, clientAuth, authorise: authoriseByRole });
  const presented = identity === undefined ? {} : { identity };
  if (needs !== "node") return accessControl.refusal(presented, needs);
  return accessControl.refusal(presented, "admin") && accessControl.peerRefusal(presented);
}

/** The permission that each client request needs. A hello reveals the leader, which any role may know. */
const actionOfRequest: { readonly [type in ClientRequest["type"]]: Action } = {
  "client-hello": "read",
  get: "read",
  tail: "read",
  query: "read",
  "waiting-query": "read",
  "cancel-query": "read",
  "read-index": "read",
  status: "read",
  ping: "read",
  "open-session": "append",
  append: "append",
  transfer: "admin",
  "set-read-only": "admin",
  trim: "admin",
  "accept-loss": "admin",
  members: "read",
  "change-members": "admin",
};

/** The same for the methods of the `Log` service. The frames of a `Session` are checked individually. */
export const actionOfMethod: { readonly [method: string]: Action } = {
  Session: "read",
  Append: "append",
  AppendStream: "append",
  Get: "read",
  Tail: "read",
  Query: "read",
  OpenSession: "append",
  ReadIndex: "read",
  Status: "read",
  Check: "read",
  Report: "read",
};

/** The permission that each request needs, by its numeric type. */
const actionOfType: ReadonlyMap<number, Action> = new Map(
  Object.entries(actionOfRequest).map(([type, action]) => [
    requestTypes[type as ClientRequest["type"]],
    action,
  ]),
);

/** The response to a frame from a rejected client. */
export function refusalFrame(frame: Uint8Array, why: string, code: FaultCode = "not-authorised"): Uint8Array {
  const requestId =
    frame.length < requestIdAt + 4 ? 0 : new DataView(frame.buffer, frame.byteOffset).getUint32(requestIdAt);
  const writer = new ByteWriter(128);
  encodeResponse(writer, faultOf(requestId, new LogError(code, why)));
  return writer.finish();
}

/** Intercepts a connection's frames, and passes other events through. */
function withFrameFilter(inner: ConnectionEvents, frame: ConnectionEvents["frame"]): ConnectionEvents {
  return {
    opened: () => inner.opened(),
    progress: () => inner.progress?.(),
    drained: () => inner.drained(),
    closed: (reason) => inner.closed(reason),
    frame,
  };
}

/** Passes on only the requests that the client is authorised to make. */
export function gatedClient(
  inner: ConnectionEvents,
  connection: Connection,
  refusal: (action: Action) => string | undefined,
): ConnectionEvents {
  return withFrameFilter(inner, (frame) => {
    // A type that is not classified needs the highest role. Then the codec refuses it.
    const why = refusal(actionOfType.get(frame[frameTypeAt] ?? 0) ?? "admin");
    if (why === undefined) inner.frame(frame);
    // If the client does not read its refusals, further ones are dropped.
    else connection.send(refusalFrame(frame, why));
  });
}

/** Lets a peer introduce itself only by the name in its certificate. */
export function gatedPeer(
  inner: ConnectionEvents,
  name: string,
  refuse: (why: string) => void,
): ConnectionEvents {
  return withFrameFilter(inner, (frame) => {
    const claimed = frame[1] === frameTypes.hello ? nameInHello(frame) : undefined;
    if (claimed === undefined || claimed === name) inner.frame(frame);
    else refuse(`it claims to be ${claimed}, but its certificate belongs to ${name}`);
  });
}

/** @returns undefined for a malformed frame, which the codec will reject. */
function nameInHello(frame: Uint8Array): string | undefined {
  try {
    const reader = new ByteReader(frame);
    readFrameHeader(reader);
    return decodeHello(reader).from;
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
