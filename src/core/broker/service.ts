import type { NodeId } from "../base/brand.ts";
import type { Clock } from "../io/clock.ts";
import type { Events } from "../io/events.ts";
import type { Address, Listener } from "../io/network.ts";
import type { TaskHealth } from "../io/task-health.ts";
import type { WireNetwork } from "../io/wire.ts";
import type { BrokerAcl } from "./access/acl.ts";
import { Broker, type ForwardingPorts } from "./broker.ts";
import { BrokerDrain } from "./broker-drain.ts";
import type { Capacity } from "./capacity.ts";
import type { ConsumerSettings } from "./consume/consumer-settings.ts";
import type { MessagingSettings } from "./messaging-settings.ts";
import { defaultOperationSettings, type OperationSettings } from "./operation-settings.ts";
import { defaultTopic, permissions } from "./protocol/codes.ts";
import { type Fields, remotingProtocol } from "./protocol/remoting.ts";
import type { BrokerGroup, LegacyLog } from "./raft-log.ts";
import { type BrokerIdentity, followerId, Registration } from "./registration.ts";
import { BrokerState } from "./state/broker-state.ts";
import type { Topic } from "./state/entries.ts";

export interface BrokerServiceOptions extends ForwardingPorts {
  readonly self: NodeId;
  readonly cluster: string;
  /** The name of the broker group. */
  readonly name: string;
  /** The address for clients: a host and a port. */
  readonly address: Address;
  readonly nameServices: readonly Address[];
  readonly group: () => BrokerGroup | undefined;
  /** The commit log that the group imported from a legacy master. The caller must also import its state. */
  readonly old?: LegacyLog | undefined;
  readonly clock: Clock;
  readonly tasks?: TaskHealth | undefined;
  readonly events?: Events | undefined;
  readonly capacity?: Capacity | undefined;
  readonly consumerSettings?: ConsumerSettings | undefined;
  readonly operation?: OperationSettings | undefined;
  /** Describes how the file system exceeds its limit; undefined while it does not. */
  readonly diskShortage?: (() => string | undefined) | undefined;
  readonly diskFreeBytes?: (() => number) | undefined;
  /** A second address for clients: RocketMQ's "VIP channel". The broker runs without it if it is in use. */
  readonly vipAddress?: Address | undefined;
  readonly wires: WireNetwork;
  /** Undefined unless `aclEnable` is set. */
  readonly access?: BrokerAcl | undefined;
  readonly messaging?: MessagingSettings | undefined;
  /** The longest delay of a message. */
  readonly delayMsMax: number;
  /** Size limit for the delayed messages that are released in one append. Default: 1 MiB. */
  readonly releaseBytesMax?: number | undefined;
  /** Logs a problem that the operator must know about and that no response reports. */
  readonly warn: (text: string) => void;
  readonly connectionsMax: number;
  readonly about: (fields: Fields) => Fields;
}

/** What a broker process runs alongside the Raft node of its group, in production and in simulation. */
export class BrokerService {
  /** The group's state machine. */
  readonly state: BrokerState;
  readonly broker: Broker;
  readonly drain: BrokerDrain;
  /** One per name server; empty until the broker is listening. */
  registrations: readonly Registration[] = [];
  private readonly options: BrokerServiceOptions;
  /** The address in message ids, which tools connect to. A host name is resolved when the broker listens. */
  private readonly storeHost: { ip: string; readonly port: number };
  private listener: Listener | undefined;
  private vipListener: Listener | undefined;

  constructor(options: BrokerServiceOptions) {
    this.options = options;
    this.state = new BrokerState(options.old?.end, options.capacity);
    const [, ip = "", port] = /^(.*):(\d+)$/.exec(options.address) ?? [];
    this.storeHost = { ip, port: Number(port) };
    const register = (): void => {
      for (const registration of this.registrations) registration.register();
    };
    this.state.topicsChanged = () => {
      for (const registration of this.registrations) registration.registerSoon();
    };
    this.broker = new Broker({
      ...options,
      address: this.storeHost,
      state: this.state,
      changed: register,
    });
    this.drain = new BrokerDrain({
      ...options,
      broker: this.broker,
      appliedTerm: () => this.state.appliedTerm,
      register,
    });
  }

  /** @param done is called once the broker is listening, or with the error. */
  start(done: (error?: Error) => void): void {
    const { clock, wires, address, connectionsMax, nameServices } = this.options;
    this.listener = wires.listen(
      { address, protocol: remotingProtocol, connectionsMax },
      (connection) => this.broker.accept(connection),
      (error) => {
        if (error !== undefined) return done(error);
        this.storeHost.ip = this.listener?.ip?.() ?? this.storeHost.ip;
        this.broker.start();
        this.registrations = nameServices.map(
          (service) =>
            new Registration(
              { clock, network: wires },
              service,
              () => this.identity(),
              (changes) => {
                if (this.broker.isLeaderReady && !this.broker.isHandingOver)
                  this.broker.peerGroups.learn(changes);
              },
            ),
        );
        this.openVipChannel();
        done();
      },
    );
  }

  private identity(): BrokerIdentity | undefined {
    const { cluster, name, address, self, group } = this.options;
    const { isLeaderReady, term } = this.broker;
    if (this.drain.keepsRoute && !isLeaderReady) return undefined;
    const nodes = group()?.nodes ?? [];
    const id = followerId(self, nodes);
    return {
      cluster,
      name,
      address,
      node: self,
      id: isLeaderReady ? 0 : id,
      followerId: nodes.length > 1 ? id : undefined,
      term,
      groupId: group()?.cluster,
      topics: this.routedTopics(),
      peers: isLeaderReady && this.state.format >= 5 ? this.state.peers : undefined,
    };
  }

  /** The topics as clients should see them. Without the default topic, producers do not try to create any. */
  private *routedTopics(): Generator<Topic> {
    const { createsTopics, permission } = this.options.operation ?? defaultOperationSettings;
    for (const topic of this.state.topics.values())
      if (createsTopics || topic.name !== defaultTopic)
        yield { ...topic, permission: topic.permission & (permission | permissions.inherit) };
  }

  private openVipChannel(): void {
    const { wires, vipAddress: address, connectionsMax, warn } = this.options;
    if (address === undefined) return;
    this.vipListener = wires.listen(
      { address, protocol: remotingProtocol, connectionsMax },
      (connection) => this.broker.accept(connection),
      (error) => {
        if (error !== undefined)
          warn(
            `The VIP channel is not available, so clients must set vipChannelEnabled=false: ${error.message}`,
          );
      },
    );
  }

  stop(): void {
    for (const registration of this.registrations) registration.stop();
    this.broker.stop();
    this.listener?.close();
    this.vipListener?.close();
  }
}
