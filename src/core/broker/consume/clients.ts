import { sameBytes } from "../../base/bytes.ts";
import { kibibyte, type Micros, millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Events } from "../../io/events.ts";
import type { WireConnection } from "../../io/wire.ts";
import { needsOfRecipient } from "../access/needs.ts";
import { aboutConsumerGroup } from "../objects.ts";
import { requests } from "../protocol/codes.ts";
import { type ConsumerData, heartbeatShape, type Subscription } from "../protocol/heartbeat.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import type { Reply } from "../protocol/remoting-server.ts";
import { jsonBody } from "../protocol/shapes.ts";
import { type CallDone, ClientCalls, type ClientRequest, clientFrame, sendToClient } from "./client-calls.ts";

/** A connected client, as its last heartbeat describes it. */
export interface Client {
  readonly connection: WireConnection;
  readonly id: string;
  readonly language: string;
  readonly version: number;
  readonly producerGroups: ReadonlySet<string>;
  readonly consumerGroups: ReadonlyMap<string, ConsumerData>;
  /** Milliseconds since the Unix epoch. */
  readonly heartbeatAtMs: number;
}

interface Registered extends Client {
  heartbeatAtMs: number;
  expiresAt: Micros;
  /** The last heartbeat. The next one is usually identical, and is then not parsed. */
  readonly body: Uint8Array | undefined;
}

/** RocketMQ's `channelExpiredTimeout`. Clients send a heartbeat every 30 s. */
const silenceMax: Micros = 120 * second;
const keptBodyBytesMax = 64 * kibibyte;

/** Clients by a name that several may share, in the order in which they joined. */
class Index {
  readonly byName = new Map<string, Map<WireConnection, Client>>();

  get(name: string): readonly Client[] {
    return [...(this.byName.get(name)?.values() ?? [])];
  }

  /** @returns the names that the connection has gained or lost. */
  replace(connection: WireConnection, before: Iterable<string>, after: Iterable<string>, client?: Client) {
    const changed = new Set(before);
    const lost = new Set(changed);
    if (client !== undefined)
      for (const name of after) {
        this.byName.set(name, (this.byName.get(name) ?? new Map()).set(connection, client));
        if (lost.delete(name)) changed.delete(name);
        else changed.add(name);
      }
    for (const name of lost) {
      this.byName.get(name)?.delete(connection);
      if (this.byName.get(name)?.size === 0) this.byName.delete(name);
    }
    return changed;
  }
}

/**
 * The clients that have sent a heartbeat to this broker, and the broker's requests to them. The registry is not
 * replicated: clients send their heartbeats to followers too, and repeat them.
 */
export class ClientRegistry {
  /** Whether the members of a consumer group are notified when one joins or leaves. */
  isNotified: (group: string) => boolean = () => true;
  /** The rights of the account that signed each connection's last heartbeat. */
  readonly rights: WeakMap<WireConnection, Reply["refusalOf"]> = new WeakMap();
  private readonly clock: Clock;
  private readonly events: Events | undefined;
  private readonly calls: ClientCalls;
  /** In the order of their last heartbeats, so the first one expires next. */
  private readonly registered = new Map<WireConnection, Registered>();
  private readonly ids = new Index();
  private readonly producerIndex = new Index();
  private readonly consumerIndex = new Index();
  /** A cache, by group and topic. */
  private readonly newest = new Map<string, ReadonlyMap<string, Subscription>>();
  private readonly changedGroups = new Set<string>();
  /** No client expires before this time. */
  private nextExpiry: Micros = Number.POSITIVE_INFINITY;
  private expiryTimer: Timer | undefined;

  constructor(clock: Clock, events?: Events) {
    this.clock = clock;
    this.events = events;
    this.calls = new ClientCalls(clock);
  }

  producers(group: string): readonly Client[] {
    this.expire();
    return this.producerIndex.get(group);
  }

  consumers(group: string): readonly Client[] {
    this.expire();
    return this.consumerIndex.get(group);
  }

  /** The client on a connection. */
  on(connection: WireConnection): Client | undefined {
    this.expire();
    return this.registered.get(connection);
  }

  /** Of several connections with the id, the newest: the others may be dead. */
  withId(id: string): Client | undefined {
    this.expire();
    return this.ids.get(id).at(-1);
  }

  producerGroups(): readonly string[] {
    this.expire();
    return [...this.producerIndex.byName.keys()];
  }

  consumerGroups(): readonly string[] {
    this.expire();
    return [...this.consumerIndex.byName.keys()];
  }

  /** A group's subscriptions by topic. Where members differ, the highest version counts, and then the newest member. */
  subscriptions(group: string): ReadonlyMap<string, Subscription> {
    this.expire();
    const cached = this.newest.get(group);
    if (cached !== undefined) return cached;
    const newest = new Map<string, Subscription>();
    const versionOf = (subscription?: Subscription): number => Number(subscription?.subVersion) || 0;
    for (const { consumerGroups } of this.consumerIndex.get(group))
      for (const subscription of consumerGroups.get(group)?.subscriptionDataSet ?? [])
        if (
          !newest.has(subscription.topic) ||
          versionOf(subscription) >= versionOf(newest.get(subscription.topic))
        )
          newest.set(subscription.topic, subscription);
    if (this.consumerIndex.byName.has(group)) this.newest.set(group, newest);
    return newest;
  }

