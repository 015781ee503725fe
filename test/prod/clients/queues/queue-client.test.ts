import { AsyncLocalStorage } from "node:async_hooks";
import * as fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { deflateSync } from "node:zlib";
import { expect } from "chai";
import { pino } from "pino";
import { requests } from "#core/broker/protocol/codes";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { peerList } from "#harness/servers/roles";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { deadLetterTopic, LogError, QueueClient, QueueFault, Refusal } from "#prod/index";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { BrokerServer } from "#prod/servers/broker/broker-server";
import { NameServerProcess } from "#prod/servers/broker/name-server";
import { loadNameServerSettings } from "#prod/servers/broker/port-config";
import { freePorts } from "../../../support/free-ports.ts";
import { Authority } from "../../support/authority.ts";

const faultOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.fail("the call has succeeded"),
    (error) => error,
  );
const until = (check: () => unknown) => retry("the condition", async () => check());

describe("a queue client without servers", () => {
  let queue: QueueClient;
  beforeEach(async () => {
    queue = new QueueClient({ nameServers: `127.0.0.1:${(await freePorts(1))[0]}` });
  });
  afterEach(() => queue.close());

  it("refuses invalid options", () => {
    for (const options of [
      { nameServers: "host" },
      { nameServer: "a:1" },
      { accessKey: "a" },
      { timeoutMs: 0 },
      null,
    ])
      expect(() => new QueueClient(options), JSON.stringify(options)).to.throw(LogError);
  });

  it("refuses invalid arguments at once, and names them", async () => {
    const work = (options, handler = () => undefined) => queue.work("t", { group: "g", ...options }, handler);
    const calls: [() => Promise<unknown>, RegExp][] = [
      [() => queue.send("a b", "x"), /the topic "a b"/],
      [() => queue.send("t", { to: "ada" }), /JSON\.stringify/],
      [() => queue.send("t", "\ud800"), /lone surrogate/],
      [() => queue.send("t", new Uint8Array(5 << 20)), /the limit is 4194304/],
      [() => queue.send("t", "x", { delay: 5 }), /unknown option "delay"/],
      [() => queue.send("t", "x", { delayMs: Number.NaN }), /delayMs is NaN/],
      [() => queue.send("t", "x", { delayMs: 367 * 86_400_000 }), /366 days/],
      [() => queue.send("t", "x", { key: 7 }), /key is of type Number/],
      [() => queue.send("t", "x", { key: "" }), /key is empty/],
      [() => queue.send("t", "x", { headers: { a: "\u0002DELAY\u00013" } }), /U\+0001/],
      [() => queue.send("t", "x", { headers: { DELAY: "3" } }), /reserved/],
      [() => queue.send("t", "x", { headers: { a: 1 } }), /the header "a"/],
      [() => queue.send("t", "x", { headers: new Map([["a", "b"]]) }), /plain object/],
      [() => queue.send("t", "x", { headers: { a: "é".repeat(17_000) } }), /31744/],
      [() => queue.create("t", { queues: 0 }), /queues is 0/],
      [() => work({ group: undefined }), /the group is undefined/],
      [() => work({ concurrency: 1.5 }), /concurrency is 1.5/],
      [() => work({ leaseMs: 10 }), /leaseMs is 10/],
      [() => work({ retries: 3 }), /unknown option "retries"/],
      [() => work({}, "handler"), /the handler is "handler"/],
      [() => work({ timeoutMs: 0 }), /timeoutMs is 0/],
      [() => work({ from: "latest" }), /from is "latest"/],
      [() => queue.replay("g", { id: undefined }), /id is undefined/],
      [() => queue.discard("g"), /id is undefined/],
      [() => queue.pause("a.b"), /the group "a.b"/],
      [() => queue.counts("g", { topic: 5 }), /the topic/],
      [() => queue.retries("g").next(), /the topic/],
      [() => queue.replay("a.b"), /the group "a.b"/],
    ];
    for (const [call, message] of calls) {
      const fault = await faultOf(call());
      expect(fault, String(call)).to.be.instanceOf(QueueFault).and.include({ code: "bad-arguments" });
      expect(fault.message).to.match(message);
    }
  });

  it("says what a call has waited for, and that it had no effect", async () => {
    const options = { timeoutMs: 300 };
    const calls = [queue.send("t", "x", options), queue.create("t", options), queue.replay("g", options)];
    for (const fault of await Promise.all(calls.map(faultOf))) {
      expect(fault).to.include({ code: "timeout", retry: "later" });
      expect(fault.message).to.match(/127\.0\.0\.1:\d+ does not respond/);
    }
  });

  it("cancels calls, and ends workers, by a signal and by close", async () => {
    const stop = new AbortController();
    const start = (options) => [
      queue.send("t", "x", options),
      queue.sendAll("t", ["x"], options).next(),
      queue.create("t", options),
      queue.deadLetters("g", options).next(),
      queue.work("t", { group: "g", ...options }, () => undefined),
    ];
    const codes = (calls) => Promise.all(calls.map((call) => call.catch(({ code }) => code)));
    const [aborted, closed] = [codes(start({ signal: stop.signal })), codes(start({}))];
    await sleep(20);
    stop.abort();
    expect(await aborted).to.deep.equal([...Array(4).fill("cancelled"), undefined]);
    await queue.close();
    expect(await closed).to.deep.equal([...Array(4).fill("closed"), undefined]);
    expect(await codes(start({}))).to.deep.equal(Array(5).fill("closed"));
  });
});

