import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { entryBodyBytesMax } from "#core/base/entry";
import { program, sleep, type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog, type Run } from "./support/run.ts";

interface Status {
  readonly group: string;
  readonly leader: string;
  readonly nodes: readonly Record<string, unknown>[];
}

describe("e2e: quorumlog log", () => {
  let cluster: TestCluster;
  const log = (args: readonly string[], input?: string | Uint8Array): Promise<Run> =>
    quorumlog(["log", ...args], {
      env: { QUORUMLOG_PEERS: cluster.peers },
      ...(input === undefined ? {} : { input }),
    });

  before(async () => {
    cluster = await testCluster(3);
    await cluster.startAll();
    await cluster.leader(cluster.client());
  });
  after(() => cluster.dispose());

  it("appends text, files and standard input, and reads them back", async () => {
    const binary = randomBytes(1_000);
    binary[0] = 0xff;
    const file = path.join(cluster.root, "entry");
    fs.writeFileSync(file, binary);
    const first = jsonOf<{ index: number; term: number }>(await log(["append", "--data", "grüße", "--json"]));
    const second = jsonOf<{ index: number }>(await log(["append", "--file", file, "--json"]));
    const third = jsonOf<{ index: number }>(await log(["append", "-", "--json"], "from a pipe"));
    expect(Object.keys(first)).to.deep.equal(["index", "term"]);
    expect([second.index, third.index]).to.deep.equal([first.index + 1, first.index + 2]);

    const raw = await log(["get", "--index", String(second.index)]);
    expect(raw.stdout.equals(binary)).to.equal(true);
    expect(jsonOf(await log(["get", "--index", String(first.index), "--json"]))).to.deep.equal({
      ...first,
      data: "grüße",
    });
    const tail = await log(["tail", "--from", String(first.index), "--json"]);
    const lines = tail.stdout
      .toString()
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(lines.map(({ data }) => data)).to.deep.equal(["grüße", binary.toString("base64"), "from a pipe"]);
    expect(lines.map(({ encoding }) => encoding)).to.deep.equal([undefined, "base64", undefined]);
  });

  it("accepts an entry of exactly the size limit on every path, and rejects one byte more", async () => {
    const whole = randomBytes(entryBodyBytesMax);
    const { index } = jsonOf<{ index: number }>(await log(["append", "-", "--json"], whole));
    expect((await log(["get", "--index", String(index)])).stdout.equals(whole)).to.equal(true);
    const refused = await log(["append", "-"], Buffer.concat([whole, Buffer.from("x")]));
    expect(refused.code).to.equal(1);
    expect(refused.stderr).to.contain("entry-too-large").and.to.contain(String(entryBodyBytesMax));
  });

  it("shows each node's own status, and transfers leadership", async () => {
    const before = jsonOf<Status>(await log(["status", "--json"]));
    expect(before.group).to.equal("default");
    const keys = [
      "id",
      "role",
      "term",
      "commitIndex",
      "lastIndex",
      "chainCrc",
      "lag",
      "readOnly",
      "intake",
      "pid",
    ];
    for (const node of before.nodes) expect(Object.keys(node)).to.deep.equal(keys);
    expect(before.nodes.map(({ id }) => id)).to.deep.equal(["n0", "n1", "n2"]);
    expect(before.nodes.find(({ role }) => role === "leader")?.["id"]).to.equal(before.leader);
    expect(before.nodes.map(({ pid }) => pid)).to.deep.equal(cluster.nodes.map(({ child }) => child?.pid));

    const next = before.leader === "n1" ? "n2" : "n1";
    const moved = await log(["transfer", "--to", next]);
    expect(moved.code, moved.stderr).to.equal(0);
    expect(jsonOf<Status>(await log(["status", "--json"])).leader).to.equal(next);
    expect((await log(["status"])).stdout.toString()).to.match(/^group default, leader n\d\nnode +role/);
  });

  it("discovers the whole group from the address of one node", async () => {
    const { port } = cluster.node("n0");
    const peers = ["--peers", `localhost:${port}`];
    expect((await log(["append", "--data", "found", ...peers])).code).to.equal(0);
    const { nodes } = jsonOf<Status>(await log(["status", "--json", ...peers]));
    expect(nodes.map(({ id }) => id)).to.deep.equal(["n0", "n1", "n2"]);
    expect(nodes.map(({ role }) => role)).not.to.include("unreachable");
    const commas = cluster.peers.replaceAll(";", ",");
    expect((await log(["append", "--data", "x", "--peers", commas])).code).to.equal(0);
  });

  it("does not mix nodes of two clusters", async () => {
    const stranger = await testCluster(1);
    try {
      await stranger.startAll();
      await stranger.leader(stranger.client());
      const peers = [stranger.peers, ...cluster.peers.split(";").slice(1)].join(";");
      // The first node to respond determines the cluster, and may know a better address for the stray node.
      const text = (await log(["status", "--peers", peers])).stdout.toString();
      const answered = (of: TestCluster): number =>
        text.match(new RegExp(` (${of.nodes.map(({ child }) => child?.pid).join("|")})$`, "gm"))?.length ?? 0;
      const strays = text.match(/^n\d: .*cluster [0-9a-f]{32}, .*[0-9a-f]{32}\. If/gm)?.length ?? 0;
      expect(Math.min(answered(stranger), answered(cluster)), text).to.equal(0);
      expect(answered(stranger) + answered(cluster) + strays, text).to.equal(3);
    } finally {
      await stranger.dispose();
    }
  });

  it("has an exit code for each kind of failure, and suggests what to do", async () => {
    const cases: readonly [code: number, args: readonly string[], told: RegExp][] = [
      [64, ["apend"], /did you mean append\?/i],
      [64, ["append"], /exactly one of --data TEXT, --file PATH and -/],
      [64, ["append", "--data", "x", "-"], /exactly one/],
      [64, ["get"], /--index/],
      [64, ["get", "--index", "-1"], /whole number from 0/],
      [64, ["tail", "--form", "1"], /did you mean --from\?/i],
      [64, ["append", "--data", "x", "--timeout", "soon"], /500ms, 10s or 2m/],
      [64, ["append", "--data", "x", "--peers", "nobody"], /id-host:port/],
      [
        66,
        ["append", "--file", "/none"],
        /cannot read the entry\n +\/none: there is no such file\n +Nothing was app/,
      ],
      [66, ["append", "--file", "/"], /it is a directory/],
      [
        1,
        ["get", "--index", "99999"],
        /index-out-of-range[\s\S]*has not reached that index yet.*--from 99999 --follow/,
      ],
      [64, ["append", "--data", "\ufffd"], /invalid UTF-8.*pass binary data with - or --file/],
      [1, ["get", "--index", "0"], /internal-entry/],
      [1, ["append", "--data", "x", "--group", "other"], /unknown-group/],
      [1, ["transfer", "--to", "n9"], /unknown-node[\s\S]*Did you mean n\d\? Available: n0, n1, n2\./],
      [75, ["status", "--timeout", "1ms"], /none of n0, n1, n2 responded within 1ms[\s\S]*--timeout/],
      [69, ["append", "--data", "x", "--peers", "n0-127.0.0.1:1", "--timeout", "2s"], /can be reached/],
      [69, ["tail", "--peers", "n0-127.0.0.1:1", "--timeout", "2s"], /can be reached/],
      [69, ["tail", "--follow", "--peers", "n0-127.0.0.1:1", "--timeout", "2s"], /can be reached/],
      [69, ["status", "--peers", "n0-127.0.0.1:1", "--timeout", "2s"], /can be reached/],
      [69, ["transfer", "--to", "n0", "--peers", "n0-127.0.0.1:1", "--timeout", "2s"], /can be reached/],
      [
        69,
        ["readonly", "--node", "n1", "on", "--peers", "n0-127.0.0.1:1;n1-127.0.0.1:2", "--timeout", "2s"],
        /Node n1 cannot be reached/,
      ],
      [0, ["--help"], /^$/],
    ];
    const check = async ([code, args, reported]: (typeof cases)[number]): Promise<void> => {
      const result = await log(args);
      expect(result.code, `${args.join(" ")}: ${result.stderr}`).to.equal(code);
      expect(result.stderr, args.join(" ")).to.match(reported);
      expect(result.stderr).to.not.match(/\n\s+at .*\.js:\d/);
      if (code !== 0) expect(result.stdout.toString()).to.equal("");
    };
    for (let i = 0; i < cases.length; i += 4) await Promise.all(cases.slice(i, i + 4).map(check));
  });

  it("also prints an error as JSON on the last line of standard error with --json", async () => {
    const reported = async (...args: readonly string[]): Promise<unknown> => {
      const { stderr } = await log([...args, "--json"]);
      return (JSON.parse(stderr.trimEnd().split("\n").at(-1) ?? "") as { readonly error: unknown }).error;
    };
    expect(await reported("get", "--index", "99999")).to.include({
      code: "index-out-of-range",
      retry: "never",
    });
    expect(await reported("append", "--file", "/none")).to.deep.equal({
      code: "unreadable-input",
      retry: "never",
      message: "/none: there is no such file",
    });
    const unreachable = ["--peers", "n0-127.0.0.1:1", "--timeout", "1s"];
    expect(await reported("append", "--data", "x", ...unreachable)).to.include({
      code: "timeout",
      retry: "later",
    });
    expect((await log(["get", "--index", "99999"])).stderr).to.not.contain("{");
  });

  it("an append that is still reading its input exits on the first signal, with the documented code", async () => {
    const started = (...input: readonly string[]) => {
      const args = [program, "log", "append", ...input, "--peers", cluster.peers];
      const child = spawn(process.execPath, args, { stdio: ["pipe", "ignore", "ignore"] });
      child.stdin.on("error", () => undefined);
      const ended = new Promise<unknown>((resolve) => child.once("exit", (...how) => resolve(how)));
      return { child, ended };
    };
    const piped = started("-");
    // More than a pipe can buffer: once this write completes, the command is reading.
    await new Promise((resolve) => piped.child.stdin.write(Buffer.alloc(1_000_000), resolve));
    piped.child.kill("SIGINT");
    expect(await piped.ended).to.deep.equal([130, null]);

    const fifo = path.join(cluster.root, "fifo");
    expect(spawnSync("mkfifo", [fifo]).status).to.equal(0);
    const named = started("--file", fifo);
    // Opens once the command has opened the other end.
    const writer = await fs.promises.open(fifo, "w");
    named.child.kill("SIGTERM");
    // Terminated by the signal itself, which a shell shows as 143.
    expect(await named.ended).to.deep.equal([null, "SIGTERM"]);
    await writer.close();
  });

  it("a failed transfer reports what is wrong with the transferee", async () => {
    const leader = await cluster.leader(cluster.client());
    const still = cluster.nodes.find((node) => node !== leader);
    still?.signal("SIGSTOP");
    const failed = await log(["transfer", "--to", still?.id ?? "", "--timeout", "20s"]);
    still?.signal("SIGCONT");
    expect(failed.code, failed.stderr).to.equal(75);
    expect(failed.stderr).to.match(new RegExp(`transfer-failed[\\s\\S]*${still?.id} does not respond`));
  });

  it("an append that loses its quorum exits with 75 and reports that the outcome is unknown", async () => {
    const leader = await cluster.leader(cluster.client());
    const only = `${leader.id}-127.0.0.1:${leader.port}`;
    const args = [program, "log", "append", "-", "--timeout", "3s", "--peers", only];
    const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "pipe"] });
    let reported = "";
    child.stderr.on("data", (bytes: Buffer) => {
      reported += bytes.toString();
    });
    const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
    // The command waits for its input. When that arrives, the leader is still in office but no follower
    // responds.
    await sleep(4_000);
    for (const node of cluster.nodes) if (node !== leader) node.signal("SIGSTOP");
    child.stdin.end("perhaps");
    const code = await ended;
    for (const node of cluster.nodes) node.signal("SIGCONT");
    expect(code, reported).to.equal(75);
    expect(reported).to.contain("outcome-unknown");
    expect(reported).to.match(/The outcome is unknown: the entry may or may not be in the log/);
  });
});
