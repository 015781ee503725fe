import { expect } from "chai";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { Producer } from "#core/queue/producer";
import { FakeClock } from "../metadata/support/fake-clock.ts";

/** A producer whose requests the test answers. A job is named `<KEY><NUMBER>`. */
function startProducer() {
  const clock = new FakeClock(0);
  const routes = [{ name: "a", leader: "a", queues: 8, perm: 6, groupId: "a" }];
  const [pending, results] = [[], []];
  const context = {
    clock,
    random: () => 0,
    links: {
      send: (_address, request, done) => {
        pending.push({ ...request, done });
        return () => undefined;
      },
    },
    routes: {
      health: { failed: () => undefined, succeeded: () => undefined },
      refresh: (_topic, _timeout, done) => clock.soon(() => done(undefined, routes)),
    },
  };
  const producer = new Producer(context, () => "0".repeat(20));
  function send(...names: string[]) {
    for (const name of names)
      producer.send("t", { data: Buffer.from(`<${name}>`), key: name[0] }, 100 * second, (error) =>
        results.push(error?.code ?? name),
      );
    clock.settle();
  }
  /** Answers all requests. @returns the code and the jobs of each. */
  function answer(code: number = responseCodes.success) {
    const answered = pending.splice(0);
    for (const { done } of answered) done(undefined, { code, fields: {}, body: new Uint8Array() });
    clock.settle();
    return answered.map(({ code, body }) => [
      code,
      ...Buffer.from(body)
        .toString()
        .match(/(?<=<)\w+(?=>)/g),
    ]);
  }
  return { clock, results, send, answer };
}

describe("a queue producer", () => {
  it("sends several keys in one request, and holds a key's later jobs until it has ended", () => {
    const { results, send, answer } = startProducer();
    send("a1", "b1", "a2");
    send("b2", "c1");
    expect(answer()).to.deep.equal([
      [requests.sendKeyedBatch, "a1", "a2", "b1"],
      [requests.sendMessageV2, "c1"],
    ]);
    expect(answer()).to.deep.equal([[requests.sendMessageV2, "b2"]]);
    expect(results).to.have.members(["a1", "a2", "b1", "b2", "c1"]);
  });

  it("sends each key separately to brokers that do not know keyed batches, and tries those again later", () => {
    const { clock, results, send, answer } = startProducer();
    send("a1", "b1", "a2");
    send("a3");
    answer(responseCodes.unknownRequest);
    expect(answer()).to.deep.equal([
      [requests.sendBatch, "a1", "a2", "a3"],
      [requests.sendMessageV2, "b1"],
    ]);
    expect(results).to.deep.equal(["a1", "a2", "a3", "b1"]);
    clock.pass(60 * second);
    send("a4", "b2");
    expect(answer()).to.deep.equal([[requests.sendKeyedBatch, "a4", "b2"]]);
  });

  it("repeats each job of a refused request alone, so that an invalid one fails no other", () => {
    const { results, send, answer } = startProducer();
    send("a1", "b1");
    answer(responseCodes.illegalMessage);
    expect(results).to.deep.equal([]);
    expect(answer()).to.deep.equal([
      [requests.sendMessageV2, "a1"],
      [requests.sendMessageV2, "b1"],
    ]);
  });
});
