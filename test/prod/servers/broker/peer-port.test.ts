import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { pino } from "pino";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { deleteTopicEntry } from "#core/broker/state/entries";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { LogClient } from "#prod/index";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { BrokerServer } from "#prod/servers/broker/broker-server";
import { textOf } from "../../../core/broker/support/own-broker.ts";
import { freePorts } from "../../../support/free-ports.ts";

describe("a broker's peer port", function () {
  this.timeout(60_000);
  const ends: (() => unknown)[] = [];
  after(async () => {
    for (const end of ends.reverse()) await end();
  });

  it("refuses a log client's appends and trims, and serves its other requests @slow", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-peer-port-"));
    ends.push(() => fs.rmSync(directory, { recursive: true, force: true }));
    const [port, peerPort, unusedPort] = await freePorts(3);
    const peers = `n0-127.0.0.1:${peerPort}`;
    const file = path.join(directory, "broker.conf");
    const lines = [
      ...["brokerName=g", "brokerIP1=127.0.0.1", `listenPort=${port}`, `storePathRootDir=${directory}`],
      ...[`dLegerPeers=${peers}`, "dLegerSelfId=n0", `namesrvAddr=127.0.0.1:${unusedPort}`],
    ];
    fs.writeFileSync(file, lines.join("\n"));
    const server = await BrokerServer.open(loadBrokerSettings(file), pino({ level: "silent" }));
    await server.start();
    const remoting = new RemotingClient();
    const log = new LogClient({ peers, group: "g", timeoutMs: 10_000 });
    ends.push(
      () => server.stop(),
      () => remoting.close(),
      () => log.close(),
    );
    const ask = (code: number, fields: Record<string, string>, text = "") =>
      remoting.send(`127.0.0.1:${port}`, code, fields, Buffer.from(text));
    const send = (text: string) => ask(requests.sendMessageV2, { b: "t", c: "TBW102", e: "0" }, text);
    while ((await send("before")).code !== 0) await sleep(50);

    for (const write of [
      () => log.append(Uint8Array.of(1)),
      () => log.append(deleteTopicEntry("t")),
      () => log.trim(2),
    ]) {
      const error = await write().catch((reason) => reason);
      expect(error).to.include({ code: "malformed-frame", retry: "never" });
      expect(error.message).to.contain("belongs to a broker");
    }

    expect(await log.members()).to.have.length(1);
    await send("after");
    const { body } = await ask(requests.pullMessage, { topic: "t", queueId: "0", queueOffset: "0" });
    expect(decodeMessages(body).map(textOf)).to.deep.equal(["before", "after"]);
  });
});
