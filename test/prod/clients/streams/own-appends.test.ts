import { expect } from "chai";
import { StreamClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";

describe("a stream's tail from the end @slow", () => {
  it("starts with the first record that its client appends after it, and not with a cancelled one", async () => {
    await using cluster = await startCluster({ services: ["streams"] });
    await using other = new StreamClient({ namespace: cluster.namespace });
    await other.create("orders");
    await other.append("orders", "old");
    for (const isNew of [true, false]) {
      await using client = new StreamClient({ namespace: cluster.namespace });
      if (!isNew) await client.append("orders", "old");
      await Array.fromAsync(other.tail("orders", { follow: false }));
      const tail = client.tail("orders", { from: "end", signal: AbortSignal.timeout(20_000) });
      const first = tail.next();
      if (isNew) {
        const cancel = new AbortController();
        client.append("orders", "cancelled", { signal: cancel.signal }).catch(() => undefined);
        cancel.abort();
      }
      const [dlsn] = await Promise.all([client.append("orders", "a"), client.append("orders", "b")]);
      expect((await first).value?.dlsn).to.deep.equal(dlsn);
      await tail.return();
    }
  });
});
