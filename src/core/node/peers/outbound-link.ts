import { assert } from "../../base/assert.ts";
import type { GroupId, NodeId } from "../../base/brand.ts";
import { ByteReader } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import type { Micros } from "../../base/units.ts";
import { Backoff } from "../../io/backoff.ts";
import type { Timer } from "../../io/clock.ts";
import type { Address, CloseReason, Connection, ConnectionEvents } from "../../io/network.ts";
import type { NodeLimits } from "../config.ts";
import type { NodePorts } from "../ports.ts";
import type { Lane, LinkGroup } from "./links.ts";
import { decodeHello, decodeRefusal, encodeHello, type Hello, readFrameHeader } from "./peer-frame.ts";

/** Hellos double as probes. After this many unanswered ones, the link reconnects. */
const unansweredMax = 3;
/** An established connection is probed once per this many hello intervals. */
const probeEvery = 10;
/** A probe waits behind entries, and nothing shows their progress. They may take this long per byte (1 Mbit/s). */
const microsPerSlowByte = 8;

export interface OutboundLinkOptions {
  readonly ports: NodePorts;
  readonly limits: NodeLimits;
  readonly peer: NodeId;
  readonly address: Address;
  readonly lane: Lane;
  readonly groups: readonly LinkGroup[];
}

/**
 * An outbound peer connection. It performs a handshake for each group, probes the peer, and reconnects with
 * backoff.
 */
export class OutboundLink implements ConnectionEvents {
  readonly options: OutboundLinkOptions;
  private connection: Connection | undefined;
  private open = false;
  /** The groups whose handshake is complete, with the peer's directory id in each. */
  private readonly welcomed = new Map<GroupId, string>();
  private readonly refused = new Set<GroupId>();
  private readonly backoff: Backoff;
  /** Since the last handshake. */
  private dials = 0;
  /** Consecutive attempts that were refused. */
  private refusedDials = 0;
  private dialled: Address = "";
  private randomCounter = 0;
  private checks = 0;
  private unanswered = 0;
  private probedAt: Micros = 0;
  /** The largest frame that an unanswered probe may be waiting behind, and the largest since the last probe. */
  private largestBytesAhead = 0;
  private largestBytesSinceProbe = 0;
  private timer: Timer | undefined;
  private stopped = false;

  constructor(options: OutboundLinkOptions) {
    this.options = options;
    const { limits, ports, peer, lane } = options;
    this.backoff = new Backoff({ min: limits.reconnectDelayMin, max: limits.reconnectDelayMax }, () =>
      ports.random.draw(`reconnect/${peer}/${lane}`, ++this.randomCounter),
    );
  }

  dial(): void {
    if (this.stopped) return;
    assert(this.connection === undefined, "a link has one connection at a time");
    const service = this.options.lane === "control" ? "peer-control" : "peer-bulk";
    const { address, ports } = this.options;
    const addresses = this.addresses();
    this.dialled = addresses[this.dials++ % addresses.length] ?? address;
    this.connection = ports.network.connect(this.dialled, service, this);
  }

  private addresses(): readonly Address[] {
    const { address, groups, peer } = this.options;
    return [...new Set([address, ...groups.flatMap((group) => group.fallbackAddresses(peer))])];
  }

  opened(): void {
    this.open = true;
    this.unanswered = 0;
    for (const group of this.options.groups) this.sendHello(group);
  }

  private sendHello(group: LinkGroup): void {
    this.connection?.send(encodeHello("hello", group.group, group.hello()));
  }

  announce(group: LinkGroup): void {
    if (this.open && this.options.groups.includes(group)) this.sendHello(group);
  }

  /** Whether the peer answers the probes on this connection. */
  get isResponsive(): boolean {
    return this.welcomed.size > 0 && this.unanswered < unansweredMax;
  }

  /**
   * Repeats hellos that a datagram link may have lost, and probes connections that are up.
   * @param isPeerResponsive on another connection, so that this one may just be slow.
   */
  check(isPeerResponsive = false): void {
    if (!this.open) return;
    this.checks += 1;
    const probe = this.checks % probeEvery === 0;
    if (probe) {
      const now = this.options.ports.clock.monotonic();
      if (this.unanswered === 0) [this.probedAt, this.largestBytesAhead] = [now, 0];
      this.largestBytesAhead = Math.max(this.largestBytesAhead, this.largestBytesSinceProbe);
      this.largestBytesSinceProbe = 0;
      this.unanswered += 1;
      const mayBeSlow = isPeerResponsive && now - this.probedAt < this.largestBytesAhead * microsPerSlowByte;
      if (this.unanswered > unansweredMax && !mayBeSlow) return this.reconnect("timeout");
    }
    for (const group of this.options.groups) {
      if (probe || group.announcing() || !this.welcomed.has(group.group)) this.sendHello(group);
    }
  }

