import { type Micros, second } from "../../base/units.ts";
import type { CorruptLedgers } from "../bookie/store/corrupt-ledgers.ts";
import type { ClientContext } from "../client/context.ts";
import { Auditor, type AuditorEvents, type AuditorOptions } from "./auditor.ts";
import { CorruptionRepair } from "./corruption-repair.ts";
import { Membership, type MembershipOptions } from "./membership.ts";
import { Refill, type RefillOptions } from "./refill.ts";

/** For a bookie that does not repair for others. */
const observerInterval: Micros = 5 * second;

export type RepairOptions = MembershipOptions & Omit<AuditorOptions, "id">;

export interface ReplicationOptions
  extends Omit<RefillOptions, "interval" | "isCandidate" | "ledgersInFlightMax"> {
  readonly corrupt: CorruptLedgers;
  /** If undefined, this bookie does not re-replicate the ledgers of other bookies. */
  readonly repair?: RepairOptions | undefined;
}

export interface ReplicationEvents extends AuditorEvents {
  /** This bookie started from a new or salvaged disk, and still lacks entries of these ledgers. */
  refilling(lacking: ReadonlyMap<bigint, string>): void;
  /** This bookie has replaced this many corrupt copies, and could not repair these ledgers. */
  corruptionRepaired(entries: number, remaining: ReadonlyMap<bigint, string>): void;
}

/** A registered bookie's part in restoring lost copies, and the status that it reports about them. */
export class Replication {
  private readonly membership: Membership;
  private readonly refill: Refill;
  private readonly corruption: CorruptionRepair;
  private readonly auditor: Auditor | undefined;

  constructor(context: ClientContext, options: ReplicationOptions, events: ReplicationEvents) {
    const { id, repair } = options;
    const { interval = observerInterval, lostAfter = Number.POSITIVE_INFINITY } = repair ?? {};
    this.membership = new Membership(context, { interval, lostAfter });
    const own = { ...options, ...repair, interval, isCandidate: repair !== undefined };
    this.refill = new Refill(context, this.membership, own, (lacking) => events.refilling(lacking));
    const isAbsent = (bookie: string): boolean => this.membership.isAbsent(bookie);
    this.corruption = new CorruptionRepair(context, { ...own, isAbsent }, (round) =>
      events.corruptionRepaired(round.copied, round.underReplicated),
    );
    this.auditor = repair && new Auditor(context, this.membership, { id, ...repair }, events);
  }

  /** Under-replicated ledgers in the cluster. Undefined while that is unknown; 0 only when proven. */
  get underReplicatedLedgers(): number | undefined {
    const own = this.refill.underReplicated?.size;
    const reported = this.membership.reportedUnderReplicated;
    const count = Math.max(own ?? 0, reported ?? 0, this.corruption.pending.length);
    return count > 0 || (own !== undefined && reported !== undefined) ? count : undefined;
  }

  /**
   * Ledgers in the cluster that have an entry without a reachable, intact copy. Undefined while that is unknown. It is a
   * lower bound, because only the bookies with the corrupt copies know of those.
   */
  get unreadableLedgers(): number | undefined {
    const [own, reported] = [this.corruption.unreadable, this.membership.reportedUnreadable];
    return own > (reported ?? 0) ? own : reported;
  }

  /** Reasons why this bookie is not ready; empty if it is. */
  get notReady(): readonly string[] {
    const reasons = this.membership.isReachable ? [] : ["no metadata server answers"];
    const { underReplicated } = this.refill;
    if (underReplicated === undefined)
      return [...reasons, "checking whether this bookie has all of its entries"];
    const [first] = underReplicated;
    if (first === undefined) return reasons;
    return [
      ...reasons,
      `waiting for copies (ledgers: ${underReplicated.size}); ledger ${first[0]}: ${first[1]}`,
    ];
  }

  stop(): void {
    this.auditor?.stop();
    this.refill.stop();
    this.corruption.stop();
    this.membership.stop();
  }
}
