import { LogError } from "../base/errors.ts";
import { type Done, forEachConcurrently, runTask, type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { PeerAddress } from "../node/config.ts";
import type { Group } from "../node/group.ts";

const probeInterval: Micros = second;

/** What a node reports about itself. */
export interface MemberReport {
  readonly node: string;
  readonly group: string;
  readonly cluster: string;
  readonly role: string;
  readonly standing: string;
  readonly voters: readonly string[];
  readonly members: readonly { readonly node: string }[];
}

/** A peer is `absent` if no node listens at its address. One that is `silent` may be paused or partitioned. */
export type Probed = MemberReport | "absent" | "silent";

export function memberReport(group: Pick<Group, "status">): MemberReport {
  const status = group.status();
  return { ...status, node: status.id };
}

const isSoleVoter = ({ node, voters }: MemberReport): boolean => voters.length === 1 && voters[0] === node;
const lists = ({ members }: MemberReport, node: string): boolean => members.some((one) => one.node === node);

/** Whether two nodes list each other as members, in different clusters. */
function isCounterpart(own: MemberReport, other: MemberReport): boolean {
  const listEachOther = lists(own, other.node) && lists(other, own.node);
  return other.group === own.group && other.cluster !== own.cluster && listEachOther;
}

/** Whether a counterpart commits entries. */
function isRival(own: MemberReport, other: MemberReport): boolean {
  return isCounterpart(own, other) && (other.role === "leader" || isSoleVoter(other));
}

/** The counterparts that have no leader now, but are enough to elect one. */
function electorate(own: MemberReport, others: readonly MemberReport[]): readonly string[] {
  const able = others.filter((other) => isCounterpart(own, other) && other.standing !== "failed");
  const hasMajority = ({ cluster, voters }: MemberReport): boolean =>
    2 * able.filter((one) => one.cluster === cluster && voters.includes(one.node)).length > voters.length;
  return able.filter(hasMajority).map(({ node }) => node);
}

export interface RivalGuardOptions {
  readonly clock: Clock;
  readonly group: Pick<Group, "status" | "mayBeRestored" | "groupConfig" | "hold">;
  /** Asks the node at a peer's address for its report. */
  probe(peer: PeerAddress, done: Done<Probed>): void;
  /** Logs a new `obstacle`. */
  report(obstacle: string): void;
}

/**
 * A restored node is the only voter, so it needs no peer's consent to serve. It asks whether its peers serve already,
 * or could. Those that start later are stopped by the handshake (`node/membership/rival-claims.ts`).
 */
export class RivalGuard {
  /** Why the node must not serve. */
  obstacle: string | undefined;
  private readonly options: RivalGuardOptions;
  private timer: Timer | undefined;
  private wake: (() => void) | undefined;
  private isStopped = false;

  constructor(options: RivalGuardOptions) {
    this.options = options;
  }

  /**
   * Waits until no peer can be a rival, and keeps watching for one. Run this as soon as the peer port is open: of two
   * nodes that start together, at least one then finds the other.
   * @throws LogError wrong-directory, stopping.
   */
  *start(): Task<void> {
    const { group } = this.options;
    if (this.suspects().length === 0) return;
    group.hold(true);
    this.obstacle = "it is checking that no other member leads its group";
    // Only a restored node waits. A sole voter may well start while its observers are down.
    for (
      let doubt = yield* this.probe();
      doubt !== undefined && group.mayBeRestored;
      doubt = yield* this.probe()
    ) {
      this.setObstacle(doubt);
      yield* this.pause();
      if (this.isStopped) throw new LogError("stopping", "the node was stopped during startup");
    }
    this.obstacle = undefined;
    group.hold(false);
    runTask(this.watch(), (error) => {
      if (error === undefined) return;
      if (!(error instanceof LogError)) throw error;
      if (!this.isStopped) this.setObstacle(error.message);
    });
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.wake?.();
  }

  /** Former members that cannot reach this node when they start, or that run 0.4, elect a leader. */
  private *watch(): Task<void> {
    for (yield* this.pause(); !this.isStopped && this.suspects().length > 0; yield* this.pause())
      yield* this.probe();
  }

  private *pause(): Task<void> {
    if (this.isStopped) return;
    const { clock } = this.options;
    yield* wait<void>((done) => {
      const wake = (): void => {
        this.wake = undefined;
        done(undefined, undefined);
      };
      this.wake = wake;
      this.timer = clock.at(clock.monotonic() + probeInterval, wake);
    });
  }

  private setObstacle(obstacle: string): void {
    if (obstacle !== this.obstacle) this.options.report(obstacle);
    this.obstacle = obstacle;
  }

  /** From the configuration. The log of a copy that is restored elsewhere has the addresses of the original. */
  private suspects(): readonly PeerAddress[] {
    const { group } = this.options;
    const own = memberReport(group);
    if (!isSoleVoter(own)) return [];
    return group.groupConfig.peers.filter(({ node }) => node !== own.node && lists(own, node));
  }

  /** @returns why a rival cannot be ruled out. @throws LogError wrong-directory. */
  private *probe(): Task<string | undefined> {
    const { options } = this;
    const [own, suspects] = [memberReport(options.group), this.suspects()];
    const silent: string[] = [];
    const reports: MemberReport[] = [];
    yield* forEachConcurrently(suspects, suspects.length, function* (peer) {
      const other = yield* wait<Probed>((done) => options.probe(peer, done));
      if (other === "silent") silent.push(peer.node);
      else if (other !== "absent" && other.node === peer.node) reports.push(other);
    });
    const rival = suspects.find(({ node }) => reports.some((one) => one.node === node && isRival(own, one)));
    if (rival !== undefined) {
      options.group.hold(true);
      throw new LogError(
        "wrong-directory",
        `${rival.node} at ${rival.address} already leads group ${own.group} in another cluster, so this restored node would split the group. ` +
          `Start ${own.node} with an empty directory. To keep this directory instead, stop all other nodes, empty theirs, and restart it`,
      );
    }
    if (silent.length > 0)
      return (
        `this node is the only voter, and waits for ${silent.sort().join(", ")} to respond, which may be serving the group too. ` +
        "Start them with empty directories or, if their machines are lost, remove them from this node's configuration"
      );
    const electing = [...electorate(own, reports)].sort();
    if (electing.length === 0) return undefined;
    return `this node is the only voter, and waits because ${electing.join(", ")} are a majority of the former group. Start them with empty directories`;
  }
}
