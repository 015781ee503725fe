import { type Micros, mebibyte, second } from "../base/units.ts";
import { configResponse, updateConfig } from "../broker/admin/config-requests.ts";
import { queueIdMax, topicsMax } from "../broker/limits.ts";
import { aboutBrokerGroup } from "../broker/objects.ts";
import { groupIdFields } from "../broker/protocol/addressee.ts";
import { deadLetterTopicOf, permissions, requests, responseCodes } from "../broker/protocol/codes.ts";
import { missingFields, peersMax } from "../broker/protocol/missing-groups.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import { RemotingConnection, type RemotingResponse, refuse } from "../broker/protocol/remoting-server.ts";
import { nameServerRules, name as nameShape } from "../broker/protocol/request-rules.ts";
import { integer, jsonBody, list, optional, record, validEntries } from "../broker/protocol/shapes.ts";
import { followerIdField } from "../broker/registration.ts";
import { toJson } from "../broker/state/entries.ts";
import { checkRegistered } from "../broker/state/invariants.ts";
import type { Clock } from "../io/clock.ts";
import type { Events } from "../io/events.ts";
import type { AcceptedEvents, WireConnection } from "../io/wire.ts";
import { GroupMemory } from "./group-memory.ts";
import { NameServerValues, type ValuesLocation } from "./name-server-values.ts";

const brokersMax = 10_000;
/** Total size of all leaders' registrations, as they were sent. */
const tablesBytesMax = 256 * mebibyte;
/** The size of a topic in a registration, excluding its name, which appears twice. */
const topicBytes = 90;
/** As in RocketMQ, whose brokers register every 30 seconds. */
const silenceMax: Micros = 120 * second;
/** Our brokers register every three seconds. A group that has been silent for this long no longer holds its name. */
const nameLease: Micros = 10 * second;
/** Keeps a response's header below its limit. */
const groupIdsMax = 2_000;
/** Clients before RocketMQ 4.9.4 misread a broker id in quotes. */
const standardJsonVersion = 401;
/** Bits of `topicSysFlag`. */
const topicFlags = { unit: 1, unitSubscribed: 2 } as const;
const valueRequests: readonly number[] = [
  requests.putValue,
  requests.getValue,
  requests.deleteValue,
  requests.getValues,
];

const queueCount = integer(0, queueIdMax + 1);
const bits = integer(-(2 ** 31), 2 ** 31 - 1);
const version = optional(integer(0, Number.MAX_SAFE_INTEGER));
const topicShape = record({
  readQueueNums: queueCount,
  writeQueueNums: queueCount,
  perm: bits,
  topicSysFlag: optional(bits),
  quorumlogPeers: optional(integer(0, topicsMax)),
});
const registrationShape = record({
  topicConfigSerializeWrapper: record({
    // Earlier versions created some invalid topics. Skip those, so that their broker keeps its other routes.
    topicConfigTable: validEntries(nameShape, topicShape),
    dataVersion: optional(record({ stateVersion: version, counter: version })),
  }),
  quorumlogPeerSets: optional(list(list(nameShape, peersMax), topicsMax + 1)),
});
type TopicConfig = ReturnType<typeof topicShape>;

/** The registration of one broker process. */
interface Registered {
  readonly cluster: string;
  readonly name: string;
  /** 0 for the leader of its group. */
  readonly id: number;
  /** The id under which routes list a leader as well, because a consumer may have been redirected to it. */
  readonly followerId: string | undefined;
  readonly address: string;
  /** Undefined for Apache's brokers and earlier releases. */
  readonly groupId: string | undefined;
  readonly connection: WireConnection;
  readonly at: Micros;
}

export interface NameServerOptions {
  readonly clock: Pick<Clock, "monotonic">;
  readonly events?: Events | undefined;
  /** Without it, the name server refuses to store key-value pairs. */
  readonly values?: ValuesLocation | undefined;
  /** The keys and values that tools may read. */
  readonly config?: Fields | undefined;
  /** Reads our own header fields in a request for the cluster's brokers, and returns those of the response. */
  readonly extension?: ((fields: Fields, connection: WireConnection) => Fields) | undefined;
  /** Receives the header fields of each accepted registration. */
  readonly onRegistered?: ((fields: Fields) => void) | undefined;
}