  /** The subscription that applies to a consumer. A broadcasting one shares no offsets, so its own applies. */
  subscriptionOf(connection: WireConnection, group: string, topic: string): Subscription | undefined {
    const own = this.on(connection)?.consumerGroups.get(group);
    if (String(own?.messageModel).toUpperCase() !== "BROADCASTING")
      return this.subscriptions(group).get(topic);
    return own?.subscriptionDataSet?.find((subscription) => subscription.topic === topic);
  }

  /** Sends a one-way request. @returns false if the client is gone, is not reading or may not receive it. */
  notify({ connection }: Client, request: ClientRequest): boolean {
    if (this.rights.get(connection)?.(needsOfRecipient(request)) !== undefined) return false;
    return this.registered.has(connection) && sendToClient(connection, clientFrame(request));
  }

  /** Sends a request. @param done is called once; with `unsent`, before this returns. */
  call({ connection }: Client, request: ClientRequest, timeout: Micros, done: CallDone): void {
    if (this.registered.has(connection)) this.calls.call(connection, request, timeout, done);
    else done("unsent");
  }

  responded(connection: WireConnection, response: RemotingCommand): void {
    this.calls.responded(connection, response);
  }

  /** Replaces what the connection has registered. @throws InvalidRequest */
  heartbeat(connection: WireConnection, { body, language = "JAVA", version = 0 }: RemotingCommand): Client {
    this.expire();
    const times = {
      heartbeatAtMs: Math.floor(this.clock.wall() / millisecond),
      expiresAt: this.clock.monotonic() + silenceMax,
    };
    let client = this.registered.get(connection);
    if (client?.body !== undefined && sameBytes(client.body, body)) Object.assign(client, times);
    else {
      const { clientID, producerDataSet = [], consumerDataSet = [] } = jsonBody(body, heartbeatShape);
      const producerGroups = new Set(producerDataSet.map(({ groupName }) => groupName));
      const consumerGroups = new Map(consumerDataSet.map((consumer) => [consumer.groupName, consumer]));
      const described = { connection, id: clientID, language, version, producerGroups, consumerGroups };
      client = { ...described, ...times, body: body.length <= keptBodyBytesMax ? body : undefined };
      this.replace(connection, client);
    }
    this.registered.delete(connection);
    this.registered.set(connection, client);
    if (this.expiryTimer === undefined) this.expireAt(times.expiresAt);
    return client;
  }

  /** A client has stopped one of its producers or consumers. The others share the connection, and stay. */
  unregister(connection: WireConnection, { producerGroup, consumerGroup }: Fields): void {
    const client = this.registered.get(connection);
    if (client === undefined) return;
    this.replace(connection, {
      ...client,
      producerGroups: new Set([...client.producerGroups].filter((group) => group !== producerGroup)),
      consumerGroups: new Map([...client.consumerGroups].filter(([group]) => group !== consumerGroup)),
      body: undefined,
    });
  }

  closed(connection: WireConnection): void {
    this.replace(connection, undefined);
    this.calls.closed(connection);
  }

  stop(): void {
    this.expiryTimer?.cancel();
    this.changedGroups.clear();
    this.calls.stop();
  }

  private replace(connection: WireConnection, client: Registered | undefined): void {
    const old = this.registered.get(connection);
    if (client === undefined) this.registered.delete(connection);
    else this.registered.set(connection, client);
    const update = (index: Index, namesOf: (member: Client) => Iterable<string>) =>
      index.replace(connection, old ? namesOf(old) : [], client ? namesOf(client) : [], client);
    update(this.ids, ({ id }) => [id]);
    update(this.producerIndex, ({ producerGroups }) => producerGroups);
    for (const version of [old, client])
      for (const group of version?.consumerGroups.keys() ?? []) this.newest.delete(group);
    for (const group of update(this.consumerIndex, ({ consumerGroups }) => consumerGroups.keys())) {
      // When many members join or leave together, the others get one notification.
      if (this.changedGroups.size === 0) this.clock.soon(() => this.notifyRebalance());
      this.changedGroups.add(group);
    }
  }

  private notifyRebalance(): void {
    this.expire();
    for (const consumerGroup of this.changedGroups) {
      if (!this.isNotified(consumerGroup)) continue;
      this.events?.emit({ action: "rebalances", about: [aboutConsumerGroup(consumerGroup)] });
      const frame = clientFrame({ code: requests.notifyConsumerIdsChanged, fields: { consumerGroup } });
      for (const { connection } of this.consumerIndex.get(consumerGroup)) connection.send(frame);
    }
    this.changedGroups.clear();
  }

  /** Also runs before each lookup, because the timer may be late. */
  private expire(): void {
    const now = this.clock.monotonic();
    if (now < this.nextExpiry) return;
    this.expiryTimer?.cancel();
    this.expiryTimer = undefined;
    this.nextExpiry = Number.POSITIVE_INFINITY;
    for (const { connection, expiresAt } of this.registered.values()) {
      if (expiresAt > now) return this.expireAt(expiresAt);
      this.replace(connection, undefined);
    }
  }

  private expireAt(deadline: Micros): void {
    this.nextExpiry = deadline;
    this.expiryTimer = this.clock.at(deadline, () => this.expire());
  }
}

export const isBroadcasting = (client: Client | undefined, group: string): boolean =>
  /^broadcasting$/i.test(String(client?.consumerGroups.get(group)?.messageModel));
