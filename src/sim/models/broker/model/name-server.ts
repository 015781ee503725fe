import { type Micros, second } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import { codes, permissionBits } from "./codes.ts";
import { type Frame, parse } from "./frames.ts";
import type { Expected } from "./responses.ts";

interface Queues {
  readonly readQueueNums: number;
  readonly writeQueueNums: number;
  readonly perm: number;
  readonly topicSysFlag?: number;
}

export interface RegistrationBody {
  readonly topicConfigSerializeWrapper: {
    readonly topicConfigTable: { readonly [topic: string]: Queues };
    readonly dataVersion?: { readonly stateVersion: number; readonly counter?: number };
  };
}

interface Member {
  readonly cluster: string;
  readonly name: string;
  readonly id: number;
  readonly alias: string | undefined;
  readonly address: string;
  readonly groupId: string | undefined;
  readonly connection: object;
  readonly at: Micros;
}

/** The reference model of a name server. */
export class NameServerModel {
  private readonly members = new Map<string, Member>();
  private readonly terms = new Map<string, number>();
  private readonly tables = new Map<string, ReadonlyMap<string, Queues>>();
  /** The groups whose leader is one of Apache's brokers, and those without write permission. */
  private readonly apache = new Set<string>();
  private readonly wiped = new Set<string>();
  private readonly clock: Clock;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  private expire(): void {
    for (const { address, at } of this.members.values())
      if (this.clock.monotonic() > at + 120 * second) this.drop(address);
  }

  get counts(): object {
    this.expire();
    const all = [...this.members.values()];
    return {
      brokers: all.length,
      groups: this.groupNames().length,
      leaders: all.filter(({ id }) => id === 0).length,
    };
  }

  leaderOf(name: string): string | undefined {
    return this.membersOf(name).find(({ id }) => id === 0)?.address;
  }

  closed(connection: object): void {
    for (const one of this.members.values()) if (one.connection === connection) this.drop(one.address);
  }

  handle(connection: object, request: Frame): Expected {
    const { topic = "", cluster, brokerAddr = "", brokerName = "" } = request.fields;
    this.expire();
    const topicsOf = (names: Iterable<string>): Expected => ({
      code: codes.success,
      json: {
        topicList: [...new Set([...names].flatMap((name) => [...(this.tables.get(name)?.keys() ?? [])]))],
      },
    });
    switch (request.code) {
      case requests.registerBroker:
        return this.register(connection, request);
      case requests.unregisterBroker:
        if (this.members.get(brokerAddr)?.name === brokerName) this.drop(brokerAddr);
        return { code: codes.success };
      case requests.getClusterInfo:
        return this.clusterInfo("quorumlogGroupIds" in request.fields);
      case requests.getRouteOfTopic:
        return this.route(topic, "quorumlogGroupIds" in request.fields);
      case requests.getAllTopics:
        return topicsOf(this.tables.keys());
      case requests.getTopicsByCluster:
        return topicsOf(this.groupNames().filter((name) => this.describe(name).cluster === cluster));
      case requests.wipeWritePermission:
      case requests.addWritePermission: {
        const isKnown = this.membersOf(brokerName).length > 0;
        const count = String((isKnown && this.tables.get(brokerName)?.size) || 0);
        this.wiped.delete(brokerName);
        if (request.code === requests.addWritePermission)
          return { code: codes.success, fields: { addTopicCount: count } };
        if (isKnown) this.wiped.add(brokerName);
        return { code: codes.success, fields: { wipeTopicCount: count } };
      }
      case requests.deleteTopicInNameService:
        for (const name of this.apache)
          this.tables.set(name, new Map([...(this.tables.get(name) ?? [])].filter(([one]) => one !== topic)));
        return { code: codes.success };
      default:
        return { code: codes.unknownRequest };
    }
  }

  private groupNames(): readonly string[] {
    return [...new Set([...this.members.values()].map(({ name }) => name))];
  }

  membersOf(name: string): readonly Member[] {
    return [...this.members.values()].filter((one) => one.name === name).sort((a, b) => a.id - b.id);
  }

  private drop(address: string): void {
    const name = this.members.get(address)?.name ?? "";
    this.members.delete(address);
    if (this.membersOf(name).length > 0) return;
    this.terms.delete(name);
    this.apache.delete(name);
    this.wiped.delete(name);
  }

