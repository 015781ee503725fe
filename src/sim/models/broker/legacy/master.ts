import { concatBytes, putU32, putU64 } from "../../../../core/base/bytes.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import type { Capacity } from "../../../../core/broker/capacity.ts";
import type { LegacyTables } from "../../../../core/broker/import/apache-config.ts";
import { encodeMessage, withOffsets } from "../../../../core/broker/protocol/message.ts";
import type { ConsumerOffset } from "../../../../core/broker/state/entries.ts";
import type { Dice } from "../../../engine/dice.ts";
import { plainTopic } from "../model/commands.ts";
import { levelMs } from "../model/delays.ts";
import { hash, type Message, type Properties, propertiesText, readMessage } from "../model/messages.ts";
import { StateModel } from "../model/state.ts";
import { grpcGroup } from "../model/transactions.ts";
import { payersGroup, paymentsTopic } from "../workload/names.ts";

const host = { ip: "10.9.9.9", port: 10_911 };
const reviveTopic = "rmq_sys_REVIVE_LOG_old";
const dledgerHeaderBytes = 48;
const popGroup = "pop-a";
const popGroupSettings = { retryMaxTimes: 9 };

/** A RocketMQ master before its migration: its files, and the state that a group must derive from them. */
export class LegacyMaster {
  readonly groups: ReadonlyMap<string, object> = new Map([[popGroup, popGroupSettings]]);
  /** By commit log offset. */
  readonly messages: Map<number, Uint8Array> = new Map();
  end = 0;
  /** Half messages without a decision. They name no producer, so the group does not take them over. */
  undecided = 0;
  /** The undecided transactions that the group takes over, by the commit log offset of their latest half message. */
  readonly transactions: Map<number, { readonly id: string; readonly group: string }> = new Map();
  private readonly dice: Dice;
  private readonly isDledger: boolean;
  private readonly records: Uint8Array[] = [];
  private readonly nextOffsets = new Map<string, number>();
  private now: number;
  private readonly configuredAt: number;
  private readonly queued: Message[] = [];
  private readonly delayed = new Map<number, number>();
  private readonly held: { readonly message: Message; readonly until: number }[] = [];
  /** The first undelivered offset of delay level 1, and the first unprocessed one of the revive log. */
  private delayOffset = 0;
  private reviveOffset = 0;

  /** @param now milliseconds since the Unix epoch. The master stopped shortly before. */
  constructor(dice: Dice, isDledger: boolean, now: number) {
    this.dice = dice;
    this.isDledger = isDledger;
    this.now = now - 1_000;
    // Retention has deleted the start of one queue. One topic was deleted, and another was also created again.
    this.nextOffsets.set("orders/1", 1 + dice.below(50));
    for (const topic of ["removed", "order", "order"]) this.store(topic, 0);
    this.nextOffsets.delete("order/0");
    this.queued.push(this.store("order", 0));
    this.configuredAt = this.now;
    this.queued.push(this.store("recent", 1));
    for (let left = 6; left > 0; left--) this.pop(left > 4);
    const steps = [
      () => this.send(),
      () => this.delayByLevel(),
      () => this.delayByTimer(),
      () => (dice.oneIn(2) ? this.transact() : this.pay()),
    ];
    for (let left = 40; left > 0; left--) dice.pick(steps)();
  }

  private store(
    topic: string,
    queue: number,
    properties: Properties = {},
    body = "old",
    sysFlag = 0,
  ): Message {
    const queueOffset = this.nextOffsets.get(`${topic}/${queue}`) ?? 0;
    this.nextOffsets.set(`${topic}/${queue}`, queueOffset + 1);
    this.now += 1 + this.dice.below(5);
    const times = { bornAt: this.now, storedAt: this.now, bornHost: host, storeHost: host };
    const encoded = encodeMessage({
      ...times,
      topic,
      queue,
      flag: 0,
      sysFlag,
      reconsumed: 0,
      properties: propertiesText(properties),
      body: utf8(body),
    });
    const header = new Uint8Array(this.isDledger ? dledgerHeaderBytes : 0);
    if (this.isDledger) {
      putU32(header, 0, 1);
      putU32(header, 4, header.length + encoded.length);
      putU64(header, 24, this.end);
    }
    const bytes = withOffsets(encoded, queueOffset, this.end + header.length);
    this.messages.set(this.end + header.length, bytes);
    this.records.push(header, bytes);
    this.end += header.length + bytes.length;
    return readMessage(bytes);
  }

