import type { Logger } from "pino";
import type { Trace } from "../../core/io/trace.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { nodesAt } from "../client/tls-options.ts";
import type { ServerConfig } from "../log/config.ts";
import type { LabelledCounts } from "../metrics/counters.ts";
import { AccessControl } from "../tls/access-control.ts";
import { contextOf } from "../tls/tls-files.ts";
import type { Authorise } from "../tls/tls-identity.ts";
import type { GuardRefusal } from "../wire/port-guard.ts";
import { LogRateLimiter, peerLogIntervalMs } from "./logging.ts";
import type { NetworkOptions } from "./network.ts";

export interface ServerNetworkParts {
  readonly config: ServerConfig;
  /** The members of the groups, as currently known. */
  readonly peers: () => readonly PeerAddress[];
  readonly authorise: Authorise;
  readonly logger: Logger;
  readonly rejectedConnections: LabelledCounts;
  readonly trace: Trace;
}

/** Explanations for refusals that carry none. Other reasons, such as port scans, are not logged. */
const defaultReasons: { readonly [reason in GuardRefusal]?: string } = {
  tls: "it uses TLS, but this node does not (tlsCert)",
  "too-many": "the process has reached the connection limit that its open file limit allows",
};

/** The network options of a server, with logging and metrics for rejected connections. */
export function serverNetwork(parts: ServerNetworkParts): Omit<NetworkOptions, "turns" | "logService"> {
  const { config, logger, rejectedConnections } = parts;
  const rateLimiter = new LogRateLimiter();
  const warn = (kind: string, message: string, fields: object = {}): void => {
    const more = rateLimiter.admit(kind, peerLogIntervalMs);
    if (more !== undefined) logger.warn(more === 0 ? fields : { ...fields, more }, message);
  };
  return {
    ...tlsParts(parts),
    refused: (reason, from, why) => {
      rejectedConnections.add(reason);
      const text = why ?? defaultReasons[reason];
      if (text !== undefined) warn(`${reason} ${text}`, `rejected a connection: ${text}`, { from });
    },
    denied: (service, from, why) => {
      rejectedConnections.add("not-authorised");
      warn(`${service} ${why}`, `refused ${service === "client" ? "a client" : "a peer"}: ${why}`, { from });
    },
    distrusted: (address, service, why) => {
      if (service !== "client") reportHandshakeFailure(parts, address, why);
    },
    full: `this node has reached its client connection limit (connectionsMax is ${config.node.limits.connectionsMax})`,
  };
}

function tlsParts({ config, peers, authorise }: ServerNetworkParts): Pick<NetworkOptions, "dial" | "listen"> {
  const { tls } = config;
  if (tls === undefined) return {};
  const accessControl = new AccessControl({ acceptsPeers: true, clientAuth: tls.clientAuth, authorise });
  return {
    dial: { context: contextOf(tls.material), nodeAt: nodesAt(peers) },
    listen: { material: tls.material, accessControl },
  };
}

/**
 * Emits a failed handshake with a peer as a refusal, so that it appears in the log, the metrics and
 * `/readyz`.
 */
function reportHandshakeFailure(
  { config, peers, trace }: ServerNetworkParts,
  address: string,
  reason: string,
): void {
  const peer = peers().find((one) => one.address === address);
  if (peer === undefined) return;
  const { self: node, groups } = config.node;
  for (const { group } of groups)
    trace.emit({ kind: "peer", node, group, peer: peer.node, change: "refused", reason });
}