  send(group: GroupId, frame: Uint8Array, rest: readonly Uint8Array[]): boolean {
    if (this.connection === undefined || !this.welcomed.has(group)) return false;
    let bytes = frame.length;
    for (const part of rest) bytes += part.length;
    if (bytes > this.largestBytesSinceProbe) this.largestBytesSinceProbe = bytes;
    return this.connection.send(frame, rest);
  }

  /** The peer's directory id; undefined before the handshake. */
  remoteDirectoryId(group: GroupId): string | undefined {
    return this.welcomed.get(group);
  }

  frame(frame: Uint8Array): void {
    try {
      this.onResponse(new ByteReader(frame));
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      for (const group of this.options.groups) group.refused(this.options.peer, error);
      this.reconnect("protocol");
    }
  }

  private onResponse(reader: ByteReader): void {
    const { type, group: id } = readFrameHeader(reader);
    const group = this.options.groups.find((candidate) => candidate.group === id);
    if (group === undefined)
      throw new LogError("unknown-group", `a response for group ${id}, which this link does not serve`);
    if (type === "welcome") this.welcome(group, decodeHello(reader));
    else if (type === "refuse") {
      this.unanswered = 0;
      group.refusedBy(this.options.peer, decodeRefusal(reader));
      this.onRejected(group);
    } else
      throw new LogError("malformed-frame", `an unexpected frame of type ${type} on an outbound connection`);
  }

  private welcome(group: LinkGroup, hello: Hello): void {
    if (hello.from !== this.options.peer) {
      throw new LogError(
        "unknown-node",
        `${this.dialled} identifies as ${hello.from}, not as ${this.options.peer}`,
      );
    }
    if (this.unanswered > 0 && this.options.lane === "control") this.reportRoundTrip();
    // This answers the oldest probe, so later ones may still be waiting behind large frames.
    if (this.unanswered > 1)
      this.largestBytesSinceProbe = Math.max(this.largestBytesSinceProbe, this.largestBytesAhead);
    this.unanswered = 0;
    const refusal = group.onHello(hello);
    if (refusal !== undefined) {
      group.refused(hello.from, refusal);
      return this.onRejected(group);
    }
    this.backoff.reset();
    this.dials = 0;
    this.refused.delete(group.group);
    const isNew = !this.welcomed.has(group.group);
    this.welcomed.set(group.group, hello.directoryId);
    if (isNew) group.peerUp(this.options.peer);
  }

  private reportRoundTrip(): void {
    const { groups, peer, ports } = this.options;
    for (const group of groups) group.roundTrip(peer, ports.clock.monotonic() - this.probedAt);
  }

  /**
   * One side rejected the other for a group. If that holds for all groups, the address may now resolve to a
   * different node, so resolve it again and reconnect.
   */
  private onRejected({ group }: LinkGroup): void {
    this.refused.add(group);
    if (this.refused.size === this.options.groups.length) this.reconnect("protocol");
  }

  drained(): void {}

  closed(reason: CloseReason): void {
    this.connection = undefined;
    this.reconnect(reason);
  }

  private reconnect(reason: CloseReason): void {
    const wasUp = this.welcomed.size > 0;
    this.connection?.close();
    this.connection = undefined;
    this.open = false;
    this.welcomed.clear();
    this.refused.clear();
    if (this.stopped) return;
    this.refusedDials = reason === "refused" ? this.refusedDials + 1 : 0;
    // A peer that has moved refuses at its other address, although it is running.
    if ((wasUp && reason === "reset") || this.refusedDials >= this.addresses().length)
      for (const group of this.options.groups) group.peerLost(this.options.peer);
    this.timer = this.options.ports.clock.at(this.options.ports.clock.monotonic() + this.backoff.next(), () =>
      this.dial(),
    );
  }

  /** The peer has connected to us, so it is back: skip the backoff. */
  reconnectNow(): void {
    if (this.connection !== undefined || this.stopped || this.timer === undefined) return;
    this.timer.cancel();
    this.dial();
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    this.connection?.close();
    this.connection = undefined;
    this.open = false;
    this.welcomed.clear();
  }
}
