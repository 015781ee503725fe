import type { GroupId, NodeId } from "../../base/brand.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Hello, Refusal } from "../peers/peer-frame.ts";

/**
 * A peer that lists this node dials it at least once per second. After this machine has lost power, the peer first needs
 * up to 5 s to give up its previous connection or attempt.
 */
const confirmationTimeout: Micros = 8 * second;

export interface RivalClaimsOptions {
  readonly self: NodeId;
  readonly group: GroupId;
  readonly clock: Pick<Clock, "monotonic">;
  cluster(): string;
  others(): readonly NodeId[];
  /** Whether this node's cluster has a leader, or needs only this node to have one. */
  isServing(): boolean;
  /** Stops the node from taking part in its group until it is restarted. */
  fail(reason: string): void;
}

/**
 * Keeps the former members of a restored group from serving it beside the restored one. A node whose cluster serves
 * refuses a member with another cluster id with `wrong-directory`: a claim. A node that gets a claim before it has
 * found its own cluster serving fails. The handshake takes less time than an election, so no start waits for it.
 *
 * The claimant must also dial this node. Otherwise it may be a namesake in an unrelated cluster that has inherited a
 * member's address.
 */
export class RivalClaims {
  private readonly options: RivalClaimsOptions;
  private hasServed = false;
  /** When a peer first claimed the group, while this node had not served. Removed when it is accepted as a member. */
  private readonly claimedAt = new Map<NodeId, Micros>();
  /** When a node of another cluster last dialled this one under a member's name. */
  private readonly dialledAt = new Map<NodeId, Micros>();

  constructor(options: RivalClaimsOptions) {
    this.options = options;
  }

  /** Whether a frame from a member may be handled. While a claim awaits its confirmation, frames count as lost. */
  admitsFrame(): boolean {
    if (this.hasServed) return true;
    if ([...this.claimedAt.values()].some((at) => this.isRecent(at))) return false;
    this.hasServed = this.options.isServing();
    return true;
  }

  /** @param refusal this node's verdict on the hello. @returns the refusal to send. */
  heard({ from, cluster }: Hello, refusal: Refusal | undefined): Refusal | undefined {
    const { options } = this;
    if (refusal === undefined) {
      this.claimedAt.delete(from);
      return undefined;
    }
    const isForeign = cluster !== "" && options.cluster() !== "" && cluster !== options.cluster();
    if (!isForeign || !options.others().includes(from)) return refusal;
    this.dialledAt.set(from, options.clock.monotonic());
    if (this.isRecent(this.claimedAt.get(from))) this.yieldTo(from);
    return options.isServing() ? { ...refusal, code: "wrong-directory" } : refusal;
  }

  refusedBy(peer: NodeId, { code }: Refusal): void {
    const { options } = this;
    if (code !== "wrong-directory" || this.hasServed) return;
    if (!this.claimedAt.has(peer)) {
      if (options.isServing()) return;
      this.claimedAt.set(peer, options.clock.monotonic());
    }
    if (this.isRecent(this.dialledAt.get(peer))) this.yieldTo(peer);
  }

  private isRecent(at: Micros | undefined): boolean {
    return at !== undefined && this.options.clock.monotonic() - at < confirmationTimeout;
  }

  private yieldTo(peer: NodeId): void {
    const { self, group, fail } = this.options;
    fail(
      `${peer} serves group ${group} in another cluster, as after a restore, so this node would split the group. ` +
        `Start ${self} with an empty directory. To keep this directory instead, stop ${peer}, empty its directory, and restart ${self}`,
    );
  }
}
