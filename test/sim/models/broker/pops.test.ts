import { expect } from "chai";
import { notServing } from "#sim/models/broker/model/responses";
import type { MonitorContext } from "#sim/models/broker/monitor/context";
import { PopModel } from "#sim/models/broker/monitor/pops";

describe("the model of pops", () => {
  const now = 1_000;
  const subscription = { group: "g", topic: "t" };
  const delivery = (offset: number) => ({ queue: 0, offset, attempt: 1 });
  /** Sets the deadline of the second message. */
  const change = (until: number) =>
    [{ kind: "receipt", receipt: { ...subscription, ...delivery(1), until } }] as const;
  const refusal = { code: notServing.code, opaque: 0, flag: 1, fields: {}, body: new Uint8Array() };

  /** Two messages were granted before a reset and again after it. The second is now surplus, and its first grant remains. */
  function surplusWithStaleGrant() {
    const state = {
      topics: new Map([["t", {}]]),
      groups: { isComplete: true, settings: new Map() },
      admitsTopic: () => true,
      repeatable: () => [],
      subscription: () => undefined,
      poppable: () => undefined,
      receiptBase: () => 0,
    };
    const context = {
      state: () => state,
      history: { groupConfig: {}, capacity: { responseBytesMax: 1_000 } },
      log: { failures: 0 },
      nowMs: () => now,
      monotonic: () => 0,
      stepDowns: () => 0,
      isServing: () => true,
    } as unknown as MonitorContext;
    const model = new PopModel(context, "g", "t");
    const pop = (invisibleMs: number) => model.expect({ maxMsgNums: "2", invisibleTime: `${invisibleMs}` });
    for (const invisibleMs of [100, 200]) {
      pop(invisibleMs);
      const settled = model.proposed([
        { kind: "take", take: { ...subscription, countMax: 2, now, invisibleMs } },
      ]);
      settled({ stored: [{ commitLogOffset: 0, isReported: true, outcome: [delivery(0), delivery(1)] }] });
    }
    expect(model.proposed(change(now))).to.be.a("function");
    return { model, pop };
  }

  for (const invisibleMs of [0, 300]) {
    it(`accepts the refusal of a pop only after its claim has failed, with an invisible time of ${invisibleMs} ms`, () => {
      const { model, pop } = surplusWithStaleGrant();
      const { check } = pop(invisibleMs);
      const settled = model.proposed(change(now + invisibleMs));
      expect(check(refusal, false)).to.equal("code notServing (14) came too early");
      settled({ failure: notServing });
      expect(check(refusal, false)).to.equal(undefined);
    });
  }

  it("lets the stale grant be given back if no pop claims the surplus", () => {
    const { model } = surplusWithStaleGrant();
    expect(model.proposed(change(now))).to.be.a("function");
  });

  it("rejects a new deadline that no pop has requested", () => {
    const { model } = surplusWithStaleGrant();
    expect(model.proposed(change(now + 300))).to.be.a("string");
  });
});