const encoder = new TextEncoder();

/** A header field with a list, if that is not empty, and the request is from one of our own clients. */
const ownField = (request: Fields, name: string, groups: readonly object[]): Fields =>
  request[groupIdFields.wanted] === undefined || groups.length === 0
    ? {}
    : { [name]: JSON.stringify(groups.slice(0, peersMax)) };

/**
 * The name server, which gives clients the routes to brokers. It persists no routes: every broker re-registers
 * periodically, and is dropped when its connection closes or it falls silent.
 */
export class NameServer {
  private readonly brokers = new Map<string, Registered>();
  /**
   * The latest term in which a leader of each group registered. A registration from an earlier term is stale.
   */
  private readonly terms = new Map<string, number>();
  /** Each group's topics, as its leader registered them. */
  private readonly topics = new Map<string, Map<string, TopicConfig>>();
  private readonly memory = new GroupMemory(this.topics);
  /** The size of the registration that brought each group's topics. */
  private readonly tableBytes = new Map<string, number>();
  /** Groups of Apache's brokers. They register changes singly, and their tools delete topics here. */
  private readonly incremental = new Set<string>();
  /** Groups whose routes `wipeWritePerm` has made read-only. */
  private readonly unwritable = new Set<string>();
  private readonly values: NameServerValues;
  private readonly clock: NameServerOptions["clock"];
  private readonly events: Events | undefined;
  private readonly config: Fields;
  private readonly extension: NameServerOptions["extension"];
  private readonly onRegistered: NameServerOptions["onRegistered"];

  constructor({ clock, events, values, config = {}, extension, onRegistered }: NameServerOptions) {
    this.values = new NameServerValues(values);
    this.extension = extension;
    this.onRegistered = onRegistered;
    this.clock = clock;
    this.events = events;
    this.config = config;
  }

  /** How many brokers, groups and group leaders are registered. */
  get counts(): { readonly brokers: number; readonly groups: number; readonly leaders: number } {
    this.expire();
    const all = [...this.brokers.values()];
    const groups = new Set(all.map(({ name }) => name)).size;
    return { brokers: all.length, groups, leaders: all.filter(({ id }) => id === 0).length };
  }

  /** The groups that are known, but have no registered broker. */
  get absentGroups(): readonly string[] {
    return this.memory.missing(this.groups()).map(({ name }) => name);
  }

  get unwritableGroups(): readonly string[] {
    return [...this.unwritable];
  }

  accept(connection: WireConnection): AcceptedEvents {
    return new RemotingConnection(connection, {
      rules: nameServerRules,
      handle: (request, reply) =>
        valueRequests.includes(request.code)
          ? this.values.handle(request, reply)
          : reply(this.handle(connection, request)),
      onClosed: () => {
        for (const [address, broker] of this.brokers)
          if (broker.connection === connection) this.forget(address);
      },
    });
  }

  private expire(): void {
    const now = this.clock.monotonic();
    for (const { address, at } of this.brokers.values()) if (now - at > silenceMax) this.forget(address);
  }

  private forget(address: string): void {
    const known = this.brokers.get(address);
    if (known !== undefined)
      this.events?.emit({
        action: "drops a broker of",
        about: [aboutBrokerGroup(known.name)],
        values: { address },
      });
    const name = this.brokers.get(address)?.name ?? "";
    this.brokers.delete(address);
    // A group that restarts with empty directories starts again at the first term.
    if ([...this.brokers.values()].some((broker) => broker.name === name)) return;
    this.memory.left(name, this.unwritable.has(name));
    for (const known of [this.terms, this.incremental, this.unwritable]) known.delete(name);
  }

