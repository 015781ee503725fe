import type { GroupId, NodeId } from "../../base/brand.ts";
import { ByteReader } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import type { MemberNetwork } from "../../io/member-network.ts";
import type { CloseReason, Connection, ConnectionEvents, Network } from "../../io/network.ts";
import type { PeerAddress } from "../config.ts";
import type { LinkGroup } from "./links.ts";
import { decodeHello, encodeHello, peerVersion, readFrameHeader } from "./peer-frame.ts";

export interface ChannelGroup extends Pick<LinkGroup, "group" | "hello" | "addressOf"> {
  readonly cluster: string;
  readonly nodes: readonly PeerAddress[];
}

const unidentifiedMax = 64;
/** Precedes each frame after the handshake. No type of peer frame is 0, so the port never takes data for a hello. */
const dataHeader: readonly number[] = [peerVersion, 0];

/**
 * A node's member channels. They use the peer port and begin with a peer's hello, so they are authenticated as
 * replication is: with TLS, the port checks the hello's name against the certificate.
 */
export class MemberChannels {
  private readonly network: Network;
  private readonly groups: ReadonlyMap<GroupId, ChannelGroup>;
  private readonly services = new Map<
    GroupId,
    (connection: Connection, member: NodeId) => ConnectionEvents
  >();
  private unidentified: Channel[] = [];
  /** By group and member. */
  private readonly latest = new Map<string, Channel>();

  constructor(network: Network, groups: ReadonlyMap<GroupId, ChannelGroup>) {
    this.network = network;
    this.groups = groups;
  }

  of(id: GroupId): MemberNetwork {
    return {
      listen: (accept) => void this.services.set(id, accept),
      connect: (member, events) => this.connect(this.group(id), member, events),
    };
  }

  private group(id: GroupId): ChannelGroup {
    const group = this.groups.get(id);
    if (group === undefined) throw new LogError("unknown-group", `no group ${id} on this node`);
    return group;
  }

  /** @throws LogError unless the frame is the handshake of a member. */
  private identify(frame: Uint8Array, expected: "hello" | "welcome"): Member {
    const reader = new ByteReader(frame);
    const { type, group: id } = readFrameHeader(reader);
    if (type !== expected) throw new LogError("malformed-frame", `a channel must begin with a ${expected}`);
    const [group, { from, cluster }] = [this.group(id), decodeHello(reader)];
    if (cluster === "" || cluster !== group.cluster)
      throw new LogError("wrong-cluster", `${from} belongs to another cluster`);
    return checkMember({ group, node: from });
  }

  private connect(group: ChannelGroup, node: NodeId, events: ConnectionEvents): Connection {
    const channel = new Channel((frame) => {
      const member = this.identify(frame, "welcome");
      if (member.node !== node || member.group !== group)
        throw new LogError("unknown-node", `${member.node} responds at the address of ${node}`);
      channel.member = member;
      events.opened();
    });
    channel.events = events;
    channel.greeting = encodeHello("hello", group.group, group.hello());
    channel.connection = this.network.connect(group.addressOf(node), "peer-channel", channel);
    return channel;
  }

  accept(connection: Connection): ConnectionEvents {
    const channel = new Channel((frame) => {
      const member = this.identify(frame, "hello");
      const { group, node } = member;
      const accept = this.services.get(group.group);
      if (accept === undefined) return channel.close();
      // Frames that were delayed on an abandoned connection must not follow those of its replacement.
      this.latest.get(`${group.group} ${node}`)?.abort("closed");
      this.latest.set(`${group.group} ${node}`, channel);
      connection.send(encodeHello("welcome", group.group, group.hello()));
      channel.member = member;
      channel.events = accept(channel, node);
    });
    channel.connection = connection;
    this.unidentified = this.unidentified.filter((other) => other.connection && other.member === undefined);
    if (this.unidentified.push(channel) > unidentifiedMax) this.unidentified.shift()?.close();
    return channel;
  }

  stop(): void {
    for (const channel of [...this.unidentified, ...this.latest.values()]) channel.abort("closed");
  }
}

interface Member {
  readonly group: ChannelGroup;
  readonly node: NodeId;
}

function checkMember(member: Member): Member {
  if (member.group.nodes.some(({ node }) => node === member.node)) return member;
  throw new LogError("unknown-node", `${member.node} is not a member of group ${member.group.group}`);
}

/** One end of a channel, between the network and the service. */
class Channel implements Connection, ConnectionEvents {
  /** Undefined once it is closed. */
  connection: Connection | undefined;
  events: ConnectionEvents | undefined;
  greeting: Uint8Array | undefined;
  /** The other end, after the handshake. */
  member: Member | undefined;
  private readonly handshake: (frame: Uint8Array) => void;

  constructor(handshake: (frame: Uint8Array) => void) {
    this.handshake = handshake;
  }

  send(frame: Uint8Array, rest: readonly Uint8Array[] = []): boolean {
    return this.connection?.send(Uint8Array.from(dataHeader), [frame, ...rest]) === true;
  }

  queuedBytes(): number {
    return this.connection?.queuedBytes() ?? 0;
  }

  close(): void {
    this.connection?.close();
    this.connection = undefined;
  }

  abort(reason: CloseReason): void {
    if (this.connection === undefined) return;
    this.connection.close();
    this.closed(reason);
  }

  opened(): void {
    if (this.greeting !== undefined) this.connection?.send(this.greeting);
  }

  frame(frame: Uint8Array): void {
    try {
      if (this.member === undefined) return this.handshake(frame);
      // It may have been removed since the handshake.
      checkMember(this.member);
      this.events?.frame(frame.subarray(dataHeader.length));
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.abort("protocol");
    }
  }

  drained(): void {
    this.events?.drained();
  }

  closed(reason: CloseReason): void {
    this.connection = undefined;
    this.events?.closed(reason);
  }
}
