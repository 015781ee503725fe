import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { eventually, program, type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog, run } from "./support/run.ts";

describe("e2e: how current the backup of a Raft group is", () => {
  let cluster: TestCluster;
  let client: ReturnType<TestCluster["client"]>;
  let root: string;
  const backUp = (n: number, to: string, ...more: string[]) =>
    quorumlog(["backup", "--data", cluster.nodes[n].data, "--to", path.join(root, to), ...more]);
  const verify = (name: string, ...more: string[]) =>
    quorumlog(["backup", "--verify", path.join(root, name), ...more]);

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-source-"));
    cluster = await testCluster(3);
    await cluster.startAll();
    client = cluster.client();
    await client.append("first");
    await client.transfer("n0");
  });

  after(async () => {
    await cluster.dispose();
    fs.rmSync(root, { recursive: true });
  });

  it("dates a follower's backup by its proof, and keeps that date once the node has stopped", async () => {
    const { index } = await client.append("second");
    const proven = jsonOf(await backUp(1, "dated", "--require-current", "--json"));
    expect(proven).to.deep.include({ current: true, asOf: proven.startedAt, warnings: [] });
    expect(proven.last).to.be.at.least(index);
    await cluster.nodes[1].kill();
    await client.append("third");
    const refused = await backUp(1, "dated");
    expect([refused.code, refused.stderr]).to.satisfy(
      ([code, text]) => code === 1 && /not-current/.test(text),
    );
    for (const result of [
      await backUp(1, "dated", "--allow-stale", "--json"),
      await verify("dated", "--allow-stale", "--json"),
    ]) {
      expect(result.stderr).to.match(/Warning: .* n1 .* is not running/);
      expect(jsonOf(result)).to.include({ current: false, asOf: proven.asOf, generation: 2 });
    }
    expect((await verify("dated")).stderr).to.match(/not-current[\s\S]*--allow-stale/);
    expect(jsonOf(await verify("dated", "--generation", "1", "--json"))).to.include({ current: true });
    expect(String((await backUp(1, "undated", "--allow-stale")).stdout))
      .to.contain("may be stale")
      .and.not.contain("as of");
  });

  it("does not trust a leader that has lost its majority", async () => {
    await cluster.nodes[2].kill();
    expect((await backUp(0, "alone", "--timeout", "1s")).stderr).to.contain("not-current");
    const result = await backUp(0, "alone", "--timeout", "1s", "--allow-stale", "--json");
    expect(jsonOf(result)).to.include({ current: false, asOf: null });
    expect(result.stderr).to.match(/no leader|majority/);
    await Promise.all([1, 2].map((n) => cluster.nodes[n].start()));
  });

  it("lists its generations, restores the chosen one, and remembers the retention", async () => {
    const from = path.join(root, "generations");
    const take = async (...more: string[]) => {
      await client.append("entry");
      return jsonOf(await backUp(0, "generations", "--json", "--timeout", "30s", ...more));
    };
    const restore = (...more: string[]) => quorumlog(["restore", "--from", from, ...more]);
    const first = await take();
    for (let n = 0; n < 2; n++) await take();
    expect((await take()).generations).to.deep.equal([1, 2, 3, 4]);
    expect(String((await restore("--list")).stdout)).to.match(
      /^GENERATION.*\n(\d .* entries 0 to \d+ .* whole\n){4}$/,
    );
    const data = path.join(root, "first");
    expect(jsonOf(await restore("--generation", "1", "--data", data, "--json"))).to.include({
      generation: 1,
      last: first.last,
    });
    await take("--keep", "2", "--keep-for", "0");
    expect((await take()).generations).to.deep.equal([5, 6]);
    expect(jsonOf(await verify("generations", "--json")).generations).to.deep.equal([5, 6]);
    expect((await restore("--generation", "1", "--data", `${data}-again`)).stderr).to.contain(
      "generations 5 to 6, not 1",
    );
    for (const nonsense of [
      ["--keep", "0"],
      ["--keep-for", "7"],
      ["--allow-stale", "--require-current"],
    ])
      expect((await backUp(0, "generations", ...nonsense)).code).to.equal(64);
  });

  it("refuses a removed node, whether it runs or not, unless that is allowed", async () => {
    await client.removeMember("n2");
    await eventually("the removal on n2", async () =>
      (await backUp(2, "probe")).stderr.includes("not-a-member") ? true : undefined,
    );
    for (const isRunning of [true, false]) {
      if (!isRunning) await cluster.nodes[2].kill();
      expect((await backUp(2, "removed")).stderr).to.match(/not-a-member[\s\S]*--allow-removed/);
    }
    expect(fs.existsSync(path.join(root, "removed"))).to.equal(false);
    const allowed = await backUp(2, "removed", "--allow-removed", "--json");
    expect(jsonOf(allowed).warnings[0]).to.contain("n2 was removed");
  });

  it("refuses a node that never received its removal", async () => {
    await client.transfer("n0");
    await client.addMember("n2", cluster.nodes[2].address);
    await cluster.nodes[2].start();
    await eventually(
      "n2's vote",
      async () => (await client.members()).every(({ directory }) => directory) || undefined,
    );
    await cluster.convergedCrc(client);
    await cluster.nodes[2].kill();
    await client.removeMember("n2");
    for (const server of cluster.nodes.slice(0, 2)) await server.kill().then(() => server.start());
    cluster.nodes[2].spawn();
    await eventually("n2's start", () => client.status("n2", { timeoutMs: 1_000 }).catch(() => undefined));
    expect((await backUp(2, "unaware", "--timeout", "5s")).stderr).to.contain("not-a-member");
  });
});

