import type { NodeId } from "../base/brand.ts";
import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { MemberNetwork } from "../io/member-network.ts";
import type { Address, Connection } from "../io/network.ts";
import type { ServerLine } from "./ensemble-config.ts";

/** What only a server's own file says about it. An address is "" if other machines have no such port to connect to. */
export interface Announcement {
  readonly plain: Address;
  readonly secure: Address;
  readonly line: ServerLine;
}

export interface AnnouncementsOptions {
  readonly self: NodeId;
  readonly own: Announcement;
  readonly clock: Clock;
  readonly network: MemberNetwork;
  members(): readonly NodeId[];
  changed(): void;
}

const checkInterval: Micros = 500 * millisecond;
const exchangeTimeout: Micros = 5 * second;
const addressBytesMax = 512;
const ignore = (): void => undefined;

/**
 * Exchanges announcements with each other member, once. They change only with a restart, after which that server
 * begins new exchanges. They are not in the log.
 */
export class Announcements {
  private readonly options: AnnouncementsOptions;
  private readonly received = new Map<NodeId, Announcement>();
  /** The members that have responded to this server's announcement. */
  private readonly informed = new Set<NodeId>();
  private readonly attempts = new Map<NodeId, { readonly connection: Connection; readonly until: Micros }>();
  private timer: Timer | undefined;

  constructor(options: AnnouncementsOptions) {
    this.options = options;
  }

  of(node: NodeId): Announcement | undefined {
    return node === this.options.self ? this.options.own : this.received.get(node);
  }

  start(): void {
    const { network, own } = this.options;
    network.listen((connection, member) => ({
      opened: ignore,
      frame: (frame) => {
        this.receive(member, frame);
        connection.send(encode(own));
      },
      drained: ignore,
      closed: ignore,
    }));
    this.check();
  }

  private check(): void {
    const { clock, self } = this.options;
    const members = this.options.members();
    for (const [node, { until }] of this.attempts) if (clock.monotonic() >= until) this.endAttempt(node);
    for (const node of this.received.keys()) {
      if (members.includes(node)) continue;
      this.received.delete(node);
      this.informed.delete(node);
    }
    for (const node of members)
      if (node !== self && !this.informed.has(node) && !this.attempts.has(node)) this.exchange(node);
    this.timer = clock.at(clock.monotonic() + checkInterval, () => this.check());
  }

  private exchange(node: NodeId): void {
    const { clock, network, own } = this.options;
    const connection: Connection = network.connect(node, {
      opened: () => void connection.send(encode(own)),
      frame: (frame) => {
        this.receive(node, frame);
        this.informed.add(node);
        this.endAttempt(node);
      },
      drained: ignore,
      closed: (reason) => {
        // A server that has refused this one is asked less often.
        if (reason !== "protocol") this.attempts.delete(node);
      },
    });
    this.attempts.set(node, { connection, until: clock.monotonic() + exchangeTimeout });
  }

  private receive(node: NodeId, frame: Uint8Array): void {
    this.received.set(node, decode(frame));
    this.options.changed();
  }

  private endAttempt(node: NodeId): void {
    this.attempts.get(node)?.connection.close();
    this.attempts.delete(node);
  }

  stop(): void {
    this.timer?.cancel();
    for (const node of this.attempts.keys()) this.endAttempt(node);
  }
}

function encode({ plain, secure, line: { electionPort, clientAddress = "" } }: Announcement): Uint8Array {
  return new ByteWriter(256).text(plain).text(secure).u16(electionPort).text(clientAddress).finish();
}

/** Ignores the fields that a later release appends. @throws LogError malformed-frame. */
function decode(frame: Uint8Array): Announcement {
  const r = new ByteReader(frame);
  const address = (): Address => r.text(addressBytesMax);
  return {
    plain: address(),
    secure: address(),
    line: { electionPort: r.u16(), clientAddress: address() || undefined },
  };
}
