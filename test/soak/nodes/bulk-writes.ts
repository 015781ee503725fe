import * as fs from "node:fs";
import { requests } from "#core/broker/protocol/codes";
import { anyVersion } from "#core/io/metadata";
import { retry } from "#harness/processes";
import { registeredBrokers } from "#harness/servers/broker-group";
import type { Processes } from "#harness/servers/processes";
import { ledgersRoot } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";
import { MetadataSession } from "#operate/inspect/collect/metadata-session";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { LedgerClient } from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import type { Stack } from "./whole-cluster.ts";

const block = new Uint8Array(500_000).fill(120);
const blocksMax = 800;
const timeoutMs = 60_000;

/** Writes until every server of the role has such a file. */
async function writeUntil(
  servers: readonly Server[],
  file: RegExp,
  write: () => Promise<unknown>,
): Promise<void> {
  const hasFile = ({ data }: Server): boolean =>
    fs.readdirSync(data, { recursive: true, encoding: "utf8" }).some((name) => file.test(name));
  for (let blocks = 0; !servers.every(hasFile); blocks++) {
    if (blocks === blocksMax) throw new Error(`a ${servers[0]?.role} has written no file like ${file}`);
    await retry("a large write", write, timeoutMs);
  }
}

/** Makes the servers write what a light load does not: snapshots, checkpoints and entry logs. */
export async function writeInBulk(processes: Processes, stack: Stack): Promise<void> {
  if (stack === "brokers") {
    const client = new RemotingClient();
    processes.onStop(() => client.close());
    await writeUntil(processes.withRole("broker"), /checkpoint(-\d+)?$/, async () => {
      const registered = await registeredBrokers(client, processes.withRole("name-server")[0]?.address ?? "");
      const fields = { b: "bulk", c: "TBW102", d: "1", e: "0" };
      const { code, remark } = await client.send(
        registered.get(0) ?? "",
        requests.sendMessageV2,
        fields,
        block,
      );
      if (code !== 0) throw new Error(remark);
    });
  } else if (stack === "streams") {
    const zkServers = processes.environment["QUORUMLOG_METADATA"] ?? "";
    const session = new MetadataSession(zkServers, plainAccess, timeoutMs);
    const client = new LedgerClient({ zkServers, ledgersRoot });
    try {
      await writeUntil(processes.withRole("metadata"), /snapshot-\d+$/, () =>
        promised((done) => session.port.set("/load", block, anyVersion, done)),
      );
      const ledger = await client.create({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 3 });
      await writeUntil(processes.withRole("bookie"), /entries-\d+$/, () => ledger.append(block));
      await ledger.close();
    } finally {
      await Promise.all([session.close(), client.close()]);
    }
  }
}
