import { deflateSync } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { requests } from "#core/broker/protocol/codes";
import { backwards } from "#operate/console/browse/backwards";
import { BrowserClients } from "#operate/console/browse/clients";
import { recordsTable, scanLimits } from "#operate/console/browse/records";
import { pages } from "#operate/console/browse/views";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { formatsOf } from "../../../src/operate/page/formats.ts";
import { InProcessCluster } from "../../prod/servers/broker/support/in-process-cluster.ts";

const { signal } = new AbortController();

describe("the console's formats", () => {
  const shown = (data: string | number[]): string => {
    const [lines] = formatsOf(Buffer.from(data), 2).values();
    return Array.from(
      lines(),
      ({ depth, tokens }) => " ".repeat(depth) + tokens.map(({ text }) => text).join(""),
    ).join("\n");
  };

  it("indent JSON as the standard library does", async () => {
    await fc.assert(
      fc.property(fc.array(fc.jsonValue()), fc.nat(3), (value, indent) => {
        expect(shown(JSON.stringify(value, null, indent))).to.equal(JSON.stringify(value, null, 1));
      }),
    );
  });

  it("keep every digit and every key", () => {
    expect(shown('{"b":9223372036854775807,"1":1.10,"b":1E+999}')).to.equal(
      '{\n "b": 9223372036854775807,\n "1": 1.10,\n "b": 1E+999\n}',
    );
  });

  it("show invalid JSON as text without control characters, and other bytes in hex", () => {
    expect(shown('{"a":\r\n\u202e')).to.equal('{"a":\n\\u202e');
    expect(shown([255, 65, 0])).to.equal("000000 ff 41 .A\n000002 00    .");
  });
});

describe("the console's listings", () => {
  it("read every item backwards, in windows of bounded size", async () => {
    const sizes = fc.array(fc.array(fc.oneof(fc.nat(2), fc.nat(90)), { maxLength: 2 }), { size: "large" });
    await fc.assert(
      fc.property(sizes, fc.nat(5), async (all, first) => {
        let window: number[][] = [];
        const between = (from: number, to: number) => {
          window = all.slice(from, to);
          return window.flat();
        };
        const seen: number[] = [];
        for await (const item of backwards({ between, bytesOf: Number }, { first, end: all.length }, 100)) {
          if (window.length > 1) expect(window.flat().reduce((a, b) => a + b)).to.be.at.most(100);
          seen.unshift(item);
        }
        expect(seen).to.deep.equal(all.slice(first).flat());
      }),
      { numRuns: 30 },
    );
  });

  it("stop a search at its limits, and continue with the first record that it has not read", async () => {
    for (const [bytes, most] of [
      [0, scanLimits.records],
      [scanLimits.bytes / 8, 8],
    ]) {
      const data = new Uint8Array(bytes);
      function* endless() {
        for (let n = 0; ; n++) yield { cursor: `${n}`, data };
      }
      const { searched, more } = await recordsTable({ query: { search: "absent" }, signal }, {}, endless());
      expect(searched).to.be.within(1, most);
      expect(more.query).to.deep.equal({ search: "absent", until: `${searched}` });
    }
  });
});

