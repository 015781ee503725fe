import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { compiledProgram } from "#harness/project";
import { Processes } from "#harness/servers/processes";
import { brokers, nameServer } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";
import { QueueClient, Refusal } from "#prod/index";
import { quorumlog, run } from "../support/run.ts";

/** The finished traffic. `TRAFFIC_MB=2000` is the full size. */
const trafficMb = Number(process.env["TRAFFIC_MB"] ?? 240);
const waitMs = 120_000;
/** Each SIGWINCH moves both clocks of a broker six hours ahead. */
const clock = `let ms = 0;
process.on("SIGWINCH", () => (ms += 6 * 3_600_000));
for (const source of [Date, performance]) {
  const now = source.now.bind(source);
  source.now = () => now() + ms;
}`;

const bytesIn = (directory: string): number =>
  fs
    .readdirSync(directory, { recursive: true })
    .reduce(
      (sum, name) => sum + (fs.statSync(path.join(directory, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    );

async function startBrokers(count: number, settings: readonly string[] = []) {
  const processes = Processes.temporary("retention");
  const names = await nameServer(processes);
  const peerPorts = await freePorts(count);
  const members = await brokers(processes, { nameServers: names.address, peerPorts }, { settings });
  const preload = processes.writeConfig("clock", [clock]);
  for (const { environment } of members)
    environment["NODE_OPTIONS"] = `${process.env["NODE_OPTIONS"] ?? ""} --require ${preload}`;
  await startAll([names, ...members]);
  const queue = new QueueClient({ nameServers: names.address, timeoutMs: waitMs });
  processes.onStop(() => queue.close());
  /** Runs a worker until it has had a number of jobs. */
  const take = async (
    topic: string,
    group: string,
    count: number,
    { concurrency = 1, refuses = false } = {},
  ) => {
    const [jobs, stop] = [[], new AbortController()];
    const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(10 * waitMs)]);
    await queue.work(topic, { group, concurrency, signal, onError: () => undefined }, ({ id, data }) => {
      if (jobs.push({ id, bytes: data.length }) === count) stop.abort();
      if (refuses) throw new Refusal("invalid");
    });
    return jobs.map(({ id }) => id);
  };
  const passHours = async (hours: number) => {
    for (let passed = 0; passed < hours; passed += 6) {
      for (const { pid } of members) process.kill(pid, "SIGWINCH");
      await pause(1_000);
    }
  };
  /**
   * A busy broker merges signals, and notices a step only at the next, so no fixed number of steps suffices.
   * @param check throws until the broker has reached the expected state.
   */
  const passUntil = async <T>(what: string, check: () => Promise<T>): Promise<T> => {
    for (let step = 0; step < 12; step++) {
      const result = await retry(what, check, 5_000).then(
        (value) => ({ value }),
        () => undefined,
      );
      if (result !== undefined) return result.value;
      await passHours(6);
    }
    return retry(what, check, waitMs);
  };
  const topic = (...args: string[]) =>
    quorumlog(["topic", ...args, "--name-server", names.address, "--json"]);
  const follow = (name: string) =>
    processes.spawn("tail", [
      ...[process.execPath, compiledProgram("quorumlog"), "topic", "tail", name],
      ...["--follow", "--name-server", names.address],
    ]);
  const problems = async () =>
    JSON.parse((await quorumlog(["status", names.address, "--json"])).stdout).problems;
  return { processes, members, queue, take, passHours, passUntil, topic, follow, problems };
}

describe("e2e: the retention of brokers", function () {
  this.timeout(240_000 + 500 * trafficMb);
  let processes: Processes | undefined;
  afterEach(() => processes?.dispose());

  it("keeps waiting jobs and a dead letter by default, and frees the space of finished traffic", async () => {
    const cluster = await startBrokers(3);
    const { members, queue, take, passHours, passUntil } = cluster;
    ({ processes } = cluster);
    for (const name of ["invoices", "clicks"]) await queue.create(name);
    const dead = await queue.send("invoices", "poison");
    await take("invoices", "billing", 1, { refuses: true });
    const waiting = [];
    // The waiting jobs are spread over the whole log.
    const [perJob, data] = [Math.ceil(trafficMb / 10), new Uint8Array(100_000)];
    const consumed = take("clicks", "counters", 100 * perJob, { concurrency: 32 });
    for (let n = 0; n < 100; n++) {
      waiting.push((await queue.send("invoices", `invoice ${n}`, { key: "customer" })).id);
      await Promise.all(Array.from({ length: perJob }, () => queue.send("clicks", data)));
    }
    await consumed;
    const sizes = () => members.map(({ data }) => Math.round(bytesIn(data) / 1e6));
    const peak = sizes();
    expect(Math.min(...peak)).to.be.above(trafficMb);
    await passHours(96);
    await passUntil("the expiry", async () => expect(Math.max(...sizes())).to.be.below(200));
    if (process.env["TRAFFIC_MB"]) console.log(`MB on each disk: ${peak} before, ${sizes()} after`);
    for (const member of members) await member.stop();
    await startAll(members);
    expect(await take("invoices", "billing", 100)).to.deep.equal(waiting);
    expect((await Array.fromAsync(queue.deadLetters("billing"))).map(({ id }) => id)).to.deep.equal([
      dead.id,
    ]);
    expect(await queue.replay("billing")).to.equal(1);
    expect(await take("invoices", "billing", 1)).to.deep.equal([dead.id]);
  });

  it("names large backlogs, and frees their space after the commands that it prints", async () => {
    const cluster = await startBrokers(1);
    const { members, queue, take, passHours, passUntil, problems } = cluster;
    ({ processes } = cluster);
    await queue.create("videos");
    await queue.send("videos", "finished");
    await take("videos", "encoders", 1);
    for (let n = 0; n < 70; n++) await queue.send("videos", new Uint8Array(4_000_000));
    await passHours(96);
    const advice = await passUntil(
      "the warning",
      async () => (await problems()).find(({ code }) => code === "large-backlog").advice,
    );
    const [program, ...args] = /`(.*?)`/.exec(advice)[1].split(" ");
    expect((await run(process.execPath, [compiledProgram("mq"), program, ...args])).code).to.equal(0);
    await passUntil("the expiry", async () => expect(bytesIn(members[0].data)).to.be.below(200e6));
    expect(await problems()).to.deep.equal([]);
  });

  it("obeys fileReservedTime on a quiet broker, warns before it deletes jobs, and counts them", async () => {
    const cluster = await startBrokers(1, ["fileReservedTime=72"]);
    const { queue, take, passHours, passUntil, topic, follow, problems } = cluster;
    ({ processes } = cluster);
    await queue.create("invoices");
    await queue.send("invoices", "finished");
    await take("invoices", "billing", 1);
    const tail = follow("invoices");
    const printed = () => fs.readFileSync(processes.path("tail.log"), "utf8");
    await retry("the tail", async () => expect(printed()).to.contain("finished"), waitMs);
    process.kill(tail.pid, "SIGSTOP");
    for (const text of ["first", "second"]) await queue.send("invoices", text);
    const reports = (code: string, text: string) =>
      passUntil(code, async () =>
        expect((await problems()).find((one) => one.code === code)?.text).to.contain(text),
      );
    await passHours(66);
    await reports(
      "messages-expiring",
      "soon delete 2 messages of invoices that the group billing has not finished",
    );
    await reports(
      "messages-expired",
      "has deleted 2 messages of invoices that the group billing had not finished",
    );
    process.kill(tail.pid, "SIGCONT");
    await retry("the end of the tail", async () => expect(tail.isRunning).to.equal(false), waitMs);
    expect(printed()).to.match(/retention has deleted message \d+ of queue \d+ .* the oldest offset is \d+/);
    expect(String((await topic("tail", "invoices")).stdout)).to.equal("");
  });
});
