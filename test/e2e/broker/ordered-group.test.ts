import { spawn } from "node:child_process";
import * as path from "node:path";
import { createInterface } from "node:readline";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { toJson } from "#core/broker/state/entries";
import { registeredBrokers } from "#harness/servers/broker-group";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { QueueClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";
import { projectRoot } from "../../support/sources.ts";

describe("e2e: a gRPC push consumer of an ordered group", () => {
  it("processes the healthy keys in order, while other keys of their queue keep failing", async () => {
    await using cluster = await startCluster({ services: ["broker-proxy"] });
    await using stack = new AsyncDisposableStack();
    const queue = stack.adopt(new QueueClient({ nameServers: cluster.nameServers }), (one) => one.close());
    const admin = stack.adopt(new RemotingClient(), (one) => one.close());
    await queue.create("hooks", { queues: 1 });
    const exponentialRetryPolicy = { initial: 3_600_000, max: 3_600_000, multiplier: 1 };
    const groupRetryPolicy = { type: "EXPONENTIAL", exponentialRetryPolicy };
    const settings = toJson({ groupName: "senders", consumeMessageOrderly: true, groupRetryPolicy });
    const leader = (await registeredBrokers(admin, cluster.nameServers)).get(0);
    expect((await admin.send(leader, requests.createConsumerGroup, {}, settings)).code).to.equal(0);
    const keys = Array.from({ length: 40 }, (_, at) => `tenant-${at}`);
    const healthy = keys.filter((_, at) => at % 4 !== 0);
    for (const step of ["1", "2"])
      for (const key of keys)
        await queue.send("hooks", step === "1" && !healthy.includes(key) ? "fails" : step, { key });

    const program = path.join(projectRoot, "test/e2e/broker/failing-keys.mjs");
    const child = spawn(process.execPath, [program, "senders", "hooks", cluster.brokerProxy], {
      env: { ...process.env, HOME: cluster.directory },
      stdio: ["ignore", "pipe", "inherit"],
      timeout: 60_000,
    });
    stack.defer(() => void child.kill("SIGKILL"));
    const seen = new Map(keys.map((key) => [key, []]));
    for await (const line of createInterface(child.stdout)) {
      const [key, body] = line.split(" ");
      seen.get(key)?.push(body);
      if (healthy.every((one) => seen.get(one).length >= 2)) break;
    }
    for (const key of keys)
      expect(seen.get(key), key).to.deep.equal(healthy.includes(key) ? ["1", "2"] : ["fails"]);
  });
});
