import { expect } from "chai";
import * as fc from "fast-check";
import { defaultCapacity } from "#core/broker/capacity";
import { decodeCommand, encodeCommand } from "#core/broker/protocol/remoting";
import { plainTopic } from "#sim/models/broker/model/commands";
import { difference } from "#sim/models/broker/model/difference";
import { readFrame, writeFrame } from "#sim/models/broker/model/frames";
import type { Message } from "#sim/models/broker/model/messages";
import { StateModel } from "#sim/models/broker/model/state";

describe("the model of brokers", () => {
  it("names the first difference between two values, including a member that should be absent", () => {
    expect(difference("x", { a: [1, 2], b: undefined }, { a: [1, 2] })).to.equal(undefined);
    expect(difference("x", { a: [1, 3] }, { a: [1, 2] })).to.equal("x.a.1 is 3, but should be 2");
    expect(difference("x", [1, 2], [1])).to.equal("x.1 is 2, but should be absent");
    expect(difference("x", [], [1])).to.equal("x.0 is absent, but should be 1");
    expect(difference("x", Uint8Array.of(1), Uint8Array.of(2))).to.equal("x has other bytes than expected");
  });

  it("writes and reads the same frames as the broker, in both header formats", async () => {
    const fields = fc.dictionary(fc.constantFrom("topic", "b", "i"), fc.string({ unit: "grapheme" }));
    await fc.assert(
      fc.property(
        fc.nat(400),
        fc.nat(),
        fields,
        fc.uint8Array(),
        fc.boolean(),
        (code, opaque, fields, body, isBinary) => {
          const frame = { code, opaque, flag: 2, fields: { ...fields }, body };
          const written = writeFrame(frame, isBinary);
          expect(readFrame(written)).to.deep.equal(frame);
          expect(readFrame(encodeCommand(decodeCommand(written)))).to.deep.equal(frame);
        },
      ),
    );
  });

  it("holds back a message group until its message in flight is acknowledged with the latest receipt", () => {
    const model = new StateModel(defaultCapacity);
    model.apply(0, { kind: "topic", topic: plainTopic("t", 1) });
    const message = {
      topic: "t",
      queue: 0,
      storedAt: 0,
      properties: { __SHARDINGKEY: "k" },
    } as unknown as Message;
    for (const at of [1, 2]) model.apply(at, { kind: "message", note: {}, message });
    const scans = [{ queue: 0, offset: 0, commitLogOffset: 1, runs: [2, model.queue("t", 0).all[0].order] }];
    const take = (now: number) =>
      (
        model.apply(3, {
          kind: "take",
          take: { group: "g", topic: "t", countMax: 8, now, invisibleMs: 10, scans },
        }) as { offset: number; attempt: number }[]
      ).map(({ offset, attempt }) => [offset, attempt]);
    const acknowledge = (attempt: number) =>
      model.apply(4, { kind: "receipt", receipt: { group: "g", topic: "t", queue: 0, offset: 0, attempt } });
    expect([take(0), take(9), take(10)]).to.deep.equal([[[0, 1]], [], [[0, 2]]]);
    expect([acknowledge(1), acknowledge(2), acknowledge(2)]).to.deep.equal([false, true, false]);
    expect(take(11)).to.deep.equal([[1, 1]]);
  });
});
