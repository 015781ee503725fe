import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { projectRoot } from "../../support/sources.ts";
import { programsOf } from "../support/documents.ts";

describe("e2e: docs/develop/queues.md", () => {
  const [worker, validator, bulk, replay, ...others] = programsOf("docs/develop/queues.md");
  let processes: Processes;
  let nameServer = "";

  before(async () => {
    processes = Processes.temporary("queues-page");
    ({ nameServer } = await startBrokerGroup(processes));
    fs.mkdirSync(processes.path("node_modules"));
    fs.symlinkSync(projectRoot, processes.path("node_modules/quorumlog"));
  });
  after(() => processes.dispose());

  function start({ line, text }: { line: number; text: string }) {
    const file = processes.path(`line-${line}.mjs`);
    fs.writeFileSync(
      file,
      text.replace("new QueueClient()", `new QueueClient({ nameServers: "${nameServer}" })`),
    );
    const child = spawn(process.execPath, [file]);
    processes.onStop(() => child.kill("SIGKILL"));
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
    const exit = once(child, "close").then(([code]) => ({ code, output }));
    const prints = (pattern: RegExp) => retry("the output", async () => expect(output).to.match(pattern));
    return { child, exit, prints };
  }

  it("starts with a program that sends a job and receives it", async () => {
    expect(others).to.deep.equal([]);
    const running = start(worker);
    await running.prints(/sending { to: 'ada@example.com' }/);
    running.child.kill();
  });

  it("has a worker that refuses the job, and exits after SIGTERM", async () => {
    const running = start(validator);
    await running.prints(/failed at attempt 1: Refusal: unknown recipient ada@example.com/);
    running.child.kill("SIGTERM");
    expect((await running.exit).code).to.equal(0);
  });

  it("lists and replays the dead letter, once", async () => {
    expect((await start(replay).exit).output).to.match(
      /^signups [0-9A-F]{32} 1 unknown recipient ada@example.com\nreplayed 1\n$/,
    );
    expect(await start(replay).exit).to.deep.equal({ code: 0, output: "replayed 0\n" });
  });

  it("sends in bulk", async () => {
    expect(await start(bulk).exit).to.deep.equal({ code: 0, output: "sent 10000 jobs\n" });
  });
});
