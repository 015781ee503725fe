import * as fs from "node:fs";
import * as bullmq from "bullmq";
import { expect } from "chai";
import { freePortRange, freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { logNode } from "#harness/servers/roles";
import { openJobs } from "#prod/bullmq";
import { portCount } from "#prod/platform/process/hosts";
import { projectRoot } from "../support/sources.ts";
import type { Ready } from "./support/dev.ts";

const yearMs = 365 * 86_400_000;
const dataOf = (number: number): string => String(number).padEnd(2_000, "x");

/** Adds a job for next year. Then it adds others without end, and prints the number of each that is acknowledged. */
const application = `
import * as bullmq from "bullmq";
import { openJobs } from "quorumlog/bullmq";
const jobs = await openJobs({ bullmq, directory: process.argv[2], timeoutMs: 60_000 });
const queue = new bullmq.Queue("work", {}, jobs.backend);
await queue.add("reminder", "r".repeat(2_000), { delay: ${yearMs}, jobId: "reminder" });
for (let number = 0; ; number++) {
  await queue.add("job", String(number).padEnd(2_000, "x"));
  console.log(number);
}`;

describe("e2e: docs/develop/bullmq.md", () => {
  let processes: Processes;

  beforeEach(() => {
    processes = Processes.temporary("bullmq");
  });
  afterEach(() => processes.dispose());

  async function connect(peers: string) {
    const jobs = await openJobs({ bullmq, peers, timeoutMs: 60_000 });
    processes.onStop(() => jobs.close());
    return { jobs, queue: new bullmq.Queue("work", {}, jobs.backend) };
  }

  it("keeps an embedded node's jobs through SIGKILL, growth to three nodes, the log's retention and a restore", async () => {
    const ports = await freePorts(4);
    const program = ["--program", "jobs"];
    const member = (n: number, id = `n${n}`) => ({
      id,
      port: ports[n],
      peers: `${id}-127.0.0.1:${ports[n]}`,
    });
    const first = await logNode(processes, member(0), program);
    fs.mkdirSync(processes.path("node_modules"));
    fs.symlinkSync(projectRoot, processes.path("node_modules/quorumlog"));
    fs.symlinkSync(`${projectRoot}/node_modules/bullmq`, processes.path("node_modules/bullmq"));
    fs.writeFileSync(processes.path("app.mjs"), application);
    const app = processes.spawn("app", [process.execPath, processes.path("app.mjs"), first.data], {
      channel: "stdout",
    });
    const acknowledged = 300;
    while (Number(await app.nextLine()) < acknowledged - 1);
    await processes.run(
      "quorumlog",
      "backup",
      "--data",
      first.data,
      "--to",
      processes.path("early"),
      "--require-current",
    );
    await app.kill();

    await first.start();
    const log = (...args: string[]) =>
      processes.run("quorumlog", "log", ...args, "--peers", first.address, "--timeout", "60s");
    await log("add", `n0=${first.address}`);
    const { jobs, queue } = await connect(first.address);
    const stored = (await queue.getWaiting(0, acknowledged - 1)).map(({ data }) => data);
    expect(stored).to.deep.equal(Array.from({ length: acknowledged }, (_, number) => dataOf(number)));

    // Enough traffic for the log to delete the reminder's first entry.
    await queue.drain();
    await retry("the log's retention", async () => {
      for (let count = 0; count < 16; count++)
        await (await queue.add("large", "x".repeat(3 * 2 ** 20))).remove();
      if ((await first.metric("quorumlog_first_index")) < acknowledged)
        throw new Error("nothing is deleted yet");
    });
    await queue.addBulk(stored.map((data) => ({ name: "job", data })));
    const others = [];
    for (const n of [1, 2]) {
      await log("add", `n${n}=127.0.0.1:${ports[n]}`);
      others.push(await (await logNode(processes, member(n), [...program, "--join"])).start());
    }
    await retry("complete voters", async () => {
      for (const node of others) expect(await node.metric("quorumlog_missing_entries")).to.equal(0);
      await processes.run("quorumlog", "status", "--peers", first.address, "--safe-to-stop", "n0");
    });
    // The first node still lists only itself, which is a warning.
    const { stdout } = await processes.command(["quorumlog", "status", "--json", "--peers", first.address]);
    expect(stdout).to.contain("jobs: 300 waiting, 1 delayed").and.contain("is configured as the only voter");
    expect((await others[0].metrics()).get('quorumlog_jobs{state="delayed"}')).to.equal(1);
    await first.kill();

    const seen = [];
    await new Promise((resolve, reject) => {
      const worker = new bullmq.Worker(
        "work",
        async ({ data }) => void seen.push(data),
        { connection: {} },
        jobs.backend,
      );
      worker.on("error", reject).once("drained", () => resolve(worker.close()));
    });
    expect(seen).to.deep.equal(stored);

    await processes.run(
      "quorumlog",
      "backup",
      "--data",
      others[0].data,
      "--to",
      processes.path("backup"),
      "--require-current",
    );
    const restored = await logNode(processes, member(3, "r0"), program);
    await processes.run(
      "quorumlog",
      "restore",
      "--from",
      processes.path("backup"),
      "--data",
      restored.data,
      "--self-id",
      "r0",
    );
    await restored.start();
    const reminder = await (await connect(restored.address)).queue.getJob("reminder");
    expect([reminder.data, await reminder.getState()]).to.deep.equal(["r".repeat(2_000), "delayed"]);
  });

  it("runs on the log of quorumlog dev", async () => {
    const place = ["--data", processes.path("dev"), "--base-port", `${await freePortRange(portCount)}`];
    const dev = processes.background(["quorumlog", "dev", "log", "--program", "jobs", "--json", ...place]);
    const { jobs, queue } = await connect((await dev.nextJson<Ready>()).environment["QUORUMLOG_PEERS"]);
    expect((await queue.add("job", {})).id).to.equal("1");
    await jobs.close();
    await dev.stop("SIGINT");
  });
});
