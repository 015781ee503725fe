import type { PeerAddress } from "../../core/node/config.ts";
import { nodesAt } from "../client/tls-options.ts";
import type { ServerTls } from "../config/config.ts";
import type { NetworkOptions } from "../server/network.ts";
import { Gatekeeper } from "./gatekeeper.ts";
import { contextOf } from "./tls-files.ts";

/**
 * For a group whose log nobody but its nodes comes to: clients speak another protocol, at ports of their own.
 * @param peers as they are now: members come, go and move.
 */
export function peersOnly(
  tls: ServerTls | undefined,
  peers: () => readonly PeerAddress[],
): Pick<NetworkOptions, "dial" | "listen"> {
  if (tls === undefined) return {};
  const { material } = tls;
  const gatekeeper = new Gatekeeper({
    forNodes: true,
    clientAuth: true,
    authorise: (identity) => identity?.roles.includes("node") === true,
    whyRefused: (who) =>
      `this peer port accepts only a node's certificate, not that of ${who}. Pass a node's with --tls-cert and --tls-key`,
  });
  return {
    dial: { context: contextOf(material), nodeAt: nodesAt(peers) },
    listen: { material, gatekeeper },
  };
}
