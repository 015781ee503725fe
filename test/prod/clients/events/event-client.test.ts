import { setImmediate } from "node:timers/promises";
import { credentials, makeClientConstructor } from "@grpc/grpc-js";
import { expect } from "chai";
import { EventClient, EventFault, LogClient } from "#prod/index";
import { checkedPeers } from "#prod/platform/process/peer-list";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { loadLogService } from "#prod/runtime/grpc/proto";
import { EventStore, loadConfig, makeLogger, QuorumServer } from "#prod/server-exports";
import { startCluster } from "#prod/testing/start-cluster";
import { freePorts } from "../../../support/free-ports.ts";

const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => expect.fail("it did not fail"),
    (error) => error,
  );

async function all(source) {
  const items = [];
  for await (const item of source) items.push(item);
  return items;
}

describe("EventClient", function () {
  this.timeout(60_000);
  let cluster: Awaited<ReturnType<typeof startCluster>>;
  let events: EventClient;
  let log: LogClient;

  before(async () => {
    cluster = await startCluster({ application: () => new EventStore() });
    events = new EventClient({ peers: cluster.peers, timeoutMs: 50_000 });
    log = new LogClient({ peers: cluster.peers });
  });
  after(() => Promise.all([events.close(), log.close(), cluster.close()]));

  it("checks versions, stores a repeated append once, and skips other entries", async () => {
    const first = await events.append("a", [1, 2], { expectedVersion: 0, id: "first" });
    const conflict = await failureOf(events.append("a", [3], { expectedVersion: 0 }));
    expect(conflict).to.be.instanceOf(EventFault).and.include({ code: "conflict", actualVersion: 2 });
    await log.append("plain");
    expect(await events.append("a", [1, 2], { expectedVersion: 0, id: "first" })).to.deep.equal({
      ...first,
      isRepeat: true,
    });
    expect(first.isRepeat).to.equal(false);
    await events.append("a", [4], { expectedVersion: "any" });
    const commits = await all(events.read("a"));
    expect(commits.map(({ version, events }) => [version, events])).to.deep.equal([
      [2, [1, 2]],
      [3, [4]],
    ]);
    expect(await all(events.tail({ follow: false }))).to.deep.equal(commits);
    expect(await all(events.tail({ follow: false, after: commits[0] }))).to.deep.equal([commits[1]]);
    expect(await all(events.read("absent"))).to.deep.equal([]);

    const entries = await all(log.tail({ follow: false, outcomes: true }));
    expect(entries.map(({ refused }) => refused)).to.deep.equal([false, true, true, true, false]);
    expect(await log.get(entries[1].index, { outcomes: true })).to.deep.equal(entries[1]);
    const unmarked = entries.map(({ refused, ...entry }) => entry);
    expect(await all(log.tail({ follow: false, raw: true }))).to.deep.equal(unmarked);
    expect(await all(log.tail({ follow: false }))).to.deep.equal([unmarked[0], unmarked[4]]);
    expect(await all(log.tail({ follow: false, after: entries[1] }))).to.deep.equal([unmarked[4]]);
    await log.append("the last entry is refused");
    expect(await all(log.tail({ follow: false, from: "last" }))).to.deep.equal([unmarked[4]]);
    expect(await all(log.tail({ follow: false, after: entries[4] }))).to.deep.equal([]);
  });

  it("fails an append with a used id, unless it has the same events", async () => {
    const append = (event) => events.append("job", [event], { expectedVersion: "any", id: "job-17" });
    const first = await append({ type: "reserved", seats: [1, 2] });
    expect(await append({ seats: [1, 2], type: "reserved" })).to.deep.equal({ ...first, isRepeat: true });
    for (const other of [
      { type: "paid" },
      { type: "reserved", seats: [2, 1] },
      { type: "reserved", seats: { 0: 1, 1: 2 } },
    ])
      expect(await failureOf(append(other))).to.deep.include({
        code: "id-reused",
        id: "job-17",
        stored: { version: first.version, index: first.index },
      });
    expect(await all(events.read("job"))).to.have.length(1);
  });

  it("stores only events whose content JSON preserves", async () => {
    class Secret {
      #content = "apple";
      get content() {
        return this.#content;
      }
    }
    const lossy = [
      new Map([[1, "apple"]]).values(),
      new URLSearchParams("item=apple"),
      new Headers({ item: "apple" }),
      new FormData(),
      new Blob(["apple"]),
      new DOMException("apple"),
      new Secret(),
      () => "apple",
    ];
    for (const items of lossy) {
      const error = await failureOf(events.append("json", [{ items }], { expectedVersion: 0 }));
      expect(error.code).to.equal("bad-arguments");
      expect(error.message).to.include("events[0].items is");
    }
    await events.append("json", [{ at: new Date(0), absent: undefined }], { expectedVersion: 0 });
    expect((await all(events.read("json")))[0].events).to.deep.equal([{ at: "1970-01-01T00:00:00.000Z" }]);
  });

  it("fails a read after a version or a commit that the stream lacks", async () => {
    for (const version of [0, 2]) await events.append("lost", [1, 2], { expectedVersion: version });
    const [first, second] = await all(events.read("lost"));
    expect(await all(events.read("lost", { after: first }))).to.deep.equal([second]);
    expect(await all(events.read("lost", { afterVersion: 4 }))).to.deep.equal([]);
    const replaced = [{ term: 9 }, { index: second.index }, { version: 1 }, { version: 5 }];
    for (const options of [{ afterVersion: 5 }, ...replaced.map((one) => ({ after: { ...first, ...one } }))])
      expect(await failureOf(all(events.read("lost", options)))).to.include({ code: "events-lost" });
  });

  it("serves queries and refusals over gRPC", async () => {
    const { index } = await events.append("grpc", [1], { expectedVersion: 0 });
    const plain = await log.append("plain");
    const client = new (makeClientConstructor(loadLogService(), "Log"))(
      cluster.peers.slice("n0-".length),
      credentials.createInsecure(),
    );
    const call = (method, request) =>
      new Promise((resolve) => client[method](request, (error, value) => resolve(error ?? value)));
    try {
      const { answer } = await call("Query", { input: Buffer.from('{"stream":"grpc","afterVersion":0}') });
      expect(JSON.parse(Buffer.from(answer).toString()).ok.commits).to.deep.equal([{ version: 1, index }]);
      expect(await call("Get", { index: plain.index, outcomes: true })).to.include({ refused: true });
      const indexes = async (request) =>
        (await all(client.Tail(request))).flatMap(({ entries }) => entries.map((entry) => entry.index));
      expect(await indexes({ from: index })).to.deep.equal([index]);
      expect(await indexes({ from: index, raw: true })).to.deep.equal([index, plain.index]);
      const batches = await all(client.Tail({ from: index, outcomes: true }));
      expect(batches.flatMap(({ entries }) => entries.map(({ refused }) => refused))).to.deep.equal([
        false,
        true,
      ]);
    } finally {
      client.close();
    }
  });

  it("ends a waiting tail when its loop is left, and fails it when its signal is aborted", async () => {
    const { index } = await events.append("last", [1], { expectedVersion: 0 });
    const abort = new AbortController();
    const [left, aborted] = [
      events.tail({ after: index }),
      events.tail({ after: index, signal: abort.signal }),
    ];
    const pending = [left.next(), failureOf(aborted.next())];
    await log.readIndex();
    await left.return();
    abort.abort();
    expect(await pending[0]).to.include({ done: true });
    expect(await pending[1]).to.include({ code: "cancelled" });
  });

  it("refuses bad arguments", async () => {
    const any = { expectedVersion: "any" };
    for (const args of [
      ["", [1], any],
      ["a", [], any],
      ["a", "ab", any],
      ["a", [undefined], any],
      ["a", [1n], any],
      ["a", [{ n: Number.NaN }], any],
      ...[new Map(), Promise.resolve(1), new Error("x"), /x/, new Date("x")].map((n) => ["a", [{ n }], any]),
      ["a", [1]],
      ["a", [1], { expectedVersion: "0" }],
      ["a", [1], { ...any, id: 1 }],
    ])
      expect(await failureOf(events.append(...args))).to.include({ code: "bad-arguments" });
    expect(await failureOf(all(events.read("a", { after: 1 })))).to.include({ code: "bad-arguments" });
    expect(await failureOf(all(events.read("a", { from: 1 })))).to.include({ code: "bad-configuration" });
  });

  it("refuses trims and retention", async () => {
    expect((await failureOf(log.trim(3))).message).to.match(/data of the program events/);
    const config = loadConfig({ flags: { dLegerSelfId: "n0", retentionHours: "1" } });
    expect(
      () => new QuorumServer(config, makeLogger("silent", 2), { application: () => new EventStore() }),
    ).to.throw("retention would delete");
  });

  it("serves many reads at once, after a crash @slow", async () => {
    for (let n = 0; n < 10; n++) await events.append("busy", [n], { expectedVersion: n });
    await cluster.crash("log-n0");
    await cluster.start("log-n0");
    const reads = await Promise.all(Array.from({ length: 1_200 }, () => all(events.read("busy"))));
    expect(new Set(reads.map(({ length }) => length))).to.deep.equal(new Set([10]));
  });

  it("reads and queries with the role read, which cannot append @slow", async () => {
    const [port, httpPort] = await freePorts(2);
    const [peers, directory] = [`n0-127.0.0.1:${port}`, `${cluster.directory}/secure`];
    const clients = [{ name: "reader", role: "read" }];
    makeCredentials({ directory, peers: checkedPeers(peers), clients, hosts: [], days: 1, renew: false });
    const files = (name: string) => ({
      ca: `${directory}/ca.pem`,
      cert: `${directory}/${name}.pem`,
      key: `${directory}/${name}-key.pem`,
    });
    const { ca: tlsCa, cert: tlsCert, key: tlsKey } = files("n0");
    const flags = {
      dLegerSelfId: "n0",
      dLegerPeers: peers,
      storePathRootDir: `${directory}/n0`,
      httpPort,
      tlsCa,
      tlsCert,
      tlsKey,
    };
    const server = new QuorumServer(loadConfig({ flags }), makeLogger("silent", 2), {
      application: () => new EventStore(),
    });
    const reader = new EventClient({ peers, tls: files("client-reader"), timeoutMs: 50_000 });
    try {
      await server.start();
      expect(await all(reader.read("a"))).to.deep.equal([]);
      expect(await failureOf(reader.append("a", [1], { expectedVersion: 0 }))).to.include({
        code: "not-authorised",
      });
    } finally {
      await reader.close();
      await server.stop();
    }
  });

  it("writes nothing to a log without the program @slow", async () => {
    const plain = await startCluster();
    const [client, reader] = [new EventClient({ peers: plain.peers }), new LogClient({ peers: plain.peers })];
    try {
      const error = await failureOf(client.append("a", [1], { expectedVersion: 0 }));
      expect(error.message).to.match(/runs no program, not events: start every node with --program/);
      expect(await all(reader.tail({ follow: false }))).to.deep.equal([]);
    } finally {
      await Promise.all([client.close(), reader.close(), plain.close()]);
    }
  });

  it("stores the appends of a new client in call order", async () => {
    await using fresh = new EventClient({ peers: cluster.peers });
    const calls = [];
    const append = () => calls.push(fresh.append("ordered", [calls.length], { expectedVersion: "any" }));
    for (let n = 0; n < 600; n++) append();
    while ((await Promise.race([calls[0], setImmediate()])) === undefined && calls.length < 2_000) append();
    for (let n = 0; n < 10; n++) append();
    expect((await Promise.all(calls)).map(({ version }) => version)).to.deep.equal(
      calls.map((_, at) => at + 1),
    );
  });

  it("reads backwards and up to a limit, and reports versions and times", async () => {
    const startedAt = Date.now();
    const sizes = [1, 1_500, 2, 1];
    for (const size of sizes) await events.append("range", Array(size).fill(0), { expectedVersion: "any" });
    const versions = async (options) =>
      (await all(events.read("range", options))).map(({ version }) => version);
    expect(await versions({ backwards: true })).to.deep.equal([1_504, 1_503, 1_501, 1]);
    expect(await versions({ backwards: true, limit: 3 })).to.deep.equal([1_504, 1_503, 1_501]);
    expect(await versions({ backwards: true, afterVersion: 1_501 })).to.deep.equal([1_504, 1_503]);
    expect(await versions({ limit: 2 })).to.deep.equal([1, 1_501]);
    expect(await versions({ limit: 0 })).to.deep.equal([]);
    expect(await failureOf(versions({ backwards: true, afterVersion: 2_000 }))).to.include({
      code: "events-lost",
    });
    expect(await failureOf(versions({ limit: -1 }))).to.include({ code: "bad-arguments" });
    expect([await events.version("range"), await events.version("none")]).to.deep.equal([1_504, 0]);
    expect((await all(events.read("range")))[0].timeMs).to.be.within(startedAt, Date.now());
  });

  it("tails the streams of a prefix from the end, including its own next append", async () => {
    for (let round = 0; round < 10; round++) {
      await using fresh = new EventClient({ peers: cluster.peers });
      const tail = fresh.tail({ from: "end", prefix: "order/", signal: AbortSignal.timeout(20_000) });
      const first = tail.next();
      await Promise.all(
        ["user/1", "order/1"].map((stream) => fresh.append(stream, [round], { expectedVersion: "any" })),
      );
      expect((await first).value).to.deep.include({ stream: "order/1", events: [round] });
      await tail.return();
    }
  });
});
