import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { millisecond } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { PoppingGroup } from "./support/popping-group.ts";

describe("a pop whose response was lost", () => {
  let group: PoppingGroup;
  beforeEach(() => {
    group = new PoppingGroup();
    group.send("a1", "b1", "a2");
  });
  const named = (popId: string, more = {}) => ({ popId, reportsLoss: true, ...more });
  const pop = (popId: string, more = {}) =>
    group.pop(named(popId, more)).map(({ text, attempt }) => `${text}:${attempt}`);
  const popAll = () => ["p1", "p2", "p3"].flatMap((popId) => pop(popId, { maxMsgNums: 128 }));
  const report = (popId: string) => group.ask(requests.withdrawPop, { popId, isLost: true }).code;
  const reelect = (): void => {
    for (const leader of ["n1", "n0"]) group.broker.elect(nodeId(leader));
  };

  for (const [event, cause] of [
    ["a reconnection", () => group.broker.reconnect()],
    ["an election", reelect],
    ["a restart from a snapshot", () => group.broker.restart()],
  ] as const)
    it(`passes its messages to the next pop after ${event}, under the same attempt`, () => {
      expect(pop("lost")).to.deep.equal(["a1:1", "b1:1"]);
      cause();
      expect([pop("early"), report("other"), pop("early")]).to.deep.equal([[], 0, []]);
      expect([report("lost"), pop("next")]).to.deep.equal([0, ["a1:1", "b1:1"]]);
    });

  it("takes nothing from the next pop if it is reported again, and that pop can be lost too", () => {
    pop("lost");
    report("lost");
    pop("next");
    reelect();
    expect([report("lost"), pop("third")]).to.deep.equal([0, []]);
    expect([report("next"), pop("third")]).to.deep.equal([0, ["a1:1", "b1:1"]]);
  });

  it("returns a message once, although the log refuses the first report", () => {
    pop("lost");
    group.broker.faults.push("pending-full");
    expect([report("lost"), report("lost")]).to.deep.equal([responseCodes.notServing, 0]);
    expect([pop("next"), pop("third")]).to.deep.equal([["a1:1", "b1:1"], []]);
  });

  it("returns the rest of a large pop, although the log refuses its first part", () => {
    group.sendMany("c", 100, false);
    expect(pop("lost", { maxMsgNums: 128 })).to.have.length(102);
    group.broker.faults.push("pending-full");
    expect(report("lost")).to.equal(responseCodes.notServing);
    expect(popAll().filter((text) => text.endsWith(":1"))).to.have.length(102);
  });

  it("returns each message of a large pop once, if the next pop is lost too while the log refuses an append", () => {
    group.sendMany("c", 100, false);
    const all = pop("lost", { maxMsgNums: 128 });
    report("lost");
    group.broker.faults.push(undefined, "pending-full");
    pop("lost too", { maxMsgNums: 128 });
    group.broker.faults.length = 0;
    expect(report("lost too")).to.equal(0);
    expect(popAll()).to.have.members(all);
  });

  it("returns a message once, if the next pop has an unknown outcome and is lost too", () => {
    pop("lost");
    report("lost");
    group.broker.faults.push("outcome-unknown");
    expect([pop("lost too"), report("lost too")]).to.deep.equal([[], 0]);
    expect(popAll()).to.deep.equal(["a1:1", "b1:1"]);
  });

  it("returns a message once that did not fit into its response", () => {
    group.broker.faults.push(undefined, "pending-full");
    expect(pop("lost", { maxMsgBytes: 1 })).to.deep.equal(["a1:1"]);
    report("lost");
    expect([...pop("next"), ...pop("third"), ...pop("fourth")].sort()).to.deep.equal(["a1:1", "b1:1"]);
  });

  it("returns the messages of a take that is still in flight", () => {
    group.broker.appendDelay = 50 * millisecond;
    group.post(named("lost"));
    expect([report("lost"), pop("next")]).to.deep.equal([0, ["a1:1", "b1:1"]]);
  });

  it("stops waiting, although its connection seems to be open", () => {
    group.drain();
    const lost = group.post(named("lost"));
    group.broker.peer = group.broker.connect();
    report("lost");
    group.send("c1");
    expect([lost(), pop("next")]).to.deep.equal([[], ["c1:1"]]);
  });

  it("leaves no trace in format 4, which release 0.5 must be able to apply", () => {
    group = PoppingGroup.inFormat(7);
    group.send("a1");
    pop("lost");
    expect([...group.broker.state.deliveries.of("g", "t").open.values()][0]).not.to.have.property("popId");
    expect([report("lost"), pop("next")]).to.deep.equal([0, []]);
  });
});
