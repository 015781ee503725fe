import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import * as readline from "node:readline";
import { expect } from "chai";
import { hasExited } from "#cli/command/pid-file";
import { portCount } from "#cli/dev/ports";
import { freePorts } from "../support/free-ports.ts";
import { program } from "./support/cluster.ts";
import type { Run } from "./support/run.ts";
import { quorumlog } from "./support/run.ts";

interface Ready {
  readonly services: readonly { readonly role: string; readonly address: string; readonly pid: number }[];
  readonly environment: Record<string, string>;
}

async function freeRange(): Promise<number> {
  for (;;) {
    const ports = await freePorts(portCount);
    if (ports.every((port, at) => port - at === ports[0])) return ports[0] as number;
  }
}

/** A command that keeps running, with its output as JSON lines. */
class Background {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown[]>;
  private readonly lines: AsyncIterator<string>;
  private stderr = "";

  constructor(args: readonly string[], env: object = {}) {
    const child = spawn(process.execPath, [program, ...args, "--json"], { env: { ...process.env, ...env } });
    this.child = child;
    this.exited = once(child, "exit");
    this.lines = readline.createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stderr.on("data", (bytes) => {
      this.stderr += bytes;
    });
  }

  async next<T = Record<string, unknown>>(): Promise<T> {
    const { done, value } = await this.lines.next();
    if (done) throw new Error(`the command has ended: ${this.stderr}`);
    return JSON.parse(value) as T;
  }

  async interrupt(): Promise<unknown> {
    this.child.kill("SIGINT");
    return (await this.exited)[0];
  }
}

describe("e2e: quorumlog dev and the client commands", function () {
  this.timeout(180_000);
  let [data, base] = ["", 0];
  let dev: Background;
  let ready: Ready;
  const run = (line: string, input = ""): Promise<Run> =>
    quorumlog([...line.split(" "), "--json"], { env: ready.environment, input, timeoutMs: 90_000 });
  const rows = async (line: string, input = ""): Promise<Record<string, unknown>[]> => {
    const { code, stdout, stderr } = await run(line, input);
    expect(code, stderr).to.equal(0);
    return stdout
      .toString()
      .split("\n")
      .filter(Boolean)
      .map((one) => JSON.parse(one));
  };
  const texts = async (line: string): Promise<unknown[]> => (await rows(line)).map((row) => row.data);
  const failure = async (line: string, input = ""): Promise<unknown[]> => {
    const { code, stderr } = await run(line, input);
    return [code, JSON.parse(stderr.trimEnd().split("\n").at(-1) ?? "").error.code];
  };
  const numbers = Array.from({ length: 600 }, (_, at) => String(at));

  before(async () => {
    data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog dev "));
    base = await freeRange();
    // A variable that is meant for a server of the user's own must not reach these.
    dev = new Background(["dev", "--data", data, "--base-port", String(base)], { QUORUMLOG_SELF_ID: "n7" });
    ready = await dev.next<Ready>();
    ready.environment.QUORUMLOG_TIMEOUT = "60s";
  });
  after(async () => {
    await dev.interrupt();
    fs.rmSync(data, { recursive: true, force: true });
  });

  it("runs every role, and refuses to start on ports that are in use", async () => {
    expect(new Set(ready.services.map(({ role }) => role)).size).to.equal(7);
    expect(await failure(`dev log --base-port ${base}`)).to.deep.equal([69, "port-in-use"]);
  });

  it("takes a log entry and its index as arguments", async () => {
    const [{ index }] = await rows("log append hello");
    expect(await texts(`log get ${index}`)).to.deep.equal(["hello"]);
  });

  it("appends to a stream in order, resumes after a position, and asks before deleting", async () => {
    await rows("stream create kept gone");
    const [{ first }] = await rows("stream append kept - --lines", numbers.join("\n"));
    expect(await texts(`stream tail kept --after ${first}`)).to.deep.equal(numbers.slice(1));
    expect(await failure("stream append missing - --lines", "a\nb\n")).to.deep.equal([1, "no-such-stream"]);
    expect(await failure("stream delete kept", "n\n")).to.deep.equal([1, "declined"]);
    await rows("stream delete gone --yes");
    expect(await rows("stream list")).to.deep.equal([{ stream: "kept" }]);
  });

  it("stores no line after one that is too large", async () => {
    await rows("stream create prefix");
    const input = `a\n${"x".repeat(2_000_000)}\nb\n`;
    expect(await failure("stream append prefix - --lines", input)).to.deep.equal([1, "record-too-large"]);
    expect(await texts("stream tail prefix")).to.deep.equal(["a"]);
    await rows("stream delete prefix --yes");
  });

  it("writes, reads and deletes a ledger, and never formats a cluster twice", async () => {
    const [{ ledgerId }] = await rows("ledger create - --lines --password secret", "a\nb\nc\n");
    expect((await rows("ledger format"))[0]).to.include({ created: false });
    expect(await texts(`ledger read ${ledgerId} --from 1 --password secret`)).to.deep.equal(["b", "c"]);
    expect(await rows("ledger list")).to.deep.include({ ledgerId, state: "CLOSED", entries: 3, bytes: 3 });
    expect((await rows(`ledger info ${ledgerId}`))[0])
      .to.include({ lastEntryId: 2 })
      .and.not.have.property("password");
    await rows(`ledger delete ${ledgerId}`, "y\n");
    expect(await failure(`ledger info ${ledgerId}`)).to.deep.equal([1, "no-such-ledger"]);
  });

  it("binds a new namespace only to a formatted cluster, and keeps an existing binding", async () => {
    const uri = `distributedlog://${ready.environment.QUORUMLOG_METADATA}/other/namespace`;
    expect(await failure(`namespace create ${uri} --root /a/b`)).to.deep.equal([1, "not-formatted"]);
    await rows("ledger format --root /a/b");
    expect((await rows(`namespace create ${uri} --root /a/b`))[0]).to.include({ created: true });
    expect(await failure(`namespace create ${uri}`)).to.deep.equal([1, "already-bound"]);
  });

  it("merges a topic's queues in order, and follows it through the loss of the leader", async () => {
    await rows("topic create events --queues 3");
    await rows("topic send events - --lines", numbers.join("\n"));
    expect(await texts("topic tail events")).to.deep.equal(numbers);
    const follower = new Background(["topic", "tail", "events", "-n", "1", "-f"], ready.environment);
    try {
      expect((await follower.next()).data).to.equal("599");
      const [{ queues }] = await rows("topic describe events");
      const leader = ready.services.find(({ address }) => address === queues[0].leader);
      process.kill(leader?.pid as number, "SIGKILL");
      expect(await dev.next()).to.include({ event: "exited", pid: leader?.pid });
      await rows("topic send events after");
      expect((await follower.next()).data).to.equal("after");
    } finally {
      expect(await follower.interrupt()).to.equal(130);
    }
    await rows("topic delete events --yes");
    expect(await failure("topic send events lost")).to.deep.equal([1, "no-such-topic"]);
  });

  it("stops every server on Ctrl-C, and finds its data and ports again", async () => {
    expect(await dev.interrupt()).to.equal(0);
    expect(ready.services.filter(({ pid }) => !hasExited(pid))).to.deep.equal([]);
    dev = new Background(["dev", "streams", "--data", data]);
    await dev.next();
    await rows("stream append kept new");
    const [{ before }] = await rows("stream truncate kept --before 2:0:0 --yes");
    expect(before).to.equal("2:0:0");
    expect(await texts("stream tail kept")).to.deep.equal(["new"]);
  });
});
