import { createHook } from "node:async_hooks";
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import * as bullmq from "bullmq";
import { expect } from "chai";
import { openJobs } from "#prod/bullmq";
import { EventClient, LockClient, LogClient, QueueClient, StreamClient } from "#prod/index";
import { Program } from "#prod/server-exports";
import { isFree, occupy } from "#prod/servers/one-machine/ports";
import { reservePorts } from "#prod/testing/port-block";
import { startCluster } from "#prod/testing/start-cluster";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

class Counter extends Program<number, number> {
  readonly counts = this.map<number>("counts");
  check = (input) => Number(input);
  execute(step) {
    this.counts.set("sum", (this.counts.get("sum") ?? 0) + step);
    return this.counts.get("sum");
  }
}

const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => expect.fail("it did not fail"),
    (error) => error,
  );

async function textsOf(records) {
  const texts: string[] = [];
  for await (const { data } of records) texts.push(new TextDecoder().decode(data));
  return texts;
}

/** Data files, TCP sockets and lock sockets, on Linux. The loader of TypeScript has other sockets. */
function descriptors(): string[] {
  if (!fs.existsSync("/proc/self/fd")) return [];
  const locks = fs.readFileSync("/proc/net/unix", "utf8").match(/^.*quorumlog.*$/gm);
  const sockets = `${fs.readFileSync("/proc/net/tcp", "utf8")} ${locks}`;
  return fs.readdirSync("/proc/self/fd").flatMap((fd) => {
    // That of the listing itself is closed by now.
    if (!fs.existsSync(`/proc/self/fd/${fd}`)) return [];
    const target = fs.readlinkSync(`/proc/self/fd/${fd}`);
    const [, inode] = /^socket:\[(\d+)\]$/.exec(target) ?? [];
    return target.includes("quorumlog-test-") || sockets.includes(` ${inode} `) ? [target] : [];
  });
}

/** Runs a test in which nothing may outlast the cluster. Timers that repeat count even if they are unreferenced. */
const leavingNothing = (directory: string, test: () => Promise<void>) => async () => {
  // Mocha sets its own timer after it has called the test.
  await pause(0);
  const timers = new Map();
  const hook = createHook({
    init: (_id, type, _trigger, timer) => void (type === "Timeout" && timers.set(timer, new Error().stack)),
  });
  const listeners = () => process.eventNames().map((name) => [name, process.listenerCount(name)]);
  const before = { descriptors: descriptors(), listeners: listeners(), environment: { ...process.env } };
  Object.assign(process.env, { TMPDIR: directory, TEMP: directory });
  hook.enable();
  try {
    await test();
  } finally {
    hook.disable();
    for (const name of ["TMPDIR", "TEMP"])
      if (name in before.environment) process.env[name] = before.environment[name];
      else delete process.env[name];
  }
  const left = [...timers].filter(([timer]) => !timer._destroyed && (timer.hasRef() || timer._repeat));
  expect(left.map(([, stack]) => stack).join("\n"), "timers").to.equal("");
  expect(before.descriptors, "descriptors").to.include.members(descriptors());
  expect(listeners(), "listeners of the process").to.deep.equal(before.listeners);
  expect(fs.readdirSync(directory).filter((name) => name.startsWith("quorumlog"))).to.deep.equal([]);
};

