import type { Task } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import type { CorruptLedgers } from "../bookie/store/corrupt-ledgers.ts";
import { type ClientContext, isClosed } from "../client/context.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { keysOf, noPassword } from "./ledger-repair.ts";
import { completeOwnShare } from "./own-share.ts";
import { fullyReplicated, pauseAfter, type RepairResult, RepairRound } from "./repair-round.ts";
import { findForRepair } from "./unreadable.ts";

export interface CorruptionRepairOptions {
  readonly id: BookieId;
  readonly corrupt: CorruptLedgers;
  /** Whether a bookie is not registered. */
  isAbsent(bookie: BookieId): boolean;
  readonly interval: Micros;
  readonly ledgersInFlightMax?: number | undefined;
}

/** Replaces this bookie's corrupt copies with intact ones from other bookies. */
export class CorruptionRepair {
  private readonly context: ClientContext;
  private readonly options: CorruptionRepairOptions;
  private readonly finished: (round: RepairRound) => void;
  /** Corrupt ledgers without metadata. They wait for garbage collection. */
  private readonly deleted = new Set<bigint>();
  /** Corrupt ledgers whose latest repair has found no other copy of an entry on a registered bookie. */
  private readonly withoutCopy = new Set<bigint>();
  private round: RepairRound | undefined;
  private readonly task: PeriodicTask;

  constructor(
    context: ClientContext,
    options: CorruptionRepairOptions,
    finished: (round: RepairRound) => void,
  ) {
    this.context = context;
    this.options = options;
    this.finished = finished;
    this.task = new PeriodicTask(context, {
      name: "corruption-repair",
      round: () => this.repairPending(),
      next: ({ duration }) => pauseAfter(duration, options.interval),
    });
    this.task.runWithin(options.interval);
  }

  /** The ledgers that are waiting for repair. */
  get pending(): readonly bigint[] {
    return [...this.options.corrupt.all.keys()].filter((ledgerId) => !this.deleted.has(ledgerId));
  }

  /** How many of them cannot be read. The auditor does not check a ledger again once it has verified it. */
  get unreadable(): number {
    return this.pending.filter((ledgerId) => this.withoutCopy.has(ledgerId)).length;
  }

  private *repairPending(): Task<void> {
    const { corrupt, ledgersInFlightMax } = this.options;
    for (const known of [this.deleted, this.withoutCopy])
      for (const ledgerId of known) if (!corrupt.all.has(ledgerId)) known.delete(ledgerId);
    const { pending } = this;
    if (pending.length === 0) return;
    const round = new RepairRound(
      this.context.clock,
      (ledgerId) => this.repair(ledgerId),
      ledgersInFlightMax,
    );
    this.round = round;
    yield* round.repairAll(pending);
    if (!this.task.isStopped) this.finished(round);
  }

  private *repair(ledgerId: bigint): Task<RepairResult> {
    const { context } = this;
    const { id, corrupt, isAbsent } = this.options;
    const corruption = corrupt.all.get(ledgerId);
    if (corruption === undefined) return fullyReplicated;
    // Stale metadata may not name this bookie yet. Its corrupt copy would be dropped without a replacement.
    const current = yield* context.store.readCurrent(() => findForRepair(context.store, ledgerId));
    if (current === undefined) {
      this.deleted.add(ledgerId);
      return fullyReplicated;
    }
    const keys = keysOf(ledgerId, current.metadata);
    if (keys === undefined) return { copied: 0, problem: noPassword(ledgerId) };
    const { metadata } = current;
    // An unconfirmed entry is repaired too. It may have been acknowledged, and a recovery may be waiting for it.
    const lastEntryId = Math.min(
      corruption.lastEntryId,
      isClosed(metadata) ? metadata.lastEntryId : Number.MAX_SAFE_INTEGER,
    );
    let hasNoCopy = false;
    const onNoCopy = (silent: readonly BookieId[]): void => {
      hasNoCopy ||= silent.every(isAbsent);
    };
    // Corruption can keep compaction from freeing a full disk.
    const ledger = { keys, metadata, isUrgent: true, onNoCopy };
    const result = yield* completeOwnShare(context, id, ledger, { lastEntryId, copies: true });
    this.withoutCopy[hasNoCopy ? "add" : "delete"](ledgerId);
    if (result.problem !== undefined && !isClosed(metadata)) {
      const remedy = `The entry may be unconfirmed, so first close the ledger with \`bkshell closeledger -l ${ledgerId}\``;
      return { ...result, problem: `${result.problem}. ${remedy}` };
    }
    if (result.problem !== undefined || this.task.isStopped) return result;
    corrupt.resolve(ledgerId, corruption);
    return result;
  }

  stop(): void {
    this.task.stop();
    this.round?.stop();
  }
}