  private register(connection: object, { fields, body }: Frame): Expected {
    const { brokerName: name = "", brokerAddr: address = "", clusterName: cluster = "" } = fields;
    const id = Number(fields["brokerId"]);
    const groupId = fields["quorumlogGroupId"];
    const rivals = this.membersOf(name).filter(
      (other) => groupId && other.groupId && other.groupId !== groupId,
    );
    const heardSince = this.clock.monotonic() - 10 * second;
    if (rivals.some((rival) => rival.address !== address && rival.at > heardSince))
      return { code: codes.systemError };
    for (const rival of rivals) this.drop(rival.address);
    if (this.members.get(address)?.name !== name) this.drop(address);
    if (id === 0) {
      const { topicConfigTable, dataVersion } = parse<RegistrationBody>(body).topicConfigSerializeWrapper;
      const term = dataVersion?.stateVersion ?? 0;
      if (term < (this.terms.get(name) ?? 0)) return { code: codes.systemError };
      const previous = this.leaderOf(name);
      if (previous !== undefined && previous !== address) this.members.delete(previous);
      this.terms.set(name, term);
      const valid = Object.entries(topicConfigTable).filter(([, one]) => Number.isInteger(one.readQueueNums));
      const wasApache = this.apache.delete(name);
      if (dataVersion?.counter !== undefined) this.apache.add(name);
      const earlier = wasApache && this.apache.has(name) ? (this.tables.get(name) ?? []) : [];
      this.tables.set(name, new Map([...earlier, ...valid]));
    }
    this.members.set(address, {
      cluster,
      name,
      id,
      alias: fields["quorumlogFollowerId"],
      address,
      groupId,
      connection,
      at: this.clock.monotonic(),
    });
    return { code: codes.success };
  }

  private describe(brokerName: string) {
    const members = this.membersOf(brokerName);
    const brokerAddrs = Object.fromEntries(members.map(({ id, address }) => [id, address]));
    return { brokerAddrs, brokerName, cluster: members[0]?.cluster ?? "", enableActingMaster: false };
  }

  private clusterInfo(wantsIds: boolean): Expected {
    const groups = this.groupNames().map((name) => this.describe(name));
    const clusterAddrTable: { [cluster: string]: readonly string[] } = {};
    for (const { cluster, brokerName } of groups)
      clusterAddrTable[cluster] = [...(clusterAddrTable[cluster] ?? []), brokerName];
    const brokerAddrTable = Object.fromEntries(groups.map((one) => [one.brokerName, one]));
    return {
      code: codes.success,
      fields: this.groupIds(wantsIds ? groups : []),
      json: { brokerAddrTable, clusterAddrTable },
    };
  }

  private groupIds(groups: readonly { readonly brokerName: string }[]): Frame["fields"] {
    const fields: { [name: string]: string } = {};
    for (const { brokerName } of groups) {
      const groupId = this.membersOf(brokerName)[0]?.groupId;
      if (groupId !== undefined) fields[`quorumlogGroupId.${brokerName}`] = groupId;
    }
    return fields;
  }

  private route(topic: string, wantsIds: boolean): Expected {
    const queueDatas = [...this.tables].flatMap(([brokerName, table]) => {
      const queues = table.get(topic);
      if (queues === undefined || this.membersOf(brokerName).length === 0) return [];
      const { perm, readQueueNums, writeQueueNums, topicSysFlag = 0 } = queues;
      return [
        {
          brokerName,
          perm: this.wiped.has(brokerName) ? perm & (permissionBits.read | permissionBits.inherit) : perm,
          readQueueNums,
          writeQueueNums,
          topicSysFlag,
        },
      ];
    });
    if (queueDatas.length === 0) return { code: codes.noTopic };
    const brokerDatas = queueDatas.map(({ brokerName }) => {
      const [group, [first]] = [this.describe(brokerName), this.membersOf(brokerName)];
      const alias = first?.alias === undefined ? {} : { [first.alias]: first.address };
      return { ...group, brokerAddrs: { ...alias, ...group.brokerAddrs } };
    });
    const fields = this.groupIds(wantsIds ? queueDatas : []);
    return { code: codes.success, fields, json: { brokerDatas, queueDatas, filterServerTable: {} } };
  }
}
