/** The client of `prod-status-log`. */
import { LogClient } from "#prod/clients/log/log-client";
import { type Episode, Episodes, type Sim } from "./episodes.ts";
import { anyOf, combine, groupVictims, hostFaults } from "./faults.ts";

const hosts = ["n0", "n1", "n2"];
/** Uses up a node's preallocated segments before status is compared. */
const entryBytes = 150_000;

export default function run(sim: Sim): Promise<readonly Episode[]> {
  const client = new LogClient({
    peers: hosts.map((host) => `${host}-${host}:40911`).join(";"),
    timeoutMs: 3_000,
  });
  const kinds = hostFaults(sim);
  let bytes = 1;
  const full = async (host: string) => {
    bytes = entryBytes;
    const free = await kinds.full(host);
    return () => {
      bytes = 1;
      return free();
    };
  };
  const readOnly = async (host: string) => {
    await client.setReadOnly(host, true);
    return () => sim.restart(host);
  };
  return new Episodes(sim, {
    protocol: "grpc",
    addresses: hosts.map((host) => `${host}:40911`),
    hosts,
    writers: { log: () => client.append(new Uint8Array(bytes)) },
    faults: combine({ ...kinds, full, "read-only": readOnly }, { ...groupVictims, nodes: anyOf(hosts, 3) }),
  }).run();
}
