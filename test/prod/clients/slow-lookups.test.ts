import dns from "node:dns";
import { promisify } from "node:util";
import { expect } from "chai";
import { GrpcProxies } from "#prod/clients/streams/grpc-proxies";
import { LogClient, QueueClient, StreamClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";

describe("a client whose names resolve slowly @slow", () => {
  const { lookup } = dns;
  /** Each name is its delay, such as `2500.example`. */
  before(() => {
    dns.lookup = (name, ...rest) => {
      const delayMs = /^(\d+)\.example$/.exec(name)?.[1];
      if (delayMs === undefined) lookup(name, ...rest);
      else setTimeout(() => lookup("127.0.0.1", ...rest), Number(delayMs)).unref();
    };
  });
  after(() => {
    dns.lookup = lookup;
  });

  it("appends to the log, although a lookup takes longer than a handshake may", async () => {
    await using cluster = await startCluster({ services: ["log"] });
    await using client = new LogClient({ peers: cluster.peers.replace("127.0.0.1", "2500.example") });
    expect((await client.append("a")).index).to.be.at.least(0);
  });

  it("creates a topic and sends a job, beside a name server whose name never resolves", async () => {
    await using cluster = await startCluster({ services: ["brokers"] });
    const nameServers = `1000000.example:1;${cluster.nameServers.replace("127.0.0.1", "1500.example")}`;
    await using queue = new QueueClient({ nameServers, timeoutMs: 30_000 });
    expect(await queue.create("emails")).to.equal(true);
    expect((await queue.send("emails", "a")).id).to.be.a("string");
  });

  it("appends to a stream, although the lookup of its proxy takes longer than a connection may", async () => {
    await using cluster = await startCluster({ services: ["streams"] });
    const { dial } = GrpcProxies.prototype;
    const promised = dns.promises.lookup;
    using restore = new DisposableStack();
    restore.defer(() => {
      GrpcProxies.prototype.dial = dial;
      dns.promises.lookup = promised;
    });
    dns.promises.lookup = promisify((...call) => dns.lookup(...call));
    GrpcProxies.prototype.dial = function (address, ...rest) {
      return dial.call(this, address.replace("127.0.0.1", "4000.example"), ...rest);
    };
    await using client = new StreamClient({ namespace: cluster.namespace });
    await client.create("a");
    expect((await client.append("a", "first")).slot).to.equal(0);
  }).timeout(60_000);

  it("does not wait for a name that never resolves, if the log has another address", async () => {
    await using cluster = await startCluster({ services: ["log"] });
    const silent = ["a", "b", "c"].map((id, at) => `${id}-${1_000_000 + at}.example:1`);
    await using client = new LogClient({ peers: [...silent, cluster.peers].join(";") });
    expect((await client.append("a")).index).to.be.at.least(0);
  });
});