  private handle(connection: WireConnection, request: RemotingCommand): RemotingResponse {
    const { code, fields, body } = request;
    this.expire();
    switch (code) {
      case requests.registerBroker:
        return this.register(connection, fields, body);
      case requests.unregisterBroker:
        this.unregister(fields);
        return {};
      case requests.getClusterInfo:
        return {
          body: encoder.encode(this.clusterInfo()),
          fields: {
            ...this.extension?.(fields, connection),
            ...this.groupIds(fields, () => true),
            ...ownField(fields, missingFields.groups, this.memory.missing(this.groups())),
          },
        };
      case requests.getRouteOfTopic:
        return this.route(request);
      case requests.getAllTopics:
        return this.topicsWith(0, 0);
      case requests.getUnitTopics:
        return this.topicsWith(topicFlags.unit, 0);
      case requests.getUnitSubscribedTopics:
        return this.topicsWith(topicFlags.unitSubscribed, 0);
      case requests.getUnitSubscribedOtherTopics:
        return this.topicsWith(topicFlags.unitSubscribed, topicFlags.unit);
      case requests.getSystemTopicsOfNameServer: {
        // The client asks the broker at `brokerAddr` for the rest of the list.
        const brokers = [...this.groups().values()].flat();
        const topicList = [...new Set(brokers.flatMap(({ cluster, name }) => [cluster, name]))];
        return { body: toJson({ topicList, brokerAddr: brokers[0]?.address }) };
      }
      case requests.getTopicsByCluster: {
        const held = this.groups();
        const names = [...this.topics]
          .filter(([name]) => held.get(name)?.[0]?.cluster === fields["cluster"])
          .flatMap(([, topics]) => [...topics.keys()]);
        return { body: encoder.encode(JSON.stringify({ topicList: [...new Set(names)] })) };
      }
      case requests.deleteTopicInNameService:
        this.deleteTopic(fields);
        return {};
      case requests.wipeWritePermission:
      case requests.addWritePermission:
        return this.setWritable(fields["brokerName"] ?? "", code === requests.addWritePermission);
      case requests.forgetBrokerGroup:
        return this.forgetGroup(fields["brokerName"] ?? "");
      case requests.getNameServerConfig:
        return configResponse(this.config);
      case requests.updateNameServerConfig:
        return updateConfig(this.config, body);
      default:
        return { code: responseCodes.unknownRequest, remark: `request type ${code} not supported` };
    }
  }

  /** The address may belong to another group's broker by now. */
  private unregister({ brokerAddr = "", brokerName }: Fields): void {
    if (brokerName === undefined || this.brokers.get(brokerAddr)?.name === brokerName)
      this.forget(brokerAddr);
  }

  /** The header fields with the ids of the listed groups, if the request asks for them. */
  private groupIds(request: Fields, isListed: (name: string) => boolean): Fields {
    if (request[groupIdFields.wanted] === undefined) return {};
    const ids = [...this.groups()].flatMap(([name, [first]]) =>
      first?.groupId !== undefined && isListed(name) ? [[groupIdFields.prefix + name, first.groupId]] : [],
    );
    return Object.fromEntries(ids.slice(0, groupIdsMax));
  }

  /**
   * A broker of another cluster registers here if this name server has received the address of its own. It must not
   * take over the routes of a running group with the same name.
   * @returns the broker that holds the name, if there is one. Otherwise the registrations that are outdated are dropped.
   */
  private claim({
    name,
    address,
    groupId,
  }: Pick<Registered, "name" | "address" | "groupId">): Registered | undefined {
    const namesakes = [...this.brokers.values()].filter(
      (other) => other.name === name && groupId !== undefined && (other.groupId ?? groupId) !== groupId,
    );
    const now = this.clock.monotonic();
    const holder = namesakes.find((other) => other.address !== address && now - other.at < nameLease);
    if (holder !== undefined) return holder;
    for (const other of namesakes) this.forget(other.address);
    if ((this.brokers.get(address)?.name ?? name) !== name) this.forget(address);
    return undefined;
  }

  /** Lists the topics that have all of some flags, and none of others. */
  private topicsWith(all: number, none: number): RemotingResponse {
    const names = new Set<string>();
    for (const topics of this.topics.values())
      for (const [name, { topicSysFlag = 0 }] of topics)
        if ((topicSysFlag & (all | none)) === all) names.add(name);
    return { body: toJson({ topicList: [...names] }) };
  }

  /** The other groups drop a deleted topic from their next registration. */
  private deleteTopic({ topic = "", clusterName = "" }: Fields): void {
    const groups = this.groups();
    for (const name of this.incremental)
      if (clusterName === "" || groups.get(name)?.[0]?.cluster === clusterName)
        this.topics.get(name)?.delete(topic);
  }

