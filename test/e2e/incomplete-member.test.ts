import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { Server } from "#bench/servers/server";
import { readIdentity } from "#core/storage/format/identity";
import { defaultStoreLimits } from "#core/storage/options";
import { openStore } from "#core/storage/recovery/open-store";
import { promised, promisedTask } from "#prod/base/promised";
import { Turns } from "#prod/base/turn";
import { findLog } from "#prod/copy/find-log";
import { FileDisk } from "#prod/ports/disk";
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

describe("e2e: members that lack retained entries", function () {
  this.timeout(120_000);
  let cluster: TestCluster;
  let retained: number[];
  const at = (name: string): string => path.join(cluster.root, name);
  const addresses = (): string[] => cluster.peers.split(";").map((peer) => peer.slice(peer.indexOf("-") + 1));
  const problems = async (): Promise<string[]> =>
    JSON.parse((await quorumlog(["status", ...addresses(), "--json"])).stdout.toString()).problems;
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || undefined, 40_000);
  const backUp = (node: Server, to: string) => quorumlog(["backup", "--data", node.data, "--to", at(to)]);
  const indexesIn = async (data: string): Promise<number[]> => {
    const { stdout } = await quorumlog(["dump", "--data", data, "--json"]);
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
    await client.append("deleted");
    const first = await client.trim(1_000);
    const appends = Array.from({ length: 300 }, () => client.append(new Uint8Array(16_384)));
    retained = (await Promise.all(appends)).map(({ index }) => index);
    // No snapshot precedes this index, so the trim takes one and deletes nothing.
    expect(await client.trim(first + 1)).to.equal(first);
    await cluster.convergedCrc(client);
    const snapshotsOf = ({ data }: Server) =>
      fs.readdirSync(data, { recursive: true }).filter((name) => /snapshot-\d+$/.test(name));
    await until("two snapshots", async () => cluster.nodes.every((node) => snapshotsOf(node).length === 2));
  });
  afterEach(() => cluster.dispose());

  it("are no copy for the status, a backup or a recovery, until they have fetched the entries", async () => {
    const [holder, ...incomplete] = cluster.nodes;
    for (const node of cluster.nodes) await node.stop();
    for (const node of incomplete) await dropEntriesBeforeLatestSnapshot(node);
    expect((await backUp(incomplete[0], "backup")).stderr).to.include("is not a complete copy");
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

  it("report entries that none of them has, which block no stop and no backup", async () => {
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
    const later = await backUp(node, "later");
    expect([later.code, later.stderr.includes("the backup lacks entries")]).to.deep.equal([0, true]);

    const [{ advice }] = await problems();
    const [, command, last] = /`quorumlog (log accept-loss (\d+))`/.exec(advice);
    const accepted = await quorumlog([...command.split(" "), "--peers", cluster.peers, "--json"]);
    expect(JSON.parse(accepted.stdout.toString())).to.deep.equal({ first: Number(last) + 1 });
    await until("a healthy group", async () => (await problems()).length === 0);
    expect((await client.get(retained.at(-1))).data).to.have.length(16_384);
  });
});