  private send(properties: Properties = {}, queue = 1 + this.dice.below(3), sysFlag = 0): Message {
    const message = this.store(
      "orders",
      queue,
      { TAGS: this.dice.pick(["A", "B"]), KEYS: "k1", ...properties },
      "old",
      sysFlag,
    );
    this.queued.push(message);
    return message;
  }

  /** Messages of level 1 have been delivered; the others still wait. */
  private delayByLevel(): void {
    const level = 1 + this.dice.below(3);
    const properties = {
      REAL_TOPIC: "orders",
      REAL_QID: "2",
      ...(this.dice.oneIn(2) && { UNIQ_KEY: `old-${this.end}` }),
    };
    const { commitLogOffset, queueOffset, storedAt } = this.store(
      "SCHEDULE_TOPIC_XXXX",
      level - 1,
      properties,
    );
    if (level > 1) return void this.delayed.set(commitLogOffset, storedAt + levelMs(level));
    this.send(properties, 2);
    this.delayOffset = queueOffset + 1;
  }

  private delayByTimer(): void {
    const due = this.now + this.dice.below(this.dice.pick([10_000, 200_000]));
    const properties = {
      REAL_TOPIC: "orders",
      REAL_QID: "3",
      UNIQ_KEY: `old-${this.end}`,
      TIMER_OUT_MS: String(due),
    };
    // A long delay is stored again on its way.
    if (this.dice.oneIn(3)) this.store("rmq_sys_wheel_timer", 0, properties);
    const { commitLogOffset } = this.store("rmq_sys_wheel_timer", 0, properties);
    if (this.dice.oneIn(3)) this.send(properties, 3);
    else this.delayed.set(commitLogOffset, due);
  }

  private transact(): void {
    const { queueOffset } = this.store("RMQ_SYS_TRANS_HALF_TOPIC", 0);
    const decision = this.dice.pick(["commit", "rollback", "none"]);
    if (decision === "none") this.undecided += 1;
    else this.store("RMQ_SYS_TRANS_OP_HALF_TOPIC", 0, {}, `${queueOffset},`);
    if (decision === "commit") this.send({}, 1, 0x8);
    if (decision === "rollback") this.store("orders", 0, {}, "rolled back", 0xc);
    this.nextOffsets.set(
      "orders/0",
      this.queued.filter(({ topic, queue }) => topic === "orders" && queue === 0).length,
    );
  }

  /** A producer's transaction. Each check has stored its half message again. */
  private pay(): void {
    const { dice } = this;
    const [id, isGrpc] = [`old-payment-${this.end}`, dice.oneIn(2)];
    const properties = {
      UNIQ_KEY: id,
      TRAN_MSG: "true",
      REAL_TOPIC: paymentsTopic,
      REAL_QID: "0",
      ...(isGrpc ? { PGROUP: paymentsTopic, __BORNHOST: host.ip } : { PGROUP: payersGroup }),
    };
    const copies = Array.from({ length: dice.between(1, 3) }, () =>
      this.store("RMQ_SYS_TRANS_HALF_TOPIC", 0, properties, id),
    );
    const outcome = dice.pick(["undecided", "undecided", "recorded", "committed"]);
    if (outcome === "recorded")
      this.store("RMQ_SYS_TRANS_OP_HALF_TOPIC", 0, {}, `${dice.pick(copies).queueOffset},`);
    // The master has stopped before it recorded the decision.
    else if (outcome === "committed")
      this.queued.push(this.store(paymentsTopic, 0, { UNIQ_KEY: id }, id, 0x8));
    else
      this.transactions.set((copies.at(-1) as Message).commitLogOffset, {
        id,
        group: isGrpc ? grpcGroup : payersGroup,
      });
  }

