import { LogError } from "../../../core/base/errors.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { ClientPeer } from "../../../core/client/client-config.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { Address, Connection, ConnectionEvents, Network } from "../../../core/io/network.ts";

interface NodeContact {
  /** When the last frame arrived from the node; -1 for never. */
  heardAt: Micros;
  /** When its last connection closed; -1 if none has, or if something has arrived since. */
  disconnectedAt: Micros;
}

/**
 * Tracks which nodes respond to a client by observing its network. A call that times out knows only its last
 * failure, which may be one dead node of three. This class can report whether a majority, or any node, is
 * reachable.
 */
export class Reachability {
  /** A function, because the client may discover more nodes. */
  private readonly peersOf: () => readonly ClientPeer[];
  private readonly clock: Pick<Clock, "monotonic">;
  private readonly seen = new Map<Address, NodeContact>();
  /** When an append last succeeded. A node that disconnected earlier may have returned without the client noticing. */
  private committedAt: Micros = 0;

  constructor(peersOf: () => readonly ClientPeer[], clock: Pick<Clock, "monotonic">) {
    this.peersOf = peersOf;
    this.clock = clock;
  }

  /** Wraps the network to observe its connections. */
  watch(network: Network): Network {
    return {
      listen: (address, accept, done) => network.listen(address, accept, done),
      connect: (address, service, events) =>
        this.watched(this.of(address), (watching) => network.connect(address, service, watching), events),
    };
  }

  private watched(
    seen: NodeContact,
    connect: (events: ConnectionEvents) => Connection,
    events: ConnectionEvents,
  ): Connection {
    const connection = connect({
      opened: () => events.opened(),
      progress: () => events.progress?.(),
      drained: () => events.drained(),
      frame: (bytes) => {
        seen.heardAt = this.clock.monotonic();
        seen.disconnectedAt = -1;
        events.frame(bytes);
      },
      closed: (reason) => {
        seen.disconnectedAt = this.clock.monotonic();
        events.closed(reason);
      },
    });
    return {
      send: (frame, rest) => connection.send(frame, rest),
      queuedBytes: () => connection.queuedBytes(),
      close: () => {
        // The client closes connections to unresponsive nodes.
        seen.disconnectedAt = this.clock.monotonic();
        connection.close();
      },
    };
  }

  private of(address: Address): NodeContact {
    return this.seen.getOrInsertComputed(address, () => ({ heardAt: -1, disconnectedAt: -1 }));
  }

  /** Records that an append has succeeded, which proves that a majority is running. */
  noteCommit(): void {
    this.committedAt = this.clock.monotonic();
  }

  /** Whether any node has ever responded. Until then, no request has been sent. */
  get anyHeard(): boolean {
    return [...this.seen.values()].some(({ heardAt }) => heardAt >= 0);
  }

  /**
   * Sets the cause of a `timeout` from the state of all nodes: `no-quorum` if a majority does not respond,
   * `unavailable` only if no node does. Does the same for a timeout that caused an `outcome-unknown`, and returns
   * other errors unchanged.
   * @param since when the call began.
   * @param node the target of a call that only this node can serve.
   */
  explain(error: LogError, since: Micros, node?: string): LogError {
    if (error.code === "outcome-unknown" && isTimeout(error.cause)) {
      const timeout = this.explain(error.cause, since, node);
      const message = error.message.replace(error.cause.message, () => timeout.message);
      return new LogError(error.code, message, { cause: timeout });
    }
    if (error.code !== "timeout") return error;
    const peers = this.peersOf();
    const targetPeer = peers.find((peer) => peer.node === node);
    if (
      targetPeer !== undefined &&
      this.of(targetPeer.address).heardAt < since &&
      this.of(targetPeer.address).disconnectedAt >= 0
    )
      return error;
    const names = (test: (seen: NodeContact) => boolean): string[] =>
      peers.filter(({ address }) => test(this.of(address))).map(({ node, address }) => node || address);
    const answered = names(({ heardAt }) => heardAt >= since);
    const silentAfter = (time: Micros): string[] =>
      names(({ heardAt, disconnectedAt }) => disconnectedAt >= time && heardAt < since);
    const silent = silentAfter(this.committedAt);
    const { length } = peers;
    if (answered.length > 0 && (length - silent.length) * 2 <= length) {
      const who = `${answered.join(", ")} responded, ${silent.join(", ")} did not`;
      const text = `timed out: a majority of the ${length} nodes is not responding (${who})`;
      return new LogError("timeout", text, { cause: new LogError("no-quorum", who) });
    }
    const { cause } = error;
    if (cause === undefined) return new LogError("timeout", this.withAwaited(error, since, node));
    const blamesUnavailable = cause instanceof LogError && cause.code === "unavailable";
    return blamesUnavailable && silentAfter(0).length < length
      ? new LogError("timeout", error.message)
      : error;
  }

  /** Adds the nodes that have not responded during the call; or all, if they have. */
  private withAwaited({ message }: LogError, since: Micros, node: string | undefined): string {
    const asked = this.peersOf().filter((peer) => node === undefined || peer.node === node);
    const unheard = asked.filter(({ address }) => this.of(address).heardAt < since);
    const addresses = (unheard.length > 0 ? unheard : asked).map(({ address }) => address);
    return `${message} from the log at ${addresses.join(", ")}`;
  }
}

function isTimeout(error: unknown): error is LogError {
  return error instanceof LogError && error.code === "timeout";
}
