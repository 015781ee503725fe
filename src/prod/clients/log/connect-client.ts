import type { NodeId } from "../../../core/base/brand.ts";
import { Client } from "../../../core/client/client.ts";
import { type ClientConfig, type ClientPeer, clientConfig } from "../../../core/client/client-config.ts";
import type { Address, Network } from "../../../core/io/network.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { defaultGroup, defaultPeers } from "../../platform/process/defaults.ts";
import { checkedHosts, peersAt } from "../../platform/process/hosts.ts";
import { checkedNodes } from "../../platform/process/peer-list.ts";
import { Turns } from "../../platform/process/turn.ts";
import { DialNetwork } from "../../platform/wire/dial-network.ts";
import { checkedCluster, checkedGroup, checkedText, checkedTls } from "../common/client-input.ts";
import type { LogClientOptions } from "../common/client-options.ts";
import { Reachability } from "../common/reachability.ts";
import { dialOf } from "../common/tls-options.ts";

/** What an in-process client shares with its node. */
export interface ClientHost {
  readonly turns: Turns;
  readonly network: Network;
}

export interface ConnectedClient {
  readonly client: Client;
  readonly clock: SystemClock;
  readonly turns: Turns;
  readonly reachability: Reachability;
}

/** Puts the log's client on this machine's clock and network. @throws LogError bad-configuration. */
export function connectClient(
  options: LogClientOptions,
  limits: Partial<ClientConfig>,
  host?: ClientHost,
): ConnectedClient {
  const turns = host?.turns ?? new Turns();
  const clock = new SystemClock(turns);
  const group = checkedGroup(options.group ?? defaultGroup);
  const hosts = checkedHosts(options, "peers");
  const config = clientConfig({
    group,
    peers: checkedNodes(
      checkedText("peers", hosts ? peersAt(hosts, group) : (options.peers ?? defaultPeers)),
    ),
    name: checkedText("name", options.name ?? ""),
    cluster: checkedCluster(options.cluster ?? ""),
    ...limits,
  });
  const peers = (): readonly ClientPeer[] => client.peers;
  const verifiedNodes = new Map<Address, NodeId>();
  const reachability = new Reachability(peers, clock);
  const client = new Client(config, {
    clock,
    network: reachability.watch(
      host?.network ??
        new DialNetwork({ turns, dial: dialOf(checkedTls(options.tls), peers, verifiedNodes) }),
    ),
    random: new HostRandom(),
    provenAt: (address: Address) => verifiedNodes.get(address),
  });
  return { client, clock, turns, reachability };
}
