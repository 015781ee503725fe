import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect } from "chai";
import { entryBodyBytesMax } from "#core/base/entry";
import { program, sleep, type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog, type Run } from "./support/run.ts";

interface Loaded {
  readonly entries: number;
  readonly first: number | null;
  readonly last: number | null;
}

describe("e2e: many entries on the command line", () => {
  let cluster: TestCluster;
  const texts = Array.from({ length: 600 }, (_, at) => `entry ${at}`);
  const bytes = Uint8Array.of(0xff, 0xfe, 0);

  before(async () => {
    cluster = await testCluster(1);
    await cluster.startAll();
    await cluster.leader(cluster.client());
  });
  after(() => cluster.dispose());

  const log = (args: readonly string[], input?: string | Uint8Array): Promise<Run> =>
    quorumlog(["log", ...args], {
      env: { QUORUMLOG_PEERS: cluster.peers },
      ...(input === undefined ? {} : { input }),
    });
  const linesOf = ({ stdout }: Run): string[] => stdout.toString().split("\n").slice(0, -1);

  it("appends what was printed as JSON, text and bytes, in order", async () => {
    const client = cluster.client();
    await client.appendBatch([...texts, bytes]);
    const printed = await log(["tail", "--json"]);
    const loaded = jsonOf<Loaded>(await log(["load", "--json"], printed.stdout.toString()));
    expect(loaded.entries).to.equal(601);
    const again = await log(["tail", "--json", "--from", String(loaded.first)]);
    const bodies = (run: Run) => linesOf(run).map((line) => ({ ...JSON.parse(line), index: 0, term: 0 }));
    expect(bodies(again)).to.deep.equal(bodies(printed));
    expect(Buffer.from((await client.get(loaded.last ?? 0)).data)).to.deep.equal(Buffer.from(bytes));
  });

  it("appends each line of an input as an entry, whatever bytes it holds", async () => {
    const lines = [...texts, "", "grüße", "last"];
    const input = Buffer.concat([Buffer.from(`${lines.join("\n")}\r\n`), bytes]);
    const { entries, first, last } = jsonOf<Loaded>(await log(["append", "-", "--lines", "--json"], input));
    expect([entries, (last ?? 0) - (first ?? 0)]).to.deep.equal([604, 603]);
    const stored: Buffer[] = [];
    for await (const { data } of cluster.client().tail({ from: first ?? 0, follow: false }))
      stored.push(Buffer.from(data));
    expect(stored.slice(0, -1).map(String)).to.deep.equal(lines);
    expect(stored.at(-1)).to.deep.equal(Buffer.from(bytes));
    const long = await log(["append", "-", "--lines"], `one\n${"x".repeat(entryBodyBytesMax + 1)}\n`);
    expect([long.code, long.stderr]).to.satisfy(
      ([code, output]: [number, string]) =>
        code === 1 && /line 2 exceeds the entry size limit.*\n.*1 entries/.test(output),
    );
    const unreadable = await log(["append", "--file", cluster.root, "--lines"]);
    expect(`${unreadable.code} ${unreadable.stderr}`).to.match(/^66 .*it is a directory/s);
  });

  it("reports which line is invalid, and how many entries were appended before it", async () => {
    const good = '{"data":"loaded"}\n'.repeat(300);
    const refused = await log(["load"], `${good}{"data":5}\n`);
    expect([refused.code, refused.stdout.length]).to.deep.equal([66, 0]);
    expect(refused.stderr).to.match(
      /line 301 is not an entry.*; 300 entries of the input were already appended/,
    );
    expect(linesOf(await log(["load"], ""))).to.deep.equal(["appended 0 entries"]);
    const wrong = await log(["load"], '{"data":"no base 64","encoding":"base64"}');
    expect(wrong.stderr).to.match(/line 1 is not an entry/);
  });

  it("appends input as it arrives, as from a following tail", async () => {
    const from = (await cluster.client().readIndex()) + 1;
    const env = { ...process.env, QUORUMLOG_PEERS: cluster.peers };
    const child = spawn(process.execPath, [program, "log", "load"], { env });
    const exit = once(child, "exit");
    child.stdin.write('{"data":"one"}\n{"data":"two"}\n{"da');
    const seen: string[] = [];
    for await (const { data } of cluster.client().tail({ from })) {
      seen.push(new TextDecoder().decode(data));
      if (seen.length === 2) child.stdin.end('ta":"three"}');
      if (seen.length === 3) break;
    }
    expect(seen).to.deep.equal(["one", "two", "three"]);
    expect(await exit).to.deep.equal([0, null]);
  });

  it("rejects text that it could not store unchanged", async () => {
    const halfCharacter = await log(["load"], '{"data":"a\\ud800b"}\n');
    expect(`${halfCharacter.code} ${halfCharacter.stderr}`).to.match(/^66 .*line 1 is not an entry/s);
    const latin = await log(["load"], Buffer.from('{"data":"caf\xe9"}\n', "latin1"));
    expect(`${latin.code} ${latin.stderr}`).to.match(/^66 .*the input is not UTF-8 text/s);
    const marked = await log(["load"], '\ufeff{"data":"behind a mark"}\n');
    expect(marked.code, marked.stderr).to.equal(0);
  });

  it("starts a tail at the newest entries, and stops after a given count", async () => {
    const { indexes } = await cluster.client().appendBatch(["one", "two", "three"]);
    expect(linesOf(await log(["tail", "--last", "2"])).map((line) => line.slice(-5).trim())).to.deep.equal([
      "two",
      "three",
    ]);
    expect(linesOf(await log(["tail", "--last", "0"]))).to.deep.equal([]);
    const all = linesOf(await log(["tail"])).length;
    expect(linesOf(await log(["tail", "--last", "99999"]))).to.have.length(all);
    const followed = await log(["tail", "--from", String(indexes[0]), "--count", "3", "--follow"]);
    expect([followed.code, linesOf(followed).length]).to.deep.equal([0, 3]);
    expect((await log(["tail", "--from", "1", "--last", "2"])).code).to.equal(64);
    // The same short options as `tail`.
    const short = await log(["tail", "-n", "2", "--count", "2", "-f"]);
    expect([short.code, linesOf(short).length]).to.deep.equal([0, 2]);
  });

  it("a following tail distinguishes an outage from an idle log", async () => {
    const env = { ...process.env, QUORUMLOG_PEERS: cluster.peers };
    const args = [program, "log", "tail", "--follow", "--last", "1", "--timeout", "3s"];
    const child = spawn(process.execPath, args, { env });
    let reported = "";
    child.stderr.on("data", (bytes) => {
      reported += bytes;
    });
    const node = cluster.nodes[0];
    if (node === undefined) throw new Error("the cluster has a node");
    const until = async (text: string): Promise<void> => {
      while (!reported.includes(text)) await sleep(50);
    };
    // The tail has started.
    await once(child.stdout, "data");
    await node.kill();
    await until("the log is unavailable; still waiting: ");
    await node.start();
    await until("the log is available again");
    const exit = once(child, "exit");
    child.kill("SIGTERM");
    expect(await exit).to.deep.equal([143, null]);
  });

  it("exits on the first signal while its output is not being read", async () => {
    await cluster.client().append("x".repeat(1_000_000));
    const env = { ...process.env, QUORUMLOG_PEERS: cluster.peers };
    const child = spawn(process.execPath, [program, "log", "tail", "--follow", "--last", "1"], { env });
    const exit = once(child, "exit");
    await once(child.stdout, "readable");
    child.kill("SIGTERM");
    expect(await exit).to.deep.equal([143, null]);
  });
});
