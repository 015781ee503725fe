import { second } from "../../../core/base/units.ts";
import { requests } from "../../../core/broker/codes.ts";
import type { ConsumerOffset } from "../../../core/broker/entries.ts";
import { aboutConsumerGroup, aboutSubscription } from "../../../core/broker/objects.ts";
import type { LockRequest } from "../describe.ts";
import { lockKeys } from "../describe.ts";
import { plainTopic } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import type { Fields, Frame } from "../model/frames.ts";
import { oneWayFlag, parse } from "../model/frames.ts";
import type { Expected } from "../model/responses.ts";
import { forbidden, noTopic, offsetResponse, success } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import { afterConfirmation, afterWrite } from "./context.ts";
import type { Expectation, Link } from "./link.ts";
import type { Write } from "./log-tap.ts";

export interface Heartbeat {
  readonly clientID: string;
  readonly consumerDataSet: readonly {
    readonly groupName: string;
    readonly consumeType: string;
    readonly messageModel: string;
    readonly consumeFromWhere: string | number;
    readonly subscriptionDataSet: readonly { readonly topic: string; readonly subString: string }[];
  }[];
}

const lockTime = 60 * second;
const commitTicksMax = 2;

/** The model of one broker's consumer groups: members, queue locks and offset commits. */
export class ConsumerModel {
  private readonly context: MonitorContext;
  private readonly heartbeats = new Map<Link, Heartbeat>();
  /** The notifications that are due in this turn. */
  private readonly notices: { readonly link: Link; readonly group: string }[] = [];
  private readonly locks = new Map<string, { readonly client: string; readonly until: number }>();
  /** The commits that wait for their shared entry. */
  private batch: { readonly offsets: ConsumerOffset[]; readonly write: Write; ticks: number } | undefined;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private members(group: string) {
    return [...this.heartbeats].flatMap(([link, { clientID, consumerDataSet }]) =>
      consumerDataSet
        .filter(({ groupName }) => groupName === group)
        .map((data) => ({ link, clientID, data })),
    );
  }

  /** The subscription of the group's longest-standing connection. */
  subscription(group: string, topic: string): string | undefined {
    return this.members(group)[0]?.data.subscriptionDataSet.find((one) => one.topic === topic)?.subString;
  }

  /** Replaces what a connection has registered; without a heartbeat, with nothing. */
  register(link: Link, heartbeat?: Heartbeat): void {
    const groupsOf = (one?: Heartbeat) => one?.consumerDataSet.map(({ groupName }) => groupName) ?? [];
    const [before, after] = [groupsOf(this.heartbeats.get(link)), groupsOf(heartbeat)];
    if (heartbeat === undefined) this.heartbeats.delete(link);
    else this.heartbeats.set(link, heartbeat);
    for (const group of [...before, ...after].filter((one) => before.includes(one) !== after.includes(one)))
      for (const member of this.members(group)) this.notices.push({ link: member.link, group });
  }

  notified(link: Link, { code, flag, fields: { consumerGroup = "" } }: Frame): void {
    const at = this.notices.findIndex((one) => one.link === link && one.group === consumerGroup);
    if (at >= 0 && code === 40 && flag === oneWayFlag) this.notices.splice(at, 1);
    else
      this.context.fail(
        "rebalance-notification",
        [aboutConsumerGroup(consumerGroup)],
        "a client is notified without a reason",
      );
  }

  checkNotified(): void {
    for (const { group } of this.notices.splice(0))
      this.context.fail(
        "rebalance-notification",
        [aboutConsumerGroup(group)],
        "the members changed, but a member was not notified",
      );
  }

