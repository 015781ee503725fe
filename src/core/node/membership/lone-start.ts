import type { GroupId, NodeId } from "../../base/brand.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Hello } from "../peers/peer-frame.ts";

/**
 * For this long, a new group of one yields. Afterwards it is established, and a cluster that lists it is more likely
 * to have owned its address before.
 */
export const probation: Micros = 600 * second;

export interface LoneStartOptions {
  readonly self: NodeId;
  readonly group: GroupId;
  readonly clock: Clock;
  /** How long a running group may take to dial this node. */
  readonly delay: Micros;
  cluster(): string;
  /** False once the new group has grown. */
  isSoleVoter(): boolean;
  bootstrap(): void;
  /** @param isPermanent whether the failure must outlast a restart. */
  fail(reason: string, isPermanent: boolean): void;
}

/**
 * Bootstraps an empty directory whose configuration lists only its own node. The configuration may be stale: a group
 * that grew from this node still lists it as a voter, and keeps dialling it. The node therefore waits for such a hello
 * before it creates a group, and fails if one arrives then or during its `probation`.
 */
export class LoneStart {
  private readonly options: LoneStartOptions;
  private state:
    | { readonly is: "waiting"; readonly timer?: Timer }
    | { readonly is: "on-probation"; readonly until: Micros }
    | { readonly is: "over" } = { is: "waiting" };

  constructor(options: LoneStartOptions) {
    this.options = options;
    if (options.delay === 0) this.bootstrap();
  }

  /** The peer port is open. */
  listening(): void {
    const { clock, delay } = this.options;
    if (this.state.is === "waiting")
      this.state = { is: "waiting", timer: clock.at(clock.monotonic() + delay, () => this.bootstrap()) };
  }

  private bootstrap(): void {
    this.state = { is: "on-probation", until: this.options.clock.monotonic() + probation };
    this.options.bootstrap();
  }

  heard({ from, stage, cluster, peers }: Hello): void {
    const { options, state } = this;
    const { self, group } = options;
    if (state.is === "over" || (state.is === "on-probation" && options.clock.monotonic() >= state.until))
      return;
    const listsSelf = stage === "active" && peers.some(({ node }) => node === self);
    if (!listsSelf || cluster === options.cluster() || !options.isSoleVoter()) return;
    this.stop();
    const hasServed = state.is === "on-probation";
    const rescue = hasServed ? ". First export what it has acknowledged, with `quorumlog dump --raw`" : "";
    options.fail(
      `${from} lists ${self} at this address as a voter of group ${group}, but ${self} started with an empty directory and lists only itself, so it would split the group. ` +
        `List all members in its configuration, and start it with an empty directory${rescue}. ` +
        `If ${from} belongs to an unrelated cluster, remove ${self} from that cluster instead`,
      hasServed,
    );
  }

  stop(): void {
    if (this.state.is === "waiting") this.state.timer?.cancel();
    this.state = { is: "over" };
  }
}
