import { expect } from "chai";
import { defaultConsumerSettings } from "#core/broker/consume/consumer-settings";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages, joinProperties } from "#core/broker/protocol/message";
import { fromJson } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./own-broker.ts";

export const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);
export const texts = (messages) => messages.map(({ text }) => text);

const fieldsOf = (fields) =>
  Object.fromEntries(
    Object.entries({ consumerGroup: "g", topic: "t", ...fields }).map(([name, value]) => [
      name,
      String(value),
    ]),
  );
const popFields = { maxMsgNums: 32, invisibleTime: 600_000 };

function poppedIn({ fields, body }) {
  const receipts = fields.receipts?.split(" ") ?? [];
  return decodeMessages(body).map((message, at) => ({
    topic: message.topic,
    text: textOf(message),
    extraInfo: receipts[at],
    attempt: Number(receipts[at].split(":")[2]),
  }));
}

/** The pop consumers of the group `g` on the topic `t`. */
export class PoppingGroup {
  readonly broker: InProcessBroker;

  constructor(settings = {}, broker = new InProcessBroker()) {
    this.broker = broker;
    broker.consumerSettings = { ...defaultConsumerSettings, ...settings };
    broker.restart();
  }

  static inFormat(directoryFormat: number): PoppingGroup {
    return new PoppingGroup({}, new InProcessBroker(undefined, undefined, directoryFormat));
  }

  ask(code: number, fields = {}, body?: Uint8Array) {
    return this.broker.ask(code, fieldsOf(fields), body);
  }

  /** To queue 0. The first letter of a text is its key. */
  send(...all: string[]): void {
    for (const text of all) expect(this.broker.send("t", text, { __SHARDINGKEY: text[0] }).code).to.equal(0);
  }

  /** One batch of messages whose text is their key. */
  sendMany(key: string, count: number, hasKey = true): void {
    const [body, properties] = [key, hasKey ? joinProperties([["__SHARDINGKEY", key]]) : ""].map((text) =>
      Buffer.from(text),
    );
    const head = Buffer.alloc(20);
    head.writeUInt32BE(body.length, 16);
    const part = Buffer.concat([head, body, Buffer.from([0, properties.length]), properties]);
    const fields = { b: "t", c: "TBW102", d: "4", e: "0", i: "", m: "true" };
    expect(this.broker.ask(requests.sendBatch, fields, Buffer.concat(Array(count).fill(part))).code).to.equal(
      0,
    );
  }

  pop(fields = {}) {
    return poppedIn(this.ask(requests.popMessage, { ...popFields, ...fields }));
  }

  /** Starts a long poll. @returns a function for its messages, which are undefined until it has a response. */
  post(fields = {}) {
    const { peer, clock } = this.broker;
    const id = peer.post(requests.popMessage, fieldsOf({ ...popFields, pollTime: 60_000, ...fields }));
    clock.settle();
    return () => (peer.answers.has(id) ? poppedIn(peer.answers.get(id)) : undefined);
  }

  settle(code: number, { topic, extraInfo }, fields = {}): void {
    expect(this.ask(code, { topic, extraInfo, ...fields }).code).to.equal(0);
  }

  ack(message): void {
    this.settle(requests.ackMessage, message);
  }

  fail(message, invisibleTime: number): void {
    this.settle(requests.changeInvisibleTime, message, { invisibleTime, retry: true });
  }

  /** Makes it a dead letter. */
  kill(message): void {
    this.settle(requests.sendMessageBack, message);
  }

  /** Acknowledges all. @returns the texts of each pop. */
  drain(): string[][] {
    const popped = this.pop();
    for (const message of popped) this.ack(message);
    return popped.length === 0 ? [] : [texts(popped), ...this.drain()];
  }

  counts() {
    return fromJson(this.broker.ask(requests.getGroupCounts, { topic: "t" }).body).counts[0];
  }
}
