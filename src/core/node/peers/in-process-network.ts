import { joinPieces } from "../../base/bytes.ts";
import { mebibyte } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Address, Connection, ConnectionEvents, Listener, Network, Service } from "../../io/network.ts";

type Accept = (connection: Connection, service: Service) => ConnectionEvents;

/** The limit on bytes in flight in one direction. */
const bufferBytesMax = 16 * mebibyte;

/**
 * The network of a process that is also a client of its own node. Those connections stay in memory, so a
 * single-node group needs no port.
 */
export class InProcessNetwork implements Network {
  private readonly ownAddress: Address;
  private readonly clock: Clock;
  private readonly network: Network | undefined;
  private accept: Accept | undefined;

  /**
   * @param network carries all other connections. Without it, the node is unreachable from outside and cannot
   * connect out.
   */
  constructor(ownAddress: Address, clock: Clock, network: Network | undefined) {
    this.ownAddress = ownAddress;
    this.clock = clock;
    this.network = network;
  }

  listen(address: Address, accept: Accept, done: (error: Error | undefined) => void): Listener {
    this.accept = accept;
    const outer = this.network?.listen(address, accept, done);
    if (outer === undefined) this.clock.soon(() => done(undefined));
    return {
      close: () => {
        this.accept = undefined;
        outer?.close();
      },
    };
  }

  connect(address: Address, service: Service, events: ConnectionEvents): Connection {
    if (address !== this.ownAddress && this.network !== undefined)
      return this.network.connect(address, service, events);
    const outbound = new MemoryEnd(this.clock, events);
    this.clock.soon(() => {
      if (!outbound.open) return;
      if (this.accept === undefined || address !== this.ownAddress) return outbound.closeByPeer("refused");
      const accepted = new MemoryEnd(this.clock, undefined);
      accepted.other = outbound;
      outbound.other = accepted;
      accepted.events = this.accept(accepted, service);
      events.opened();
    });
    return outbound;
  }
}

/** One end of a connection within the process. */
class MemoryEnd implements Connection {
  open = true;
  other: MemoryEnd | undefined;
  events: ConnectionEvents | undefined;
  private readonly clock: Clock;
  private queued = 0;
  private refused = false;

  constructor(clock: Clock, events: ConnectionEvents | undefined) {
    this.clock = clock;
    this.events = events;
  }

  send(frame: Uint8Array, rest: readonly Uint8Array[] = []): boolean {
    if (!this.open) return true;
    if (this.queued > bufferBytesMax) {
      this.refused = true;
      return false;
    }
    const complete = joinPieces(frame, rest);
    this.queued += complete.length;
    this.clock.soon(() => this.deliver(complete));
    return true;
  }

  private deliver(frame: Uint8Array): void {
    this.queued -= frame.length;
    if (this.refused && this.queued === 0) {
      this.refused = false;
      this.clock.soon(() => {
        if (this.open) this.events?.drained();
      });
    }
    if (this.other?.open === true) this.other.events?.frame(frame);
  }

  queuedBytes(): number {
    return this.queued;
  }

  close(): void {
    if (!this.open) return;
    this.open = false;
    this.clock.soon(() => this.other?.closeByPeer("closed"));
  }

  closeByPeer(reason: "refused" | "closed"): void {
    if (!this.open) return;
    this.open = false;
    this.events?.closed(reason);
  }
}
