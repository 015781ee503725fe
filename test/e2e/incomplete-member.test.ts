import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { readIdentity } from "#core/storage/format/identity";
import { defaultStoreLimits } from "#core/storage/options";
import { openStore } from "#core/storage/recovery/open-store";
import type { Server } from "#harness/servers/server";
import { FileDisk } from "#prod/platform/ports/disk";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";
import { findLog } from "#prod/runtime/data-directory/find-log";
import { eventually, type TestCluster, testCluster } from "./support/cluster.ts";
import { quorumlog } from "./support/run.ts";

const sizes = { segmentBytes: 2_097_152, reserveBytes: 1_048_576 };
const flags = [
  ...["--segment-bytes", String(sizes.segmentBytes), "--reserve-bytes", String(sizes.reserveBytes)],
  ...["--uncommitted-bytes-max", "524288"],
];

/** Leaves a stopped node's directory as if it had started from its latest snapshot, as release 0.4 could. */
async function dropEntriesBeforeLatestSnapshot({ data }: Server): Promise<void> {
  const { root, name } = findLog(data);
  const disk = new FileDisk(root, new Turns());
  const identity = await promisedTask(readIdentity(disk, name));
  const options = { ...defaultStoreLimits, ...sizes, ...identity, directory: name };
  const events = { synced: () => undefined, saved: () => undefined, failed: () => undefined };
  const { store } = await promised((done) => openStore(disk, options, () => identity, events, done));
  store.trim(store.snapshots.all.at(-1).end.index);
  for (const older of store.snapshots.all.slice(0, -1)) await promisedTask(store.snapshots.remove(older));
  await new Promise((resolve) => store.close(resolve));
}

const snapshotsOf = ({ data }: Server) =>
  fs.readdirSync(data, { recursive: true }).filter((name) => /snapshot-\d+$/.test(name));

