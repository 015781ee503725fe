import { parseNamespaceUri } from "../../../dist/core/stream/namespace-uri.js";
import { BrowserClients } from "../../../dist/operate/console/browse/clients.js";
import { ledgerPage, ledgersPage } from "../../../dist/operate/console/browse/ledgers.js";
import { streamPage, streamsPage, streamTail } from "../../../dist/operate/console/browse/streams.js";
import { Collector } from "../../../dist/operate/inspect/collect/collector.js";
import { plainAccess } from "../../../dist/prod/clients/common/cluster-access.js";
import { StreamClient } from "../../../dist/prod/clients/streams/stream-client.js";
import { withMetadata } from "../../../dist/prod/servers/bookie/cluster-tools.js";
import { ensureFormatted, ensureNamespace } from "../../../dist/prod/servers/write-proxy/provision.js";

const zkServers = "zk1:2181,zk2:2181,zk3:2181";
const namespace = `distributedlog://${zkServers}/streams`;

async function versionsBelow(session, path) {
  const below = await Promise.all(
    (await session.children(path)).map((name) => versionsBelow(session, `${path}/${name}`)),
  );
  return [`${path} ${(await session.stat(path)).version}`, ...below.flat()];
}

/** Kills a write proxy before it confirms its last record, and opens the pages of the stream and its ledger. */
export default async function run(sim) {
  await withMetadata({ zkServers, zkTimeoutMs: 10_000 }, async (metadata) => {
    await ensureFormatted(metadata, "/ledgers");
    await ensureNamespace(metadata, parseNamespaceUri(namespace), { servers: zkServers, root: "/ledgers" });
  });
  await sim.sleep(3_000);
  const client = new StreamClient({ namespace });
  await client.create("orders");
  const positions = [await client.append("orders", "first"), await client.append("orders", "last")];
  await sim.crash("proxy1");
  await sim.sleep(5_000);

  const credentials = { access: plainAccess };
  const seeds = [{ address: "zk1:2181", protocol: "metadata" }];
  const snapshot = await new Collector({ seeds, paths: [], credentials, timeoutMs: 1_000 }).collect();
  const clients = new BrowserClients(credentials);
  const { signal } = new AbortController();
  const visit = (query) => ({ clients, snapshot, signal, query });
  const session = await clients.metadata(zkServers, signal);
  const versions = () => Promise.all(["/streams", "/ledgers/00"].map((path) => versionsBelow(session, path)));

  const before = await versions();
  await streamsPage(visit({}));
  await streamPage(visit({ name: "orders", show: "segments" }));
  const records = await streamPage(visit({ name: "orders", show: "records" }));
  await streamTail(visit({ name: "orders" }))
    [Symbol.asyncIterator]()
    .next();
  const ledgers = await ledgersPage(visit({}));
  await ledgerPage(visit({ id: ledgers.tables[0].rows[0][0].text }));
  await sim.sleep(2_000);
  const after = await versions();

  await sim.restart("proxy1");
  await sim.sleep(3_000);
  await Promise.all(Array.from({ length: 60 }, (_, n) => client.append("orders", `${n}`)));
  await client.truncate("orders", positions[1]);
  await sim.sleep(5_000);
  const listed = [];
  for (let query = { name: "orders", show: "records" }; query !== undefined;) {
    const [{ rows, more }] = (await streamPage(visit(query))).tables;
    listed.push(...rows.map((row) => `${row[0].split(":")[0]} ${row.at(-1).text}`));
    query = more?.query;
  }
  return { before, after, rows: records.tables[0].rows.length, listed };
}
