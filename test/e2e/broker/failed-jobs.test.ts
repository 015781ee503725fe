import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { QueueClient, Refusal } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";
import { quorumlog } from "../support/run.ts";

const until = (check: () => unknown) => retry("the condition", async () => await check());
const quiet = { onError: () => undefined };
const dayMs = 86_400_000;

describe("e2e: failed, paused and scheduled jobs", () => {
  let cluster: Awaited<ReturnType<typeof startCluster>>;
  let queue: QueueClient;
  const topic = async (args: string) => {
    const ran = await quorumlog(["topic", ...args.split(" ")], {
      env: { NAMESRV_ADDR: cluster.nameServers },
      timeoutMs: 90_000,
    });
    return { ...ran, stdout: ran.stdout.toString() };
  };
  const deadLetters = (group: string) => Array.fromAsync(queue.deadLetters(group));
  const untilDead = (group: string, count: number) =>
    until(async () => expect(await deadLetters(group)).to.have.length(count));

  before(async () => {
    cluster = await startCluster({ services: ["brokers"] });
  });
  after(() => cluster.close());
  beforeEach(() => {
    queue = new QueueClient({ nameServers: cluster.nameServers, timeoutMs: 60_000 });
  });
  afterEach(() => queue.close({ timeoutMs: 100 }));

  it("prints the stack and the cause of an error, and records them in the retry and the dead letter", async () => {
    await queue.create("webhooks");
    const startedAt = Date.now();
    const { id } = await queue.send("webhooks", "invoice");
    const { write } = process.stderr;
    let printed = "";
    const lastErrors = [];
    process.stderr.write = (text) => {
      printed += text;
      return true;
    };
    try {
      void queue.work(
        "webhooks",
        { group: "senders", attempts: 3, backoffMs: 50 },
        ({ attempt, lastError }) => {
          lastErrors.push(lastError?.message);
          throw new TypeError(`fetch ${attempt} failed`, { cause: new Error("certificate has expired") });
        },
      );
      await untilDead("senders", 1);
    } finally {
      process.stderr.write = write;
    }
    const explanation =
      /TypeError: fetch 3 failed\n +at .*failed-jobs\.test[\s\S]*caused by Error: certificate has expired/;
    expect(printed).to.match(explanation);
    expect(lastErrors).to.deep.equal([undefined, "fetch 1 failed", "fetch 2 failed"]);
    const [letter] = await deadLetters("senders");
    expect(letter).to.nested.include({
      id,
      attempts: 3,
      "error.causes[0].message": "certificate has expired",
    });
    expect(letter.headers).to.deep.equal({});
    const times = [
      startedAt - 1_000,
      letter.sentAt,
      letter.firstFailedAt + 99,
      letter.lastFailedAt,
      letter.diedAt,
    ];
    expect(times).to.deep.equal(times.toSorted((a, b) => a - b));
    expect((await topic(`dead-letters senders --id ${id}`)).stdout)
      .to.match(explanation)
      .and.to.match(/attempts +3/);
  });

  it("lists a job that waits for its retry", async () => {
    await queue.create("sms");
    const { id } = await queue.send("sms", "hello");
    void queue.work("sms", { group: "texters", backoffMs: 3_600_000, ...quiet }, () =>
      Promise.reject(new Error("busy")),
    );
    await until(async () => expect((await queue.counts("texters")).retrying).to.equal(1));
    const [job, ...others] = await Array.fromAsync(queue.retries("texters", { topic: "sms" }));
    expect([job.retryAt - job.lastFailedAt, others]).to.deep.equal([3_600_000, []]);
    expect((await topic("retries texters sms")).stdout).to.equal(
      `${id}  sms  hello  1 attempt  Error: busy\n`,
    );
  });

  it("replays and discards single dead letters, also while the group is paused", async () => {
    await queue.create("refunds");
    const ids = [];
    for (const text of "abcde") ids.push((await queue.send("refunds", text)).id);
    let isFixed = false;
    const done = [];
    void queue.work("refunds", { group: "payers", ...quiet }, ({ text, attempt }) => {
      if (!isFixed) throw new Refusal("no such account");
      done.push(text + attempt);
    });
    await untilDead("payers", 5);
    isFixed = true;
    expect((await topic("pause pyers")).stderr).to.include("No consumer group named pyers");
    await topic("resume pyers");
    expect(await topic("pause payers")).to.include({ stdout: "paused payers\n", stderr: "" });
    expect(await queue.replay("payers", { id: ids[3] })).to.equal(1);
    expect(await queue.discard("payers", { id: ids[1] })).to.equal(1);
    expect((await topic(`discard payers --id ${ids[4]}`)).stdout).to.equal("discarded 1 dead letter\n");
    const again = await topic(`replay payers --id ${ids[1]}`);
    expect([again.code, again.stderr]).to.satisfy(
      ([code, text]) => code === 1 && /already been discarded/.test(text),
    );
    expect(await queue.discard("payers", { id: "typo" }).catch(({ code }) => code)).to.equal("no-such-job");
    expect((await deadLetters("payers")).map(({ text }) => text).sort()).to.deep.equal(["a", "c"]);
    expect(await queue.replay("payers")).to.equal(2);
    await queue.send("refunds", "f");
    await sleep(300);
    const counts = { waiting: 1, inFlight: 0, retrying: 3, scheduled: 0, dead: 0, isPaused: true };
    expect([await queue.counts("payers"), done]).to.deep.equal([counts, []]);
    expect((await topic("groups refunds")).stderr).to.include("payers is paused");
    await queue.resume("payers");
    await until(() => expect(done.toSorted()).to.deep.equal(["a1", "c1", "d1", "f1"]));
  });

  it("accepts a delay of a year, and counts scheduled jobs with and without a group", async () => {
    await queue.create("reminders");
    for (const days of [7, 365]) await queue.send("reminders", "later", { delayMs: days * dayMs });
    const row = async () => JSON.parse((await topic("groups reminders --json")).stdout);
    expect(await row()).to.include({ group: null, scheduled: 2 });
    await queue.send("reminders", "now");
    expect(await queue.counts("mailers", { topic: "reminders" })).to.include({ waiting: 1, scheduled: 2 });
    const stop = new AbortController();
    await queue.work("reminders", { group: "mailers", signal: stop.signal }, () => stop.abort());
    expect(await row()).to.include({ group: "mailers", waiting: 0, scheduled: 2 });
    expect(await queue.counts("mailers", { topic: "none" }).catch(({ code }) => code)).to.equal(
      "no-such-topic",
    );
  });

  it("starts a new group at the end, once", async () => {
    await queue.create("events");
    await queue.send("events", "old");
    await sleep(1_000);
    const next = async (send: () => Promise<unknown>) => {
      const stop = new AbortController();
      const texts = [];
      const working = queue.work(
        "events",
        { group: "late", from: "end", signal: stop.signal },
        ({ text }) => {
          texts.push(text);
          stop.abort();
        },
      );
      await send();
      await working;
      return texts;
    };
    expect(await next(() => queue.send("events", "new"))).to.deep.equal(["new"]);
    await queue.send("events", "between");
    await sleep(100);
    expect(await next(async () => undefined)).to.deep.equal(["between"]);
  });

  it("fails a handler that exceeds its time, and goes on without it", async () => {
    await queue.create("reports");
    for (const text of ["hangs", "fine"]) await queue.send("reports", text, { key: "k" });
    const seen = [];
    void queue.work(
      "reports",
      { group: "writers", attempts: 1, timeoutMs: 200, ...quiet },
      ({ text, signal }) => {
        if (text === "fine") return seen.push(text);
        signal.addEventListener("abort", () => seen.push(signal.reason.code));
        return new Promise(() => undefined);
      },
    );
    await until(() => expect(seen).to.deep.equal(["timeout", "fine"]));
    expect((await deadLetters("writers"))[0].error).to.include({ name: "QueueFault", code: "timeout" });
  });
});
