import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import * as path from "node:path";
import { expect } from "chai";
import pino from "pino";
import { announce, encodeMember } from "#core/stream/proxy-members";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { promisedTask } from "#prod/platform/process/promised";
import { loadBookieSettings } from "#prod/servers/bookie/bookie-config";
import { BookieServer } from "#prod/servers/bookie/bookie-server";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { ensureFormatted, ensureNamespace } from "#prod/servers/write-proxy/provision";
import { loadProxySettings } from "#prod/servers/write-proxy/proxy-config";
import { ProxyServer } from "#prod/servers/write-proxy/proxy-server";
import { eventually } from "../../../e2e/support/cluster.ts";
import { testEnsemble } from "../../../e2e/support/ensemble.ts";
import { freePorts } from "../../../support/free-ports.ts";

const logger = pino({ level: "silent" });
const uriOf = (servers: string) => `distributedlog://${servers}/ns`;

describe("a stream client, when another cluster's server gets an address @slow", () => {
  const ends: (() => unknown)[] = [];
  let ours: Awaited<ReturnType<typeof startCluster>>;
  let theirs: typeof ours;

  function connect(servers: string): StreamClient {
    const client = new StreamClient({ namespace: uriOf(servers), zkTimeoutMs: 2_000 });
    ends.push(() => client.close());
    return client;
  }

  async function startCluster() {
    const ensemble = await testEnsemble(1, ["tickTime=500"]);
    ends.push(() => ensemble.dispose());
    await ensemble.startAll();
    const { hosts: servers, root } = ensemble;
    const session = { zkServers: servers, zkTimeoutMs: 10_000 };
    await withMetadata(session, async (metadata) => {
      await ensureFormatted(metadata, "/ledgers");
      await ensureNamespace(metadata, { servers, path: "/ns" }, { servers, root: "/ledgers" });
    });
    const [bookiePort, proxyPort] = await freePorts(2);
    const config = (name: string, keys: object): string => {
      const lines = Object.entries(keys).map((pair) => pair.join("="));
      fs.writeFileSync(path.join(root, name), lines.join("\n"));
      return path.join(root, name);
    };
    const directories = { journalDirectory: `${root}/journal`, ledgerDirectories: `${root}/ledgers` };
    const bookieKeys = { zkServers: servers, advertisedAddress: "127.0.0.1", bookiePort, ...directories };
    const bookie = new BookieServer(loadBookieSettings(config("bookie.conf", bookieKeys)), logger);
    await bookie.start();
    ends.push(() => bookie.stop());
    const startProxy = async () => {
      const quorums = { bkcEnsembleSize: 1, bkcWriteQuorumSize: 1, bkcAckQuorumSize: 1 };
      const options = { namespace: uriOf(servers), port: proxyPort, statsPort: 0, shard: 1 };
      const proxy = new ProxyServer(loadProxySettings(config("proxy.conf", quorums)), options, logger);
      await proxy.start();
      ends.push(() => proxy.stop());
    };
    const client = connect(servers);
    await client.create("orders");
    return { session, metadataPort: ensemble.servers[0].port, proxyPort, startProxy, client };
  }

  async function records(client: StreamClient): Promise<string[]> {
    const texts: string[] = [];
    for await (const { data } of client.tail("orders", { from: "start", follow: false }))
      texts.push(Buffer.from(data).toString());
    return texts;
  }

  before(async () => {
    ours = await startCluster();
    theirs = await startCluster();
  });

  after(async () => {
    for (const end of ends.reverse()) await end();
  });

  it("keeps its records for a write proxy of its own namespace", async () => {
    await theirs.startProxy();
    await withMetadata(ours.session, async (metadata) => {
      // The registration of a killed proxy.
      const service = { host: "127.0.0.1", port: theirs.proxyPort };
      await promisedTask(announce(metadata, "/ns", encodeMember({ service, stats: service, shard: 2 })));
      const appended = ["one", "two"].map((text) => ours.client.append("orders", text));
      await eventually("the other proxy refuses", async () =>
        ours.client.proxies.whyWaiting("orders")?.includes("another namespace") ? true : undefined,
      );
      await ours.startProxy();
      await Promise.all(appended);
    });
    expect(await records(ours.client)).deep.equal(["one", "two"]);
    expect(await records(theirs.client)).deep.equal([]);
  });

  it("sends no call to another ensemble, and resumes when its own is back", async () => {
    let target = ours.metadataPort;
    const sockets: net.Socket[] = [];
    const relay = net.createServer((near) => {
      const far = net.connect(target, "127.0.0.1");
      for (const socket of [near, far]) sockets.push(socket.on("error", () => undefined));
      near.pipe(far).pipe(near);
    });
    const leadTo = (port: number): void => {
      target = port;
      for (const socket of sockets.splice(0)) socket.destroy();
    };
    await once(relay.listen(0, "127.0.0.1"), "listening");
    ends.push(() => relay.close());
    const client = connect(`127.0.0.1:${relay.address().port}`);
    await client.create("only-ours");

    leadTo(theirs.metadataPort);
    await eventually("the client recognises the other ensemble", async () => {
      expect(await client.delete("orders").catch((fault) => fault)).instanceOf(Error);
      return client.cluster.metadata.refusal?.why.includes("another cluster") ? true : undefined;
    });
    expect(await theirs.client.list()).deep.equal(["orders"]);

    leadTo(ours.metadataPort);
    const streams = await eventually("the client resumes", () => client.list().catch(() => undefined));
    expect(streams).deep.equal(["only-ours", "orders"]);
  });
});
