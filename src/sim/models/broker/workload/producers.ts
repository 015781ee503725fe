import { concatBytes } from "../../../../core/base/bytes.ts";
import type { Task } from "../../../../core/base/task.ts";
import { kibibyte, millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { u16, u32 } from "../model/frames.ts";
import { type Properties, propertiesBytesMax, propertiesText } from "../model/messages.ts";
import { longSendNames } from "../monitor/sends.ts";
import type { BrokerClient, Request } from "./client.ts";
import { anyGroup, bulkTopic, mainTopic, passingTopics, quietTopic, tags, traceTopic } from "./names.ts";

export const batchPart = (flag: number, body: Uint8Array, properties: Uint8Array): Uint8Array =>
  concatBytes([new Uint8Array(12), u32(flag), u32(body.length), body, u16(properties.length), properties]);

/** Sends messages of every kind, in all three request formats. */
export class Producer {
  private readonly client: BrokerClient;
  private count = 0;

  constructor(client: BrokerClient) {
    this.client = client;
  }

  start(): void {
    const { client } = this;
    for (let task = 0; task < 3; task++) client.repeat(220, () => this.sendSmall());
    client.repeat(2_500, () => this.sendLarge());
    if (client.clients.setup.hasAcl) client.repeat(2_500, () => this.useTraceTopic());
  }

  /** The topic does not exist, which a broker reveals only to an account that has the permission. */
  private useTraceTopic(): Task<unknown> {
    const { client } = this;
    const AccessKey = client.dice.pick(["producer", "consumer", "trusted"]);
    const code = client.dice.pick([requests.sendMessage, requests.getTopicStats]);
    return client.send({ code, fields: { topic: traceTopic, AccessKey } });
  }

  sendBacklog(): void {
    const { client } = this;
    const { backlogBytes, delayMsMax } = client.clients.setup;
    const body = new Uint8Array(16 * kibibyte);
    const properties = () => propertiesText(this.properties({ TIMER_DELAY_MS: String(delayMsMax) }));
    let storedBytes = 0;
    client.repeat(100, function* () {
      if (storedBytes >= backlogBytes) return;
      const fields = { b: bulkTopic, c: "TBW102", d: 1, e: 0, i: properties() };
      const { code } = yield* client.sendToLeader({ code: requests.sendMessageV2, fields, body });
      if (code === 0) storedBytes += body.length;
    });
  }

  /** Bursts of messages whose delays are about as short as a commit, so that they come due in another order. */
  sendImminent(): void {
    const { client } = this;
    const { dice } = client;
    const properties = () =>
      this.properties({ TIMER_DELAY_MS: String(1 + client.spanMs(dice.pick([1, 20]))) });
    client.repeat(1_000, function* () {
      for (let left = 12; left > 0; left--) {
        const fields = { b: mainTopic, c: "TBW102", i: propertiesText(properties()) };
        client.fork(client.sendToLeader({ code: requests.sendMessageV2, fields }));
        yield* client.pause(1 + dice.below(3 * millisecond));
      }
    });
  }

  private properties(more: Properties): Properties {
    const { dice, host } = this.client;
    const tag = dice.pick(tags);
    return {
      UNIQ_KEY: `${host.name}-${this.count++}`,
      ...(tag !== undefined && { TAGS: tag }),
      ...(dice.oneIn(2) && { KEYS: dice.pick(["k1", "k11", "k1 k2", "k2 键"]) }),
      ...(dice.oneIn(4) && { __SHARDINGKEY: `group ${dice.below(4)}` }),
      ...more,
    };
  }

  private delay(): Properties {
    const { client } = this;
    const { dice, clients } = client;
    const one = (): Properties =>
      dice.pick<Properties>([
        { DELAY: String(dice.pick([0, 1, 1, 2, 3, dice.below(21)])) },
        { TIMER_DELAY_MS: String(client.spanMs(2_000)) },
        {
          TIMER_DELAY_MS: String(
            dice.pick([-5, 0, 1, "soon", clients.setup.delayMsMax, clients.setup.delayMsMax + 1]),
          ),
        },
        { TIMER_DELAY_SEC: String(dice.below(4)) },
        // Rounded, so that several messages are due at the same time.
        { TIMER_DELIVER_MS: String(Math.floor((client.nowMs + client.spanMs(2_000)) / 1_000) * 1_000) },
      ]);
    return dice.oneIn(4) ? { ...one(), ...one() } : one();
  }

  private *sendSmall(): Task<void> {
    const { dice } = this.client;
    const topic = dice.oneIn(25)
      ? dice.pick(["TBW102", quietTopic, quietTopic, quietTopic])
      : dice.pick([
          mainTopic,
          mainTopic,
          mainTopic,
          mainTopic,
          dice.pick(passingTopics),
          dice.pick([mainTopic, `%RETRY%${anyGroup(dice)}`]),
        ]);
    const part = () => ({
      flag: dice.pick([0, 0, 7]),
      body: utf8(`${this.count}`.repeat(dice.below(20))),
      properties: this.properties(dice.oneIn(8) ? this.delay() : dice.oneIn(150) ? { TRAN_MSG: "true" } : {}),
    });
    const { flag, body, properties } = part();
    const fields = {
      b: topic,
      c: dice.oneIn(8) ? "other" : "TBW102",
      d: dice.pick([4, 4, 2, 0, -1, 9, undefined]),
      e: dice.oneIn(12) ? dice.below(10) : dice.pick([-1, undefined, 0, dice.below(4)]),
      f: dice.oneIn(10) ? dice.pick([1, 0x301, 0x32, 4, 8]) : 0,
      g: dice.pick([this.client.nowMs, undefined]),
      h: flag,
      i: propertiesText(properties),
      j: topic.startsWith("%") ? dice.pick([1, 2, 3, 15, 16, 17]) : dice.pick([0, 0, 0, 1, 15, 16]),
      l: dice.pick([undefined, 2]),
    };
    if (!dice.oneIn(10))
      return yield* this.send(
        { code: requests.sendMessageV2, fields, body, isOneWay: dice.oneIn(20) },
        properties,
      );
    // The log takes 64 entries in one append.
    const parts = Array.from({ length: dice.oneIn(15) ? 64 + dice.below(4) : 1 + dice.below(6) }, part);
    const isLong = parts.length > 6;
    const batch = concatBytes(
      parts.map((one) =>
        batchPart(one.flag, one.body, utf8(propertiesText(isLong ? this.properties({}) : one.properties))),
      ),
    );
    const form = dice.oneIn(2)
      ? { code: dice.oneIn(2) ? requests.sendBatch : requests.sendKeyedBatch, fields }
      : { code: requests.sendMessageV2, fields: { ...fields, m: "true" } };
    yield* this.send({ ...form, body: batch }, parts[0]?.properties ?? {});
  }

  /** Several messages that together exceed a response or, if they are due together, a release. */
  private *sendLarge(): Task<void> {
    const { client } = this;
    const { dice } = client;
    const due = dice.oneIn(2) ? { TIMER_DELIVER_MS: String(client.nowMs + 500 + client.spanMs(1_500)) } : {};
    for (let left = 2 + dice.below(3); left > 0; left--) {
      const short = this.properties(due);
      const room = propertiesBytesMax - utf8(propertiesText({ ...short, note: "" })).length;
      const isAtLimit = dice.oneIn(8);
      const properties = isAtLimit ? { ...short, note: `订${"n".repeat(room - 3)}` } : short;
      const body = new Uint8Array(isAtLimit ? 1 : dice.pick([3, 6, 12, 17]) * kibibyte).fill(this.count);
      const fields = { b: bulkTopic, c: "TBW102", d: 1, e: 0, i: propertiesText(properties) };
      yield* this.send({ code: requests.sendMessageV2, fields, body }, properties);
    }
  }

  private *send(request: Request, properties: Properties): Task<void> {
    const { client } = this;
    const isLong = request.code === requests.sendMessageV2 && client.dice.oneIn(3);
    const fields = Object.fromEntries(
      Object.entries(request.fields ?? {}).map(([short, value]) => [longSendNames[short], value]),
    );
    const response = yield* client.send(
      isLong ? { ...request, code: requests.sendMessage, fields } : request,
    );
    if (response.code !== 0) return;
    const commitLogOffset = Number.parseInt(response.fields["msgId"]?.slice(16, 32) ?? "", 16);
    client.clients.seen.push({ commitLogOffset, key: properties["UNIQ_KEY"] ?? "" });
  }
}
