/** The three-member clusters that `write-clusters.ts` stops and `released-clusters.test.ts` starts. */

import type { Processes } from "#harness/servers/processes";
import * as roles from "#harness/servers/roles";
import { namespaceAt } from "#harness/servers/stream-cluster";

/** Release 0.1, which has only the log. */
export const firstRelease = "079bbf2";
/** The last member of each group is killed between these stages. The contents of a stage start with its name. */
export const stages = ["replicated", "missed"];
export const recordsOf = (stage: string): string[] => [0, 1, 2].map((at) => `${stage}-${at}`);
/** Each of these consumer groups has popped every job, and has acknowledged only the first of each stage. */
export const workerGroups = ["workers-0", "workers-1"];
export const ledgerId = 1_001;

const threeFrom = (port: number): number[] => [port, port + 1, port + 2];

/** The servers, not started yet. Their ports are fixed, because the data contains them. Nothing expires. */
export async function clustersOf(processes: Processes) {
  const logPorts = threeFrom(11_830);
  const peers = roles.peerList(logPorts);
  const metadata = await roles.metadataServers(processes, 3, { port: 11_840, settings: ["tickTime=500"] });
  const zkServers = roles.addressList(metadata, ",");
  const namespace = namespaceAt(zkServers);
  const nameServer = await roles.nameServer(processes);
  const quorums = ["bkcEnsembleSize=2", "bkcWriteQuorumSize=2", "bkcAckQuorumSize=2"];
  return {
    ...{ peers, zkServers, namespace, metadata, nameServer },
    log: await Array.fromAsync(logPorts, (port, n) =>
      roles.logNode(processes, { id: `n${n}`, port, peers }, []),
    ),
    bookies: await Array.fromAsync(threeFrom(11_850), (port) => roles.bookie(processes, zkServers, { port })),
    proxy: await roles.writeProxy(processes, namespace, {
      port: 11_855,
      settings: [...quorums, "logSegmentRetentionHours=0"],
    }),
    brokers: await roles.brokers(
      processes,
      { nameServers: nameServer.address, peerPorts: threeFrom(11_860) },
      { port: 11_870, settings: ["fileReservedTime=87600", "vipChannelEnabled=false"] },
    ),
  };
}
export type Clusters = Awaited<ReturnType<typeof clustersOf>>;