  /** A consumer pops two messages of queue 0, and acknowledges some. @param isRevived the master has handled the rest. */
  private pop(isRevived: boolean): void {
    const popped = [0, 1].map(() =>
      this.send(this.dice.oneIn(2) ? { __SHARDINGKEY: `old-${this.end}` } : {}, 0),
    );
    const pop = { c: popGroup, t: "orders", q: 0, so: popped[0]?.queueOffset, pt: this.now };
    const [it, bm] = [1_000 + this.dice.below(5_000), this.dice.below(3)];
    const checkpoint = this.store(
      reviveTopic,
      0,
      { TAGS: "ck" },
      JSON.stringify({ ...pop, it, bm, n: 2, d: this.dice.pick([null, [0, 1]]) }),
    );
    if (isRevived) this.reviveOffset = checkpoint.queueOffset + 1;
    for (const [at, message] of popped.entries()) {
      const ack = this.dice.pick([
        undefined,
        undefined,
        { ao: message.queueOffset },
        { aol: [message.queueOffset] },
      ]);
      if (ack !== undefined) this.store(reviveTopic, 0, { TAGS: "ack" }, JSON.stringify({ ...pop, ...ack }));
      else if (!isRevived && (bm & (1 << at)) === 0) this.held.push({ message, until: pop.pt + it });
    }
  }

  /** The commit log, followed by unwritten space or by a torn record. */
  file(isTorn: boolean): Uint8Array {
    const torn = concatBytes(this.records.slice(0, 2)).subarray(0, isTorn ? 70 : 0);
    return concatBytes([...this.records, torn, new Uint8Array(200)]);
  }

  /** The files of the `config` folder. */
  get tables(): LegacyTables {
    const queues = (count: number, perm = 6) => ({ readQueueNums: count, writeQueueNums: count, perm });
    const topicConfigTable = {
      orders: queues(4),
      order: queues(2, 4),
      [paymentsTopic]: queues(1),
      TBW102: queues(8, 7),
      BenchmarkTest: queues(1_024),
      SELF_TEST_TOPIC: queues(1),
    };
    const offsetTable = {
      [`orders@${popGroup}`]: { 0: 12 },
      "orders@pull-a": { 0: 3, 2: 1_000 },
      "removed@pull-a": { 0: 1 },
      [`${reviveTopic}@CID_RMQ_SYS_REVIVE_GROUP`]: { 0: this.reviveOffset },
    };
    return {
      topics: { topicConfigTable, dataVersion: { timestamp: this.configuredAt } },
      subscriptionGroup: { subscriptionGroupTable: { [popGroup]: popGroupSettings, TOOLS_CONSUMER: {} } },
      consumerOffset: { offsetTable },
      delayOffset: { offsetTable: { 1: this.delayOffset } },
    };
  }

  /** The state with which the group must start. */
  expectedState(capacity: Capacity): StateModel {
    const model = new StateModel(capacity);
    const topics = [
      plainTopic("orders", 4),
      { ...plainTopic("order", 2), permission: 4 },
      plainTopic("recent", 2),
      plainTopic(paymentsTopic, 1),
      plainTopic(`%RETRY%${popGroup}`, 1),
    ];
    for (const topic of topics) model.topics.set(topic.name, topic);
    for (const message of this.queued) {
      const { topic, queue: id, queueOffset: first } = message;
      if (!model.queues.has(`${topic}/${id}`))
        model.queues.set(`${topic}/${id}`, { topic, id, first, all: new Array(first) });
      model.enqueue(message);
    }
    const offset = (group: string, queue: number, at: number): ConsumerOffset => ({
      group,
      topic: "orders",
      queue,
      offset: at,
    });
    model.commit([
      offset(popGroup, 0, 12),
      offset("pull-a", 0, 3),
      offset("pull-a", 2, model.queue("orders", 2).all.length),
    ]);
    for (const [commitLogOffset, due] of this.delayed) model.delayed.set(commitLogOffset, due);
    for (const [offset, half] of this.transactions)
      model.transactions.begin(offset, { ...half, topic: paymentsTopic, checks: 0, checkAt: 0, waitMs: 0 });
    for (const { message, until } of this.held) {
      const order = hash(message.properties["__SHARDINGKEY"]);
      model.subscribe(popGroup, "orders").open.push({
        queue: 0,
        offset: message.queueOffset,
        attempt: 1,
        until,
        ...(order !== 0 && { order }),
      });
    }
    return model;
  }
}
