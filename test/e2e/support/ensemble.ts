import { Processes } from "#bench/servers/processes";
import { addressList, metadataServers } from "#bench/servers/roles";
import { startAll } from "#bench/servers/server";
import { metadataLeader } from "#bench/servers/stream-cluster";

export type TestEnsemble = Awaited<ReturnType<typeof testEnsemble>>;

/** Metadata servers in a temporary directory. */
export async function testEnsemble(size: number, more: readonly string[] = []) {
  const processes = Processes.temporary("ensemble");
  const servers = await metadataServers(processes, size, { settings: ["4lw.commands.whitelist=*", ...more] });
  return {
    root: processes.directory,
    servers,
    /** The connection string for clients. */
    hosts: addressList(servers, ","),
    startAll: () => startAll(servers),
    leader: () => metadataLeader(servers),
    dispose: () => processes.dispose(),
  };
}