describe("the console's pages of a topic", () => {
  const bodies = Array.from({ length: 130 }, (_, n) => `Ärger (${n})`);
  let cluster: InProcessCluster;
  let clients: BrowserClients;
  before(async () => {
    cluster = await new InProcessCluster().start();
    clients = new BrowserClients({ access: plainAccess });
    for (const [n, body] of bodies.entries()) {
      cluster.broker.clock.pass(1_000);
      cluster.broker.send("orders", body, { KEYS: `key-${n}` }, { e: `${n > 120 ? 2 : n % 2}` });
    }
  });
  after(() => Promise.all([clients.close(), cluster.stop()]));

  function open(link) {
    const { names: name, broker: address } = cluster.addresses;
    const snapshot = { nameServers: [{ name, brokers: [{ group: "g", address, isLeader: true }] }] };
    return pages.get(link.view)({ ...link, snapshot, clients, signal });
  }
  async function rowsOf(query: object) {
    const rows = [];
    for (
      let link = { view: "topic", query: { topic: "orders", show: "messages", ...query } };
      link !== undefined;
    ) {
      const [table] = (await open(link)).tables;
      rows.push(...table.rows);
      link = table.more;
    }
    return rows;
  }
  const listed = async (query: object) => (await rowsOf(query)).map((row) => row.at(-1).text);

  it("list every message of all queues once, in either direction and from a time", async () => {
    expect(await listed({})).to.deep.equal(bodies.toReversed());
    expect(await listed({ from: "" })).to.deep.equal(bodies);
    const [{ time }] = (await rowsOf({ from: "" }))[60];
    expect(await listed({ time: `${time}` })).to.deep.equal(bodies.slice(60));
  });

  it("search bodies and keys for literal text in any case", async () => {
    expect(await listed({ search: "äRGER (7)" })).to.deep.equal([bodies[7]]);
    expect(await listed({ search: "key-99" })).to.deep.equal([bodies[99]]);
    expect(await listed({ search: ".*" })).to.deep.equal([]);
  });

  it("find text as the console displays it, whatever its white space and its composition", async () => {
    const texts = [JSON.stringify({ id: 7, to: ["a"] }, null, 2), '{"id":8}', "Zoe\u0308 \n K", "Chlo\u00eb"];
    for (const text of texts) cluster.broker.send("forms", text);
    const found = async (search: string) =>
      (await rowsOf({ topic: "forms", search })).map((row) => Number(row[2]));
    const [shown] = await listed({ topic: "forms", from: "" });
    expect(shown).to.equal('{ "id": 7, "to": [ "a" ] }');
    expect(await found(shown)).to.deep.equal([0]);
    expect(await found('"id": 8')).to.deep.equal([1]);
    expect(await found("ZO\u00cb k")).to.deep.equal([2]);
    for (const letter of ["\u00eb", "e\u0308"]) expect(await found(`o${letter}`)).to.deep.equal([3, 2]);
    expect(await found("Chl o")).to.deep.equal([]);
  });

  it("say that a search has begun at a position, and link to the search of everything", async () => {
    const query = { topic: "orders", broker: "g", queue: "0", search: "(2)" };
    const [partial] = (await open({ view: "queue", query: { ...query, from: "30" } })).tables;
    expect(partial.rows).to.deep.equal([]);
    expect(partial.unsearched.text).to.include("left out any earlier messages");
    const [whole] = (await open(partial.unsearched.all.link)).tables;
    expect([whole.rows.length, whole.unsearched]).to.deep.equal([1, undefined]);
  });

  it("keep their fields after a typo", async () => {
    const query = { topic: "orders", broker: "g", queue: "0", from: "1o" };
    const { fields, tables } = await open({ view: "queue", query });
    expect(fields.find(({ name }) => name === "from").link.query.from).to.equal("1o");
    expect(tables[0].failure).to.equal("An offset must be a whole number.");
  });

  it("find a match deep in a compressed body, and return the whole body", async () => {
    const body = `${"x".repeat(100_000)}needle`;
    cluster.broker.ask(requests.sendMessageV2, { b: "t", e: "0", f: "1" }, deflateSync(body));
    const { text, match, link } = (await rowsOf({ topic: "t", search: "needle" }))[0].at(-1);
    expect(text.slice(...match)).to.equal("needle");
    expect(atob((await open(link)).payload)).to.equal(body);
  });

  it("estimate the size after a restart, and still open a topic that cannot be read", async () => {
    const factsOf = async () =>
      Object.fromEntries((await open({ view: "topic", query: { topic: "other" } })).facts);
    for (let n = 0; n < 20; n++) cluster.broker.send("other", "x".repeat(104_858));
    cluster.broker.restart();
    await clients.close();
    clients = new BrowserClients({ access: plainAccess });
    expect((await factsOf()).Size.text).to.equal("≈ 2.0 MiB");
    cluster.broker.ask(requests.createTopic, { topic: "other", perm: "2" });
    expect(await factsOf()).to.include({ Messages: 20 });
  });
});