describe("e2e: backups to a mount without sockets, whose renames replace no file", () => {
  let cluster: TestCluster;
  let share: string;
  const preload = fileURLToPath(new URL("./support/mount.cjs", import.meta.url));
  const on = (env: Record<string, string>, ...args: string[]) =>
    run(process.execPath, ["--require", preload, program, ...args, "--json"], {
      env: { SHARE: share, ...env },
      timeoutMs: 100_000,
    });
  const backUp = (env: Record<string, string>, name = "log") =>
    on(env, "backup", "--data", cluster.nodes[0].data, "--to", path.join(share, name));

  before(async () => {
    share = path.join(fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-mount-"))), "share");
    cluster = await testCluster(1);
    await cluster.startAll();
    await cluster.client().append("entry");
  });

  after(async () => {
    await cluster.dispose();
    fs.rmSync(path.dirname(share), { recursive: true });
  });

  it("restores after a machine has died during a backup", async () => {
    for (const generation of [1, 2])
      expect(jsonOf(await backUp({ HOST: "a" }, "dead"))).to.include({ generation });
    expect((await backUp({ HOST: "a", SIGNAL: "SIGKILL" }, "dead")).code).to.equal(null);
    const restored = await on(
      { HOST: "b" },
      "restore",
      "--from",
      `${share}/dead`,
      "--data",
      `${share}/../restored`,
    );
    expect(jsonOf(restored)).to.include({ generation: 2 });
  });

  it("takes over from a paused writer, which then neither commits nor deletes", async () => {
    jsonOf(await backUp({ HOST: "a" }));
    const paused = backUp({ HOST: "a", SIGNAL: "SIGSTOP" });
    await eventually("the pause", async () => fs.existsSync(`${share}.SIGSTOP`) || undefined);
    const next = await backUp({ HOST: "b" });
    process.kill(Number(fs.readFileSync(`${share}.SIGSTOP`, "utf8")), "SIGCONT");
    expect((await paused).stderr).to.contain("lock-lost");
    const { startedAt } = jsonOf(next);
    expect(jsonOf(await on({}, "backup", "--verify", `${share}/log`))).to.include({
      startedAt,
      generation: 2,
    });
  });
});
