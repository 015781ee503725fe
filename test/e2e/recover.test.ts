import * as fs from "node:fs";
import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import { eventually, sleep, type TestCluster, testCluster } from "./support/cluster.ts";
import { quorumlog, type Run } from "./support/run.ts";

interface Line {
  readonly index: number;
  readonly term: number;
  readonly data: string;
}

/** What `quorumlog dump --raw` reads in a directory. */
async function entriesIn(directory: string): Promise<readonly Line[]> {
  const { code, stdout, stderr } = await quorumlog(["dump", "--data", directory, "--raw", "--json"]);
  expect(code, stderr).to.equal(0);
  const lines = stdout.toString().trim().split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Line);
}

/** Retention deletes whole segments. */
const smallSegments = [
  ...["--segment-bytes", "2097152", "--reserve-bytes", "1048576"],
  ...["--uncommitted-bytes-max", "524288"],
];

describe("e2e: a backup of a log whose oldest entries were deleted", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(1, smallSegments);
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("begins at the log's first index, and a node can start from it", async () => {
    const client = cluster.client();
    const node = cluster.node("n0");
    const append = (): Promise<unknown> =>
      client.appendBatch(Array.from({ length: 20 }, () => "x".repeat(16_384)));
    for (let count = 0; count < 20; count++) await append();
    const trim = ["log", "trim", "--yes", "--before", "100000", "--peers", cluster.peers, "--json"];
    const trimmed = await quorumlog(trim);
    expect(trimmed.code, trimmed.stderr).to.equal(0);
    await append();
    const backup = `${cluster.root}/backup`;
    const made = await quorumlog(["dump", "--data", node.data, "--out", backup]);
    expect(made.code, made.stderr).to.equal(0);
    const copied = await entriesIn(backup);
    expect(copied[0]?.index).to.be.greaterThan(100);
    expect(copied).to.deep.equal(await entriesIn(node.data));
    await node.stop();
    const recovered = await quorumlog(["recover", "--from", backup, "--data", node.data, "--yes"]);
    expect(recovered.code, recovered.stderr).to.equal(0);
    await node.start();
    const restored = new LogClient({ peers: cluster.peers });
    const fault = await restored.get(0).catch((error: LogError) => error);
    expect(fault).to.include({ code: "index-below-start", firstIndex: (copied.at(-20)?.index ?? 0) - 1 });
    expect((await restored.append("next")).index).to.be.greaterThan(copied.at(-1)?.index ?? 0);
    await restored.close();
  });
});

describe("e2e: recovery of a corrupt log", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(1);
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("discards nothing unless the operator specifies what to discard", async () => {
    const client = cluster.client();
    const node = cluster.node("n0");
    const { indexes } = await client.appendBatch(Array.from({ length: 20 }, (_, at) => `entry ${at}`));
    // A clean stop writes a sync marker, so corruption before it is not mistaken for a torn tail.
    await node.stop();
    const segment = `${node.data}/g0/segment-0000000000`;
    const bytes = fs.readFileSync(segment);
    bytes.write("E", bytes.indexOf("entry 7"));
    fs.writeFileSync(segment, bytes);
    const corrupt = indexes[7] ?? 0;
    const recover = (...args: string[]): Promise<Run> =>
      quorumlog(["recover", "--data", node.data, "--yes", ...args]);
    const refused = await recover();
    expect(refused.code).to.equal(78);
    expect(refused.stderr).to.contain(`entries ${corrupt} to ${corrupt} cannot be read`);
    expect(refused.stderr).to.contain(`--until ${corrupt - 1}`);
    expect((await recover("--until", String(corrupt))).code).to.equal(64);
    const recovered = await recover("--until", String(corrupt - 1));
    expect(recovered.code, recovered.stderr).to.equal(0);
    expect((await entriesIn(node.data)).map(({ index }) => index)).to.deep.equal(indexes.slice(0, 7));

    // A crash between the last two steps leaves the new log under its temporary name.
    fs.renameSync(`${node.data}/g0`, `${node.data}/g0.unfinished`);
    const finished = await recover();
    expect([finished.code, finished.stdout.toString()]).to.deep.equal([
      0,
      `An earlier recovery of ${node.data} was interrupted at its last step, and is now complete.\n`,
    ]);
    expect(finished.stderr).to.contain("reset every saved position above");
    expect(await entriesIn(node.data)).to.have.length(7);
  });
});

