import { LogError } from "../base/errors.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Address } from "../io/network.ts";
import type { OutboundWire, WireNetwork } from "../io/wire.ts";
import { topicsMax } from "./limits.ts";
import { groupIdFields } from "./protocol/addressee.ts";
import { requests, responseCodes } from "./protocol/codes.ts";
import { clusterPeers, type PeerChange, peersMax } from "./protocol/missing-groups.ts";
import { decodeCommand, encodeCommand, type RemotingCommand, remotingProtocol } from "./protocol/remoting.ts";
import { name as nameShape } from "./protocol/request-rules.ts";
import { list, parsed, record } from "./protocol/shapes.ts";
import type { Topic } from "./state/entries.ts";

export interface BrokerIdentity {
  readonly cluster: string;
  readonly name: string;
  readonly address: Address;
  /** The cluster id of its log, once that is known. */
  readonly groupId?: string | undefined;
  /** Its id in the Raft group. */
  readonly node: string;
  /** 0 for the leader. */
  readonly id: number;
  /** The id that a leader has as a follower. Routes list it under both. Undefined if it is the only member. */
  readonly followerId?: number | undefined;
  /** The term in which it was elected. */
  readonly term: number;
  readonly topics: Iterable<Topic>;
  /** As in `BrokerState`. Undefined unless it is the leader, and can store changes. */
  readonly peers?: { get(topic: string): readonly string[] | undefined } | undefined;
}

/** Our own header fields of a registration, which Apache's name servers ignore. */
export const nodeField = "quorumlogNode";
export const followerIdField = "quorumlogFollowerId";

/**
 * The broker id of a member that is not the leader. As in Apache's DLedger mode, `n2` has the id 3. If that would give
 * two members the same id, so that each replaced the other in the routes, they are numbered by name instead.
 */
export function followerId(self: string, members: readonly { readonly node: string }[]): number {
  const numberOf = (node: string): number => Number(/\d+$/.exec(node)?.[0] ?? 0);
  const names = [...new Set([self, ...members.map(({ node }) => node)])].sort();
  return 1 + (new Set(names.map(numberOf)).size === names.length ? numberOf(self) : names.indexOf(self));
}

const repeatTime: Micros = 3 * second;
/** A new topic is created in the other groups at about the same time. The response to the next registration names them. */
const repeatTimeAfterChange: Micros = 300 * millisecond;
const changesShape = list(record({ topic: nameShape, peers: list(nameShape, peersMax) }), topicsMax);
/**
 * A name server that does not respond within this time is considered down, even if the connection is open.
 */
const responseTimeout: Micros = 2 * second;
const retryTime: Micros = second;
const remarkCharsMax = 256;

/** Periodically registers this broker with one name server. */
export class Registration {
  readonly service: Address;
  /** Why the name server does not list this broker; undefined if it accepted the last registration. */
  problem: string | undefined;
  private readonly ports: { readonly clock: Clock; readonly network: WireNetwork };
  private readonly identity: () => BrokerIdentity | undefined;
  private readonly learn: (changes: readonly PeerChange[]) => void;
  private connection: OutboundWire | undefined;
  private isOpen = false;
  private timer: Timer | undefined;
  private responseTimer: Timer | undefined;
  private isStopped = false;
  private requests = 0;
  private isAnswered = true;
  /** Whether topics have changed since the last registration. */
  private isOutdated = false;

  /**
   * @param identity returns undefined while the last registration should stay in force.
   * @param learn receives what the name server knows better than the identity's `peers`.
   */
  constructor(
    ports: { readonly clock: Clock; readonly network: WireNetwork },
    service: Address,
    identity: () => BrokerIdentity | undefined,
    learn: (changes: readonly PeerChange[]) => void,
  ) {
    this.learn = learn;
    this.ports = ports;
    this.service = service;
    this.identity = identity;
    this.dial();
  }

