import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect } from "chai";
import { LogClient } from "#prod/clients/log/log-client";
import { logSourceOf } from "#prod/maintenance/copy-log/copy-log";
import { makeNewGroup } from "#prod/maintenance/copy-log/new-group";
import { openToRead } from "#prod/maintenance/copy-log/open-to-read";
import { groupAdvice, restoreAt } from "#prod/maintenance/copy-log/saved-positions";
import { makeLogger } from "#prod/runtime/logging/logging";
import { loadConfig } from "#prod/servers/log/config";
import { QuorumServer } from "#prod/servers/log/server";
import { freePort } from "../../../support/free-ports.ts";

describe("positions from before a recovery @slow", function () {
  this.timeout(60_000);
  let data: string;
  let peers: string;
  const ends: (() => unknown)[] = [];
  const faultOf = (work: Promise<unknown>) => work.catch((error) => error);
  const connect = (): LogClient => {
    const client = new LogClient({ peers });
    ends.push(() => client.close());
    return client;
  };
  async function start(options: object = {}): Promise<QuorumServer> {
    const flags = {
      dLegerPeers: peers,
      dLegerSelfId: "n0",
      httpPort: `${await freePort()}`,
      storePathRootDir: data,
    };
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2), options);
    ends.push(() => server.stop());
    await server.start();
    return server;
  }
  async function recover(last: number): Promise<void> {
    const log = await openToRead(data, "stopped");
    await makeNewGroup(logSourceOf(log, last), { data, node: "n0", last }).finally(() => log.close());
  }
  beforeEach(async () => {
    data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-positions-"));
    peers = `n0-127.0.0.1:${await freePort()}`;
  });
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
    fs.rmSync(data, { recursive: true });
  });

  it("fail a running tail, a resumed one and a program, until they are reset", async () => {
    const first = await start();
    const client = connect();
    const kept = (await client.append("kept")).index;
    const lost = (await client.appendBatch(Array.from({ length: 30 }, () => "lost"))).indexes.at(-1);
    const running = client.tail({ from: lost });
    await running.next();
    await first.stop();
    await recover(kept);
    expect(groupAdvice(data, kept)).to.contain(`reset every saved position above ${kept} to ${kept}`);

    const application = {
      appliedIndex: lost,
      apply: () => new Uint8Array(0),
      snapshot: () => [].values(),
      restore() {},
    };
    expect(await faultOf(start({ application: () => application }))).to.include({ code: "wrong-directory" });

    await start();
    expect(await faultOf(running.next())).to.include({ code: "wrong-cluster" });
    const restarted = connect();
    await restarted.append("new");
    for (const follow of [true, false])
      expect(await faultOf(restarted.tail({ after: lost, follow }).next())).to.include({
        code: "index-out-of-range",
      });
    const tail = restarted.tail({ after: kept });
    expect(Buffer.from((await tail.next()).value.data).toString()).to.equal("new");
  });

  it("belong to the service whose directory is restored", () => {
    const services = ["log", "metadata", "g0"].map(
      (name) => restoreAt({ root: "", name, below: "" }).service,
    );
    expect(services).to.deep.equal(["broker", "metadata", "log"]);
  });
});
