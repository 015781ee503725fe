import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { pino } from "pino";
import { MetadataFault } from "#core/io/metadata";
import { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { promisedTask } from "#prod/platform/process/promised";
import { loadBookieSettings } from "#prod/servers/bookie/bookie-config";
import { BookieServer } from "#prod/servers/bookie/bookie-server";
import { formatMetadata, withMetadata } from "#prod/servers/bookie/cluster-tools";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { BrokerServer } from "#prod/servers/broker/broker-server";
import { NameServerProcess } from "#prod/servers/broker/name-server";
import { loadNameServerSettings } from "#prod/servers/broker/port-config";
import { MetadataNode } from "#prod/servers/metadata/metadata-node";
import { loadZookeeperConfig } from "#prod/servers/metadata/zookeeper-config";
import { eventually } from "../../../e2e/support/cluster.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { durablePath } from "../../../support/temporary-directory.ts";
import { Authority } from "../../support/authority.ts";

const silent = pino({ level: "silent" });

describe("a server whose dependency misbehaves", () => {
  const work = fs.mkdtempSync(durablePath("readiness"));
  const running: { stop(): Promise<void> }[] = [];
  afterEach(async () => {
    for (const server of running.splice(0).reverse()) await server.stop();
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));
  const start = (server: { start(): Promise<void>; stop(): Promise<void> }): Promise<void> => {
    running.push(server);
    return server.start();
  };
  const conf = (settings: object): string => {
    const file = path.join(work, "server.conf");
    fs.writeFileSync(
      file,
      Object.entries(settings)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
    return file;
  };
  const readiness = (port: number, text: string) =>
    eventually(
      text,
      async () => (await (await fetch(`http://127.0.0.1:${port}/readyz`)).text()).includes(text) || undefined,
    );

  it("is a broker that reports why the name server refuses its registration @slow", async () => {
    const [namePort, listenPort, peerPort, httpPort] = await freePorts(4);
    const authority = new Authority();
    const tlsOf = (holder) => ({ material: authority.material(holder), clientAuth: true });
    const names = loadNameServerSettings(conf({ listenPort: namePort }), {});
    await start(
      new NameServerProcess(
        { ...names, tls: tlsOf(authority.node("names", { hosts: ["127.0.0.1"] })) },
        silent,
      ),
    );
    const addresses = { namesrvAddr: `127.0.0.1:${namePort}`, dLegerPeers: `n0-127.0.0.1:${peerPort}` };
    const settings = loadBrokerSettings(
      conf({ ...addresses, listenPort, httpPort, storePathRootDir: `${work}/broker` }),
    );
    await start(await BrokerServer.open({ ...settings, tls: tlsOf(authority.client("read")) }, silent));
    await readiness(httpPort, `the name server 127.0.0.1:${namePort} refuses this broker: `);
  });

  it("is a bookie that starts again when it loses the metadata during startup @slow", async () => {
    const [clientPort, bookiePort, codahaleStatsHttpPort] = await freePorts(3);
    await start(
      new MetadataNode(loadZookeeperConfig(conf({ dataDir: `${work}/zk`, clientPort }), {}), silent),
    );
    const settings = loadBookieSettings(
      conf({
        ...{
          zkServers: `127.0.0.1:${clientPort}`,
          advertisedAddress: "127.0.0.1",
          bookiePort,
          codahaleStatsHttpPort,
        },
        ...{ journalDirectory: `${work}/journal`, ledgerDirectories: `${work}/ledgers` },
      }),
    );
    await withMetadata(settings, (metadata) => promisedTask(formatMetadata(metadata, "/ledgers")));
    const warnings: string[] = [];
    const logger = pino({ level: "warn" }, { write: (line) => void warnings.push(line) });
    const { prototype } = ZookeeperMetadata;
    const { get } = prototype;
    prototype.get = function (znode, done, watch) {
      // A single lost response is retried within the read, so they fail until the bookie has given up.
      if (!znode.startsWith("/ledgers") || warnings.length > 0) return get.call(this, znode, done, watch);
      setImmediate(done, new MetadataFault("connection-lost", znode));
    };
    try {
      await start(new BookieServer(settings, logger));
    } finally {
      prototype.get = get;
    }
    expect(warnings.join()).to.contain("connection-lost; starting again");
    await readiness(codahaleStatsHttpPort, '"ready":true');
  });
});