  heartbeat(link: Link, heartbeat: Heartbeat): Expected {
    const { context } = this;
    const state = context.state();
    this.register(link, heartbeat);
    const groups = [...this.heartbeats.values()].flatMap(({ consumerDataSet }) =>
      consumerDataSet.map(({ groupName }) => groupName),
    );
    const missing = [...new Set(groups)]
      .filter((group) => /^[\w%|-]{1,120}$/.test(group))
      .map((group) => `%RETRY%${group}`)
      .filter((topic) => !state.topics.has(topic) && state.admitsTopic(topic));
    if (context.isServing() && missing.length > 0)
      context.log.immediate.push({
        commands: () => missing.map((name) => ({ kind: "topic", topic: plainTopic(name, 1) })),
      });
    return { code: 0, fields: { IS_SUPPORT_HEART_BEAT_V2: "false", IS_SUB_CHANGE: "true" } };
  }

  list(group: string): Expected {
    return { code: 0, json: { consumerIdList: this.members(group).map(({ clientID }) => clientID) } };
  }

  connections(group: string): Expected {
    const members = this.members(group);
    if (members[0] === undefined) return { code: 206 };
    const { consumeType, messageModel, consumeFromWhere, subscriptionDataSet } = members[0].data;
    const connectionSet = members.map(({ link, clientID }) => ({
      clientId: clientID,
      clientAddr: `${link.host}:${link.port}`,
      language: "JAVA",
      version: 479,
    }));
    const subscriptionTable = Object.fromEntries(subscriptionDataSet.map((one) => [one.topic, one]));
    return {
      code: 0,
      json: { connectionSet, consumeType, messageModel, consumeFromWhere, subscriptionTable },
    };
  }

  lock({ code, body }: Frame): Expected {
    const request = parse<LockRequest>(body);
    const [now, keys] = [this.context.monotonic(), lockKeys(request)];
    const lockOKMQSet = request.mqSet.filter((_, at) => {
      const key = keys[at] ?? "";
      const lock = this.locks.get(key);
      if (lock !== undefined && lock.until > now && lock.client !== request.clientId) return false;
      this.locks.set(key, {
        client: request.clientId,
        until: code === requests.lockQueues ? now + lockTime : now,
      });
      return true;
    });
    return code === requests.lockQueues ? { code: 0, json: { lockOKMQSet } } : success;
  }

  steppedDown(): void {
    this.locks.clear();
  }

  commit({ consumerGroup: group = "", topic = "", queueId, commitOffset }: Fields): Expectation {
    const { log, history } = this.context;
    const [state, queue] = [this.context.state(), Number(queueId)];
    if (!state.topics.has(topic)) return noTopic;
    if (
      state.offsets.size >= history.capacity.positionsMax &&
      state.committed(group, topic, queue) === undefined
    )
      return forbidden;
    if (this.batch === undefined || this.batch.write.isProposed === true) {
      const offsets: ConsumerOffset[] = [];
      this.batch = { offsets, write: { commands: () => [{ kind: "offsets", offsets }] }, ticks: 0 };
      log.deferred.add(this.batch.write);
    }
    this.batch.offsets.push({ group, topic, queue, offset: Number(commitOffset) });
    return afterWrite(this.batch.write);
  }

  /** Describes how an entry of offsets differs from the waiting commits. */
  explain(offsets: readonly ConsumerOffset[]): string {
    const waiting = this.batch?.write.isProposed === true ? [] : this.batch?.offsets;
    return difference("offsets", offsets, waiting) ?? "no commit calls for the entry";
  }

  /** A query does not overtake an earlier commit. A new group starts at the oldest retained message. */
  queryOffset({ consumerGroup: group = "", topic = "", queueId }: Fields): Expectation {
    const { context, batch } = this;
    if (batch !== undefined && batch.write.isProposed !== true) context.log.immediate.push(batch.write);
    return afterConfirmation(context, 0, () => {
      const [state, queue] = [context.state(), Number(queueId)];
      return offsetResponse(state.committed(group, topic, queue) ?? state.queue(topic, queue).first);
    });
  }

  tick(): void {
    const { batch } = this;
    if (batch === undefined || batch.write.isProposed === true || batch.ticks++ < commitTicksMax) return;
    const about = batch.offsets.slice(0, 1).map(({ group, topic }) => aboutSubscription(group, topic));
    this.context.fail("broker-progress", about, "an offset commit is not appended");
  }
}
