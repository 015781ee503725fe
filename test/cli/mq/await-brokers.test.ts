import { expect } from "chai";
import { awaitBrokers } from "#cli/mq/await-brokers";
import { LogError } from "#core/base/errors";

const brokers = [1, 2, 3].map((port) => ({ name: "g", port }));
const listed = (brokerAddrs) => ({ g: { brokerAddrs } });
const unreachable = new LogError("unavailable", "the name server does not respond");
const two = listed({ 0: "h:1", 2: "h:2" });
const followers = listed({ 1: "h:1", 2: "h:2", 3: "h:3" });

/** A name server that gives these responses in turn. */
const responding = (responses) => ({
  brokers: async () => {
    const next = responses.shift();
    if (next instanceof Error) throw next;
    return next;
  },
});

describe("awaitBrokers", () => {
  it("returns once the name server lists every broker and a leader", async () => {
    const responses = [unreachable, two, followers, listed({ 0: "h:2", 1: "h:1", 3: "h:3" })];
    expect(await awaitBrokers(responding(responses), brokers, 60_000)).to.equal(undefined);
    expect(responses).to.deep.equal([]);
  });

  it("reports what is missing at its deadline", async () => {
    const missing = (response) => awaitBrokers(responding([response]), brokers, 0);
    expect(await missing(unreachable)).to.equal(unreachable.message);
    expect(await missing({})).to.equal("the name server lists no broker on port 1, 2, 3");
    expect(await missing(two)).to.equal("the name server lists no broker on port 3");
    expect(await missing(followers)).to.equal("the broker group g has no leader");
  });
});
