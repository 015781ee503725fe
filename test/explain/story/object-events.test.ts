import { expect } from "chai";
import { shortFailureLines } from "#explain/story/failure";
import { focusOf } from "#explain/story/focus";
import { stepsOf } from "#explain/story/steps";

const event = (at: number, node: string, action: string, object: string, values = {}) => ({
  at,
  event: { kind: "service", node, group: "", action, about: [object], values },
});
const crash = { at: 5, event: { kind: "fault", node: "bookie1", fault: "crash", detail: "kill" } };
const violation = {
  checker: "x",
  message: "it broke",
  explanation: "",
  about: ["ledger 7"],
  atMicros: 1_000,
};

describe("the steps of a failure in a service", () => {
  it("show the faults and the events of the object that broke, with labelled values", () => {
    const moments = [
      event(1, "writer0", "creates", "ledger 7"),
      event(2, "writer1", "creates", "ledger 70"),
      crash,
      event(9, "bookie0", "fences", "ledger 7", { lastEntry: 4 }),
    ];
    const text = shortFailureLines(violation, moments, { histories: [], needed: 1 }).join("\n");
    expect(text).to.match(
      /writer0 creates ledger 7\n.*bookie1 crashes\n.*bookie0 fences ledger 7 \(lastEntry: 4\)/,
    );
    expect(text).to.not.contain("ledger 70");
  });

  it("show a disk error that the nemesis injected, which has no other event", () => {
    const failed = { kind: "fault", node: "bookie0", fault: "io-failed", detail: "sync journal/1" };
    const moments = [event(1, "writer0", "creates", "ledger 7"), { at: 2, event: failed }];
    const text = shortFailureLines(violation, moments, { histories: [], needed: 1 }).join("\n");
    expect(text).to.match(/^\*.*bookie0 has a disk error: sync journal\/1$/m);
  });

  it("keep an early, rare event instead of repetitions, and count what they omit", () => {
    const reads = Array.from({ length: 100 }, (_, i) => event(10 + i, "reader0", "reads", "ledger 7"));
    const moments = [event(1, "bookie0", "fences", "ledger 7"), crash, ...reads];
    const { steps, omitted } = stepsOf(moments, focusOf(violation, moments));
    expect(steps.slice(0, 2).map(({ text }) => text)).to.deep.equal([
      "bookie0 fences ledger 7",
      "bookie1 crashes",
    ]);
    expect(steps.at(-1)?.at).to.equal(109);
    expect([steps.length, omitted]).to.deep.equal([24, 78]);
  });

  it("include the owner of an object that has no events", () => {
    const moments = [
      event(1, "proxy0", "takes over", "stream a"),
      event(2, "proxy0", "takes over", "stream b"),
    ];
    const { objects } = focusOf({ ...violation, about: ["segment 1 of a"] }, moments);
    expect(objects).to.deep.equal(["segment 1 of a", "stream a"]);
  });

  it("take the object of a failed assertion from the same instant only", () => {
    const failed = { checker: "assertion", message: "m", explanation: "", atMicros: 9 };
    expect(focusOf(failed, [event(9, "bookie0", "fences", "ledger 7")]).objects).to.deep.equal(["ledger 7"]);
    expect(focusOf(failed, [event(8, "bookie0", "fences", "ledger 7")]).objects).to.deep.equal([]);
  });
});
