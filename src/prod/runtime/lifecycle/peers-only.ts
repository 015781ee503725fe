import type { PeerAddress } from "../../../core/node/config.ts";
import { nodesAt } from "../../clients/common/tls-options.ts";
import { AccessControl } from "../../platform/tls/access-control.ts";
import { contextOf } from "../../platform/tls/tls-context.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import type { NetworkOptions } from "./network.ts";

/**
 * TLS options for a group whose log only its own nodes access. Clients use another protocol, on other ports.
 * @param peers a function, because members and their addresses change.
 */
export function peersOnly(
  tls: ServerTls | undefined,
  peers: () => readonly PeerAddress[],
): Pick<NetworkOptions, "dial" | "listen"> {
  if (tls === undefined) return {};
  const { material } = tls;
  const accessControl = new AccessControl({
    acceptsPeers: true,
    clientAuth: true,
    authorise: (identity) => identity?.roles.includes("node") === true,
    whyRefused: (who) =>
      `this peer port accepts only a node's certificate, not that of ${who}. Pass a node's with --tls-cert and --tls-key`,
  });
  return {
    dial: { context: contextOf(material), nodeAt: nodesAt(peers) },
    listen: { material, accessControl },
  };
}
