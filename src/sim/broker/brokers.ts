import { LogError } from "../../core/base/errors.ts";
import type { Task } from "../../core/base/task.ts";
import { runTask } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import { defaultTopic, requests, responseCodes } from "../../core/broker/codes.ts";
import { commitLogOffsetOf, decodeMessages, joinProperties } from "../../core/broker/message.ts";
import type { CreateService, ServiceWorld, SimService } from "../service.ts";
import { BrokerClient } from "./client.ts";
import { sendLargeDelays } from "./large-delays.ts";
import type { RunningBroker } from "./machines.ts";
import { brokerPort, brokers as brokerRole, nameServices, servicePort } from "./machines.ts";
import type { MessageLocation, ProducedMessage } from "./message-oracle.ts";
import { MessageOracle } from "./message-oracle.ts";
import { sendInvalidRequest } from "./odd-requests.ts";
import { OffsetCommitter } from "./offset-committer.ts";
import { OffsetOracle } from "./offset-oracle.ts";

const topic = "rehearsed";
const queues = 4;
/** The default number of producers, and of pop consumers. */
const clientsDefault = 3;
const thinkTimeMax: Micros = 400 * millisecond;
const markerPauseMax: Micros = 20 * millisecond;
/** The longest pause between large or invalid requests. */
const oddRequestPauseMax: Micros = 5 * second;
const invisibleMs = 2_000;
const pollMs = 500;
const processingTime: Micros = 600 * millisecond;
const delayMs = { min: 500, span: 2_500 };
/** The brokers' clocks drift. This is the most that they can differ by at the end of a run. */
const clockSkewMax: Micros = 400 * millisecond;

const textOf = (body: Uint8Array): string => new TextDecoder().decode(body);