describe("startCluster", function () {
  this.timeout(60_000);
  const directory = temporaryDirectory("testing", "test");
  const check = (title: string, test: () => Promise<void>) => it(title, leavingNothing(directory, test));

  check("runs a program, which recovers its state after a crash @slow", async () => {
    await using cluster = await startCluster({ application: () => new Counter() });
    expect(cluster.servers).to.deep.equal(["log-n0"]);
    expect(await cluster.logNode().propose(2)).to.equal(2);
    await cluster.crash("log-n0");
    expect(() => cluster.logNode()).to.throw("no log node is running");
    await cluster.start("log-n0");
    expect(await cluster.logNode("log-n0").propose(3)).to.equal(5);
    expect(() => cluster.nameServers).to.throw('add "brokers" to services');
    expect((await failureOf(cluster.stop("n0"))).message).to.equal("the server is 'n0'; allowed: log-n0");
  });

  check("refuses invalid options", async () => {
    for (const [options, message] of [
      [{ service: ["log"] }, /unknown option "service".*services/],
      [{ services: "log" }, /services is 'log'; allowed: an array/],
      [{ services: [] }, /services is \[\]/],
      [{ services: ["queue"] }, /a service is 'queue'; allowed: log, /],
      [{ nodes: 2 }, /nodes is 2; allowed: 1, 3/],
      [{ application: Counter }, /a function that creates the program/],
      [{ services: ["brokers"], application: () => new Counter() }, /add "log" to services/],
      [{ services: ["events"], application: () => new Counter() }, /add "log" to services/],
      [null, /allowed: an object/],
    ]) {
      const error = await failureOf(startCluster(options));
      expect(error.code).to.equal("bad-configuration");
      expect(error.message).to.match(message);
    }
  });

  check("refuses anything but a new program from application @slow", async () => {
    const shared = new Counter();
    for (const [application, message] of [
      [() => void new Counter(), /the result of application is undefined/],
      [() => Counter, /the result of application is \[class Counter/],
      [async () => new Counter(), /the result of application is Promise/],
      [() => shared, /the same program twice/],
    ])
      expect((await failureOf(startCluster({ nodes: 3, application }))).message).to.match(message);
  });

  check("logs an exception in the program by default, and nothing else @slow", async () => {
    const execute = () => expect.fail("a bug in execute");
    const { write } = process.stderr;
    const lines: string[] = [];
    process.stderr.write = (line) => lines.push(line) > 0;
    try {
      await using cluster = await startCluster({
        application: () => Object.assign(new Counter(), { execute }),
      });
      const [group] = cluster.logNode().node.groups.values();
      void failureOf(cluster.logNode().propose(1));
      while (group.status().standing !== "failed") await pause(10);
    } finally {
      process.stderr.write = write;
    }
    expect(lines).to.have.length(1);
    expect(lines[0]).to.include("a bug in execute");
  });

  check("runs a log with a program, events and jobs side by side @slow", async () => {
    const services = ["log", "events", "jobs", "streams", "broker-proxy"] as const;
    await using cluster = await startCluster({ services, nodes: 3, application: () => new Counter() });
    expect(() => cluster.peers).to.throw('use peersOf("log") or peersOf("events") or peersOf("jobs")');
    const leader = await cluster.leader("events");
    expect(leader).to.match(/^events-n/);
    await cluster.crash(leader);
    await using events = new EventClient({ peers: cluster.peersOf("events"), timeoutMs: 30_000 });
    expect(await events.append("s", [1], { expectedVersion: 0 })).to.include({ version: 1 });
    expect(await cluster.logNode().propose(2)).to.equal(2);
    await using jobs = await openJobs({ bullmq, peers: cluster.peersOf("jobs") });
    const queue = new bullmq.Queue("q", { connection: {} }, jobs.backend);
    expect((await queue.add("j", {}).finally(() => queue.close())).id).to.equal("1");
  });

  check("admits more metadata clients from one address than a production server does @slow", async () => {
    await using cluster = await startCluster({ services: ["metadata", "events"] });
    expect(await cluster.leader("events")).to.equal("log-n0");
    const clients: LockClient[] = [];
    try {
      while (clients.length < 65) {
        const batch = Array.from({ length: 13 }, () => new LockClient({ zkServers: cluster.metadata }));
        clients.push(...batch);
        await Promise.all(batch.map((client, at) => client.acquire(`/lock${clients.length + at}`)));
      }
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  });

  check("reserves ports that no other cluster takes, although nothing listens on them", async () => {
    const blocks = await Promise.all(Array.from({ length: 30 }, reservePorts));
    const ports = blocks.map((block) => block.take());
    await Promise.all(blocks.map((block) => block.release()));
    expect(new Set(ports).size).to.equal(30);
  });

  check("stops the servers that have started when another fails to @slow", async () => {
    let calls = 0;
    const application = () => {
      if (++calls === 3) throw new Error("no third program");
      return new Counter();
    };
    const error = await failureOf(
      startCluster({ services: ["log", "streams", "brokers"], nodes: 3, application }),
    );
    expect(error.message).to.equal("no third program");
  });

  check("reports a port that was taken from a stopped server, and starts it later @slow", async () => {
    await using cluster = await startCluster({ services: ["brokers"] });
    await cluster.stop("name-server");
    const port = Number(cluster.nameServers.split(":")[1]);
    const free = await occupy(port);
    expect((await failureOf(cluster.start("name-server"))).message).to.include("cannot listen");
    await free();
    await cluster.start("name-server");
    expect(await isFree(port)).to.equal(false);
  });

  check("transfers leadership in a stop but not in a crash, and loses no append @slow", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    await using client = new LogClient({ peers: cluster.peers });
    const sent: string[] = [];
    for (const how of ["crash", "stop", "crash"]) {
      const leader = await cluster.leader("log");
      const [group] = cluster.logNode(leader).node.groups.values();
      const texts = Array.from({ length: 200 }, (_, n) => `${sent.length + n}`);
      const appends = texts.map((text) => client.append(text));
      sent.push(...texts);
      await appends[0];
      await cluster[how](leader);
      // A crashed node has learnt nothing since.
      expect(group.status().role === "leader", how).to.equal(how === "crash");
      expect(await cluster.leader("log")).not.to.equal(leader);
      await Promise.all(appends);
      await cluster.start(leader);
    }
    expect(await textsOf(client.tail({ from: 0, follow: false }))).to.deep.equal(sent);
  });

  check("stores an entry that is larger than a segment @slow", async () => {
    await using cluster = await startCluster({ nodes: 3 });
    await using client = new LogClient({ peers: cluster.peers });
    const { index } = await client.append(new Uint8Array(4 * 1_024 * 1_024));
    expect((await client.get(index)).data).to.have.length(4 * 1_024 * 1_024);
  });

  check("keeps streams and jobs through a crash and a stop of every server @slow", async () => {
    await using cluster = await startCluster({ services: ["streams", "broker-proxy"], nodes: 3 });
    await using streams = new StreamClient({ namespace: cluster.namespace });
    await using queue = new QueueClient({ nameServers: cluster.nameServers });
    await Promise.all([streams.create("s"), queue.create("t")]);
    const sent: string[] = [];
    for (const how of ["crash", "stop"]) {
      await Promise.all([streams.append("s", how), queue.send("t", how)]);
      sent.push(how);
      await Promise.all(cluster.servers.map((server) => cluster[how](server)));
      await Promise.all(cluster.servers.map((server) => cluster.start(server)));
    }
    expect(await cluster.leader("metadata")).to.match(/^metadata-[123]$/);
    expect(await cluster.leader("brokers")).to.match(/^broker-n[012]$/);
    await streams.append("s", "last");
    expect(await textsOf(streams.read("s", { follow: false }))).to.deep.equal([...sent, "last"]);
    const [jobs, done] = [[], new AbortController()];
    await queue.work("t", { group: "g", signal: done.signal }, async ({ text }) => {
      if (jobs.push(text) === sent.length) done.abort();
    });
    expect(jobs).to.have.members(sent);
  });

  check("ends a start that waits for a stopped server, when it closes @slow", async () => {
    await using cluster = await startCluster({ services: ["streams"] });
    for (const server of ["bookie-1", "write-proxy-1", "metadata"]) await cluster.crash(server);
    const failures = ["bookie-1", "write-proxy-1"].map((server) => failureOf(cluster.start(server)));
    await pause(300);
    await cluster.close();
    for (const { code } of await Promise.all(failures)) expect(code).to.equal("stopping");
    expect((await failureOf(cluster.start("metadata"))).message).to.equal("the cluster is closed");
  });
});
