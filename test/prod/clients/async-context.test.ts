import { AsyncLocalStorage } from "node:async_hooks";
import { expect } from "chai";
import { LedgerClient, LogClient, StreamClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";

describe("the asynchronous context of an application's code @slow", function () {
  this.timeout(60_000);
  const tenant = new AsyncLocalStorage<string>();

  /** Each client connects in another context than that of its later calls. */
  const clients = {
    async log(cluster, stack) {
      const client = stack.use(new LogClient({ peers: cluster.peers }));
      await client.append("first");
      return { appendAll: (source, options) => client.appendAll(source, options), tail: () => client.tail() };
    },
    async streams(cluster, stack) {
      const client = stack.use(new StreamClient({ namespace: cluster.namespace }));
      await client.create("a");
      await client.append("a", "first");
      return {
        appendAll: (source, options) => client.appendAll("a", source, options),
        tail: () => client.tail("a"),
      };
    },
    async ledgers(cluster, stack) {
      const client = stack.use(
        new LedgerClient({ zkServers: cluster.metadata, ledgersRoot: cluster.ledgersRoot }),
      );
      const writer = await client.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
      await writer.append("first");
      const reader = await client.open(writer.ledgerId, { recover: false });
      return { appendAll: (source, options) => writer.appendAll(source, options), tail: () => reader.tail() };
    },
  };

  for (const [service, connect] of Object.entries(clients))
    it(`is that of its call, in the client of ${service}`, async () => {
      await using cluster = await startCluster({ services: [service === "log" ? "log" : "streams"] });
      await using stack = new AsyncDisposableStack();
      const client = await tenant.run("connector", () => connect(cluster, stack));
      const seen = new Set<string>();
      const note = (where: string) => seen.add(`${where}: ${tenant.getStore()}`);
      function* source() {
        try {
          for (;;) {
            note("source");
            yield "entry";
          }
        } finally {
          note("cleanup");
        }
      }
      const stop = new AbortController();
      const results = tenant.run("writer", () => client.appendAll(source(), { signal: stop.signal }));
      await tenant.run("consumer", () => results.next());
      tenant.run("stopper", () => stop.abort());
      await results.return();
      await tenant.run("reader", async () => {
        let count = 0;
        for await (const _ of client.tail()) {
          note("loop");
          if (++count === 2) break;
        }
      });
      expect([...seen]).to.deep.equal(["source: writer", "cleanup: writer", "loop: reader"]);
    });
});
