/** Brings the Raft groups and the bookies in line with the list of hosts. Every step can be repeated after a crash. */
import { LogError, QuorumlogError } from "../../core/base/errors.ts";
import { second } from "../../core/base/units.ts";
import { readCurrent } from "../../core/io/current-metadata.ts";
import { MetadataFault } from "../../core/io/metadata.ts";
import { enrolledBookies } from "../../core/ledger/admin/cookies.ts";
import { decommission } from "../../core/ledger/admin/decommission.ts";
import { bookieIds } from "../../core/ledger/metadata/registration.ts";
import type { GroupStatus } from "../../core/node/status.ts";
import { readAccess } from "../clients/common/cluster-access.ts";
import { LogClient } from "../clients/log/log-client.ts";
import { LedgerTools } from "../maintenance/ledgers/ledger-tools.ts";
import { defaultLedgersRoot, zkTimeoutMs } from "../platform/process/defaults.ts";
import { metadataOn } from "../platform/process/hosts.ts";
import type { LocalServer } from "../servers/one-machine/local-server.ts";
import { credentialsOf, missingMembers, nodeIdOf, type OwnConfig, peerAddressesOf } from "./host-plan.ts";

/** As a bookie's default `openLedgerRereplicationGracePeriod`. */
const openLedgerGrace = 30 * second;
const patience = 120 * second;

/** Converts a fault into one that `StartupWait` retries. */
function asOutage(what: string, error: unknown): unknown {
  const isFault = error instanceof QuorumlogError || error instanceof MetadataFault;
  return isFault ? new LogError("unavailable", `${what}: ${error.message}`) : error;
}

/** @throws LogError unavailable. */
export async function addMembers(config: OwnConfig, server: LocalServer, status: GroupStatus): Promise<void> {
  const { role } = server;
  const peers = peerAddressesOf(config.hosts, server)
    .map((address, n) => `${nodeIdOf(role, n)}-${address}`)
    .join(";");
  const { tls } = credentialsOf(config, nodeIdOf(role, config.self));
  const client = new LogClient({ peers, group: status.group, tls, sessions: false });
  try {
    for (const [node, address] of missingMembers(config, server, status))
      await client.addMember(node, address);
  } catch (error) {
    throw asOutage(`changing the members of ${server.name}`, error);
  } finally {
    await client.close();
  }
}

async function withTools<T>(
  config: OwnConfig,
  what: string,
  work: (tools: LedgerTools) => Promise<T>,
): Promise<T> {
  const cluster = { zkServers: metadataOn(config.hosts), zkTimeoutMs, ledgersRoot: defaultLedgersRoot };
  try {
    return await LedgerTools.use(
      cluster,
      work,
      readAccess(credentialsOf(config, nodeIdOf("bookie", config.self))),
    );
  } catch (error) {
    throw asOutage(what, error);
  }
}

/** Whether a bookie has joined the cluster, and has not been decommissioned. @throws LogError unavailable. */
export function isEnrolled(config: OwnConfig, bookie: string): Promise<boolean> {
  return withTools(config, `looking up ${bookie}`, async (tools) => {
    const { store } = tools;
    return (await tools.run(readCurrent(store.port, () => enrolledBookies(store)))).includes(bookie);
  });
}

/** Moves a bookie's entries to those of the other hosts, and removes it from the cluster. @throws LogError unavailable. */
export function retireBookie(config: OwnConfig, bookie: string): Promise<void> {
  return withTools(config, `moving the ledgers of ${bookie}`, async (tools) => {
    const { store, context } = tools;
    // An earlier attempt may have finished without learning of it.
    if (!(await tools.run(readCurrent(store.port, () => enrolledBookies(store)))).includes(bookie)) return;
    const { writable } = await tools.run(bookieIds(store.port, store.root));
    const absent = config.hosts.map((_, n) => `bookie-${n + 1}`).filter((id) => !writable.includes(id));
    if (absent.length > 0) throw new LogError("unavailable", `not writable yet: ${absent.join(", ")}`);
    const options = { patience, openLedgerGrace, progress: () => undefined };
    const [left] = (await tools.run(decommission(context, bookie, options))).remaining;
    if (left !== undefined) throw new LogError("unavailable", `ledger ${left[0]}: ${left[1]}`);
  });
}
