import { type ChildProcess, execFile, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import { type Dlsn, StreamClient } from "quorumlog";
import { hangMsMax } from "#harness/processes";
import { freeDlogLocalPort } from "#harness/servers/stream-cluster";
import { projectRoot } from "../support/sources.ts";
import { programsOf } from "./support/documents.ts";
import { run } from "./support/run.ts";

const dlog = path.join(projectRoot, "dist/cli/dlog.js");
const text = (data: Uint8Array): string => new TextDecoder().decode(data);

describe("e2e: dlog local, and streams as a library", () => {
  let local: ChildProcess | undefined;
  let output = "";
  let namespace = "";

  before(async () => {
    const port = await freeDlogLocalPort();
    local = spawn(process.execPath, [dlog, "local", "--port", `${port}`]);
    local.stdout?.on("data", (bytes: Buffer) => {
      output += bytes.toString();
    });
    local.stderr?.on("data", (bytes: Buffer) => {
      output += bytes.toString();
    });
    while (!output.includes("Ctrl-C stops it")) {
      expect(local.exitCode, output).to.equal(null);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    namespace = /distributedlog:\S+/.exec(output)?.[0] ?? "";
  });
  after(() => local?.kill("SIGKILL"));

  it("runs the example", async () => {
    const example = path.join(projectRoot, "dist/examples/streams.js");
    const env = { ...process.env, QUORUMLOG_NAMESPACE: namespace };
    const { stdout } = await promisify(execFile)(process.execPath, [example], { env });
    expect(stdout.trim().split("\n")).to.have.length(10);
    expect(stdout).to.match(/^segment 1, entry 0: greeting 0\n/);
  });

  for (const [manual, shown] of [
    ["docs/develop/streams.md", "one coffee"],
    ["docs/develop/ledgers.md", "0 one\n1 two\n"],
  ] as const)
    it(`runs the program of ${manual}`, async () => {
      const [program] = programsOf(manual);
      const file = path.join(projectRoot, "dist", `manual-${process.pid}.mjs`);
      const servers = new URL(namespace).host;
      fs.writeFileSync(file, (program?.text ?? "").replace("127.0.0.1:2181", servers));
      try {
        const { stdout } = await promisify(execFile)(process.execPath, [file]);
        expect(stdout).to.contain(shown);
      } finally {
        fs.rmSync(file);
      }
    });

  it("prints the command that runs the ledger example", async () => {
    const command = /ZK_SERVERS=.*ledger\.js/.exec(output)?.[0] ?? "";
    const { stdout } = await promisify(execFile)("bash", ["-c", command]);
    expect(stdout).to.contain("one two three");
  });

  it("reads from the start, a position, a transaction id and the end, and stops on an abort signal", async () => {
    await using client = new StreamClient({ namespace });
    expect(await client.create("s")).to.equal(true);
    expect(await client.create("s")).to.equal(false);
    expect(await client.list()).to.include("s");
    const places: Dlsn[] = [];
    for (let n = 0; n < 5; n++) places.push(await client.append("s", `record ${n}`, { txid: BigInt(n) }));
    const first = async (from: Parameters<typeof client.read>[1]): Promise<string> => {
      for await (const { data } of client.read("s", from)) return text(data);
      return "nothing";
    };
    expect(await first({})).to.equal("record 0");
    expect(await first({ from: places[2] as Dlsn })).to.equal("record 2");
    expect(await first({ from: { txid: 3n } })).to.equal("record 3");
    // Readers see a record a little after its acknowledgement.
    for (const late = Date.now() + hangMsMax; (await first({ from: "last" })) !== "record 4";)
      expect(Date.now()).to.be.below(late);
    // Until all bookies know that it is confirmed, a reader from the end may still get the last record.
    const awaitEndAfter = async (last: string): Promise<void> => {
      for (const late = Date.now() + hangMsMax; ; expect(Date.now()).to.be.below(late)) {
        const record = await first({ from: "end", signal: AbortSignal.timeout(300) });
        if (record === "nothing") return;
        expect(record).to.equal(last);
      }
    };
    await awaitEndAfter("record 4");
    const next = first({ from: "end" });
    await new Promise((resolve) => setTimeout(resolve, 500));
    await client.append("s", "record 5");
    expect(await next).to.equal("record 5");
    await awaitEndAfter("record 5");
  });

  it("copies the caller's buffer and start position", async () => {
    await using client = new StreamClient({ namespace });
    await client.create("reused");
    const buffer = Buffer.alloc(3);
    const words = ["one", "two", "six"];
    const [from] = await Promise.all(words.map((word) => client.append("reused", buffer.fill(word))));
    const records = client.read("reused", { from: from as Dlsn });
    Object.assign(from as Dlsn, { slot: 1 });
    const read: string[] = [];
    await client.append("reused", "end");
    for await (const { data } of records) if (read.push(text(data)) === words.length) break;
    expect(read).to.deep.equal(words);
  });

  it("rejects invalid arguments as not retryable, without failing other appends", async () => {
    await using client = new StreamClient({ namespace });
    await client.create("args");
    const calls = [
      client.append("", "x"),
      client.append(undefined as never, "x"),
      client.append("args", "x", { txid: 1n << 64n }),
      client.append("args", new Uint8Array(5_000_000)),
      client.read("../x").next(),
      client.read("args", { from: "first" as never }).next(),
      client.create("😀"),
    ].map((call) => call.then(String, ({ code, retry }) => `${code} ${retry}`));
    expect(await client.append("args", "fine")).to.include({ entryId: 0, slot: 0 });
    const bad = "bad-arguments never";
    const expected = [bad, bad, bad, "record-too-large never", bad, bad, "bad-configuration never"];
    expect(await Promise.all(calls)).to.deep.equal(expected);
  });

  it("names what is wrong", async () => {
    await using client = new StreamClient({ namespace });
    const fault = await client.append("no-such", "x").then(
      () => undefined,
      (error: unknown) => error,
    );
    expect(fault).to.include({ name: "StreamFault", code: "no-such-stream", retry: "never" });
    expect((fault as Error).message).to.match(/stream no-such does not exist$/);
    const below = new StreamClient({ namespace: `${namespace}/none` });
    const none = await below.list().catch((error: unknown) => error);
    await below.close();
    expect((none as Error).message).to.match(/^namespace .*none does not exist$/);
    const unbound = new StreamClient({ namespace: `distributedlog://${new URL(namespace).host}/nowhere` });
    const refused = await unbound.create("s").catch((error: unknown) => error);
    await unbound.close();
    expect(refused).to.include({ name: "StreamFault", code: "bad-arguments" });
    expect(() => new StreamClient({ namespace: "http://x" })).to.throw("distributedlog://host:port/path");
  });

  it("reports invalid options", async () => {
    const wrong = [["--port", "80"], ["--dir"], ["--prt", "2181"]];
    const texts = [
      "--port is 80; allowed: 1024 to 62000",
      "--dir takes a value: directory",
      "unknown option --prt",
    ];
    for (const [at, args] of wrong.entries()) {
      const { code, stderr } = await run(process.execPath, [dlog, "local", ...args]);
      expect(code).to.equal(64);
      expect(stderr).to.contain(`dlog local: ${texts[at]}\n`);
    }
  });

  it("prints the help of each service", async () => {
    for (const args of [["bookie"], ["zookeeper"], ["writeproxy"], ["local"]]) {
      const { code, stdout } = await run(process.execPath, [dlog, ...args, "--help"]);
      expect(code, args.join()).to.equal(0);
      expect(stdout.toString()).to.match(/^Usage: dlog /);
    }
  });

  it("stops during startup, and removes its data", async () => {
    const port = await freeDlogLocalPort();
    const piped = spawn(process.execPath, [dlog, "local", "--port", `${port}`]);
    const ended = new Promise((resolve) => piped.once("exit", resolve));
    let shown = "";
    for await (const bytes of piped.stdout) {
      // The metadata server is running and the cluster is being created. A second signal would force an
      // immediate exit.
      if (!shown.includes("process") && String(bytes).includes("process")) piped.kill("SIGINT");
      shown += bytes;
    }
    expect(await ended).to.equal(0);
    const directory = /^data and logs: (\S+)/.exec(shown)?.[1] ?? "";
    expect(directory).to.contain("dlog-local-");
    expect(fs.existsSync(directory)).to.equal(false);
  });

  it("stops cleanly even though its output pipe is closed", async () => {
    local?.stdout?.destroy();
    const ended = new Promise((resolve) => local?.once("exit", resolve));
    local?.kill("SIGINT");
    expect(await ended).to.equal(0);
  });
});
