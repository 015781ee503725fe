import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { freePortRange } from "#harness/free-ports";
import type { Process } from "#harness/servers/process";
import { Processes } from "#harness/servers/processes";
import type { Overview } from "#operate/inspect/diagnose/overview";
import { portCount } from "#prod/platform/process/hosts";
import { hasExited } from "#prod/platform/process/platform";
import type { Ready } from "./support/dev.ts";
import { jsonOf, quorumlog, type Run } from "./support/run.ts";

describe("e2e: quorumlog dev and the client commands", () => {
  let [data, base] = ["", 0];
  let dev: Process;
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

  let processes: Processes;

  before(async () => {
    processes = Processes.temporary("commands");
    data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog dev "));
    base = await freePortRange(portCount);
    // A variable that is meant for a server of the user's own must not reach these.
    dev = processes.background(
      [
        "quorumlog",
        "dev",
        "log",
        "streams",
        "brokers",
        "--data",
        data,
        "--base-port",
        String(base),
        "--json",
      ],
      {
        QUORUMLOG_SELF_ID: "n7",
      },
    );
    ready = await dev.nextJson<Ready>();
    ready.environment.QUORUMLOG_TIMEOUT = "60s";
  });
  after(async () => {
    await dev.stop("SIGINT");
    fs.rmSync(data, { recursive: true, force: true });
    await processes.dispose();
  });

  it("runs every role, and refuses to start on ports that are in use", async () => {
    expect(new Set(ready.services.map(({ role }) => role)).size).to.equal(7);
    expect(await failure(`dev log --base-port ${base}`)).to.deep.equal([69, "port-in-use"]);
  });

  it("finds every server from one address of each kind", async () => {
    const seeds = ["log", "metadata", "name-server"].map(
      (kind) => ready.services.find(({ role }) => role === kind)?.address,
    );
    const watch = processes.background([
      "quorumlog",
      "status",
      ...seeds,
      "--watch",
      "--interval",
      "100ms",
      "--json",
    ]);
    try {
      for (;;) {
        const { health, services } = await watch.nextJson<Overview>();
        const found = services.flatMap(({ role, servers }) =>
          servers.map(({ address, pid }) => ({ role, address, pid })),
        );
        // The gRPC proxy announces itself once a second.
        if (health !== "healthy" || !found.some(({ role }) => role === "broker-proxy")) continue;
        expect(found).to.have.deep.members(
          ready.services.map(({ role, address, pid }) => ({ role, address, pid })),
        );
        break;
      }
    } finally {
      expect(await watch.stop("SIGINT")).to.equal(130);
    }
  });

  it("reports a paused node, and lets no other node stop meanwhile", async () => {
    const { pid } = ready.services[1];
    // A paused leader would make the log unavailable until the next election.
    expect((await run("log transfer --to n2")).code).to.equal(0);
    process.kill(pid, "SIGSTOP");
    try {
      const peers = `--peers ${ready.environment.QUORUMLOG_PEERS}`;
      const [status, other, typo] = await Promise.all(
        ["", " --safe-to-stop n0", " --safe-to-stop n9"].map((flags) => run(`status ${peers}${flags}`)),
      );
      expect([status.code, other.code, typo.code]).to.deep.equal([11, 12, 1]);
      expect(jsonOf<Overview>(status).problems).to.satisfy((all) =>
        all.some(({ code, server }) => code === "silent" && server === "n1"),
      );
    } finally {
      process.kill(pid, "SIGCONT");
    }
    expect((await rows("status --safe-to-stop n0 --watch")).at(-1)).to.include({ safe: true });
  });

  it("lets no bookie stop that has the only copy of a ledger", async () => {
    const [{ ledgerId }] = await rows("ledger create alone --ensemble 1");
    const info = JSON.stringify(await rows(`ledger info ${ledgerId}`));
    const holder = ready.services.find(({ address }) => info.includes(address))?.address;
    const other = ready.services.find(({ role, address }) => role === "bookie" && address !== holder);
    await rows(`status --safe-to-stop ${other.address} --watch`);
    expect(jsonOf(await run(`status --safe-to-stop ${holder}`))).to.deep.include({
      reasons: [`Entries of ledger ${ledgerId} have no copy on another bookie.`],
    });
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
    const follower = processes.background(
      ["quorumlog", "topic", "tail", "events", "-n", "1", "-f", "--json"],
      ready.environment,
    );
    try {
      expect((await follower.nextJson()).data).to.equal("599");
      const [{ queues }] = await rows("topic describe events");
      const leader = ready.services.find(({ address }) => address === queues[0].leader);
      process.kill(leader?.pid as number, "SIGKILL");
      expect(await dev.nextJson()).to.include({ event: "exited", pid: leader?.pid });
      await rows("topic send events after");
      expect((await follower.nextJson()).data).to.equal("after");
    } finally {
      expect(await follower.stop("SIGINT")).to.equal(130);
    }
    await rows("topic delete events --yes");
    expect(await failure("topic send events lost")).to.deep.equal([1, "no-such-topic"]);
  });

  it("stops every server on Ctrl-C, and finds its data and ports again", async () => {
    expect(await dev.stop("SIGINT")).to.equal(0);
    expect(ready.services.filter(({ pid }) => !hasExited(pid))).to.deep.equal([]);
    dev = processes.background(["quorumlog", "dev", "streams", "--data", data, "--json"]);
    await dev.nextJson();
    await rows("stream append kept new");
    const [{ before }] = await rows("stream truncate kept --before 2:0:0 --yes");
    expect(before).to.equal("2:0:0");
    expect(await texts("stream tail kept")).to.deep.equal(["new"]);
  });
});
