import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { brokers, nameServer } from "#harness/servers/roles";
import { type Server, startAll } from "#harness/servers/server";
import { QueueClient, Refusal } from "#prod/index";
import { quorumlog } from "../support/run.ts";

const until = (check: () => unknown) => retry("the condition", async () => await check());
const keys = Array.from({ length: 64 }, (_, number) => `customer-${number}`);

/** The tests follow one outage of the broker group `b`. */
describe("e2e: a broker group that is down", () => {
  let processes: Processes;
  let names: Server;
  let b: Server;
  let address = "";

  const connect = () => {
    const client = new QueueClient({ nameServers: address, timeoutMs: 60_000 });
    processes.onStop(() => client.close());
    return client;
  };
  const topic = async (args: string, timeout = "60s") => {
    const env = { NAMESRV_ADDR: address, QUORUMLOG_TIMEOUT: timeout };
    const ran = await quorumlog(["topic", ...args.split(" ")], { env, timeoutMs: 90_000 });
    return { ...ran, stdout: ran.stdout.toString() };
  };
  const queuesOf = async (name: string) => JSON.parse((await topic(`describe ${name} --json`)).stdout).queues;
  const messagesIn = (queues, group: string) =>
    queues.reduce((sum, { broker, messages }) => sum + (broker === group ? messages : 0), 0);
  let keysOfA = 0;

  before(async () => {
    processes = Processes.temporary("missing");
    const server = await nameServer(processes);
    [names, address] = [server, server.address];
    const servers = [];
    for (const name of ["a", "b"]) {
      const group = { nameServers: address, peerPorts: await freePorts(1) };
      servers.push(
        ...(await brokers(processes, group, { settings: [`brokerName=${name}`], isMonitored: true })),
      );
    }
    b = servers[1];
    await names.start();
    await startAll(servers);
    await Promise.all(servers.map((one) => one.ready()));
  });
  after(() => processes.dispose());

  it("spreads keys over all queues of both groups", async () => {
    const queue = connect();
    await queue.create("refunds", { queues: 4 });
    await Promise.all(keys.map((key) => queue.send("refunds", key, { key })));
    const queues = await queuesOf("refunds");
    expect(queues.filter(({ messages }) => messages > 0)).to.have.length(8);
    keysOfA = messagesIn(queues, "a");
    void queue.work("refunds", { group: "payers", concurrency: 8, onError: () => undefined }, () => {
      throw new Refusal("no such account");
    });
    await until(async () => expect((await queue.counts("payers")).dead).to.equal(keys.length));
    await queue.close();
    // The leaders record each other within one round of registrations.
    await sleep(4_000);
    await b.kill();
  });

  for (const when of ["", ", after a restart of the name server"])
    it(`fails each call that needs it, names it, and moves no key${when}`, async () => {
      if (when !== "") {
        await names.kill();
        await names.start();
      }
      const queue = connect();
      expect(await queue.create("refunds"), "an existing topic").to.equal(false);
      await queue.send("refunds", "without a key");
      const soon = { timeoutMs: 4_000 };
      const calls = [
        queue.create("orders", soon),
        queue.counts("payers", soon),
        Array.fromAsync(queue.deadLetters("payers", soon)),
        // The group may have stored this one's first dead letter just before it went down.
        Array.fromAsync(queue.deadLetters("auditors", soon)),
        Array.fromAsync(queue.retries("payers", { topic: "refunds", ...soon })),
        queue.replay("payers", soon),
        queue.discard("payers", { id: "any", ...soon }),
      ];
      const sends = Promise.allSettled(keys.map((key) => queue.send("refunds", key, { key, ...soon })));
      for (const { reason } of await Promise.allSettled(calls))
        expect(reason?.message).to.include("broker group b is down");
      expect((await sends).filter(({ status }) => status === "fulfilled")).to.have.length(keysOfA);
      for (const args of [
        "create orders",
        "list",
        "groups",
        "describe refunds",
        "replay payers",
        "delete refunds --yes",
      ]) {
        const { code, stdout, stderr } = await topic(args, "2s");
        expect([code > 0, stdout], args).to.deep.equal([true, ""]);
        expect(stderr, args).to.include("broker group b is down");
      }
      expect((await topic("tail refunds --count 1")).stderr).to.include("broker group b is down");
    });

  it("is named by a console that has never seen it, which shows the other group's part", async () => {
    const web = processes.background(["quorumlog", "console", address, "--port", "0", "--json"]);
    const { url } = await web.nextJson();
    await until(async () => {
      const { notices, facts } = await (await fetch(`${url}api/page/topic?topic=refunds`)).json();
      expect(notices.map(({ text }) => text)).to.deep.equal(["The broker group b is down."]);
      expect(Object.fromEntries(facts).Queues.text).to.equal("≥ 4");
    });
    await web.stop("SIGINT");
  });

  it("completes a call that was waiting when the group returns", async () => {
    const queue = connect();
    const calls = Promise.all([queue.create("orders"), queue.replay("payers")]);
    await b.start();
    expect(await calls).to.deep.equal([true, keys.length]);
    expect(await queuesOf("orders")).to.have.length(16);
  });

  it("goes on without it once an operator says so, and extends only an unused topic when it returns", async () => {
    expect((await topic("forget-brokers b --yes")).stderr).to.include("is running");
    await b.kill();
    await until(async () => expect((await topic("forget-brokers b --yes")).stdout).to.equal("forgot b\n"));
    await names.kill();
    await names.start();
    const queue = connect();
    for (const name of ["used", "unused"]) expect(await queue.create(name, { queues: 1 })).to.equal(true);
    await Promise.all(keys.map((key) => queue.send("refunds", key, { key })));
    await queue.send("used", "first");
    const stop = new AbortController();
    const working = queue.work(
      "unused",
      { group: "late", from: "end", signal: stop.signal },
      () => undefined,
    );
    await until(async () => expect((await topic("groups unused")).stdout).to.include("late"));
    stop.abort();
    await working;
    await b.start();
    await until(async () => expect(await queuesOf("refunds")).to.have.length(8));
    expect((await topic("create used")).stdout).to.equal("used already exists\n");
    expect(await queue.create("unused", { queues: 1 })).to.equal(true);
    expect([(await queuesOf("used")).length, (await queuesOf("unused")).length]).to.deep.equal([1, 2]);
  });

  it("lets a group that has started at the end skip no job of a broker group that gains the topic", async () => {
    const queue = connect();
    await Promise.all(keys.map((key) => queue.send("unused", key, { key })));
    expect(messagesIn(await queuesOf("unused"), "b")).to.be.above(0);
    const seen = new Set();
    void queue.work("unused", { group: "late", from: "end" }, ({ text }) => void seen.add(text));
    await until(() => expect(seen.size).to.equal(keys.length));
  });
});
