import type { GroupId, NodeId } from "../base/brand.ts";
import type { Entry } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { DiskFault } from "../io/disk.ts";
import type { Standing } from "../io/trace.ts";
import type { Recovered } from "../storage/recovery/open-store.ts";
import type { NodePorts } from "./ports.ts";
import { ReadRetryBudget } from "./repair/read-retry-budget.ts";
import { type CorruptIndexRange, Repair, type RepairOptions } from "./repair/repair.ts";
import type { Opening, StatusParts } from "./status.ts";

export interface HealthOptions {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly ports: NodePorts;
  readonly repairInterval: Micros;
  corruptIndexes(): readonly CorruptIndexRange[];
  readonly repair: RepairOptions;
  /** Whether this directory is a voter's and was never lost. */
  active(): boolean;
  /** Sets whether the node participates fully or only follows. Also called when the corrupt ranges change. */
  participate(fully: boolean): void;
  /** Lets a sole member stop repairing the records that its snapshot covers. */
  skipIrreparable?(): void;
  /** Retries reads that failed and may now succeed. */
  retryReads(): void;
  /** Passes on copies of corrupt records, for which only bounds of the terms were known. */
  learn(records: readonly Entry[]): void;
}

const learnerReason = "its directory has no vote yet: it gets one once it has caught up";

function divergence(index: number): string {
  return `the log differs from the leader's at ${index}`;
}

/**
 * Decides the node state (`Standing`). Wiped, corrupt and failed nodes neither vote nor lead. Corruption is
 * repaired from peers, never truncated. After a failed write or sync, the node is failed until it restarts;
 * after its log has diverged, permanently. A node whose required reads keep failing is failed too: otherwise
 * it could lead without serving anything.
 */
export class Health {
  readonly repair: Repair;
  private readonly options: HealthOptions;
  private current: Standing = "wiped";
  private why = "starting";
  private reading: Opening | undefined = { readBytes: 0, bytes: 0 };
  private divergedAt: number | undefined;
  private armed = false;
  private readonly reads = new ReadRetryBudget();
  private stopped = false;

  constructor(options: HealthOptions) {
    this.options = options;
    this.repair = new Repair(options.repair, {
      written: (copies) => this.options.learn(copies),
      repaired: (range) => this.onRepaired(range),
      failed: (error) => this.diskFailed(error, "mend"),
    });
  }

  get state(): Standing {
    return this.current;
  }

  get reason(): string {
    return this.why;
  }

  /** The fields for the status report. A failure takes precedence over recovery progress. */
  get status(): Pick<StatusParts, "state" | "reason" | "opening"> {
    const opening = this.current === "failed" ? undefined : this.reading;
    return { state: this.current, reason: this.why, opening };
  }

  /** Records recovery progress. */
  opening(readBytes: number, bytes: number): void {
    this.reading = { readBytes, bytes };
  }

  /**
   * Why requests are rejected: after a divergence, it is unknown which of the log's entries are the group's.
   */
  get refusal(): LogError | undefined {
    return this.divergedAt === undefined
      ? undefined
      : new LogError("unavailable", divergence(this.divergedAt));
  }

  private get at(): { readonly node: NodeId; readonly group: GroupId } {
    return { node: this.options.node, group: this.options.group };
  }

  /**
   * Sets the initial node state after recovery.
   * @param hasConfiguration whether the log contains a configuration entry.
   */
  begin(
    { corruptIndexes, meta }: Pick<Recovered, "corruptIndexes" | "meta">,
    hasConfiguration = false,
  ): void {
    this.reads.clear();
    this.reading = undefined;
    this.divergedAt = meta.divergedAt;
    if (meta.divergedAt !== undefined) {
      this.current = "failed";
      this.why = divergence(meta.divergedAt);
      return;
    }
    this.current = corruptIndexes.length > 0 ? "damaged" : this.options.active() ? "member" : "wiped";
    if (this.options.active()) this.why = "start";
    else this.why = hasConfiguration ? learnerReason : "the group is not known to be active yet";
  }

  set(state: Standing, reason: string): void {
    if (this.current === "failed") return;
    // A change in the corrupt ranges changes what the node may acknowledge.
    if (this.current === state) return this.options.participate(state === "member");
    this.current = state;
    this.why = reason;
    this.options.ports.trace.emit({ kind: "standing", ...this.at, standing: state, reason });
    this.options.participate(state === "member");
  }

  /** The directory reached another bootstrap stage. */
  stageChanged(reason: string): void {
    if (this.current === "damaged" || this.current === "failed") return;
    this.why = reason;
    this.current = this.options.active() ? "member" : "wiped";
    this.options.participate(this.current === "member");
  }

