import type { GroupId, NodeId } from "../../base/brand.ts";
import { ByteReader } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { Address, Connection, ConnectionEvents, Service } from "../../io/network.ts";
import type { NodeLimits } from "../config.ts";
import type { NodePorts } from "../ports.ts";
import { OutboundLink } from "./outbound-link.ts";
import {
  decodeHello,
  encodeHello,
  encodeRefusal,
  type GroupFrameType,
  type Hello,
  type Refusal,
  readFrameHeader,
} from "./peer-frame.ts";

/** Control: votes, heartbeats, acknowledgements. Bulk: entries and records. Each has its own connection. */
export type Lane = "control" | "bulk";
const lanes: readonly Lane[] = ["control", "bulk"];

/** The interface between a group and its process's peer links. */
export interface LinkGroup {
  readonly group: GroupId;
  /** The nodes that this one communicates with, sorted. They change with the membership. */
  readonly others: readonly NodeId[];
  /** A node's address; "" if unknown. */
  addressOf(node: NodeId): Address;
  /** Addresses to try while the node does not respond at that one. */
  fallbackAddresses(node: NodeId): readonly Address[];
  hello(): Hello;
  /**
   * Whether to repeat the hello on established connections too, because the group is not yet bootstrapped.
   */
  announcing(): boolean;
  /** Handles a peer's hello. Returns a refusal to reject the peer. */
  onHello(hello: Hello): Refusal | undefined;
  /**
   * Handles a frame from the peer that sent `hello`; `reader` is at the body. Throws LogError if it is
   * malformed.
   */
  frame(hello: Hello, type: GroupFrameType, reader: ByteReader): void;
  peerUp(peer: NodeId): void;
  /** The peer took `span` to answer a probe. */
  roundTrip(peer: NodeId, span: Micros): void;
  /** Its process is probably gone: the connection was reset or refused. */
  peerLost(peer: NodeId): void;
  refusedBy(peer: NodeId, refusal: Refusal): void;
  refused(peer: string, refusal: Refusal): void;
  /**
   * A connection was closed because there were too many of its kind. `peer` is empty if it had sent no hello.
   */
  surplus(peer: NodeId | "", reason: string): void;
}

/**
 * Inbound connections per peer and lane: the live one, and a few dead ones that this node has not noticed
 * yet.
 */
const linksPerLaneMax = 4;
/** Inbound connections that have not sent a hello yet. */
const unidentifiedLinksMax = 64;
/** The check interval when there are no links. */
const idleCheckInterval: Micros = second;

/**
 * A process's inbound and outbound peer connections. Each message is sent on its sender's outbound
 * connection.
 */
export class PeerLinks {
  private readonly ports: NodePorts;
  private readonly limits: NodeLimits;
  private readonly groups: ReadonlyMap<GroupId, LinkGroup>;
  private readonly hub: LinkHub;
  private readonly outbound = new Map<NodeId, Record<Lane, OutboundLink>>();
  private readonly accepted = new Set<AcceptedLink>();
  private timer: Timer | undefined;
  private stopped = false;

  constructor(
    ports: NodePorts,
    limits: NodeLimits,
    groups: ReadonlyMap<GroupId, LinkGroup>,
    addresses: ReadonlyMap<NodeId, Address>,
  ) {
    this.ports = ports;
    this.limits = limits;
    this.groups = groups;
    this.hub = {
      groups,
      introduced: (link) => this.introduced(link),
      forget: (link) => void this.accepted.delete(link),
    };
    for (const [peer, address] of addresses) {
      const peerGroups = [...groups.values()].filter((group) => group.others.includes(peer));
      this.outbound.set(peer, this.make(peer, address, peerGroups));
    }
  }

  private make(peer: NodeId, address: Address, groups: readonly LinkGroup[]): Record<Lane, OutboundLink> {
    const { ports, limits } = this;
    const link = (lane: Lane): OutboundLink =>
      new OutboundLink({ ports, limits, peer, address, lane, groups });
    return { control: link("control"), bulk: link("bulk") };
  }

  /** Opens and closes connections after a group's members or their addresses changed. */
  update(): void {
    if (this.stopped) return;
    const wanted = new Map<NodeId, { address: Address; groups: LinkGroup[] }>();
    for (const group of this.groups.values()) {
      for (const peer of group.others) {
        const address = group.addressOf(peer);
        const one = wanted.get(peer);
        if (one !== undefined) one.groups.push(group);
        else if (address !== "") wanted.set(peer, { address, groups: [group] });
      }
    }
    for (const [peer, links] of [...this.outbound]) {
      const { address, groups } = links.control.options;
      const now = wanted.get(peer);
      const same =
        now?.groups.length === groups.length && groups.every((group) => now.groups.includes(group));
      if (same && now.address === address) continue;
      for (const lane of lanes) links[lane].stop();
      this.outbound.delete(peer);
    }
    for (const [peer, { address, groups }] of wanted) {
      if (this.outbound.has(peer)) continue;
      const links = this.make(peer, address, groups);
      this.outbound.set(peer, links);
      if (this.timer !== undefined) for (const lane of lanes) links[lane].dial();
    }
  }

  start(): void {
    for (const links of this.outbound.values()) for (const lane of lanes) links[lane].dial();
    this.tick();
  }

