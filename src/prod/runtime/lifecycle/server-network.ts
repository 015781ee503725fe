import type { Logger } from "pino";
import type { GuardRefusal } from "../../platform/wire/port-guard.ts";
import { LogRateLimiter, peerLogIntervalMs } from "../logging/logging.ts";
import type { LabelledCounts } from "../metrics/counters.ts";
import type { NetworkOptions } from "./network.ts";

/** Explanations for refusals that carry none. Other reasons, such as port scans, are not logged. */
const defaultReasons: { readonly [reason in GuardRefusal]?: string } = {
  tls: "it uses TLS, but this node does not (tlsCert)",
  "too-many": "the process has reached the connection limit that its open file limit allows",
};

/** Logs and counts the connections that a node's peer port rejects. */
export function rejectionEvents(
  logger: Logger,
  rejectedConnections: LabelledCounts,
  connectionsMax: number,
): Pick<NetworkOptions, "refused" | "denied" | "full"> {
  const rateLimiter = new LogRateLimiter();
  const warn = (kind: string, message: string, fields: object = {}): void => {
    const more = rateLimiter.admit(kind, peerLogIntervalMs);
    if (more !== undefined) logger.warn(more === 0 ? fields : { ...fields, more }, message);
  };
  return {
    refused: (reason, from, why) => {
      rejectedConnections.add(reason);
      const text = why ?? defaultReasons[reason];
      if (text !== undefined) warn(`${reason} ${text}`, `rejected a connection: ${text}`, { from });
    },
    denied: (service, from, why) => {
      rejectedConnections.add("not-authorised");
      warn(`${service} ${why}`, `refused ${service === "client" ? "a client" : "a peer"}: ${why}`, { from });
    },
    full: `this node has reached its client connection limit (connectionsMax is ${connectionsMax})`,
  };
}
