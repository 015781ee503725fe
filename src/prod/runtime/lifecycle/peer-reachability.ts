import type { Logger } from "pino";
import type {
  Address,
  CloseReason,
  Connection,
  ConnectionEvents,
  Network,
} from "../../../core/io/network.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import type { Node } from "../../../core/node/node.ts";

/** A restarting peer is back within this time, so shorter outages are not logged. */
const unreachableNoticeMs = 3_000;

/** The members of a node's groups, from their logs or else from the configuration. */
export function nodesOf({ groups }: Pick<Node, "groups">): readonly PeerAddress[] {
  return [...groups.values()].flatMap(({ nodes }) => nodes);
}

/** The further addresses at which a node looks for its peers. */
export function fallbacksOf({ groups }: Pick<Node, "groups">): readonly PeerAddress[] {
  return [...groups.values()].flatMap((group) =>
    group.others.flatMap((node) => group.fallbackAddresses(node).map((address) => ({ node, address }))),
  );
}

interface PeerState {
  readonly peer: string;
  connected: boolean;
  /** When it was last reachable, or when the first attempt began. */
  since: number;
  logged: boolean;
}

/**
 * Tracks which peers are reachable by observing this node's connection attempts, which repeat until they
 * succeed. It logs unreachable peers, which no Raft event reports while there is a majority.
 */
export class PeerReachability {
  /** A function, because members and their addresses change. */
  private readonly others: () => readonly PeerAddress[];
  private seen = new Map<Address, PeerState>();
  private readonly logger: Pick<Logger, "info" | "warn">;
  private readonly isForming: () => boolean;
  private readonly now: () => number;

  /**
   * @param others the other nodes, as currently known.
   * @param isForming whether the node waits to form a new group, for which a majority is not enough.
   */
  constructor(
    others: () => readonly PeerAddress[],
    logger: Pick<Logger, "info" | "warn">,
    isForming: () => boolean,
    now: () => number = () => performance.now(),
  ) {
    this.others = others;
    this.logger = logger;
    this.isForming = isForming;
    this.now = now;
  }

  /** Each peer, and whether there is a connection to it. */
  peers(): Iterable<Pick<PeerState, "peer" | "connected">> {
    const since = this.now();
    const current = this.others().map(({ node, address }): [Address, PeerState] => {
      const seen = this.seen.get(address);
      return [address, seen?.peer === node ? seen : { peer: node, connected: false, since, logged: false }];
    });
    this.seen = new Map(current);
    return this.seen.values();
  }

  private at(address: Address): PeerState | undefined {
    this.peers();
    return this.seen.get(address);
  }

  /** Wraps the network to observe its connections. */
  watch(network: Network): Network {
    return {
      listen: (address, accept, done) => network.listen(address, accept, done),
      connect: (address, service, events) => {
        const seen = service === "peer-control" ? this.at(address) : undefined;
        return seen === undefined
          ? network.connect(address, service, events)
          : this.watched(seen, events, (watching) => network.connect(address, service, watching));
      },
    };
  }

  private watched(
    seen: PeerState,
    events: ConnectionEvents,
    connect: (events: ConnectionEvents) => Connection,
  ): Connection {
    const connection = connect({
      opened: () => {
        this.reached(seen);
        events.opened();
      },
      frame: (bytes) => events.frame(bytes),
      drained: () => events.drained(),
      closed: (reason) => {
        this.onClosed(seen, reason);
        events.closed(reason);
      },
    });
    return {
      send: (frame, rest) => connection.send(frame, rest),
      queuedBytes: () => connection.queuedBytes(),
      close: () => {
        // The node closes the connection to an unresponsive peer, and then reconnects.
        if (seen.connected) this.lost(seen);
        connection.close();
      },
    };
  }

  private reached(seen: PeerState): void {
    if (seen.logged) this.logger.info({ peer: seen.peer }, `peer ${seen.peer} is reachable again`);
    seen.connected = true;
    seen.logged = false;
  }

  private lost(seen: PeerState): void {
    seen.connected = false;
    seen.since = this.now();
  }

  private onClosed(seen: PeerState, reason: CloseReason): void {
    if (seen.connected) this.lost(seen);
    if (seen.logged || this.now() - seen.since < unreachableNoticeMs) return;
    seen.logged = true;
    const { peer } = seen;
    const effect = this.isForming() ? ". A new group serves only once every member has started" : "";
    this.logger.warn(
      { peer, reason },
      `peer ${peer} has been unreachable for ${unreachableNoticeMs / 1_000} s: ${reason}${effect}`,
    );
  }
}
