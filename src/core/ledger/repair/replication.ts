import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Disk } from "../../io/disk.ts";
import type { ClientContext } from "../client/context.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { AuditorEvents, AuditorOptions } from "./auditor.ts";
import { Auditor } from "./auditor.ts";
import type { MembershipOptions } from "./membership.ts";
import { Membership } from "./membership.ts";
import { Refill } from "./refill.ts";

/** For a bookie that does not repair for others. */
const observerInterval: Micros = 5 * second;

export type RepairOptions = MembershipOptions & Omit<AuditorOptions, "id">;

export interface ReplicationOptions {
  readonly id: BookieId;
  readonly disk: Disk;
  readonly ledgerDirectory: string;
  /** If undefined, this bookie does not re-replicate the ledgers of other bookies. */
  readonly repair?: RepairOptions | undefined;
}

export interface ReplicationEvents extends AuditorEvents {
  /** This bookie lacked entries, and now has all of them. */
  refilled(): void;
}

/** A registered bookie's part in restoring lost copies, and the status that it reports about them. */
export class Replication {
  private readonly membership: Membership;
  private readonly refill: Refill;
  private readonly auditor: Auditor | undefined;

  constructor(context: ClientContext, options: ReplicationOptions, events: ReplicationEvents) {
    const { id, disk, ledgerDirectory, repair } = options;
    const { interval = observerInterval, lostAfter = Number.POSITIVE_INFINITY } = repair ?? {};
    this.membership = new Membership(context, { interval, lostAfter });
    const own = { id, disk, ledgerDirectory, interval, isCandidate: repair !== undefined };
    this.refill = new Refill(context, this.membership, own, () => events.refilled());
    this.auditor = repair && new Auditor(context, this.membership, { id, ...repair }, events);
  }

  /** Under-replicated ledgers in the cluster. Undefined while that is unknown; 0 only when proven. */
  get underReplicatedLedgers(): number | undefined {
    const own = this.refill.underReplicated?.size;
    const reported = this.membership.reportedUnderReplicated;
    if (own !== undefined && reported !== undefined) return Math.max(own, reported);
    return own || reported || undefined;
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
    this.membership.stop();
  }
}
