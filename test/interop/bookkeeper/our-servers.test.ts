import { expect } from "chai";
import { LedgerClient, StreamClient } from "quorumlog";
import { ApacheDriver, type ApacheRecord } from "#harness/servers/apache-driver";
import { Processes } from "#harness/servers/processes";
import { type DlogLocal, startDlogLocal } from "#harness/servers/stream-cluster";
import { requireJava } from "../support/java.ts";
import { sharesLedgers } from "./shared-ledgers.ts";

const text = (data: Uint8Array): string => new TextDecoder().decode(data);
const textOf = ({ data }: ApacheRecord): string => Buffer.from(data, "base64").toString();
const dots = (number: number, bytes: number): string => `${number}`.padEnd(bytes, ".");
const numbers = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => from + at);

describe("interop: Apache's libraries on our servers", () => {
  let apache: ApacheDriver;
  let processes: Processes;
  let cluster: DlogLocal;
  let client: StreamClient;
  let namespace = "";

  requireJava("test/interop/bookkeeper");
  before(async () => {
    processes = Processes.temporary("interop");
    [apache, cluster] = await Promise.all([ApacheDriver.start(), startDlogLocal(processes)]);
    namespace = cluster.namespace;
    client = new StreamClient({ namespace });
  });
  after(async () => {
    await client?.close();
    await processes?.dispose();
    await apache?.stop();
  });

  const readHere = async (stream: string, count: number): Promise<readonly string[]> => {
    const read: string[] = [];
    for await (const { data } of client.read(stream)) if (read.push(text(data)) === count) break;
    return read;
  };

  it("DistributedLog reads what our proxies write, small and large, while they write it", async () => {
    await client.create("ours");
    await apache.run("stream-reader", "r", namespace, "ours");
    const written = [
      ...numbers(0, 100).map((n) => dots(n, 10)),
      ...numbers(100, 5).map((n) => dots(n, 1_040_364)),
    ];
    const places = await Promise.all(written.map((data) => client.append("ours", data)));
    const read = await apache.run<readonly ApacheRecord[]>("read", "r", written.length);
    expect(read.map(textOf)).to.deep.equal(written);
    expect(read.map(({ dlsn }) => dlsn)).to.deep.equal(
      places.map(({ segment, entryId, slot }) => [segment, entryId, slot]),
    );
    // Apache's writer recovers the segment, whose last record is a trailer.
    await apache.run("stream-writer", "next", namespace, "ours", "writeLockEnabled=false");
    await apache.run("close-writer", "next");
    const all = read.map(({ dlsn }) => dlsn);
    expect(await apache.run("summary", namespace, "ours")).to.deep.equal({
      count: all.length,
      last: all.at(-1),
      all,
    });
  });

  for (const settings of [
    "periodicFlushFrequencyMilliSeconds=5",
    "output-buffer-size=0 enableImmediateFlush=true compressionType=lz4",
  ])
    it(`our readers read what DistributedLog writes with ${settings}`, async () => {
      const stream = `theirs-${settings.length}`;
      await apache.run("stream-writer", "w", namespace, stream, settings);
      const all = numbers(1, 55).map((n) => dots(n, n <= 50 ? 10 : 1_000_000));
      await apache.run("write", "w", 1, 50, 10);
      expect(await readHere(stream, 50)).to.deep.equal(all.slice(0, 50));
      await apache.run("write", "w", 51, 5, 1_000_000);
      await apache.run("close-writer", "w");
      expect(await readHere(stream, 55)).to.deep.equal(all);
    });

  it("takes a stream over from DistributedLog, and DistributedLog takes it back, without losing a record", async () => {
    await client.create("shared");
    const written: string[] = [];
    const here = async (number: number): Promise<void> => {
      await client.append("shared", `${number}`, { txid: BigInt(number) });
      written.push(`${number}`);
    };
    const there = async (writer: string, first: number): Promise<void> => {
      await apache.run("write", writer, first, 3, 0);
      written.push(...numbers(first, 3).map(String));
    };
    const faultOf = (call: Promise<unknown>): Promise<unknown> =>
      call.then(
        () => "none",
        (error: unknown) => error,
      );
    const withoutLock = ["writeLockEnabled=false", "periodicFlushFrequencyMilliSeconds=5"];
    await here(1);
    await here(2);
    await apache.run("stream-writer", "a", namespace, "shared", ...withoutLock);
    await there("a", 10);
    expect(await faultOf(client.append("shared", "lost"))).to.include({ code: "outcome-unknown" });
    await here(20);
    expect(`${await faultOf(apache.run("write", "a", 21, 1, 0))}`).to.contain("Exception");
    await apache.run("stream-writer", "b", namespace, "shared", ...withoutLock);
    await there("b", 30);
    expect(await readHere("shared", written.length)).to.deep.equal(written);
    await apache.run("stream-reader", "all", namespace, "shared");
    const read = await apache.run<readonly ApacheRecord[]>("read", "all", written.length);
    expect(read.map(textOf)).to.deep.equal(written);
  });

  it("leaves a stream to the DistributedLog writer that holds its lock, until it releases it", async () => {
    await client.create("locked");
    await apache.run("stream-writer", "l", namespace, "locked", "periodicFlushFrequencyMilliSeconds=5");
    await apache.run("write", "l", 1, 1, 0);
    const waits = client.append("locked", "2");
    await new Promise((resolve) => setTimeout(resolve, 500));
    await apache.run("write", "l", 2, 1, 0);
    await apache.run("close-writer", "l");
    await waits;
    expect(await readHere("locked", 3)).to.deep.equal(["1", "2", "2"]);
  });

  it("BookKeeper's writer keeps its ledger in a burst beyond the bookies' limits, without a spare bookie", async () => {
    const uri = `zk+hierarchical://${cluster.servers}${cluster.ledgersRoot}`;
    const count = 30_000;
    await apache.run("client", uri, "throttle=0", "addEntryTimeoutSec=60");
    const id = await apache.run<string>("create-ledger", "burst", uri, "CRC32C");
    await apache.run("append", "burst", 0, 1, 10);
    // The adds pile up in the sockets, so each bookie reads more than its limit before its next sync.
    for (const pid of cluster.pids("bookie")) process.kill(pid, "SIGSTOP");
    const appended = apache.run("append", "burst", 1, count - 1, 10);
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    for (const pid of cluster.pids("bookie")) process.kill(pid, "SIGCONT");
    expect(await appended).to.equal(count - 1);
    await apache.run("close-ledger", "burst");
    await using ledgers = new LedgerClient({ zkServers: cluster.servers, ledgersRoot: cluster.ledgersRoot });
    const read: string[] = [];
    for await (const { data } of (await ledgers.open(BigInt(id), { password: "secret" })).read())
      read.push(text(data));
    expect(read).to.deep.equal(numbers(0, count).map((n) => dots(n, 10)));
  });

  describe("ledgers", () =>
    sharesLedgers(() => ({
      apache,
      servers: cluster.servers,
      ledgersRoot: "/messaging/bookkeeper/ledgers",
    })));
});
