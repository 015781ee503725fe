import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { FaultEvent, StandingEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { PropertyChecker } from "../base.ts";

/** How long reads must fail before a node may give up, on the fastest clock of any scenario. */
const unreadableMin: Micros = 4.5 * second;
/** A failed read is retried sooner than this, so a longer gap means that a read succeeded. */
const retriesWithin: Micros = 1 * second;

/**
 * A recycled file is renamed before it is opened, so a failure there leaves the directory's contents unknown.
 */
const preallocateOperation = "write segment ahead";

/** A node's disk errors since its last restart. */
interface DiskErrors {
  /** A write or a sync failed. */
  permanent: boolean;
  /** When the current series of failed reads began, and when the last one failed. */
  readsSince: Micros;
  readAt: Micros;
}

const noErrors: Readonly<DiskErrors> = { permanent: false, readsSince: 0, readAt: Number.NEGATIVE_INFINITY };

/**
 * A node enters the failed state only after a failed write or sync, or after reads have failed for a long
 * time. A transient read error is not a reason: a disk reset would take the node out of every group, and each
 * would need an operator.
 */
export class FailsOnlyWithCause extends PropertyChecker {
  readonly name = "fails-only-with-cause";
  readonly kinds: readonly TraceKind[] = ["standing", "fault", "disk"];
  private readonly errors = new Map<NodeId | "", DiskErrors>();

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") this.onFault(event, at);
    else if (event.kind === "disk" && event.operation === preallocateOperation)
      this.errorsOf(event.node).permanent = true;
    else if (event.kind === "standing" && event.standing === "failed") this.onFailed(event, at);
  }

  private onFault({ node, fault, detail }: FaultEvent, at: Micros): void {
    if (fault === "crash") this.errors.delete(node);
    if (fault !== "io-failed") return;
    const errors = this.errorsOf(node);
    if (!detail.startsWith("read ")) errors.permanent = true;
    else {
      if (at - errors.readAt > retriesWithin) errors.readsSince = at;
      errors.readAt = at;
    }
  }

  private errorsOf(node: NodeId | ""): DiskErrors {
    return this.errors.getOrInsertComputed(node, () => ({ ...noErrors }));
  }

  private onFailed({ node, group, reason }: StandingEvent, at: Micros): void {
    const errors = this.errors.get(node);
    // Without a disk error, it failed for another reason, such as a log that differs from its leader's.
    if (errors === undefined || errors.permanent || at - errors.readAt > retriesWithin) return;
    if (errors.readAt - errors.readsSince >= unreadableMin) return;
    this.failLiveness(
      `${node} gave up on ${group} after reads had failed for only ${errors.readAt - errors.readsSince} us`,
      `No write or sync has failed since it started. Its reason: ${reason}.`,
    );
  }
}