describe("e2e: quorumlog recover", () => {
  let cluster: TestCluster;
  beforeEach(async () => {
    cluster = await testCluster(3);
    await cluster.startAll();
  });
  afterEach(() => cluster.dispose());

  /** Starts a node as the only member of its group. */
  async function startAlone(node: Server): Promise<LogClient> {
    const peers = `${node.id}-127.0.0.1:${node.port}`;
    await node.start({ flags: ["--peers", peers] });
    return new LogClient({ peers });
  }

  const recover = (...args: string[]): Promise<Run> => quorumlog(["recover", ...args]);

  it("creates a new group from the longest surviving log after two nodes are lost, preserving every index", async () => {
    const client = cluster.client();
    const lagging = cluster.nodes.find(({ id }) => id !== "n0") as Server;
    await client.appendBatch(["one", "two"]);
    await cluster.convergedCrc(client);
    await lagging.kill();
    const { indexes } = await client.appendBatch(["three", "four"]);
    await client.close();
    for (const node of cluster.nodes) await node.kill();
    const kept = cluster.node("n0");
    const before = await entriesIn(kept.data);
    expect(before.map(({ data }) => data)).to.deep.equal(["one", "two", "three", "four"]);

    const shorter = await recover("--data", lagging.data, "--compare", kept.data, "--yes");
    expect([shorter.code, shorter.stderr]).to.deep.equal([
      1,
      `quorumlog recover: ${kept.data} has a longer log than ${lagging.data}: use it with --from ${kept.data}\n`,
    ]);
    expect((await recover("--data", kept.data)).code, "nobody is asked").to.equal(64);
    const made = await recover("--data", kept.data, "--compare", lagging.data, "--yes");
    expect(made.code, made.stderr).to.equal(0);
    expect(made.stdout.toString()).to.contain("\nStart it now, then the others with empty directories.\n");
    const aside = /set aside|previous log was moved to (\S+):/.exec(
      made.stdout.toString().split("\n").at(-2) ?? "",
    );
    expect(await entriesIn(aside?.[1] ?? "")).to.deep.equal(before);

    // The others rejoin with empty directories and become voters again. They are refused with their old data.
    await kept.start();
    const renewed = cluster.client();
    const next = await renewed.append("five");
    expect(next.index).to.be.greaterThan(indexes.at(-1) as number);
    await lagging.start();
    await eventually("why the node is not let in", async () => {
      const answer = await fetch(`http://127.0.0.1:${lagging.httpPort}/readyz`);
      return (await answer.text()).includes("belongs to cluster") || undefined;
    });
    await lagging.kill();
    for (const node of cluster.nodes) {
      if (node === kept) continue;
      fs.rmSync(node.data, { recursive: true });
      await node.start();
    }
    await eventually("three votes", async () => {
      const members = await renewed.members();
      return (
        members.every(({ directory, answers }) => directory !== "" && directory === answers) || undefined
      );
    });
    await kept.kill();
    expect(Buffer.from((await renewed.get(indexes[1] as number)).data).toString()).to.equal("four");
    await kept.start();
    const busy = await recover("--data", kept.data, "--yes");
    expect([busy.code, busy.stderr.split("\n")[0]]).to.deep.equal([
      69,
      "quorumlog recover: directory-in-use",
    ]);
  });

  it("backs up a node under load, and restores every entry acknowledged before the backup", async () => {
    const client = cluster.client();
    const leader = await cluster.leader(client);
    const texts = Array.from({ length: 200 }, (_, at) => `entry ${at}`);
    const { indexes } = await client.appendBatch(texts);
    let loading = true;
    const load = (async () => {
      while (loading) {
        await client.appendBatch(Array.from({ length: 20 }, () => "later".repeat(100)));
        await sleep(5);
      }
    })();
    const backup = `${cluster.root}/backup`;
    const made = await quorumlog(["dump", "--data", leader.data, "--out", backup]);
    expect(made.code, made.stderr).to.equal(0);
    const again = await quorumlog(["dump", "--data", leader.data, "--out", backup]);
    expect([again.code, again.stderr.split("\n")[0]]).to.deep.equal([78, "quorumlog dump: wrong-directory"]);
    loading = false;
    await load;
    const copied = await entriesIn(backup);
    expect(copied.slice(0, texts.length).map(({ index, data }) => [index, data])).to.deep.equal(
      texts.map((text, at) => [indexes[at], text]),
    );
    const live = await entriesIn(leader.data);
    expect(live.slice(0, copied.length)).to.deep.equal(copied);

    for (const node of cluster.nodes) await node.kill();
    fs.rmSync(cluster.node("n2").data, { recursive: true });
    const restored = await recover(
      "--from",
      backup,
      "--data",
      cluster.node("n2").data,
      "--self-id",
      "n2",
      "--yes",
    );
    expect(restored.code, restored.stderr).to.equal(0);
    expect(await entriesIn(cluster.node("n2").data)).to.deep.equal(copied);
    const alone = await startAlone(cluster.node("n2"));
    expect((await alone.append("new")).index).to.be.greaterThan(copied.at(-1)?.index as number);
    await alone.close();
  });
});
