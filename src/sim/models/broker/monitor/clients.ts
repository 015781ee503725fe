import { second } from "../../../../core/base/units.ts";
import { aboutConsumerGroup } from "../../../../core/broker/objects.ts";
import { codes } from "../model/codes.ts";
import { type Fields, type Frame, oneWayFlag } from "../model/frames.ts";
import type { Expected } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import { settingsOf } from "./groups.ts";
import type { MonitoredLink } from "./link.ts";

export interface Subscription {
  readonly topic: string;
  readonly subString: string;
  readonly expressionType?: string | undefined;
  readonly subVersion?: number | undefined;
}

export interface Heartbeat {
  readonly clientID: string;
  readonly producerDataSet?: readonly { readonly groupName: string }[];
  readonly consumerDataSet: readonly {
    readonly groupName: string;
    readonly consumeType: string;
    readonly messageModel: string;
    readonly consumeFromWhere: string | number;
    readonly subscriptionDataSet: readonly Subscription[];
  }[];
}

/** A client's membership in one producer or consumer group. */
export interface Member {
  readonly link: MonitoredLink;
  readonly group: string;
  clientID: string;
  /** Undefined for a producer. */
  data: Heartbeat["consumerDataSet"][number] | undefined;
}

const silenceMax = 120 * second;
const noticeTicksMax = 3;

/** The model of the clients that one broker knows, and of its notifications to rebalance. */
export class ClientModel {
  /** Called before each change of the members or their subscriptions. */
  readonly observers: Set<() => void> = new Set();
  private readonly context: MonitorContext;
  private readonly heartbeats = new Map<MonitoredLink, { clientID: string; at: number; atMs: number }>();
  /** In the order in which they joined. */
  private members: Member[] = [];
  /** The consumers that have not been notified of a change in their group, and for how many ticks. */
  private readonly notices = new Map<Member, { ticks: number; readonly changes: number }>();

  constructor(context: MonitorContext) {
    this.context = context;
  }

  /** Expires the silent members first. */
  current(): readonly Member[] {
    for (const [link, { at }] of this.heartbeats)
      if (this.context.monotonic() >= at + silenceMax) this.closed(link);
    return this.members;
  }

  consumers(group: string): readonly Member[] {
    return this.current().filter((one) => one.group === group && one.data !== undefined);
  }

  /** The members of a producer group, or of all. */
  producers(group?: string): readonly Member[] {
    return this.current().filter((one) => one.group === (group ?? one.group) && one.data === undefined);
  }

  /** The connections that have registered under a client id. */
  withId(id: string): readonly MonitoredLink[] {
    this.current();
    return [...this.heartbeats].filter(([, { clientID }]) => clientID === id).map(([link]) => link);
  }

  isRegistered(link: MonitoredLink): boolean {
    // Expire the silent clients first.
    this.current();
    return this.heartbeats.has(link);
  }

  /** For each topic, the subscription with the highest version, and among those that of the newest member. */
  subscriptions(group: string): ReadonlyMap<string, Subscription> {
    const all = this.consumers(group).flatMap(({ data }) => data?.subscriptionDataSet ?? []);
    all.sort((a, b) => (a.subVersion ?? 0) - (b.subVersion ?? 0));
    return new Map(all.map((one) => [one.topic, one]));
  }

  /** The subscription for a link's pulls. It expires no member, so an observer may call it. */
  subscriptionFor(link: MonitoredLink, group: string, topic: string): Subscription | undefined {
    const members = this.members.filter((member) => member.group === group);
    const own = members.find(
      (member) => member.link === link && member.data?.messageModel === "BROADCASTING",
    );
    return (own ? [own] : members)
      .flatMap(({ data }) => data?.subscriptionDataSet ?? [])
      .sort((a, b) => (a.subVersion ?? 0) - (b.subVersion ?? 0))
      .findLast((subscription) => subscription.topic === topic);
  }