/** A broker group with producers, pop consumers and a pull consumer. */
class BrokerGroups implements SimService {
  readonly roles: SimService["roles"];
  private readonly world: ServiceWorld;
  private readonly oracle: MessageOracle;
  private readonly readers: OffsetOracle;
  private readonly running = new Map<string, RunningBroker>();
  private isFinished = false;
  private drawn = 0;
  /** The pull consumer's offset in each queue. */
  private readonly positions: number[] = new Array(queues).fill(0);
  private advertisedLeader: string | undefined;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.oracle = new MessageOracle(world, (at) => this.isExpired(at));
    this.readers = new OffsetOracle(world);
    this.roles = { broker: brokerRole(this.names, this.running), names: nameServices };
  }

  private get names() {
    return this.world.machines["names"] ?? [];
  }

  get acked(): number {
    return this.oracle.acked;
  }

  private draw(below: number): number {
    return this.world.draw("client", this.drawn++) % below;
  }

  start(): void {
    const clients = this.world.clients || clientsDefault;
    for (let n = 0; n < clients; n++)
      this.repeat(
        (client) => this.produce(client, n),
        () => this.isFinished,
      );
    for (let n = 0; n < clients; n++) this.repeat((client) => this.consume(client));
    this.repeat((client) => this.follow(client));
    const marker = new OffsetCommitter(this.world, topic);
    this.repeat(
      (client) => marker.commitAndVerify(client),
      () => this.isFinished,
      markerPauseMax,
    );
    this.repeat((client) => this.checkCluster(client));
    this.repeat(sendLargeDelays, () => this.isFinished, oddRequestPauseMax);
    this.repeat(
      (client) => sendInvalidRequest(this.world, client, { topic, turn: this.draw(1_000) }),
      () => this.isFinished,
      oddRequestPauseMax,
    );
  }

  /** Runs a client's operation in a loop. Errors caused by a failed or slow leader are ignored. */
  private repeat(
    turn: (client: BrokerClient) => Task<void>,
    isDone: () => boolean = () => false,
    pause: Micros = thinkTimeMax,
  ): void {
    const client = new BrokerClient(this.world.client(), this.names);
    const again = (): void => {
      if (isDone()) return;
      runTask(turn(client), (error) => {
        if (error !== undefined && !(error instanceof LogError)) throw error;
        const { clock } = client.host;
        // At the end of the run, drain the remaining messages without think time.
        clock.at(clock.monotonic() + 20 * millisecond + (this.isFinished ? 0 : this.draw(pause)), again);
      });
    };
    again();
  }

  private readonly numbers: number[] = [];

  /** Retries one message until it is acknowledged, as producers do, so it may be stored twice. */
  private *produce(client: BrokerClient, producer: number): Task<void> {
    const isOrdered = producer > 0;
    const delay = !isOrdered && this.draw(4) === 0 ? delayMs.min + this.draw(delayMs.span) : 0;
    const notBefore = delay === 0 ? 0 : this.world.now() + delay * millisecond - clockSkewMax;
    const number = this.numbers[producer] ?? 0;
    this.numbers[producer] = number + 1;
    const body = JSON.stringify({ producer, number, isOrdered, notBefore } satisfies ProducedMessage);
    const properties = new Map([["UNIQ_KEY", `${producer}-${number}`]]);
    if (isOrdered) properties.set("__SHARDINGKEY", `group ${producer}`);
    if (delay > 0) properties.set("TIMER_DELAY_MS", String(delay));
    const fields = {
      b: topic,
      c: defaultTopic,
      d: String(queues),
      e: "-1",
      i: joinProperties(properties),
    };
    // Throttle ordered producers. A message group is delivered one message at a time, with redeliveries, and
    // must be able to catch up.
    if (isOrdered) yield* client.pause(thinkTimeMax);
    while (!this.isFinished) {
      this.oracle.sends(body);
      try {
        const response = yield* client.send(requests.sendMessageV2, fields, new TextEncoder().encode(body));
        if (response.code !== responseCodes.success)
          throw new LogError("unavailable", response.remark ?? "refused");
        const at = {
          queue: Number(response.fields["queueId"]),
          offset: Number(response.fields["queueOffset"]),
        };
        const commitLogOffset = commitLogOffsetOf(response.fields["msgId"] ?? "") ?? -1;
        return this.oracle.sent(body, delay > 0 ? { commitLogOffset } : at);
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
        if (error.code === "not-leader") this.oracle.refused(body);
        yield* client.pause();
      }
    }
  }

  /** Pops some messages, and acknowledges most of them. */
  private *consume(client: BrokerClient): Task<void> {
    const place = { consumerGroup: "consumers", topic };
    const requestFields = { maxMsgNums: "4", invisibleTime: String(invisibleMs), pollTime: String(pollMs) };
    const heldUntil = this.world.now() + invisibleMs * millisecond - clockSkewMax;
    const response = yield* client.send(requests.popMessage, { ...place, ...requestFields });
    if (response.code !== responseCodes.success) return;
    const receipts = (response.fields["receipts"] ?? "").split(" ");
    const delivered = decodeMessages(response.body).map((message, n) => {
      const extraInfo = receipts[n] ?? "";
      const [queue = -1, offset = -1, attempt = -1] = extraInfo.split(":").map(Number);
      return { extraInfo, delivery: { queue, offset, attempt, until: 0 }, body: textOf(message.body) };
    });
    for (const { delivery, body } of delivered) this.oracle.delivered(delivery, body, heldUntil);
    for (const { extraInfo, delivery, body } of delivered) {
      const drawn = this.isFinished ? 0 : this.draw(8);
      if (drawn === 1) continue;
      if (drawn === 2) {
        this.oracle.returnedEarly(delivery);
        const more = { ...place, extraInfo, invisibleTime: "300" };
        yield* client.send(requests.changeInvisibleTime, more);
        continue;
      }
      // Some messages take time to process, so the leader may have changed when they are acknowledged.
      if (drawn > 5) yield* client.pause(processingTime);
      this.oracle.ackSent(body);
      const { code } = yield* client.send(requests.ackMessage, { ...place, extraInfo });
      if (code === responseCodes.success) this.oracle.ackConfirmed(delivery);
    }
  }

  /** Pulls all queues from the first message on, and commits its offsets. */
  private *follow(client: BrokerClient): Task<void> {
    for (let queue = 0; queue < queues; queue++) {
      const from = this.positions[queue] ?? 0;
      const place = { consumerGroup: "followers", topic, queueId: String(queue) };
      if (this.draw(2) === 0) {
        const { fields, code } = yield* client.send(requests.queryConsumerOffset, place);
        if (code === responseCodes.success) this.readers.checkQuery(queue, Number(fields["offset"]));
      }
      const requestFields = { queueOffset: String(from), maxMsgNums: "16", sysFlag: "0" };
      const response = yield* client.send(requests.pullMessage, { ...place, ...requestFields });
      const next = Number(response.fields["nextBeginOffset"] ?? from);
      // Only messages that retention has deleted may be skipped.
      if (response.code === responseCodes.pullOffsetMoved) {
        if (next < from) this.oracle.offsetRegressed(queue, from, next);
        this.positions[queue] = next;
      }
      if (response.code !== responseCodes.success) continue;
      for (const message of decodeMessages(response.body)) {
        const expected = this.positions[queue] ?? 0;
        this.oracle.pulled(queue, expected, message.queueOffset, textOf(message.body));
        this.positions[queue] = expected + 1;
      }
      const position = this.positions[queue] ?? 0;
      this.readers.commitSent(queue);
      const fields = { ...place, commitOffset: String(position) };
      const { code } = yield* client.send(requests.updateConsumerOffset, fields);
      if (code === responseCodes.success) this.readers.noted(queue, position);
    }
  }

  private *checkCluster(client: BrokerClient): Task<void> {
    this.advertisedLeader = undefined;
    this.checkExpiry();
    this.advertisedLeader = yield* client.findLeader();
    yield* client.pause(second);
  }

  /** Checks that what the queues have expired was deleted from at least one broker's log. */
  private checkExpiry(): void {
    const brokers = [...this.running.values()];
    const last = Math.max(0, ...brokers.map(({ state }) => state.expired)) - 1;
    if (last < 0 || brokers.length < (this.world.machines["broker"]?.length ?? 0)) return;
    let keep = 0;
    for (const { group } of brokers)
      group.get(last, false, (error) => {
        if (error !== undefined) return;
        keep += 1;
        if (keep === brokers.length) this.oracle.expiredTooEarly(last);
      });
  }

  /** For a delayed message, only the commit log offset of its first entry is known. */
  private isExpired(at: MessageLocation): boolean {
    for (const { state, keepsAll } of this.running.values())
      if (
        !keepsAll &&
        ("commitLogOffset" in at
          ? state.expired > at.commitLogOffset
          : state.queue(topic, at.queue).first > at.offset)
      )
        return true;
    return false;
  }

  finish(): void {
    this.isFinished = true;
  }

  private leaders(): readonly string[] {
    const brokers = this.world.machines["broker"] ?? [];
    return brokers
      .filter(({ node }) => this.running.get(node)?.broker.isLeaderReady === true)
      .map(({ address }) => servicePort(address, brokerPort));
  }

  waitingFor(): string | undefined {
    const [leader, ...others] = this.leaders();
    if (leader === undefined || others.length > 0) return "exactly one broker is the leader";
    if (this.advertisedLeader !== leader)
      return `the name server reports ${this.advertisedLeader ?? "no leader"}, but the leader is ${leader}`;
    return this.oracle.missing();
  }
}

export const brokerGroups: CreateService = (world) => new BrokerGroups(world);