describe("e2e: members that lack retained entries", () => {
  let cluster: TestCluster;
  let retained: number[];
  const at = (name: string): string => path.join(cluster.root, name);
  const addresses = (): string[] => cluster.peers.split(";").map((peer) => peer.slice(peer.indexOf("-") + 1));
  const problems = async (): Promise<string[]> =>
    JSON.parse((await quorumlog(["status", ...addresses(), "--json"])).stdout.toString()).problems;
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || undefined);
  const backUp = (node: Server, to: string, ...more: string[]) =>
    quorumlog(["backup", "--data", node.data, "--to", at(to), ...more]);
  const indexesIn = async (data: string): Promise<number[]> => {
    const { stdout } = await quorumlog(["dump", "--data", data, "--raw", "--json"]);
    return stdout
      .toString()
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).index);
  };
  const restored = async (backup: string): Promise<number[]> => {
    const data = fs.mkdtempSync(at("restored-"));
    const { code, stderr } = await quorumlog(["restore", "--from", at(backup), "--data", data]);
    expect(code, stderr).to.equal(0);
    return await indexesIn(data);
  };

  beforeEach(async () => {
    cluster = await testCluster(3, flags);
    await cluster.startAll();
    const client = cluster.client();
    let first = 0;
    // A follower skips a snapshot while it is still switching to the format of trimmed logs.
    await until("a base snapshot on every node", async () => {
      if (first > 0) await cluster.convergedCrc(client);
      const hasBase = (node: Server) =>
        `${snapshotsOf(node).map((name) => Number(/\d+$/.exec(name)[0]))}` === `${first - 1}`;
      if (cluster.nodes.every(hasBase)) return true;
      await client.append("deleted");
      first = await client.trim(1_000_000);
      return false;
    });
    const appends = Array.from({ length: 300 }, () => client.append(new Uint8Array(16_384)));
    retained = (await Promise.all(appends)).map(({ index }) => index);
    // No snapshot precedes this index, so the trim takes one and deletes nothing.
    expect(await client.trim(first + 1)).to.equal(first);
    await cluster.convergedCrc(client);
    await until("two snapshots", async () => cluster.nodes.every((node) => snapshotsOf(node).length === 2));
  });
  afterEach(() => cluster.dispose());

  it("are no copy for the status, a backup or a recovery, until they have fetched the entries", async () => {
    const [holder, ...incomplete] = cluster.nodes;
    for (const node of cluster.nodes) await node.stop();
    for (const node of incomplete) await dropEntriesBeforeLatestSnapshot(node);
    expect((await backUp(incomplete[0], "backup", "--allow-stale")).stderr).to.include(
      "is not a complete copy",
    );
    const recover = ["recover", "--data", at("recovered"), "--from", incomplete[0].data, "--yes"];
    expect((await quorumlog(recover)).stderr).to.include("--accept-loss");
    fs.cpSync(holder.data, at("holder"), {
      recursive: true,
      filter: (file) => !fs.lstatSync(file).isSocket(),
    });

    for (const node of incomplete) await node.start();
    await cluster.client().append("two incomplete members are a majority");
    expect((await problems()).filter(({ code }) => code === "incomplete")).to.have.length(2);
    await holder.start();
    await until("a healthy group", async () => (await problems()).length === 0);
    expect((await backUp(incomplete[0], "backup")).code).to.equal(0);
    expect(await restored("backup")).to.include.members(retained);

    await incomplete[0].stop();
    const directory = path.join(findLog(incomplete[0].data).root, findLog(incomplete[0].data).name);
    for (const name of fs.readdirSync(directory))
      if (name.startsWith("backfill-")) fs.rmSync(path.join(directory, name));
    const { code, stderr } = await quorumlog([...recover, "--compare", at("holder")]);
    expect(code, stderr).to.equal(0);
    expect(await indexesIn(at("recovered"))).to.include.members(retained);
  });

  it("keep serving and being backed up if one record is corrupt on all of them", async () => {
    const [node] = cluster.nodes;
    const marker = Buffer.alloc(16_384, "the corrupt entry");
    const client = cluster.client();
    const { index } = await client.append(marker);
    const after = (await client.append("after it")).index;
    expect((await backUp(node, "earlier")).code).to.equal(0);
    const { firstIndex } = await client.get(0).catch((error) => error);
    // The second snapshot becomes the base, and the trim after it takes a third.
    const first = await client.trim(index);
    expect([first > firstIndex, await client.trim(index)]).to.deep.equal([true, first]);
    await until("a snapshot after the entry", async () =>
      cluster.nodes.every((one) => snapshotsOf(one).some((name) => Number(/\d+$/.exec(name)[0]) > after)),
    );
    for (const one of cluster.nodes) await one.stop();
    for (const { data } of cluster.nodes)
      for (const name of fs
        .readdirSync(data, { recursive: true })
        .filter((one) => /segment-\d+$/.test(one))) {
        const bytes = fs.readFileSync(path.join(data, name));
        const offset = bytes.indexOf(marker);
        if (offset >= 0) fs.writeFileSync(path.join(data, name), bytes.fill(0, offset, offset + 1));
      }
    await cluster.startAll();
    await until(
      "only the loss",
      async () => `${(await problems()).map(({ code }) => code)}` === "entries-lost",
    );
    await client.append("still writable");
    await until("a backup", async () => (await backUp(node, "earlier")).code === 0);
    expect(await restored("earlier")).to.include.members([index, after]);
    const refused = await backUp(node, "later");
    expect(refused.code).to.equal(1);
    expect(refused.stderr).to.include(`to ${index}, because no member has`).and.include("--allow-incomplete");
    await client.acceptLoss(index, { force: true });
    await until("a healthy group", async () => (await problems()).length === 0);
    expect(await backUp(node, "later")).to.include({ code: 0, stderr: "" });
  });

  it("refuse a copy from which a program could not rebuild its own files", async () => {
    const [node] = cluster.nodes;
    const client = cluster.client();
    const { index } = await client.append("retained");
    const earlier = snapshotsOf(node).sort();
    // The first trim deletes segments, and the second takes a snapshot.
    for (let count = 0; count < 2; count++) await client.trim(index);
    await until(
      "a new base",
      async () => snapshotsOf(node).length === 2 && !snapshotsOf(node).includes(earlier[0]),
    );
    await node.stop();
    fs.writeFileSync(path.join(node.data, snapshotsOf(node).sort()[0]), "corrupt");
    expect((await backUp(node, "of-a-log", "--allow-stale")).code).to.equal(0);
    const { root, name } = findLog(node.data);
    fs.mkdirSync(path.join(root, name, "index"));
    const recovery = await quorumlog(["recover", "--data", at("recovered"), "--from", node.data, "--yes"]);
    for (const { stderr } of [await backUp(node, "of-a-broker", "--allow-stale"), recovery])
      expect(stderr).to.include("has no intact snapshot at the log's start");
  });

  it("report entries that none of them has, which block no stop, and no backup that accepts the loss", async () => {
    const [node] = cluster.nodes;
    expect((await backUp(node, "earlier")).code).to.equal(0);
    for (const one of cluster.nodes) await one.stop();
    for (const one of cluster.nodes) await dropEntriesBeforeLatestSnapshot(one);
    await cluster.startAll();
    await until(
      "only the loss",
      async () => `${(await problems()).map(({ code }) => code)}` === "entries-lost",
    );
    const client = cluster.client();
    expect(await client.get(retained[0]).catch((error) => error)).to.include({
      code: "damaged",
      retry: "never",
    });
    const verdict = await quorumlog(["status", ...addresses(), "--safe-to-stop", addresses()[0]]);
    expect(verdict.code, verdict.stdout.toString()).to.equal(0);

    expect(await backUp(node, "earlier")).to.include({ code: 0, stderr: "" });
    expect(await restored("earlier")).to.include.members(retained);
    const snapshots = fs
      .readdirSync(at("earlier"), { recursive: true })
      .filter((name) => name.endsWith(".snapshot"));
    expect(
      snapshots.filter((name) => !path.basename(name).startsWith("1-")),
      "snapshots after the loss",
    ).to.deep.equal([]);
    expect((await backUp(node, "later")).stderr).to.include("not-whole");
    const later = await backUp(node, "later", "--allow-incomplete");
    expect([later.code, later.stderr.includes("the backup lacks entries")]).to.deep.equal([0, true]);

    expect((await quorumlog(["backup", "--verify", at("later")])).stderr).to.include("not-whole");
    const verified = await quorumlog(["backup", "--verify", at("later"), "--allow-incomplete", "--json"]);
    expect(JSON.parse(verified.stdout.toString()).warnings[0]).to.include("the backup lacks entries");

    for (const form of [["--json"], ["--out", at("dumped")]]) {
      const dump = (...more: string[]) => quorumlog(["dump", "--data", node.data, ...form, ...more]);
      const refused = await dump();
      expect([refused.code, refused.stdout.length, fs.existsSync(at("dumped"))]).to.deep.equal([1, 0, false]);
      expect(refused.stderr).to.include("not-whole");
      expect(await dump("--allow-incomplete")).to.include({ code: 0 });
    }

    const [{ advice }] = await problems();
    const [, command, last] = /`quorumlog (log accept-loss (\d+))`/.exec(advice);
    const accepted = await quorumlog([...command.split(" "), "--yes", "--peers", cluster.peers, "--json"]);
    expect(JSON.parse(accepted.stdout.toString())).to.deep.equal({ first: Number(last) + 1 });
    await until("a healthy group", async () => (await problems()).length === 0);
    expect((await client.get(retained.at(-1))).data).to.have.length(16_384);
  });
});
