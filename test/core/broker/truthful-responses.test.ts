import { expect } from "chai";
import { ByteWriter } from "#core/base/bytes";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { withOffsets } from "#core/broker/protocol/message";
import { decodeCommand, encodeCommand } from "#core/broker/protocol/remoting";
import { InProcessBroker, textOf } from "./support/own-broker.ts";

const unknown = [1, "unknown"];
const verdict = ({ code, fields }: ReturnType<InProcessBroker["ask"]>) => [code, fields["outcome"]];

describe("a broker's responses", () => {
  it("report a send as rejected only if none of it is stored", () => {
    const broker = new InProcessBroker();
    broker.faults.push("pending-full", "outcome-unknown");
    expect(verdict(broker.send("t", "refused"))).to.deep.equal([responseCodes.systemBusy, undefined]);
    expect(verdict(broker.send("t", "uncertain"))).to.deep.equal(unknown);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["uncertain"]);
  });

  it("do not reject a batch that is partly stored", () => {
    const broker = new InProcessBroker();
    const w = new ByteWriter();
    for (let n = 0; n < 100; n++) w.raw(new Uint8Array(16)).text("body").u16(0);
    broker.faults.push(undefined, "pending-full");
    expect(
      verdict(broker.ask(requests.sendBatch, { b: "t", c: "TBW102", e: "0" }, w.finish())),
    ).to.deep.equal(unknown);
    expect(broker.state.queue("t", 0).end).to.equal(64);
  });

  it("reject a send to a queue that does not exist, even while the topic is being created", () => {
    const broker = new InProcessBroker();
    broker.peer.post(requests.sendMessageV2, { b: "t", c: "TBW102", d: "2", e: "0" });
    expect(broker.send("t", "racing", {}, { d: "8", e: "5" }).code).to.equal(responseCodes.noTopic);
    expect(broker.send("t", "later", {}, { e: "2" })).to.include({
      code: 17,
      remark: "topic t has no queue 2; its queues are 0 to 1",
    });
    expect([0, 1, 2, 5].map((queue) => broker.state.queue("t", queue).end)).to.deep.equal([1, 0, 0, 0]);
  });

  it("show an offset that the same connection has just committed", () => {
    const broker = new InProcessBroker();
    broker.send("t", "one");
    const queue = { consumerGroup: "g", topic: "t", queueId: "0" };
    broker.peer.post(requests.updateConsumerOffset, { ...queue, commitOffset: "1" });
    expect(broker.ask(requests.queryConsumerOffset, queue).fields["offset"]).to.equal("1");
  });

  it("fail only the request that threw, even after a read or a commit", () => {
    const broker = new InProcessBroker();
    broker.send("t", "one");
    broker.mayThrow = true;
    const { state } = broker;
    const failing = [
      [requests.getMaxOffset, { topic: "t" }],
      [requests.viewMessageById, { offset: String(state.position) }],
      [requests.queryConsumerOffset, { consumerGroup: "g", topic: "t", queueId: "0" }],
    ] as const;
    state.queue = () => JSON.parse("null").field;
    for (const [code, fields] of failing) expect(verdict(broker.ask(code, fields))).to.deep.equal(unknown);
    Reflect.deleteProperty(state, "queue");
    expect(broker.peer.contained).to.have.length(3);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["one"]);
  });

  it("share no memory with the Buffer that they were created from", () => {
    const request = {
      code: 10,
      opaque: 1,
      isResponse: false,
      isOneWay: false,
      fields: {},
      body: Uint8Array.of(7),
    };
    const frame = Buffer.from(encodeCommand(request));
    const { body } = decodeCommand(frame);
    frame.fill(0);
    expect([...body]).to.deep.equal([7]);
    const entry = Buffer.alloc(100);
    withOffsets(entry, 1, 2);
    expect(entry.every((byte) => byte === 0)).to.equal(true);
  });
});
