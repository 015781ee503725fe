import * as fs from "node:fs";
import * as bullmq from "bullmq";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { openJobs } from "#prod/bullmq";
import { EventClient, LedgerClient, LockClient, LogClient, QueueClient, StreamClient } from "#prod/index";
import { centuryMs, hosts, ledgerIdOf, payloadOf, serveAll, stages } from "./all-services.ts";
import { filesContaining, unpack } from "./archive.ts";
import { fixtureFileOf, hasAllServices, releases } from "./fixture.ts";

const options = { hosts, timeoutMs: 60_000 };
const textOf = ({ data }): string => Buffer.from(data).toString();

for (const release of releases.filter(hasAllServices))
  for (const part of ["directory", "backup"])
    describe(`e2e: the ${part} of serve all, written by release ${release}`, () => {
      const packed = fs.readFileSync(fixtureFileOf(release, "all-services"));
      let processes: Processes;

      before(async () => {
        processes = Processes.temporary("released");
        unpack(packed, processes.directory);
        if (part === "backup") {
          const [data, backup] = [processes.path("all"), processes.path("backup")];
          fs.rmSync(data, { recursive: true });
          await processes.run("quorumlog", "backup", "--verify", backup);
          await processes.run("quorumlog", "restore", "--from", backup, "--data", data);
        }
        await serveAll(processes);
      });
      after(() => processes.dispose());

      if (part === "directory")
        it("has the jobs of the first stage in snapshots, and has lost their first entries to retention", () => {
          for (const service of ["jobs", "broker"]) {
            const isInSnapshot = (stage: string) =>
              filesContaining(packed, stage).some((file) => RegExp(`^all/${service}/.*snapshot`).test(file));
            expect(stages.map(isInSnapshot), service).to.deep.equal([true, false]);
            const files = fs.readdirSync(processes.path("all", service), { recursive: true }).join();
            expect(files).to.contain("segment-").but.not.contain("segment-0000000000");
          }
        });

      it("has the entries of the log, and issues higher fencing tokens", async () => {
        await using log = new LogClient(options);
        await using locks = new LockClient(options);
        const entries = await Array.fromAsync(log.tail({ follow: false }), (one) => textOf(one).split(" "));
        expect(entries.map(([stage]) => stage)).to.deep.equal(stages);
        const { token } = await locks.acquire("lock");
        expect(token > BigInt(entries.at(-1)[1]), `token ${token}`).to.equal(true);
      });

      it("has its events, with their ids", async () => {
        await using store = new EventClient(options);
        const [stage] = stages;
        const repeat = await store.append("account", [{ stage }], { id: stage, expectedVersion: 0 });
        expect(repeat).to.include({ version: 1, isRepeat: true });
        const found = await Array.fromAsync(store.read("account"), ({ events }) => events[0].stage);
        expect(found).to.deep.equal(stages);
      });

      it("has its streams and ledgers", async () => {
        await using streams = new StreamClient(options);
        await using ledgers = new LedgerClient(options);
        await streams.append("orders", "new");
        const records = await Array.fromAsync(streams.tail("orders", { follow: false }), textOf);
        expect(records).to.deep.equal([...stages, "new"]);
        for (const stage of stages) {
          const ledger = await ledgers.open(ledgerIdOf(stage));
          expect(await Array.fromAsync(ledger.read(), textOf)).to.deep.equal([stage]);
        }
      });

      for (const stage of stages) {
        it(`has the ${stage} topic's paused group, with its errors, and delivers its unfinished jobs`, async () => {
          await using queue = new QueueClient(options);
          const errorsOf = (jobs) => Array.fromAsync(jobs, ({ text, error }) => `${text}: ${error.message}`);
          const counts = { waiting: 3, inFlight: 0, retrying: 1, scheduled: 0, dead: 1, isPaused: true };
          const isReleased = async () => expect(await queue.counts(stage)).to.deep.equal(counts);
          await retry("the scheduled job is not due", isReleased);
          expect(await errorsOf(queue.retries(stage, { topic: stage }))).to.deep.equal([
            "retrying: try again",
          ]);
          expect(await errorsOf(queue.deadLetters(stage))).to.deep.equal(["dead: refused dead"]);
          expect(await queue.replay(stage)).to.equal(1);
          await queue.resume(stage);
          const expected = ["retrying", "blocked", "waiting", "scheduled", "dead"];
          const jobs = [];
          const stop = new AbortController();
          await queue.work(stage, { group: stage, signal: stop.signal }, (job) => {
            if (jobs.push(job) === expected.length) stop.abort();
          });
          expect(jobs.map(({ text }) => text)).to.have.members(expected);
          for (const { headers } of jobs) expect(headers).to.deep.equal({ stage });
          const keyed = jobs.filter(({ key }) => key === "ada").map((job) => `${job.text} ${job.attempt}`);
          expect(keyed).to.deep.equal(["retrying 2", "blocked 1"]);
          expect(await queue.counts(stage)).to.include({ waiting: 0, inFlight: 0, retrying: 0, dead: 0 });
        });

        it(`has the ${stage} BullMQ jobs in each state, and runs the unfinished ones`, async () => {
          await using jobs = await openJobs({ bullmq, ...options });
          await using stack = new AsyncDisposableStack();
          const close = (one) => one.close();
          const queue = stack.adopt(new bullmq.Queue(stage, { connection: {} }, jobs.backend), close);
          const jobOf = (name: string) => queue.getJob(`${name}-job`);
          const data = { text: payloadOf(stage) };
          const named = ["completed", "failed", "active", "waiting", "prioritized", "delayed"];
          const states = [
            ...named.map((name) => [name, name]),
            ["parent", "waiting-children"],
            ["child", "waiting"],
          ];
          for (const [name, state] of states) {
            const job = await jobOf(name);
            expect([await job.getState(), job.data], name).to.deep.equal([state, data]);
          }
          expect((await jobOf("completed")).returnvalue).to.deep.equal(data);
          expect((await jobOf("failed")).failedReason).to.equal("it failed");
          expect((await jobOf("delayed")).delay).to.equal(centuryMs);
          expect((await queue.getJobLogs("active-job")).logs).to.deep.equal(["started"]);
          expect(await queue.getDeduplicationJobId("once")).to.equal("waiting-job");
          expect(await queue.getJobScheduler("yearly")).to.include({ pattern: "0 0 1 1 *" });
          const ran: string[] = [];
          const work = { connection: {}, stalledInterval: 500 };
          stack.adopt(
            new bullmq.Worker(stage, async ({ name }) => ran.push(name), work, jobs.backend),
            close,
          );
          const expected = ["active", "waiting", "prioritized", "child", "parent"];
          await retry("some jobs have not run", async () => expect(ran).to.have.members(expected));
        });
      }
    });