  private dial(): void {
    if (this.isStopped) return;
    const { clock, network } = this.ports;
    const unreachable = `the name server ${this.service} does not respond`;
    this.problem = unreachable;
    this.connection = network.connect(this.service, remotingProtocol, {
      opened: () => {
        this.isOpen = true;
        this.register();
      },
      frame: (frame) => {
        this.responseTimer?.cancel();
        const response = responseIn(frame);
        const why = refusalIn(response);
        this.problem = why && `the name server ${this.service} refuses this broker: ${why}`;
        this.isAnswered = true;
        if (this.isOutdated) this.registerSoon();
        if (response === undefined || why !== undefined || response.body.length === 0 || this.isStopped)
          return;
        // Apache's name servers send another body.
        const changes = parsed(new TextDecoder().decode(response.body), changesShape) ?? [];
        this.learn(changes.map(({ topic, peers }) => [topic, peers]));
      },
      drained: () => undefined,
      closed: () => {
        this.problem = unreachable;
        this.isOpen = false;
        this.responseTimer?.cancel();
        this.timer?.cancel();
        this.timer = clock.at(clock.monotonic() + retryTime, () => this.dial());
      },
    });
  }

  /** Registers a change of topics. A registration lists all of them, so changes wait for the one in flight. */
  registerSoon(): void {
    this.isOutdated = true;
    if (!this.isOpen || this.isStopped || !this.isAnswered) return;
    const { clock } = this.ports;
    this.timer?.cancel();
    this.timer = clock.at(clock.monotonic(), () => this.register());
  }

  /** Sends the broker's current state. */
  register(): void {
    const identity = this.identity();
    if (!this.isOpen || this.isStopped) return;
    const { clock } = this.ports;
    this.timer?.cancel();
    const delay = this.isOutdated && identity?.peers !== undefined ? repeatTimeAfterChange : repeatTime;
    this.timer = clock.at(clock.monotonic() + delay, () => this.register());
    if (identity === undefined) return;
    const { cluster, name, address, id, term, topics, groupId, peers } = identity;
    // Most topics have the same peers, so each refers to a set. The first is the rest of the cluster.
    const peerSets = new Map([[JSON.stringify(peers?.get(clusterPeers) ?? []), 0]]);
    const numberOf = (set: readonly string[] | undefined): number | undefined =>
      set && peerSets.getOrInsert(JSON.stringify(set), peerSets.size);
    const topicConfigTable = Object.fromEntries(
      [...topics].map(({ name: topicName, readQueues, writeQueues, permission }) => [
        topicName,
        {
          topicName,
          // Earlier versions let a first send request a fractional number of queues.
          readQueueNums: Math.floor(readQueues),
          writeQueueNums: Math.floor(writeQueues),
          perm: permission,
          topicSysFlag: 0,
          quorumlogPeers: numberOf(peers?.get(topicName)),
        },
      ]),
    );
    this.requests += 1;
    this.isAnswered = false;
    this.isOutdated = false;
    this.responseTimer?.cancel();
    this.responseTimer = clock.at(clock.monotonic() + responseTimeout, () => this.redial());
    this.connection?.send(
      encodeCommand({
        code: requests.registerBroker,
        opaque: this.requests,
        isResponse: false,
        isOneWay: false,
        fields: {
          brokerName: name,
          brokerAddr: address,
          clusterName: cluster,
          haServerAddr: "",
          brokerId: String(id),
          compressed: "false",
          bodyCrc32: "0",
          ...(groupId && { [groupIdFields.id]: groupId }),
          [nodeField]: identity.node,
          ...(id === 0 &&
            identity.followerId !== undefined && { [followerIdField]: String(identity.followerId) }),
        },
        body: new TextEncoder().encode(
          JSON.stringify({
            topicConfigSerializeWrapper: { topicConfigTable, dataVersion: { stateVersion: term } },
            filterServerList: [],
            quorumlogPeerSets: peers && Array.from(peerSets.keys(), (set) => JSON.parse(set)),
          }),
        ),
      }),
    );
  }

  private redial(): void {
    this.connection?.close();
    this.isOpen = false;
    this.timer?.cancel();
    this.dial();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.responseTimer?.cancel();
    this.connection?.close();
  }
}

/** @returns undefined if it is malformed. */
function responseIn(frame: Uint8Array): RemotingCommand | undefined {
  try {
    return decodeCommand(frame);
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return undefined;
  }
}

/** @returns undefined if the response reports success. */
function refusalIn(response: RemotingCommand | undefined): string | undefined {
  if (response === undefined) return "its response is malformed";
  const { code, remark } = response;
  return code === responseCodes.success ? undefined : remark?.slice(0, remarkCharsMax) || `code ${code}`;
}
