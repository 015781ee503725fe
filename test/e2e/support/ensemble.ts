import { Processes } from "#harness/servers/processes";
import { addressList, metadataServers } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";
import { metadataLeader } from "#harness/servers/stream-cluster";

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