  private tick(): void {
    if (this.stopped) return;
    for (const { control, bulk } of this.outbound.values()) {
      control.check();
      bulk.check(control.isResponsive);
    }
    const { clock } = this.ports;
    const time = this.outbound.size === 0 ? idleCheckInterval : this.limits.helloInterval;
    this.timer = clock.at(clock.monotonic() + time, () => this.tick());
  }

  /** The group's hello changed: send it to every peer immediately. */
  announce(group: LinkGroup): void {
    for (const links of this.outbound.values()) for (const lane of lanes) links[lane].announce(group);
  }

  /**
   * @returns false if the frame was dropped: there is no connection, the handshake is incomplete, or the
   * buffer is full.
   */
  send(to: NodeId, group: GroupId, lane: Lane, frame: Uint8Array, rest: readonly Uint8Array[] = []): boolean {
    const links = this.outbound.get(to);
    return links?.[lane].send(group, frame, rest) ?? false;
  }

  /**
   * The directory id at the other end of our outbound connection to a peer; undefined before the handshake.
   */
  reached(peer: NodeId, group: GroupId, lane: Lane): string | undefined {
    return this.outbound.get(peer)?.[lane].remoteDirectoryId(group);
  }

  /** Returns the event handlers for an inbound connection. */
  accept(connection: Connection, service: Service): ConnectionEvents {
    const link = new AcceptedLink(connection, service, this.hub);
    this.accepted.add(link);
    const unidentified = [...this.accepted].filter(({ peer }) => peer === undefined);
    if (unidentified.length > unidentifiedLinksMax)
      this.closeOldest(unidentified, `more than ${unidentifiedLinksMax} connections without a handshake`);
    return link;
  }

  private introduced(link: AcceptedLink): void {
    this.limitLane(link);
    const links = link.peer === undefined ? undefined : this.outbound.get(link.peer);
    if (links !== undefined) for (const lane of lanes) links[lane].reconnectNow();
  }

  /** A peer reconnects after a partition, and we may notice much later that its old connection is dead. */
  private limitLane({ peer, service }: AcceptedLink): void {
    const same = [...this.accepted].filter((link) => link.peer === peer && link.service === service);
    if (same.length > linksPerLaneMax)
      this.closeOldest(same, `more than ${linksPerLaneMax} of one peer (${service})`);
  }

  /** Links are in order of arrival. */
  private closeOldest([oldest]: readonly AcceptedLink[], reason: string): void {
    if (oldest === undefined) return;
    for (const group of this.groups.values()) group.surplus(oldest.peer ?? "", reason);
    oldest.close();
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    for (const links of this.outbound.values()) for (const lane of lanes) links[lane].stop();
    for (const link of [...this.accepted]) link.close();
    this.accepted.clear();
  }
}

/** The callbacks of inbound links. */
interface LinkHub {
  readonly groups: ReadonlyMap<GroupId, LinkGroup>;
  /** The link completed its first handshake. */
  introduced(link: AcceptedLink): void;
  forget(link: AcceptedLink): void;
}

/** An inbound connection. Frames for a group are accepted only after the handshake for that group. */
class AcceptedLink implements ConnectionEvents {
  readonly service: Service;
  /** The peer, known after the first handshake. */
  peer: NodeId | undefined = undefined;
  private readonly connection: Connection;
  private readonly hub: LinkHub;
  private readonly introduced = new Map<GroupId, Hello>();

  constructor(connection: Connection, service: Service, hub: LinkHub) {
    this.connection = connection;
    this.service = service;
    this.hub = hub;
  }

  opened(): void {}
  drained(): void {}

  closed(): void {
    this.hub.forget(this);
  }

  close(): void {
    this.connection.close();
    this.hub.forget(this);
  }

  frame(frame: Uint8Array): void {
    try {
      this.dispatch(new ByteReader(frame));
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      for (const group of this.hub.groups.values()) group.refused("a peer", error);
      this.close();
    }
  }

  private dispatch(reader: ByteReader): void {
    const { type, group: id } = readFrameHeader(reader);
    const group = this.hub.groups.get(id);
    if (group === undefined) {
      this.connection.send(
        encodeRefusal(id, { code: "unknown-group", message: `no group ${id} on this node` }),
      );
      return;
    }
    if (type === "hello") return this.onHandshake(group, decodeHello(reader));
    const hello = this.introduced.get(id);
    // On a datagram link, the hello may be lost or arrive after this frame. Treat the frame as lost.
    if (hello === undefined) return;
    if (type === "welcome" || type === "refuse") {
      throw new LogError("malformed-frame", `a frame of type ${type} from ${hello.from}`);
    }
    group.frame(hello, type, reader);
  }

  private onHandshake(group: LinkGroup, hello: Hello): void {
    const before = this.introduced.get(group.group);
    if (before !== undefined && (before.from !== hello.from || before.directoryId !== hello.directoryId)) {
      throw new LogError(
        "unknown-node",
        `a connection identified itself as ${before.from} and then as ${hello.from}`,
      );
    }
    const refusal = group.onHello(hello);
    if (refusal !== undefined) {
      group.refused(hello.from, refusal);
      this.connection.send(encodeRefusal(group.group, refusal));
      return;
    }
    this.introduced.set(group.group, hello);
    this.connection.send(encodeHello("welcome", group.group, group.hello()));
    if (this.peer !== undefined) return;
    this.peer = hello.from;
    this.hub.introduced(this);
  }
}
