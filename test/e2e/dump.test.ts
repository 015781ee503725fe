import * as fs from "node:fs";
import { expect } from "chai";
import type { Server } from "#harness/servers/server";
import { EventClient } from "#prod/clients/events/event-client";
import { sleep, type TestCluster, testCluster } from "./support/cluster.ts";
import { quorumlog, type Run } from "./support/run.ts";

describe("e2e: quorumlog dump", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(3);
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("reads the log of a running node, and of a group that has lost two of three directories", async () => {
    const client = cluster.client();
    await cluster.leader(client);
    const texts = Array.from({ length: 40 }, (_, at) => `entry ${at}`);
    const placed = await client.appendBatch(texts);
    await cluster.convergedCrc(client);
    const [kept, ...lost] = cluster.nodes as readonly [Server, ...Server[]];
    const dump = (...more: string[]): Promise<Run> => quorumlog(["dump", "--data", kept.data, ...more]);
    const copy = `${cluster.root}/copy`;
    const expectStale = async (why: string): Promise<void> => {
      for (const form of [["--out", copy], []]) {
        const { code, stdout, stderr } = await dump("--timeout", "200ms", ...form);
        expect([code, stdout.length, fs.existsSync(copy)], stderr).to.deep.equal([1, 0, false]);
        const remedy = form.length > 0 ? "--allow-stale" : "--raw";
        expect(stderr).to.include("not-current").and.include(why).and.include(remedy);
      }
    };

    const running = await dump();
    expect([running.code, running.stderr]).to.deep.equal([0, ""]);
    const shown = running.stdout.toString().trim().split("\n");
    expect(shown.map((line) => line.replace(/^.* {2}/, ""))).to.deep.equal(texts);

    // An idle log writes a sync marker, so corruption before it is not mistaken for a torn tail.
    await sleep(1_000);
    for (const node of lost) await node.kill();
    await expectStale("could not prove");
    await kept.kill();
    await expectStale("it is not running");
    expect((await dump("--out", copy, "--allow-stale")).code).to.equal(0);
    for (const node of lost) fs.rmSync(node.data, { recursive: true });
    const files = (): string[] =>
      fs
        .readdirSync(kept.data, { recursive: true, encoding: "utf8" })
        .sort()
        .map((name) => {
          const { size, mtimeMs } = fs.statSync(`${kept.data}/${name}`);
          return `${name} ${fs.statSync(`${kept.data}/${name}`).isDirectory() ? "" : `${size} ${mtimeMs}`}`;
        });
    const before = files().filter((name) => !name.includes(".lock"));
    const lines = (await dump("--raw", "--json")).stdout.toString().trim().split("\n");
    const entries = lines.map((line) => JSON.parse(line) as { index: number; data: string });
    expect(entries.map(({ data }) => data)).to.deep.equal(texts);
    expect(entries.map(({ index }) => index)).to.deep.equal([...placed.indexes]);
    expect(files()).to.deep.equal(before);
    const last = await dump("--raw", "--from", String(placed.indexes.at(-1)));
    expect(last.stdout.toString()).to.match(/^ +\d+ {2}term \d+ {2}entry 39\n$/);

    const segment = `${kept.data}/${before.find((name) => name.includes("segment-0000000000"))?.split(" ")[0]}`;
    const bytes = fs.readFileSync(segment);
    const corrupt = placed.indexes[7] ?? 0;
    bytes.write("E", bytes.indexOf("entry 7"));
    fs.writeFileSync(segment, bytes);
    const { code, stdout, stderr } = await dump("--raw");
    expect([code, stdout.toString().trim().split("\n").length]).to.deep.equal([78, 7]);
    expect(stderr).to.match(
      new RegExp(`records? ${corrupt}.*; the log continues to \\d+: use --from to read past`),
    );
    const behind = await dump("--raw", "--from", String(corrupt + 1));
    expect(behind.stdout.toString().trim().split("\n")).to.have.length(32);
  });

  it("omits the commands that a program has refused, unless it is raw", async () => {
    const events = await testCluster(1, ["--program", "events"]);
    try {
      await events.startAll();
      await using store = new EventClient({ peers: events.peers, group: "default" });
      await store.append("s", ["first"], { expectedVersion: 0 });
      // More than one answer of the node lists.
      const client = events.client();
      await Promise.all(Array.from({ length: 700 }, () => client.append("not an event")));
      await store.append("s", ["second"], { expectedVersion: 1 });
      const count = async (...more: string[]): Promise<number> => {
        const { code, stdout, stderr } = await quorumlog(["dump", "--data", events.nodes[0].data, ...more]);
        expect(code, stderr).to.equal(0);
        return stdout.toString().trim().split("\n").length;
      };
      expect([await count(), await count("--raw")]).to.deep.equal([2, 702]);
    } finally {
      await events.dispose();
    }
  });

  it("creates nothing at a path that has no log", async () => {
    const none = `${cluster.root}/none`;
    const refused = await quorumlog(["dump", "--data", none]);
    expect([refused.code, fs.existsSync(none)]).to.deep.equal([78, false]);
    expect(refused.stderr).to.contain("does not contain a node's log");
  });
});
