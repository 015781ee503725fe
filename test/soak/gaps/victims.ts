import { setTimeout as pause } from "node:timers/promises";
import { retry } from "#harness/processes";
import type { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { type Stack, startStack } from "../nodes/whole-cluster.ts";
import type { System, Victim } from "./cell.ts";
import { brokerWriters, logWriters, metadataWriters, streamWriters } from "./writers.ts";

type Find = (cluster: Processes) => Promise<Server>;

const first =
  (role: Server["role"], matches: (server: Server) => Promise<boolean> = async () => true): Find =>
  (cluster) =>
    retry(`the ${role} to stop`, async () => {
      for (const server of cluster.withRole(role)) if (await matches(server)) return server;
      throw new Error("none matches");
    });

async function ownsTheStream(proxy: Server): Promise<boolean> {
  const before = await proxy.metric("quorumlog_proxy_records_total");
  await pause(300);
  return (await proxy.metric("quorumlog_proxy_records_total")) > before;
}

function members(role: Server["role"], writers: typeof metadataWriters): Victim[] {
  return ["leader", "follower"].map((raftRole) => {
    const find = first(role, async (server) =>
      [...(await server.metrics())].some(
        ([name, value]) =>
          name.startsWith("quorumlog_role{") && name.includes(`"${raftRole}"`) && value === 1,
      ),
    );
    return {
      name: `${role} ${raftRole}`,
      find,
      writers: async (cluster, label) => writers(cluster, label, await find(cluster)),
    };
  });
}

const stack = (name: Stack, victims: readonly Victim[]): System => ({
  victims,
  start: (cluster) => startStack(cluster, name, []),
  ready: (cluster) => Promise.all(cluster.servers.map((server) => server.ready())),
});

/** All servers have their default settings, and every role has a spare. */
export const ownSystems: readonly System[] = [
  stack("log", members("log", logWriters)),
  stack("streams", [
    ...members("metadata", metadataWriters),
    { name: "bookie", find: first("bookie"), writers: streamWriters },
    { name: "write proxy", find: first("write-proxy", ownsTheStream), writers: streamWriters },
  ]),
  stack("brokers", [
    ...members("broker", brokerWriters),
    { name: "name server", find: first("name-server"), writers: brokerWriters },
    { name: "grpc proxy", find: first("broker-proxy"), writers: brokerWriters },
  ]),
];
