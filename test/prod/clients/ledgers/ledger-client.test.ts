import { expect } from "chai";
import { LedgerFault } from "#core/ledger/fault";
import { encodeBookieService } from "#core/ledger/metadata/registration";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { promised } from "#prod/platform/process/promised";
import type { BookieServer } from "#prod/servers/bookie/bookie-server";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { startCluster, type TestCluster } from "#prod/testing/start-cluster";
import { run } from "../../../e2e/support/run.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const textOf = (data: Uint8Array) => new TextDecoder().decode(data);

async function codeOf(promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  return error instanceof LedgerFault ? error.code : `no LedgerFault: ${String(error)}`;
}

describe("LedgerClient, against quorumlog's bookies and metadata server", function () {
  this.timeout(60_000);
  let cluster: TestCluster;
  let zkServers: string;
  let ledgersRoot: string;
  let client: LedgerClient;
  let bookies: BookieServer[];

  before(async () => {
    cluster = await startCluster({ services: ["streams"] });
    ({ metadata: zkServers, ledgersRoot } = cluster);
    bookies = cluster.withRole("bookie").map(({ running }) => running);
    client = new LedgerClient({ zkServers, ledgersRoot });
  });

  after(async () => {
    await client?.close();
    await cluster?.close();
  });

  it("runs the example @slow", async () => {
    const { code, stdout, stderr } = await run(process.execPath, ["dist/examples/ledger.js"], {
      env: { ZK_SERVERS: zkServers, LEDGERS_ROOT: ledgersRoot },
    });
    expect(code, stderr).equal(0);
    expect(stdout.toString()).contain("entry 2: three\nclosed after entry 2, 11 bytes: one two three\n");
  });

  it("appends many entries concurrently, and reads them back in order @slow", async () => {
    const ledger = await client.create({ customMetadata: { of: "a test" } });
    const count = 2_000;
    const ids = await Promise.all(Array.from({ length: count }, (_, i) => ledger.append(`e${i}`)));
    expect(ids).deep.equal(Array.from({ length: count }, (_, i) => i));
    expect(textOf((await ledger.get(7)).data)).equal("e7");
    expect(await ledger.close()).equal(count - 1);
    expect(await codeOf(ledger.append("late"))).equal("ledger-closed");

    const read = await client.open(ledger.ledgerId);
    expect(textOf(read.customMetadata.get("of") ?? bytes(""))).equal("a test");
    let next = 0;
    for await (const { entryId, data } of read.read()) {
      if (entryId !== next || textOf(data) !== `e${next}`) expect.fail(`entry ${entryId} after ${next - 1}`);
      next += 1;
    }
    expect(next).equal(count);
    expect(await codeOf(read.get(count))).equal("no-such-entry");
  });

  it("accepts an entry of the maximum size, and none larger", async () => {
    const ledger = await client.create();
    const largest = new Uint8Array(5_253_120).fill(7);
    expect(await ledger.append(largest)).equal(0);
    expect(await codeOf(ledger.append(new Uint8Array(largest.length + 1)))).equal("entry-too-large");
    expect((await ledger.get(0)).data.length).equal(largest.length);
    expect(await ledger.close()).equal(0);
  });

  it("is not affected by edits to the buffers that it was given or has returned", async () => {
    const [password, value, data] = ["secret", "value", "one"].map((text) => Buffer.from(text));
    const creating = client.create({ password, customMetadata: new Map([["name", value]]) });
    for (const buffer of [password, value]) buffer.fill(0);
    const ledger = await creating;
    const appends = ["one", "two", "six"].map((text) => data.write(text) && ledger.append(data));
    await Promise.all(appends);
    await ledger.close();
    const read = await client.open(ledger.ledgerId, { password: "secret" });
    read.customMetadata.get("name").fill(0);
    read.customMetadata.clear();
    expect(textOf(read.customMetadata.get("name"))).equal("value");
    (await read.get(0)).data.fill(0);
    const texts = [];
    for await (const entry of read.read()) {
      texts.push(textOf(entry.data));
      new Uint8Array(entry.data.buffer).fill(0);
    }
    expect(texts).deep.equal(["one", "two", "six"]);
  });

  it("does not advise a retry that cannot succeed", async () => {
    const customMetadata = { large: new Uint8Array(600_000) };
    expect(await client.create({ customMetadata }).catch((fault) => fault)).include({
      code: "bad-arguments",
      retry: "never",
    });
    const other = new LedgerClient({ zkServers, ledgersRoot });
    const ledger = await other.create();
    await ledger.append("one");
    await other.close();
    expect(await ledger.get(0).catch((fault) => fault)).include({ code: "client-closed", retry: "never" });
  });

  it("reaches a bookie by its id when its registration holds no usable address", async () => {
    const ledger = await client.create({ ensembleSize: 1 });
    await ledger.append("one");
    await ledger.close();
    const endpoint = { id: "bookie", host: "127.0.0.1", port: 99_999, protocol: "bookie-rpc" };
    const registrations = [{ ...endpoint }, { ...endpoint, host: "", port: 1 }].map((one) =>
      encodeBookieService({ endpoints: [one], properties: [] }),
    );
    for (const data of [...registrations, Uint8Array.of(255)]) {
      await withMetadata({ zkServers, zkTimeoutMs: 10_000 }, async (metadata) => {
        for (const { id } of bookies)
          await promised((done) => metadata.set(`${ledgersRoot}/available/${id}`, data, -1, done));
      });
      const other = new LedgerClient({ zkServers, ledgersRoot });
      expect(textOf((await (await other.open(ledger.ledgerId)).get(0)).data)).equal("one");
      await other.close();
    }
  });

  it("ends a tail when its loop exits or its client is closed", async () => {
    const ledger = await client.create();
    await ledger.append("one");
    const other = new LedgerClient({ zkServers, ledgersRoot });
    const live = await other.open(ledger.ledgerId, { recover: false });
    for await (const { entryId } of live.tail()) {
      expect(entryId).equal(0);
      break;
    }
    const waiting = codeOf(live.tail({ from: 1 }).next());
    const abandoned = await other.create();
    await other.close();
    expect(await waiting).equal("client-closed");
    expect(await codeOf(abandoned.append("x"))).equal("client-closed");
    expect(await codeOf(other.create())).equal("client-closed");
    // This writer was not fenced.
    expect(await ledger.append("two")).equal(1);
    await ledger.close();
  });

  it("reports an invalid argument before anything is sent", async () => {
    const wrong = (make: () => unknown) => codeOf((async () => make())());
    const given = [
      () => client.create({ ensembleSize: 2, writeQuorumSize: 3 }),
      () => client.create({ digestType: "MD5" as never }),
      () => client.create({ pasword: "x" } as never),
      () => client.open(-1),
      () => client.open("7" as never),
      () => new LedgerClient({ zkServers: "nowhere" }),
      () => new LedgerClient({ ledgersRoot: "ledgers/" }),
    ];
    for (const make of given) expect(await wrong(make), String(make)).equal("bad-arguments");
    expect(await codeOf(client.create({ ensembleSize: 4 }))).equal("not-enough-bookies");
    expect(await codeOf(client.open(123_456))).equal("no-such-ledger");
    expect(await client.delete(123_456)).equal(false);
  });

  it("gets the acknowledgement of an entry that is in flight when its bookie stops", async () => {
    const ledger = await client.create({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 3 });
    await ledger.append("connects");
    const bookie = bookies.pop();
    const { serving } = bookie.node;
    const handle = serving.handle.bind(serving);
    let stopped: Promise<void>;
    serving.handle = (request, ...rest) => {
      if (request.type !== "add") return handle(request, ...rest);
      stopped ??= bookie.stop();
      setTimeout(handle, 50, request, ...rest);
    };
    expect(await ledger.append("in flight")).to.equal(1);
    expect(stopped).to.be.a("promise");
    await stopped;
  });
});