  /**
   * The configuration changed. A learner has the same state as a wiped node.
   * @param removed why the node is no longer a member; undefined if it is one.
   */
  votesChanged(removed: string | undefined): void {
    if (this.current === "damaged" || this.current === "failed") return;
    if (this.options.active()) this.set("member", "the log names its directory");
    else this.set("wiped", removed ?? learnerReason);
  }

  /** A restart does not clear a divergence: it is recorded on disk. */
  diverged(index: number): void {
    this.divergedAt = index;
    this.set("failed", divergence(index));
  }

  /** After a failed write or sync the file's content is unknown, so nothing more may be acknowledged. */
  diskFailed(error: Error, operation: string): void {
    this.traceDiskError(error, operation);
    this.set("failed", `${operation} failed: ${error.message}`);
  }

  /** Log files were removed externally. Writes to them still succeed, but are lost when the process exits. */
  filesLost(fault: DiskFault): void {
    const reason = `${fault.message}: what the log held is lost when this process ends`;
    this.traceDiskError(fault, "find its files");
    this.set("failed", reason);
    // This is the root cause, so it replaces the reason of any earlier failure.
    this.why = reason;
  }

  private traceDiskError(error: Error, operation: string): void {
    const code = "code" in error ? String(error.code) : error.name;
    this.options.ports.trace.emit({ kind: "disk", ...this.at, code, operation });
  }

  /** An internal read succeeded: by the applier, or to load entries for a peer. */
  readSucceeded(reader: string): void {
    this.reads.succeeded(reader);
  }

  /**
   * An entry that must exist was unreadable. @param reader names an internal reader that retries; "" for a
   * client's read.
   */
  readFailed(index: number, error: Error, reader: string): void {
    if (this.stopped || (error instanceof LogError && error.code === "index-below-start")) return;
    if (error instanceof LogError && error.code === "damaged") {
      // A running repair covers all corrupt ranges, so do not report this one again.
      if (this.current === "damaged") this.arm();
      // The store lists no corruption in obsolete records. A client may still read one, and then asks another node.
      else if (reader !== "" || this.options.corruptIndexes().length > 0)
        this.corruptionFound({ first: index, last: index });
      return;
    }
    const { clock } = this.options.ports;
    const now = clock.monotonic();
    if (reader !== "" && this.reads.failed(reader, error, now) && this.current !== "failed")
      return this.unreadable(index, error);
    clock.at(now + this.options.repairInterval, () => this.options.retryReads());
  }

  /**
   * Fails the node, as after a failed write: another node takes over, clients move, and the operator is
   * alerted.
   */
  private unreadable(index: number, error: Error): void {
    this.traceDiskError(error, "read");
    this.set("failed", `entry ${index} cannot be read, however often it was tried: ${error.message}`);
  }

  corruptionFound(range: CorruptIndexRange): void {
    if (this.stopped) return;
    const { trace } = this.options.ports;
    trace.emit({ kind: "damage", ...this.at, from: range.first, to: range.last, change: "found" });
    this.set("damaged", `records ${range.first} to ${range.last} cannot be read`);
    this.arm();
  }

  /** Checks again whether the corruption is gone or obsolete. */
  recheck(): void {
    if (this.current === "damaged") this.arm();
  }

  private arm(): void {
    if (this.armed || this.stopped) return;
    this.armed = true;
    const { clock } = this.options.ports;
    clock.at(clock.monotonic() + this.options.repairInterval, () => this.tick());
  }

  private tick(): void {
    this.armed = false;
    if (this.stopped || this.current === "failed") return;
    this.options.skipIrreparable?.();
    // The leader's conflicting entries may have truncated the corrupt ones, which were then never committed.
    if (this.options.corruptIndexes().length === 0)
      return this.onFullyRepaired("the damaged records were cut");
    this.repair.requestCopies();
    this.arm();
  }

  private onRepaired(range: CorruptIndexRange): void {
    const { trace } = this.options.ports;
    trace.emit({ kind: "damage", ...this.at, from: range.first, to: range.last, change: "mended" });
    if (this.options.corruptIndexes().length > 0) {
      this.options.participate(false);
      return this.repair.requestCopies();
    }
    this.onFullyRepaired("every damaged record was mended");
  }

  /** No corruption remains. */
  private onFullyRepaired(reason: string): void {
    if (this.current === "failed") return;
    if (this.current === "damaged") this.set(this.options.active() ? "member" : "wiped", reason);
    this.options.retryReads();
  }

  stop(): void {
    this.stopped = true;
  }
}
