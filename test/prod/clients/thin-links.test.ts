import { once } from "node:events";
import * as net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { GrpcProxies } from "#prod/clients/streams/grpc-proxies";
import { EventClient, LogClient, StreamClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";

/** Forwards connections to a port of this machine, at 1 Mbit/s in each direction. */
async function thinLink(target: () => string) {
  async function carry(from: net.Socket, to: net.Socket): Promise<void> {
    from.on("error", () => undefined);
    try {
      for await (const chunk of from)
        for (let at = 0; at < chunk.length; at += 5_000) {
          const part = chunk.subarray(at, at + 5_000);
          to.write(part);
          await sleep(part.length / 125);
        }
    } catch {
      // The other direction has ended.
    }
    to.destroy();
  }
  const server = net.createServer((near) => {
    link.connections += 1;
    const far = net.connect(Number(target().split(":").at(-1)), "127.0.0.1");
    void carry(near, far);
    void carry(far, near);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const link = {
    address: `127.0.0.1:${(server.address() as net.AddressInfo).port}`,
    connections: 0,
    [Symbol.dispose]: () => void server.close(),
  };
  return link;
}

describe("a client on a link of 1 Mbit/s @slow", function () {
  this.timeout(90_000);
  /** It takes 6 s. */
  const large = "x".repeat(750_000);
  const timeoutMs = 3_000;

  it("appends a large entry to the log and tails it, on one connection", async () => {
    await using cluster = await startCluster({ services: ["log"] });
    using link = await thinLink(() => cluster.peers);
    await using client = new LogClient({ peers: cluster.peers.replace(/127.*/, link.address) });
    await client.append(large, { timeoutMs: 60_000 });
    const entries = await Array.fromAsync(client.tail({ follow: false, timeoutMs }));
    expect(entries.map(({ data }) => data.length)).to.deep.equal([large.length]);
    expect(link.connections).to.equal(1);
  });

  it("reads a commit that takes longer than its timeout, and a version meanwhile", async () => {
    await using cluster = await startCluster({ services: ["events"] });
    await using writer = new EventClient({ peers: cluster.peers });
    await writer.append("a", [large], { expectedVersion: 0 });
    using link = await thinLink(() => cluster.peers);
    await using client = new EventClient({ peers: cluster.peers.replace(/127.*/, link.address), timeoutMs });
    const [commits, version] = await Promise.all([
      Array.fromAsync(client.read("a")),
      sleep(1_000).then(() => client.version("a")),
    ]);
    expect([commits.map(({ events }) => events[0].length), version]).to.deep.equal([[large.length], 1]);
  });

  it("appends a large record to a stream, on one connection", async () => {
    await using cluster = await startCluster({ services: ["streams"] });
    const { dial } = GrpcProxies.prototype;
    let proxy = "";
    using link = await thinLink(() => proxy);
    using restore = new DisposableStack();
    restore.defer(() => Object.assign(GrpcProxies.prototype, { dial }));
    GrpcProxies.prototype.dial = function (address, ...rest) {
      proxy = address;
      return dial.call(this, link.address, ...rest);
    };
    await using client = new StreamClient({ namespace: cluster.namespace });
    await client.create("a");
    await client.append("a", "first");
    await client.append("a", "x".repeat(1_000_000), { timeoutMs: 60_000 });
    expect(link.connections).to.equal(1);
  });
});