const accounts = `accounts:
  - { accessKey: operator, secretKey: secret-of-operator, admin: true }
  - { accessKey: shop, secretKey: secret-of-shop, topicPerms: [open=PUB|SUB], groupPerms: [open=SUB] }
`;

describe("a queue client on two broker groups with TLS and access control @slow", () => {
  const brokers: BrokerServer[] = [];
  let files: Processes;
  let authority: Authority;
  let nameServers = "";
  let queue: QueueClient;
  let topics = 0;

  function connect(accessKey: string, role = "admin"): QueueClient {
    const { key, certificate } = authority.client(role);
    const tls = {
      ca: Buffer.from(authority.certificate),
      cert: Buffer.from(certificate),
      key: Buffer.from(key),
    };
    const client = new QueueClient({
      nameServers,
      tls,
      accessKey,
      secretKey: `secret-of-${accessKey}`,
      timeoutMs: 60_000,
    });
    files.onStop(() => client.close({ timeoutMs: 1 }));
    return client;
  }

  before(async () => {
    files = Processes.temporary("queue-client");
    authority = new Authority();
    const [namePort, ...ports] = await freePorts(5);
    nameServers = `127.0.0.1:${namePort}`;
    fs.writeFileSync(files.path("plain_acl.yml"), accounts);
    const { key, certificate } = authority.node("n0", { hosts: ["127.0.0.1"] });
    const tls = Object.entries({ tlsKey: key, tlsCert: certificate, tlsCa: authority.certificate }).map(
      ([name, pem]) => `${name}=${files.writeConfig(name, [pem])}`,
    );
    const logger = pino({ level: "silent" });
    const names = new NameServerProcess(
      loadNameServerSettings(files.writeConfig("names", [`listenPort=${namePort}`, ...tls])),
      logger,
    );
    await names.start();
    files.onStop(() => names.stop());
    for (const n of [0, 1]) {
      const file = files.writeConfig(`group${n}`, [
        ...[
          `brokerName=group${n}`,
          `dLegerGroup=group${n}`,
          `listenPort=${ports[n]}`,
          "vipChannelEnabled=false",
        ],
        ...[
          `storePathRootDir=${files.path(`data${n}`)}`,
          `dLegerPeers=${peerList([ports[2 + n]])}`,
          "dLegerSelfId=n0",
        ],
        ...[
          `namesrvAddr=${nameServers}`,
          "aclEnable=true",
          "drainSeconds=0",
          "maxMessageSize=100000",
          ...tls,
        ],
      ]);
      brokers.push(await BrokerServer.open(loadBrokerSettings(file), logger));
    }
    await Promise.all(brokers.map((broker) => broker.start()));
    await until(() => expect(brokers.map(({ service }) => service.state.format)).to.deep.equal([5, 5]));
    queue = connect("operator");
  });
  after(async () => {
    await Promise.all(brokers.map((broker) => broker.stop()));
    await files.dispose();
  });

  async function newTopic(): Promise<string> {
    const topic = `topic${++topics}`;
    expect(await queue.create(topic, { queues: 2 })).to.equal(true);
    return topic;
  }

  /** Runs a worker until `count` handlers have ended. @returns their jobs. */
  async function take(topic: string, count: number, options = {}, handler = (_job) => undefined) {
    const stop = new AbortController();
    const jobs = [];
    await queue.work(
      topic,
      { group: topic, onError: () => undefined, signal: stop.signal, ...options },
      (job) => {
        if (jobs.push(job) === count) stop.abort();
        return handler(job);
      },
    );
    return jobs;
  }

  it("creates a topic in every group, and leaves an existing one unchanged", async () => {
    const topic = await newTopic();
    expect(await queue.create(topic, { queues: 5 })).to.equal(false);
    expect(brokers.map(({ service }) => service.state.topics.get(topic).writeQueues)).to.deep.equal([2, 2]);
    expect(await faultOf(queue.send("missing", "x"))).to.include({ code: "no-such-topic" });
  });

  it("spreads jobs over the groups, and runs those of a key in order and within the concurrency", async () => {
    const topic = await newTopic();
    const keyOf = (n: number) => (n % 4 === 0 ? undefined : `key${n % 20}`);
    const sent = await Promise.all(
      Array.from({ length: 400 }, (_, n) =>
        queue.send(topic, String(n), { key: keyOf(n), headers: { n: `é${n}` } }),
      ),
    );
    for (const { service } of brokers)
      expect(service.state.queue(topic, 0).end + service.state.queue(topic, 1).end).to.be.above(0);
    const running = new Set();
    let runningMax = 0;
    const jobs = await take(topic, 400, { concurrency: 5 }, async (job) => {
      runningMax = Math.max(runningMax, running.add(job).size);
      await sleep(1);
      running.delete(job);
    });
    expect(runningMax).to.be.within(2, 5);
    expect(jobs.map(({ id }) => id)).to.have.members(sent.map(({ id }) => id));
    const lastOfKey = new Map();
    for (const { text, key, headers, data } of jobs) {
      expect([key, headers, data.buffer.byteLength]).to.deep.equal([
        keyOf(Number(text)),
        { n: `é${text}` },
        text.length,
      ]);
      if (key !== undefined) expect(Number(text)).to.be.above(lastOfKey.get(key) ?? -1);
      lastOfKey.set(key, Number(text));
    }
  });

  it("fails only the job of a batch that a broker refuses", async () => {
    const topic = await newTopic();
    await Promise.all(Array.from({ length: 2_000 }, () => queue.send(topic, "grows the window")));
    const results = await Promise.allSettled(
      ["a", "x".repeat(100_001), "b"].map((data) => queue.send(topic, data, { key: "k" })),
    );
    expect(results.map(({ reason }) => reason?.code)).to.deep.equal([undefined, "bad-arguments", undefined]);
  });

  it("retries with its backoff, makes dead letters, and replays them to their group alone", async () => {
    const topic = await newTopic();
    const { id } = await queue.send(topic, "fails");
    const [backoffs, errors] = [[], []];
    const options = {
      attempts: 20,
      backoffMs: (attempt) => backoffs.push(attempt) && 0,
      onError: (error, job) => errors.push(`${job.attempt} ${error.message}`),
    };
    await take(topic, 1, { group: "others" });
    const jobs = await take(topic, 20, options, () => Promise.reject(new Error("no")));
    expect(new Set(jobs.map((job) => job.id))).to.deep.equal(new Set([id]));
    expect([backoffs.at(-1), errors[0]]).to.deep.equal([20, "1 no"]);
    const dead = [];
    for await (const job of queue.deadLetters(topic)) dead.push([job.id, job.topic, job.text]);
    expect(dead).to.deep.equal([[id, topic, "fails"]]);
    expect([await queue.replay(topic), await queue.replay(topic)]).to.deep.equal([1, 0]);
    const [again] = await take(topic, 1, {}, () => Promise.reject(new Refusal("never")));
    expect([again.id, again.attempt]).to.deep.equal([id, 1]);
    const [discarded] = await take(deadLetterTopic(topic), 1, { group: topic });
    expect([discarded.id, discarded.topic, await queue.replay(topic)]).to.deep.equal([id, topic, 0]);
    await queue.send(topic, "next");
    expect((await take(topic, 1, { group: "others" }))[0].text).to.equal("next");
  });

  it("aborts a job's signal when close has stopped waiting, and the job is redelivered", async () => {
    const topic = await newTopic();
    await queue.send(topic, "slow");
    const client = connect("operator");
    let signal: AbortSignal | undefined;
    const working = client.work(topic, { group: topic, leaseMs: 600_000 }, (job) => {
      signal = job.signal;
      return new Promise(() => undefined);
    });
    await until(() => expect(signal).to.not.equal(undefined));
    await Promise.all([client.close({ timeoutMs: 10 }), working]);
    expect(signal.reason).to.include({ code: "lease-lost" });
    expect((await take(topic, 1))[0].attempt).to.equal(2);
  });

  it("reports a handler that has blocked the event loop beyond its lease", async () => {
    const topic = await newTopic();
    await queue.send(topic, "blocks");
    const errors = [];
    const block = () => blockFor(1_050);
    await take(topic, 1, { leaseMs: 1_000, onError: ({ message }) => errors.push(message) }, block);
    expect(errors.join()).to.match(/it may run again, because .* the event loop was blocked/);
  });

  const blockFor = (ms: number) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

  it("shows a handler that has blocked the event loop beyond its lease an aborted signal", async () => {
    const topic = await newTopic();
    await queue.send(topic, "blocks");
    const seen = [];
    await take(topic, 1, { leaseMs: 1_000 }, ({ signal }) => {
      blockFor(1_050);
      seen.push(signal.aborted, signal.reason.code);
    });
    expect(seen).to.deep.equal([true, "lease-lost"]);
  });

  it("gives the event loop a turn between handlers that block it", async () => {
    const topic = await newTopic();
    await Promise.all(Array.from({ length: 8 }, () => queue.send(topic, "blocks")));
    let isSameTurn = false;
    const seen = [];
    await take(topic, 8, { concurrency: 16 }, () => {
      seen.push(isSameTurn);
      isSameTurn = true;
      setImmediate(() => {
        isSameTurn = false;
      });
      blockFor(20);
    });
    expect(seen).to.deep.equal(Array(8).fill(false));
  });

  it("calls the functions of a worker in the asynchronous context of work", async () => {
    const [topic, client, tenant] = [await newTopic(), connect("operator"), new AsyncLocalStorage()];
    await tenant.run("sender", () => client.create(topic));
    await tenant.run("sender", () => Promise.all(["fails", "waits"].map((text) => client.send(topic, text))));
    const seen = new Set();
    const see = (what: string) => seen.add(`${what} as ${tenant.getStore()}`);
    const options = {
      group: topic,
      concurrency: 2,
      onError: () => see("onError"),
      backoffMs: () => see("backoffMs").size * 60_000,
    };
    const working = tenant.run("worker", () =>
      client.work(topic, options, ({ text, signal }) => {
        see(text);
        if (text === "fails") throw new Error("no");
        return new Promise((resolve) => signal.addEventListener("abort", () => resolve(see("listener"))));
      }),
    );
    await until(() => expect(seen.size).to.equal(4));
    await Promise.all([tenant.run("closer", () => client.close({ timeoutMs: 1 })), working]);
    const callbacks = ["fails", "waits", "onError", "backoffMs", "listener"];
    expect([...seen]).to.have.members(callbacks.map((what) => `${what} as worker`));
  });

  it("keeps the headers of a job at their limit, also in its dead letter", async () => {
    const topic = await newTopic();
    const headers = { "\ufeffid": "7", context: "x".repeat(31_680) };
    await queue.send(topic, "", { headers });
    const jobs = await take(topic, 1, {}, () => {
      throw new Refusal("no");
    });
    await until(async () => expect(await Array.fromAsync(queue.deadLetters(topic))).to.have.length(1));
    jobs.push(...(await Array.fromAsync(queue.deadLetters(topic))));
    expect(jobs.map((job) => job.headers)).to.deep.equal([headers, headers]);
  });

  it("suggests a certificate when the servers close its connections", async () => {
    for (const options of [{}, { tls: { ca: Buffer.from(authority.certificate) } }]) {
      const client = new QueueClient({ nameServers, ...options });
      const { message } = await client.send("any", "x", { timeoutMs: 1_000 }).catch((error) => error);
      await client.close();
      expect(message).to.contain("without a valid certificate");
    }
  });

  it("decompresses what Apache's producers have compressed, and refuses a corrupt body", async () => {
    const topic = await newTopic();
    const tls = { material: authority.material(authority.client("admin")), clientAuth: true };
    const remoting = new RemotingClient(tls, { accessKey: "operator", secretKey: "secret-of-operator" });
    files.onStop(() => remoting.close());
    const [{ leader }] = await remoting.routes(nameServers, topic, 30_000);
    for (const body of [Buffer.from("corrupt"), deflateSync("compressed")])
      await remoting.send(leader, requests.sendMessageV2, { b: topic, e: "0", f: "1" }, body, 30_000);
    expect((await take(topic, 1)).map(({ text }) => text)).to.deep.equal(["compressed"]);
    expect((await queue.deadLetters(topic).next()).value.text).to.equal("corrupt");
  });

  it("needs only the rights that the manual names, and reports a denial", async () => {
    const [denied] = [await newTopic(), await queue.create("open")];
    const [sender, reader] = [connect("shop", "append"), connect("operator", "read")];
    expect(await sender.create("open")).to.equal(false);
    await sender.send("open", "allowed");
    const stop = new AbortController();
    await sender.work("open", { group: "open", signal: stop.signal }, () => stop.abort());
    await sender.send("open", "refused");
    const [{ id }] = await take("open", 1, {}, ({ text }) => {
      throw new Refusal(text);
    });
    await until(async () => expect(await Array.fromAsync(reader.deadLetters("open"))).to.not.be.empty);
    expect((await reader.counts("open")).dead).to.be.above(0);
    const calls = [
      sender.create("new"),
      sender.send(denied, "x"),
      reader.send("open", "x"),
      sender.work("open", { group: denied }, () => undefined),
      reader.work("open", { group: "open" }, () => undefined),
      reader.replay("open"),
      reader.discard("open", { id }),
    ];
    for (const fault of await Promise.all(calls.map(faultOf))) expect(fault.code).to.equal("not-authorised");
  });

  it("yields the results before an error of the source of sendAll", async () => {
    const topic = await newTopic();
    const ids = [];
    const sending = async () => {
      for await (const { id } of queue.sendAll(topic, ["a", { data: "b", key: "k" }, 7, "d"])) ids.push(id);
    };
    expect(await faultOf(sending())).to.include({ code: "bad-arguments" });
    expect((await take(topic, 2)).map(({ id }) => id)).to.have.members(ids);
  });

  it("keeps sending and working while one group is down", async () => {
    const topic = await newTopic();
    await queue.send(topic, "first");
    await take(topic, 1);
    await brokers.pop().stop();
    await Promise.all(Array.from({ length: 300 }, (_, n) => queue.send(topic, String(n))));
    expect(new Set((await take(topic, 300, { concurrency: 8 })).map(({ text }) => text)).size).to.equal(300);
  });
});
