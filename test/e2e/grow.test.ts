import * as fs from "node:fs";
import { expect } from "chai";
import { serversPath } from "#core/metadata/server-list";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { bookie, ledgersRoot, logNode, metadataServers } from "#harness/servers/roles";
import { LedgerClient, LogClient } from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { freePorts } from "../support/free-ports.ts";

describe("e2e: a single server that is replaced by another", () => {
  let processes: Processes;
  beforeEach(() => {
    processes = Processes.temporary("grow");
  });
  afterEach(() => processes.dispose());

  function closing<T extends { close(): Promise<void> }>(client: T): T {
    processes.onStop(() => client.close());
    return client;
  }

  it("is followed by a log client that was idle meanwhile", async () => {
    const [first, second] = await Promise.all(
      (await freePorts(2)).map(async (port, n) =>
        (
          await logNode(
            processes,
            { id: `n${n}`, port, peers: `n${n}-127.0.0.1:${port}` },
            n === 0 ? [] : ["--join"],
          )
        ).start(),
      ),
    );
    const [client, admin] = [0, 1].map(() => closing(new LogClient({ peers: `n0-${first.address}` })));
    const { index } = await client.append("before");
    await admin.addMember("n1", second.address);
    await retry("n0 is not removed", () => admin.removeMember("n0"));
    await first.kill();
    expect((await client.append("after")).index).to.be.greaterThan(index);
  });

  it("is followed by a bookie and a ledger client, if it is a standalone metadata server", async () => {
    const [first, second] = await metadataServers(processes, 2, { isMonitored: true });
    const ensembleFile = fs.readFileSync(first.config, "utf8");
    const [peers, added] = ensembleFile.match(/(?<=^server\.\d=)[\d.]+:\d+/gm) ?? [];
    fs.writeFileSync(first.config, ensembleFile.replace(/^server\..*$/gm, ""));
    await Promise.all([first.start(), second.start()]);
    await processes.run("quorumlog", "ledger", "format", "--metadata", first.address, "--root", ledgersRoot);
    await (await bookie(processes, first.address)).start();
    const client = closing(new LedgerClient({ zkServers: first.address, ledgersRoot }));
    const ledger = await client.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
    await ledger.append("before");

    await first.stop();
    fs.writeFileSync(first.config, ensembleFile);
    await first.start();
    const bothConnected = (server) => async () =>
      expect(await server.metric("quorumlog_metadata_connections")).to.equal(2);
    await retry("the clients do not reconnect", bothConnected(first));
    const admin = closing(new LogClient({ peers, group: "metadata" }));
    await admin.addMember("zk2", added);
    const listed = async (metadata) =>
      Buffer.from((await promised((done) => metadata.get(serversPath, done))).data).toString();
    await withMetadata({ zkServers: first.address, zkTimeoutMs: 30_000 }, (metadata) =>
      retry("zk2 is not listed", async () => expect(await listed(metadata)).to.contain(second.address)),
    );
    await retry("zk1 is not removed", () => admin.removeMember("zk1"));
    await first.stop();

    await retry("the clients do not follow", bothConnected(second));
    const entries = [];
    for await (const { data } of (await client.open(ledger.ledgerId, { recover: true })).read())
      entries.push(Buffer.from(data).toString());
    expect(entries).to.deep.equal(["before"]);
  });
});
