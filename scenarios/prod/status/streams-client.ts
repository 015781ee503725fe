/** The client of `prod-status-streams`. */

import { parseNamespaceUri } from "#core/stream/namespace-uri";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { ensureFormatted, ensureNamespace } from "#prod/servers/write-proxy/provision";
import { type Episode, Episodes, type Sim } from "./episodes.ts";
import { anyOf, combine, groupVictims, hostFaults } from "./faults.ts";

const metadataServers = ["zk1", "zk2", "zk3"];
const bookies = ["bookie1", "bookie2", "bookie3", "bookie4"];
const proxies = ["proxy1", "proxy2"];
const addresses = metadataServers.map((host) => `${host}:2181`);
const zkServers = addresses.join(",");
const ledgersRoot = "/ledgers";
const namespace = `distributedlog://${zkServers}/streams`;
/** A call outlasts the timeout of a bookie, and its replacement. */
const limits = { zkTimeoutMs: 2_000, timeoutMs: 7_000 };

export default async function run(sim: Sim): Promise<readonly Episode[]> {
  await withMetadata({ zkServers, zkTimeoutMs: 10_000 }, async (metadata) => {
    await ensureFormatted(metadata, ledgersRoot);
    await ensureNamespace(metadata, parseNamespaceUri(namespace), { servers: zkServers, root: ledgersRoot });
  });
  const streams = new StreamClient({ namespace, ...limits });
  const ledgers = new LedgerClient({ zkServers, ledgersRoot, ...limits });
  await streams.create("orders");
  const kinds = hostFaults(sim);
  const { killed, paused, isolated, stalled } = kinds;
  return await new Episodes(sim, {
    protocol: "metadata",
    addresses,
    hosts: [...metadataServers, ...bookies, ...proxies],
    writers: {
      stream: () => streams.append("orders", "record"),
      // It also writes znodes. Like a stream, it needs two bookies.
      ledger: async () => {
        const ledger = await ledgers.create({ ensembleSize: 2, ackQuorumSize: 2 });
        await ledger.append("entry");
        await ledger.close();
        await ledgers.delete(ledger.ledgerId);
      },
    },
    faults: {
      ...combine(
        { killed, paused, isolated, stalled },
        { leader: groupVictims.leader, followers: groupVictims.followers },
      ),
      ...combine(kinds, { bookie: anyOf(bookies, 1), bookies: anyOf(bookies, 3) }),
      ...combine({ killed, isolated }, { proxy: anyOf(proxies, 1), proxies: anyOf(proxies, 2) }),
      "proxies without bookies": async () => sim.partition(proxies, bookies).heal,
    },
  }).run();
}
