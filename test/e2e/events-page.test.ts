import * as fs from "node:fs";
import { promisify } from "node:util";
import { credentials, makeClientConstructor } from "@grpc/grpc-js";
import { expect } from "chai";
import { freePort, freePortRange } from "#harness/free-ports";
import { Processes } from "#harness/servers/processes";
import { logNode } from "#harness/servers/roles";
import { EventClient, jsonOutcome, LogClient } from "#prod/index";
import { portCount } from "#prod/platform/process/hosts";
import { loadLogService } from "#prod/runtime/grpc/proto";
import { projectRoot } from "../support/sources.ts";
import type { Ready } from "./support/dev.ts";
import { programsOf } from "./support/documents.ts";
import { run } from "./support/run.ts";
import { runProgram } from "./support/terminal.ts";

describe("e2e: docs/develop/events.md and --program", () => {
  let processes: Processes;

  beforeEach(() => {
    processes = Processes.temporary("events-page");
  });
  afterEach(() => processes.dispose());

  async function oneNode(id: string, program: string) {
    const port = await freePort();
    const peers = `${id}-127.0.0.1:${port}`;
    return { peers, node: await logNode(processes, { id, port, peers }, ["--program", program]) };
  }

  it("starts with a program of 24 lines, whose events survive a backup and a restore", async () => {
    const [{ text }, ...others] = programsOf("docs/develop/events.md");
    expect([text.split("\n").length, others]).to.deep.equal([24, []]);
    const place = ["--data", processes.path("dev"), "--base-port", `${await freePortRange(portCount)}`];
    const dev = processes.background(["quorumlog", "dev", "log", "--program", "events", "--json", ...place]);
    const peers = (await dev.nextJson<Ready>()).environment["QUORUMLOG_PEERS"];
    const ran = await runProgram(
      text.replace("Client()", `Client({ peers: "${peers}", timeoutMs: 60_000 })`),
      peers,
    );
    expect(`${ran.stdout}${ran.stderr}`).to.equal("refused an overdraft\n{ ada: 30 }\n");
    await processes.run(
      "quorumlog",
      "backup",
      "--data",
      processes.path("dev/log-n0"),
      "--to",
      processes.path("backup"),
      "--require-current",
    );
    await dev.stop("SIGINT");

    const restored = await oneNode("n0", "events");
    await processes.run(
      "quorumlog",
      "restore",
      "--from",
      processes.path("backup"),
      "--data",
      restored.node.data,
      "--self-id",
      "n0",
    );
    await restored.node.start();
    const client = new EventClient({ peers: restored.peers, timeoutMs: 60_000 });
    processes.onStop(() => client.close());
    await client.append("ada", [{ amount: 1 }], { expectedVersion: 2 });
    const amounts = [];
    for await (const { events } of client.read("ada")) amounts.push(events[0].amount);
    expect(amounts).to.deep.equal([100, -70, 1]);
  });

  it("has a benchmark that runs", async () => {
    const { code, stdout, stderr } = await run(process.execPath, [
      `${projectRoot}/dist/bench/main.js`,
      "events",
      "--events",
      "100",
      "--json",
    ]);
    expect(code, stderr).to.equal(0);
    expect(JSON.parse(`${stdout}`).results[0]).to.include({ events: 100, streams: 10 });
  });

  it("runs the leases of docs/develop/programs.md, with the leader's time and waiting queries", async () => {
    fs.mkdirSync(processes.path("node_modules"));
    fs.symlinkSync(projectRoot, processes.path("node_modules/quorumlog"));
    const file = processes.path("leases.mjs");
    fs.writeFileSync(
      file,
      programsOf("docs/develop/programs.md").find(({ text }) => text.includes("class Leases")).text,
    );
    const { peers, node } = await oneNode("n0", file);
    await node.start();
    const client = new LogClient({ peers, timeoutMs: 60_000 });
    processes.onStop(() => client.close());
    const send = async (command) => jsonOutcome((await client.append(JSON.stringify(command))).outcome);
    const failure = (call) => call.then(expect.fail, (error) => error);
    const query = { isFree: "report" };

    await send({ name: "report", holder: "a" });
    const stolen = await failure(send({ name: "report", holder: "b", now: Date.now() + 3_600_000 }));
    expect(stolen.message).to.equal("a holds report");
    expect([await client.query(query), await client.query(query, { waitMs: 50 })]).to.deep.equal([
      false,
      false,
    ]);
    for (const waitMs of [-1, Number.NaN, "5"])
      expect(await failure(client.query(query, { waitMs }))).to.include({ code: "bad-configuration" });
    const signal = AbortSignal.timeout(50);
    expect(await failure(client.query(query, { waitMs: 60_000, signal }))).to.include({ code: "cancelled" });

    const grpc = new (makeClientConstructor(loadLogService(), "Log"))(
      peers.slice("n0-".length),
      credentials.createInsecure(),
    );
    processes.onStop(() => grpc.close());
    const byGrpc = async (waitMs) => {
      const { answer, notYet } = await promisify(grpc.Query.bind(grpc))({
        input: Buffer.from(JSON.stringify(query)),
        waitMs,
      });
      return [jsonOutcome(answer), notYet];
    };
    const waiting = [client.query(query, { waitMs: Number.POSITIVE_INFINITY }), byGrpc(60_000)];
    expect(await byGrpc(50)).to.deep.equal([false, true]);
    await send({ name: "report", holder: "a", release: true });
    expect(await Promise.all(waiting)).to.deep.equal([true, [true, false]]);
  });

  it("runs the module of docs/develop/programs.md, and then refuses any other program", async () => {
    fs.mkdirSync(processes.path("node_modules"));
    fs.symlinkSync(projectRoot, processes.path("node_modules/quorumlog"));
    const file = processes.path("my account.mjs");
    fs.writeFileSync(
      file,
      programsOf("docs/develop/programs.md").find(({ text }) => text.includes("export default")).text,
    );
    const { peers, node } = await oneNode("n0", file);
    await node.start();
    const client = new LogClient({ peers, timeoutMs: 60_000 });
    processes.onStop(() => client.close());
    for (const amount of [100, -70, -70]) await client.append(JSON.stringify({ amount }));
    expect(await client.query("balance", { program: "account" })).to.equal(30);
    await node.stop();

    const command = node.command.slice(0, -2);
    for (const [flags, error] of [
      [[], /belongs to the program account, but this node runs no program/],
      [["--program", "events"], /belongs to the program account, but this node runs the program events/],
      [["--program", "evnets"], /cannot load the program/],
    ]) {
      const { code, stderr } = await processes.command([...command, ...flags], 60_000);
      expect(code, stderr).to.be.above(0);
      expect(stderr).to.match(error);
    }
  });
});
