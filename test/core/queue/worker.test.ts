import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { millisecond, second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { encodeMessage } from "#core/broker/protocol/message";
import { Worker } from "#core/queue/worker";
import { FakeClock } from "../metadata/support/fake-clock.ts";

const host = { ip: "127.0.0.1", port: 1 };
const stored = {
  topic: "t",
  queue: 0,
  flag: 0,
  sysFlag: 0,
  properties: "",
  body: new Uint8Array(1),
  reconsumed: 0,
};
const message = Buffer.from(
  encodeMessage({ ...stored, bornAt: 0, bornHost: host, storedAt: 0, storeHost: host }),
);

/** A worker whose requests the test answers. */
function startWorker(groups: readonly string[], options: { concurrency?: number; lacksIds?: true } = {}) {
  const clock = new FakeClock(0);
  const routes = groups.map((name) => ({
    name,
    leader: name,
    queues: 1,
    perm: 6,
    groupId: options.lacksIds ? undefined : name,
  }));
  const [pending, handlers, warnings, endings] = [[], [], [], []];
  const context = {
    clock,
    random: () => 0,
    links: {
      send: (address, request, done) => {
        pending.push({ address, ...request, done });
        return () => undefined;
      },
    },
    routes: {
      health: { failed: () => undefined, succeeded: () => undefined },
      refresh: (_topic, _timeout, done) => clock.soon(() => done(undefined, routes)),
    },
  };
  const settings = {
    topic: "t",
    group: "g",
    concurrency: options.concurrency ?? 1,
    attempts: 3,
    leaseMs: 3_000,
  };
  let pops = 0;
  const worker = new Worker(context, settings, () => String(++pops), {
    run: (_job, lease, done) => handlers.push({ lease, done }),
    warn: (fault) => warnings.push(fault.message),
    ended: (fault) => endings.push(fault),
  });
  clock.settle();
  /** Answers the oldest request with this code. @returns its fields. */
  function answer(code: number, response = {}, address = groups[0]) {
    const at = pending.findIndex((one) => one.code === code && one.address === address);
    expect(at, `a request ${code} to ${address}`).to.be.at.least(0);
    const [request] = pending.splice(at, 1);
    request.done(undefined, { code: responseCodes.success, fields: {}, body: new Uint8Array(), ...response });
    clock.settle();
    return request.fields;
  }
  const deliver = (receipts: string[], address?: string) =>
    answer(
      requests.popMessage,
      { fields: { receipts: receipts.join(" ") }, body: Buffer.concat(receipts.map(() => message)) },
      address,
    );
  return { clock, worker, pending, handlers, warnings, endings, answer, deliver };
}

describe("a queue worker", () => {
  it("starts a job that has arrived late only if the broker still renews its lease", () => {
    const { clock, handlers, warnings, answer, deliver } = startWorker(["a"], { concurrency: 2 });
    clock.pass(10 * second);
    deliver(["0:0:1", "0:1:1"]);
    expect(handlers).to.have.length(0);
    answer(requests.changeInvisibleTime, { code: responseCodes.staleReceipt });
    answer(requests.changeInvisibleTime);
    expect(handlers.map(({ lease }) => lease.receipt)).to.deep.equal(["0:1:1"]);
    expect(warnings.join()).to.match(/it was not started/);
  });

  it("reports each result whose receipt is stale, alone or in a batch", () => {
    const { clock, handlers, warnings, answer, deliver } = startWorker(["a"], { concurrency: 3 });
    deliver(["0:0:1", "0:1:1", "0:2:1"]);
    for (const count of [1, 2]) {
      for (const { done } of handlers.splice(0, count)) done({ kind: "completed" });
      clock.settle();
    }
    answer(requests.ackMessage, { code: responseCodes.staleReceipt });
    answer(requests.ackMessages, { fields: { stale: "0:2:1" } });
    expect(warnings.filter((text) => text.includes("was not recorded"))).to.have.length(2);
  });

  it("hands back a job for which it has no handler, and asks that job's group first afterwards", () => {
    const { clock, pending, handlers, answer, deliver } = startWorker(["a", "b"]);
    deliver(["0:0:1"], "a");
    deliver(["1:0:1"], "b");
    clock.pass(500 * millisecond);
    expect(answer(requests.changeInvisibleTime, {}, "b")).to.include({
      extraInfo: "1:0:1",
      unstarted: "true",
    });
    handlers[0].done({ kind: "completed" });
    const asked = () =>
      pending.filter(({ code }) => code === requests.popMessage).map(({ address }) => address);
    clock.settle();
    expect(asked()).to.deep.equal(["b"]);
    clock.pass(100 * millisecond);
    expect(asked()).to.deep.equal(["b", "a"]);
  });

  it("hands back a job that arrives while it stops, with one request at most", () => {
    const { clock, worker, pending, handlers, endings, answer, deliver } = startWorker(["a"]);
    worker.stop();
    deliver(["0:0:1"]);
    answer(requests.changeInvisibleTime, { code: responseCodes.systemBusy });
    clock.pass(second);
    expect([handlers, pending, endings]).to.deep.equal([[], [], [undefined]]);
  });

  it("reports a pop that may have taken jobs without a response, until a leader has confirmed that", () => {
    const { clock, pending, answer } = startWorker(["a"]);
    const failAll = (retry: string): void => {
      for (const { done } of pending.splice(0)) done(new LogError("unavailable", "reset", { retry }));
      clock.pass(600 * millisecond);
    };
    const reports = () => pending.filter(({ code }) => code === requests.withdrawPop);
    failAll("later");
    expect(reports()).to.deep.equal([]);
    failAll("unknown");
    failAll("later");
    expect(answer(requests.withdrawPop)).to.include({ popId: "2", isLost: "true" });
    clock.pass(second);
    expect(reports()).to.deep.equal([]);
  });

  it("asks for as many jobs per pop as the broker last reported, or 32 for release 0.5", () => {
    const { pending, answer } = startWorker(["a"], { concurrency: 1_000 });
    let offset = 0;
    /** Fills the oldest pop as far as the broker can. @returns the size of the newest pop. */
    const fill = (count: number, fields: object) => {
      const receipts = Array.from({ length: count }, () => `0:${offset++}:1`);
      const body = Buffer.concat(receipts.map(() => message));
      answer(requests.popMessage, { fields: { receipts: receipts.join(" "), ...fields }, body });
      return pending.at(-1).fields.maxMsgNums;
    };
    expect(fill(32, {})).to.equal("32");
    expect(pending).to.have.length(8);
    expect(fill(32, { countMax: "128" })).to.equal("128");
    expect(fill(32, {})).to.equal("32");
  });

  it("ends before it takes a job from one of Apache's brokers", () => {
    const { pending, endings, answer } = startWorker(["a"], { lacksIds: true });
    answer(requests.withdrawPop, { code: responseCodes.unknownRequest });
    expect(pending).to.deep.equal([]);
    expect(endings[0]).to.include({ code: "unsupported" });
    expect(endings[0].message).to.include("Apache RocketMQ broker");
  });

  it("works on a broker of release 0.5, whose group has no id", () => {
    const { handlers, answer, deliver } = startWorker(["a"], { lacksIds: true });
    answer(requests.withdrawPop);
    deliver(["0:0:1"]);
    expect(handlers).to.have.length(1);
  });
});
