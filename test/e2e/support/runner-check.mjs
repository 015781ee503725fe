// A user's test of every service, with a crash of every server. package-check.mjs runs it under each test runner.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { EventClient, LockClient, QueueClient, StreamClient } from "quorumlog";
import { startCluster } from "quorumlog/testing";

async function firstOf(items) {
  for await (const item of items) return item;
}

it("keeps its data through a crash of every server", async () => {
  const cluster = await startCluster({ services: ["events", "streams", "broker-proxy"] });
  const events = new EventClient({ peers: cluster.peers });
  const locks = new LockClient({ zkServers: cluster.metadata });
  const streams = new StreamClient({ namespace: cluster.namespace });
  const queue = new QueueClient({ nameServers: cluster.nameServers });
  try {
    await events.append("s", ["event"], { expectedVersion: 0 });
    await streams.create("s");
    await streams.append("s", "record");
    await queue.create("t");
    await queue.send("t", "job");

    await Promise.all(cluster.servers.map((server) => cluster.crash(server)));
    await Promise.all(cluster.servers.map((server) => cluster.start(server)));

    assert.equal((await firstOf(events.read("s"))).events[0], "event");
    await streams.append("s", "another");
    assert.equal(new TextDecoder().decode((await firstOf(streams.read("s"))).data), "record");
    assert.ok((await locks.acquire("l")).token > 0n);
    const text = await new Promise((resolve, reject) => {
      queue.work("t", { group: "g" }, async (job) => resolve(job.text)).catch(reject);
    });
    assert.equal(text, "job");
  } finally {
    await Promise.all([events, locks, streams, queue].map((client) => client.close()));
    await cluster.close();
  }
  assert.equal(existsSync(cluster.directory), false);
});