  heartbeat(link: MonitoredLink, { clientID, producerDataSet = [], consumerDataSet }: Heartbeat): void {
    this.current();
    this.heartbeats.set(link, { clientID, at: this.context.monotonic(), atMs: this.context.nowMs() });
    const listed: Member[] = [
      ...producerDataSet.map(({ groupName }) => ({ link, clientID, group: groupName, data: undefined })),
      ...consumerDataSet.map((data) => ({ link, clientID, group: data.groupName, data })),
    ];
    const isSame = (a: Member, b: Member) => a.link === b.link && a.group === b.group && !a.data === !b.data;
    this.remove((old) => old.link === link && !listed.some((one) => isSame(one, old)));
    for (const one of listed) {
      const old = this.members.find((member) => isSame(member, one));
      if (old !== undefined) Object.assign(old, one);
      else {
        this.members.push(one);
        this.changed(one);
      }
    }
  }

  unregister(link: MonitoredLink, { producerGroup, consumerGroup }: Fields): void {
    this.remove((one) => one.link === link && one.group === (one.data ? consumerGroup : producerGroup));
  }

  closed(link: MonitoredLink): void {
    this.heartbeats.delete(link);
    this.remove((one) => one.link === link);
  }

  private remove(isGone: (member: Member) => boolean): void {
    for (const observer of this.observers) observer();
    const gone = this.members.filter(isGone);
    this.members = this.members.filter((one) => !gone.includes(one));
    for (const one of gone) {
      this.notices.delete(one);
      this.changed(one);
    }
  }

  private changed({ group, data }: Member): void {
    const { changes } = this.context.state().groups;
    for (const one of this.members)
      if (data && one.data && one.group === group) this.notices.set(one, { ticks: 0, changes });
  }

  notified(link: MonitoredLink, { flag, fields: { consumerGroup = "" } }: Frame): undefined {
    const member = this.consumers(consumerGroup).find((one) => one.link === link);
    if (
      member === undefined ||
      !this.notices.delete(member) ||
      flag !== oneWayFlag ||
      !this.isNotified(consumerGroup)
    )
      this.fail(consumerGroup, "a client is notified without a reason");
  }

  tick(): void {
    this.current();
    for (const [member, notice] of this.notices) {
      if (notice.ticks++ < noticeTicksMax) continue;
      this.notices.delete(member);
      // Notifications may have been disabled in the meantime, and enabled again.
      if (this.isNotified(member.group) && notice.changes === this.context.state().groups.changes)
        this.fail(member.group, "the members changed, but a member was not notified");
    }
  }

  private isNotified(group: string): boolean {
    return settingsOf(this.context, group).notifyConsumerIdsChangedEnable;
  }

  private fail(group: string, problem: string): void {
    this.context.fail("rebalance-notification", [aboutConsumerGroup(group)], problem);
  }

  list(group: string): Expected {
    const consumerIdList = this.consumers(group).map(({ clientID }) => clientID);
    return consumerIdList.length === 0
      ? { code: codes.systemError }
      : { code: codes.success, json: { consumerIdList } };
  }

  producerConnections(group: string): Expected {
    const connectionSet = this.producers(group).map(connectionOf);
    return connectionSet.length === 0
      ? { code: codes.systemError }
      : { code: codes.success, json: { connectionSet } };
  }

  allProducers(): Expected {
    const data: { [group: string]: object[] } = {};
    for (const member of this.producers()) {
      const { clientAddr, ...rest } = connectionOf(member);
      const lastUpdateTimestamp = this.heartbeats.get(member.link)?.atMs;
      const row = { ...rest, remoteIP: `/${clientAddr}`, lastUpdateTimestamp };
      data[member.group] = [...(data[member.group] ?? []), row];
    }
    return { code: codes.success, json: { data } };
  }

  connections(group: string): Expected {
    const members = this.consumers(group);
    const newest = members.at(-1)?.data;
    if (newest === undefined) return { code: codes.groupOffline };
    const { consumeType, messageModel, consumeFromWhere } = newest;
    const subscriptionTable = Object.fromEntries(this.subscriptions(group));
    const connectionSet = members.map(connectionOf);
    return {
      code: codes.success,
      json: { connectionSet, consumeType, messageModel, consumeFromWhere, subscriptionTable },
    };
  }
}

const connectionOf = ({ link, clientID }: Member) => ({
  clientId: clientID,
  clientAddr: `${link.host}:${link.port}`,
  ...link.sender,
});