  /** The field `isRecorded` is true until the leaders of the other groups have dropped it too. */
  private forgetGroup(name: string): RemotingResponse {
    const running = this.groups();
    if (running.has(name))
      return refuse(
        responseCodes.illegalMessage,
        `the broker group ${name} is running; stop its brokers first`,
      );
    const isRecorded = this.memory.isRecorded(name, running);
    const wasKnown = isRecorded || this.absentGroups.includes(name);
    if (wasKnown) this.dropTable(name, true);
    return { fields: { wasKnown: String(wasKnown), isRecorded: String(isRecorded) } };
  }

  private dropTable(name: string, isForGood: boolean): void {
    for (const map of [this.topics, this.tableBytes, this.terms]) map.delete(name);
    this.memory.dropped(name, isForGood);
  }

  private setWritable(name: string, isWritable: boolean): RemotingResponse {
    const isKnown = this.groups().has(name);
    if (isWritable) this.unwritable.delete(name);
    else if (isKnown) this.unwritable.add(name);
    const count = isKnown ? (this.topics.get(name)?.size ?? 0) : 0;
    return { fields: { [isWritable ? "addTopicCount" : "wipeTopicCount"]: String(count) } };
  }

  private register(connection: WireConnection, fields: Fields, body: Uint8Array): RemotingResponse {
    const { brokerName: name = "", brokerAddr: address = "", clusterName: cluster = "", brokerId } = fields;
    const id = Number(brokerId);
    const { topicConfigSerializeWrapper, quorumlogPeerSets: peerSets } = jsonBody(body, registrationShape);
    const { topicConfigTable, dataVersion } = topicConfigSerializeWrapper;
    const term = dataVersion?.stateVersion ?? 0;
    const groupId = fields[groupIdFields.id] || undefined;
    const holder = this.claim({ name, address, groupId });
    if (holder !== undefined)
      return refuse(
        responseCodes.systemError,
        `the broker at ${holder.address} belongs to another group that is named ${name}. Check namesrvAddr and brokerName`,
      );
    // Only Apache's brokers count their changes.
    const isIncremental = dataVersion?.counter !== undefined;
    const kept = id === 0 && isIncremental && this.incremental.has(name) ? this.topics.get(name) : undefined;
    let bytes = body.length;
    for (const topic of kept?.keys() ?? [])
      if (!topicConfigTable.has(topic)) bytes += topicBytes + 2 * topic.length;
    const isFull = this.brokers.size >= brokersMax && !this.brokers.has(address);
    if (isFull || (id === 0 && !this.admitsTable(name, bytes)))
      return refuse(
        responseCodes.systemError,
        `this name server is full: it holds ${brokersMax} brokers and ${tablesBytesMax} bytes of topics`,
      );
    if (this.brokers.get(address)?.id !== id)
      this.events?.emit({
        action: "receives a new registration for",
        about: [aboutBrokerGroup(name)],
        values: { address, id, term },
      });
    if (id === 0) {
      if (term < (this.terms.get(name) ?? 0))
        return { code: responseCodes.systemError, remark: "another broker has been elected since" };
      this.terms.set(name, term);
      // A group has only one leader.
      for (const [other, broker] of this.brokers)
        if (broker.name === name && broker.id === 0 && other !== address) this.brokers.delete(other);
      const topics = kept ?? new Map<string, TopicConfig>();
      for (const [topic, config] of topicConfigTable) topics.set(topic, config);
      this.topics.set(name, topics);
      this.tableBytes.set(name, bytes);
      this.memory.registered(name, cluster, peerSets ?? []);
      if (isIncremental) this.incremental.add(name);
      else this.incremental.delete(name);
    }
    this.brokers.set(address, {
      cluster,
      name,
      id,
      followerId: fields[followerIdField],
      address,
      groupId,
      connection,
      at: this.clock.monotonic(),
    });
    this.onRegistered?.(fields);
    if (id === 0) checkRegistered([...this.brokers.values()].filter((broker) => broker.name === name));
    const changes = id === 0 && peerSets !== undefined ? this.memory.changesFor(name, this.groups()) : [];
    return changes.length === 0 ? {} : { body: toJson(changes.map(([topic, peers]) => ({ topic, peers }))) };
  }

