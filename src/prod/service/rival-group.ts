import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { callGrpc, unknownHost } from "../report/exchange.ts";
import { parseReport, type RaftReport, reportPath } from "../report/report.ts";
import type { TlsContext } from "../tls/tls-context.ts";

const reportTimeoutMs = 2_000;
const probeIntervalMs = 1_000;

type Member = Pick<RaftReport, "node" | "group" | "cluster" | "role" | "voters"> & {
  readonly members: readonly { readonly node: string }[];
};

const isSoleVoter = ({ node, voters }: Member): boolean => voters.length === 1 && voters[0] === node;
const lists = ({ members }: Member, node: string): boolean => members.some((one) => one.node === node);

/** Whether two nodes list each other as members, and the other one commits entries in another cluster. */
export function isRival(own: Member, other: Member): boolean {
  return (
    other.group === own.group &&
    other.cluster !== own.cluster &&
    lists(own, other.node) &&
    lists(other, own.node) &&
    (other.role === "leader" || isSoleVoter(other))
  );
}

export interface RivalGuardOptions {
  own(): Member;
  /** Only such a node waits for silent peers. A sole voter may well start while its observers are down. */
  readonly mayBeRestored: boolean;
  /** From the configuration. The log of a copy that is restored elsewhere has the addresses of the original. */
  readonly peers: readonly PeerAddress[];
  context(): TlsContext | undefined;
  /** Makes the node refuse appends, or ends that. */
  hold(isHeld: boolean): void;
  /** Logs a new `obstacle`. */
  report(obstacle: string): void;
}

/**
 * A restored node is the only voter, so it needs no peer's consent to serve. It asks whether one of them serves
 * already. A peer that refuses the connection does not, but one that is silent may be paused or partitioned.
 */
export class RivalGuard {
  /** Why the node must not serve. */
  obstacle: string | undefined;
  private readonly options: RivalGuardOptions;
  private isStopped = false;

  constructor(options: RivalGuardOptions) {
    this.options = options;
  }

  /**
   * Waits until no peer can be a rival, and keeps watching for one. Call this as soon as the peer port is open: of two
   * nodes that start together, at least one then finds the other.
   * @throws LogError wrong-directory, stopping.
   */
  async start(): Promise<void> {
    if (this.suspects().length === 0) return;
    this.options.hold(true);
    this.obstacle = "it is checking that no other member leads its group";
    for (
      let silent = await this.probe();
      silent.length > 0 && this.options.mayBeRestored;
      silent = await this.probe()
    ) {
      if (this.isStopped) throw new LogError("stopping", "the node was stopped during startup");
      this.setObstacle(
        `this node is the only voter, and waits for ${silent.join(", ")} to respond, which may be serving the group too. ` +
          "Start them with empty directories or, if their machines are lost, remove them from this node's configuration",
      );
      await pause(probeIntervalMs);
    }
    this.obstacle = undefined;
    this.options.hold(false);
    void this.watch();
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Peers that were down may return with their former directories. */
  private async watch(): Promise<void> {
    try {
      for (;;) {
        await pause(probeIntervalMs, undefined, { ref: false });
        if (this.isStopped || this.suspects().length === 0) return;
        await this.probe();
      }
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      if (this.isStopped) return;
      this.options.hold(true);
      this.setObstacle(error.message);
    }
  }

  private setObstacle(obstacle: string): void {
    if (obstacle !== this.obstacle) this.options.report(obstacle);
    this.obstacle = obstacle;
  }

  private suspects(): readonly PeerAddress[] {
    const own = this.options.own();
    if (!isSoleVoter(own)) return [];
    return this.options.peers.filter(({ node }) => node !== own.node && lists(own, node));
  }

  /** @returns the peers that are silent. @throws LogError wrong-directory. */
  private async probe(): Promise<readonly string[]> {
    const [own, context] = [this.options.own(), this.options.context()];
    const silent = await Promise.all(
      this.suspects().map(async ({ node, address }) => {
        const response = await callGrpc({ address, context, timeoutMs: reportTimeoutMs }, reportPath);
        if (!(response instanceof Uint8Array))
          return response.kind === "silent" && response !== unknownHost ? [node] : [];
        const other = parseReport(new TextDecoder().decode(response))?.raft;
        if (other?.node !== node || !isRival(own, other)) return [];
        throw new LogError(
          "wrong-directory",
          `${node} at ${address} already leads group ${own.group} in another cluster, so this restored node would split the group. ` +
            `Start ${own.node} with an empty directory. To keep this directory instead, stop all other nodes, empty theirs, and restart it`,
        );
      }),
    );
    return silent.flat();
  }
}