  /** The topics of a group outlive its brokers, until their space is needed. */
  private admitsTable(name: string, bytes: number): boolean {
    const fits = (): boolean => {
      let total = bytes;
      for (const [other, taken] of this.tableBytes) if (other !== name) total += taken;
      return total <= tablesBytesMax && (this.topics.size < brokersMax || this.topics.has(name));
    };
    if (fits()) return true;
    const live = this.groups();
    for (const other of this.topics.keys()) if (!live.has(other)) this.dropTable(other, false);
    return fits();
  }

  private groups(): ReadonlyMap<string, readonly Registered[]> {
    const groups = new Map<string, Registered[]>();
    for (const broker of [...this.brokers.values()].sort((a, b) => a.id - b.id))
      groups.set(broker.name, [...(groups.get(broker.name) ?? []), broker]);
    return groups;
  }

  /** Numeric keys are unquoted, as RocketMQ's tools expect. */
  private clusterInfo(): string {
    const clusters = new Map<string, readonly string[]>();
    const rows: string[] = [];
    for (const [name, brokers] of [...this.groups()].sort(([a], [b]) => (a < b ? -1 : 1))) {
      const cluster = brokers[0]?.cluster ?? "";
      clusters.set(cluster, [...(clusters.get(cluster) ?? []), name]);
      const addresses = brokers.map(({ id, address }) => `${id}:${JSON.stringify(address)}`).join(",");
      const about = `"brokerName":${JSON.stringify(name)},"cluster":${JSON.stringify(cluster)},"enableActingMaster":false`;
      rows.push(`${JSON.stringify(name)}:{"brokerAddrs":{${addresses}},${about}}`);
    }
    return `{"brokerAddrTable":{${rows.join(",")}},"clusterAddrTable":${JSON.stringify(Object.fromEntries(clusters))}}`;
  }

  private route({ fields, version = standardJsonVersion }: RemotingCommand): RemotingResponse {
    const { topic = "", acceptStandardJsonOnly } = fields;
    const groups = this.groups();
    const holding = [...this.topics].filter(([name, topics]) => topics.has(topic) && groups.has(name));
    const hosts = this.memory.missingHosts(topic, groups);
    // Each group creates a dead-letter topic on its own, so the others may not have recorded that.
    const mayHaveOthers = holding.length + hosts.length === 0 || topic.startsWith(deadLetterTopicOf(""));
    const missing = {
      ...ownField(fields, missingFields.hosts, hosts),
      ...ownField(fields, missingFields.unseen, mayHaveOthers ? this.memory.unseen() : []),
    };
    if (holding.length === 0)
      return {
        code: responseCodes.noTopic,
        remark: `no broker has the topic ${topic.slice(0, 255)}`,
        fields: missing,
      };
    const brokerDatas = holding.map(([name]) => {
      const brokers = groups.get(name) ?? [];
      const brokerAddrs = Object.fromEntries(
        brokers.flatMap(({ id, followerId = id, address }) => [
          [followerId, address],
          [id, address],
        ]),
      );
      return { brokerAddrs, brokerName: name, cluster: brokers[0]?.cluster, enableActingMaster: false };
    });
    const queueDatas = holding.map(([brokerName, topics]) => {
      const { perm, readQueueNums, writeQueueNums, topicSysFlag = 0 } = topics.get(topic) as TopicConfig;
      const denied = this.unwritable.has(brokerName) ? permissions.write : 0;
      return { brokerName, perm: perm & ~denied, readQueueNums, topicSysFlag, writeQueueNums };
    });
    const json = JSON.stringify({ brokerDatas, filterServerTable: {}, queueDatas });
    const isStandard = version >= standardJsonVersion || acceptStandardJsonOnly === "true";
    return {
      fields: { ...this.groupIds(fields, (name) => this.topics.get(name)?.has(topic) === true), ...missing },
      body: encoder.encode(isStandard ? json : json.replace(/([{,])"(\d+)":/g, "$1$2:")),
    };
  }
}
