import { sameBytes } from "../../base/bytes.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import { asFault } from "../../io/faults.ts";
import { isMetadataFault, type Znode, type ZnodeStat } from "../../io/metadata.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import { type ClientContext, isClosed } from "../client/context.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import type { BookieId, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { AuditRecord } from "./audit-record.ts";
import { type LedgerOutcome, type RepairPlan, repairLedger } from "./ledger-repair.ts";
import { Listings } from "./listings.ts";
import type { Membership } from "./membership.ts";
import { OpenLedgers } from "./open-ledgers.ts";
import { fullyReplicated, pauseAfter, type RepairResult, RepairRound } from "./repair-round.ts";
import { auditorPath } from "./report.ts";

/** The default of BookKeeper's `openLedgerRereplicationGracePeriod`. */
export const openLedgerGraceDefault: Micros = 30 * second;
/** The default of BookKeeper's `auditorPeriodicCheckInterval`. */
const fullAuditIntervalDefault: Micros = 7 * 24 * 3_600 * second;
/** Rounds between two audits of the open and the newly closed ledgers, in a small cluster. */
const roundsPerAudit = 6;
/** That interval is added again for each of these numbers of ledgers, which limits the cost of an idle cluster. */
const openLedgersPerInterval = 1_000;
const ledgersPerInterval = 25_000;

export interface AuditorOptions {
  /** The bookie that runs it. */
  readonly id: BookieId;
  readonly interval: Micros;
  /** How long the writer of an open ledger has to replace a lost bookie, once a spare one is available. */
  readonly openLedgerGrace?: Micros | undefined;
  /** How often ledgers that were verified before are verified again. */
  readonly fullAuditInterval?: Micros | undefined;
  readonly ledgersInFlightMax?: number | undefined;
}

export interface AuditorEvents {
  /** The bookie is lost while ledgers still refer to it, so it will be replaced. */
  lost(bookie: BookieId): void;
  /** A round has finished. It copied this many entries, and these ledgers are still under-replicated. */
  repaired(entries: number, lacking: ReadonlyMap<bigint, string>): void;
}

/** The result of checking all ledgers. It is valid while the membership and the operator's switch stay the same. */
interface Survey {
  readonly epoch: string;
  readonly isDisabled: boolean;
  readonly lacking: Map<bigint, string>;
  /** The under-replicated ledgers that have an entry without a reachable copy. */
  readonly unreadable: Set<bigint>;
  /** The under-replicated ledgers that do not just wait for an absent bookie. */
  readonly retried: Set<bigint>;
  /** Absent bookies that postponed ledgers wait for. */
  readonly awaited: Set<BookieId>;
  readonly listings: Listings;
  /** When to look for new ledgers, and for new entries of the open ones. */
  auditAt: Micros;
  /** When to retry the ledgers whose repair failed. */
  retryAt: Micros;
}

/** One pass over some or all ledgers. */
interface Pass {
  readonly survey: Survey;
  readonly record: AuditRecord;
  readonly plan: RepairPlan;
  /** The pass began after this transaction, and knows of every cookie up to it. */
  readonly zxid: bigint;
  open: number;
  /** Closed or unreadable ledgers that were not proven to have all of their copies. */
  unverified: number;
}

/**
 * The auditor: finds under-replicated ledgers and re-replicates them. Every bookie has one, but only the
 * elected one works. Two that are briefly active waste time but are safe, because every update of a ledger's
 * metadata is a compare-and-set.
 */
export class Auditor {
  private readonly context: ClientContext;
  private readonly membership: Membership;
  private readonly options: AuditorOptions;
  private readonly events: AuditorEvents;
  private readonly open: OpenLedgers;
  private readonly task: PeriodicTask;
  private currentRound: RepairRound | undefined;
  private readonly reportedLost = new Set<BookieId>();
  private survey: Survey | undefined;
  private abandoned: Survey | undefined;
  private record: AuditRecord | undefined;
  /** Entries copied since the last `repaired` event, and whether that event listed any ledgers. */
  private copied = 0;
  private hadUnderReplicated = false;

  constructor(
    context: ClientContext,
    membership: Membership,
    options: AuditorOptions,
    events: AuditorEvents,
  ) {
    this.context = context;
    this.membership = membership;
    this.options = options;
    this.events = events;
    this.open = new OpenLedgers(context, options.openLedgerGrace ?? openLedgerGraceDefault);
    this.task = new PeriodicTask(context, {
      name: "audit",
      round: () => this.round(),
      next: () => options.interval,
    });
    this.task.runWithin(options.interval);
  }

  private *round(): Task<void> {
    const { membership } = this;
    if (!(yield* this.elected())) {
      this.survey = undefined;
      this.record = undefined;
      this.open.retain(new Map());
      return;
    }
    const { epoch } = membership;
    if (epoch === undefined || this.task.isStopped) return;
    for (const bookie of this.reportedLost)
      if (!membership.isAbsent(bookie)) this.reportedLost.delete(bookie);
    const survey = yield* this.repair(epoch);
    const lacking = survey.lacking.size;
    // A round during which the membership changed proves nothing.
    if (this.task.isStopped || membership.epoch !== epoch || this.survey !== survey) return;
    if (this.copied > 0 || lacking > 0 || this.hadUnderReplicated)
      this.events.repaired(this.copied, survey.lacking);
    this.copied = 0;
    this.hadUnderReplicated = lacking > 0;
    const unreadable = survey.unreadable.size;
    if (membership.reportedUnderReplicated !== lacking || membership.reportedUnreadable !== unreadable)
      yield* membership.publish({ epoch, lacking, unreadable });
  }

  /**
   * Checks all ledgers when the membership has changed. Otherwise it regularly checks the open and the new ones,
   * and more often those whose repair failed or whose bookie has become lost.
   */
  private *repair(epoch: string): Task<Survey> {
    const { context, membership, options } = this;
    const { port, root } = context.store;
    const nowMs = Math.floor(context.clock.wall() / millisecond);
    this.record ??= yield* AuditRecord.load(port, root, nowMs);
    const { record } = this;
    if (
      (nowMs - record.startedAtMs) * millisecond >=
      (options.fullAuditInterval ?? fullAuditIntervalDefault)
    ) {
      record.clear(nowMs);
      this.survey = undefined;
    }
    const previous = this.validSurvey(epoch);
    const startedAt = context.clock.monotonic();
    const isAuditDue = previous === undefined || startedAt >= previous.auditAt;
    if (!isAuditDue && (previous.retried.size === 0 || startedAt < previous.retryAt)) return previous;
    const survey = previous ?? this.newSurvey(epoch);
    // A bookie writes its cookie regularly, so that is a recent transaction.
    const own = yield* wait<ZnodeStat | undefined>((done) =>
      port.exists(`${root}/cookies/${options.id}`, done),
    );
    const [recent, newest] = [own?.modifiedIn ?? 0n, membership.newestCookieZxid];
    const zxid = recent > newest ? recent : newest;
    const pass: Pass = { survey, record, plan: this.planFor(survey, record), zxid, open: 0, unverified: 0 };
    const round = new RepairRound(
      context.clock,
      (id) => this.repairOne(pass, id),
      options.ledgersInFlightMax,
    );
    this.currentRound = round;
    if (this.task.isStopped) round.stop();
    this.survey = undefined;
    try {
      if (isAuditDue) yield* this.audit(pass, round, previous === undefined);
      else yield* round.repairAll([...survey.retried]);
    } finally {
      this.copied += round.copied;
    }
    if (!this.isCurrent(survey)) return survey;
    this.survey = survey;
    const now = context.clock.monotonic();
    survey.retryAt = now + pauseAfter(now - startedAt, options.interval) - options.interval;
    this.open.retain(survey.lacking);
    if (isAuditDue && pass.unverified === 0) yield* this.task.attempt(record.publish(zxid));
    return survey;
  }

  private validSurvey(epoch: string): Survey | undefined {
    const { survey, membership } = this;
    if (survey?.epoch !== epoch || !this.isCurrent(survey)) return undefined;
    const lost = [...survey.awaited].filter((bookie) => membership.isLost(bookie));
    if (lost.length === 0) return survey;
    for (const bookie of lost) survey.awaited.delete(bookie);
    for (const ledgerId of survey.lacking.keys()) survey.retried.add(ledgerId);
    survey.retryAt = 0;
    return survey;
  }

  /** Once false, it stays false for this survey: some of its ledgers may have been skipped. */
  private isCurrent(survey: Survey): boolean {
    const { epoch, isDisabled } = this.membership;
    if (this.task.isStopped || epoch !== survey.epoch || isDisabled !== survey.isDisabled)
      this.abandoned = survey;
    return this.abandoned !== survey;
  }

  private newSurvey(epoch: string): Survey {
    const { context, membership } = this;
    const listings = new Listings(context, (bookie) => membership.mayBeApache(bookie));
    const { isDisabled } = membership;
    return {
      epoch,
      isDisabled,
      lacking: new Map(),
      unreadable: new Set(),
      retried: new Set(),
      awaited: new Set(),
      listings,
      auditAt: 0,
      retryAt: 0,
    };
  }

  private *audit(pass: Pass, round: RepairRound, isFull: boolean): Task<void> {
    const { clock, store } = this.context;
    const { survey, record } = pass;
    const existing = new Set<bigint>();
    yield* store.list((ids) => {
      for (const ledgerId of ids) existing.add(ledgerId);
      return round.repairAll(ids.filter((id) => isFull || !record.isSettled(id) || survey.retried.has(id)));
    });
    record.retain(existing);
    for (const ledgerId of survey.lacking.keys()) {
      if (existing.has(ledgerId)) continue;
      survey.lacking.delete(ledgerId);
      survey.unreadable.delete(ledgerId);
      survey.retried.delete(ledgerId);
    }
    const intervals = 1 + pass.open / openLedgersPerInterval + existing.size / ledgersPerInterval;
    survey.auditAt = clock.monotonic() + Math.floor(intervals * roundsPerAudit * this.options.interval);
  }

  private *repairOne(pass: Pass, ledgerId: bigint): Task<RepairResult> {
    const { survey, record, plan, zxid } = pass;
    if (!this.isCurrent(survey)) {
      this.currentRound?.stop();
      return fullyReplicated;
    }
    let outcome: Partial<LedgerOutcome> & RepairResult;
    try {
      outcome = yield* repairLedger(this.context, plan, ledgerId);
    } catch (error) {
      outcome = { copied: 0, problem: asFault(error).message };
    }
    const { metadata, verifiedUpTo, problem } = outcome;
    const isPostponed = outcome.isPostponed === true || this.needsNewBookie(plan, metadata);
    const isOpen = metadata !== undefined && !isClosed(metadata);
    const isDeleted = metadata === undefined && problem === undefined;
    if (isOpen) pass.open += 1;
    if (verifiedUpTo !== undefined && this.isCurrent(survey)) record.note(ledgerId, zxid, verifiedUpTo);
    else if (verifiedUpTo === undefined && !isOpen) {
      record.forget(ledgerId);
      if (!isDeleted) pass.unverified += 1;
    }
    if (problem === undefined) survey.lacking.delete(ledgerId);
    else survey.lacking.set(ledgerId, problem);
    // A check that failed proves neither.
    if (problem === undefined || outcome.isUnreadable === false) survey.unreadable.delete(ledgerId);
    else if (outcome.isUnreadable === true) survey.unreadable.add(ledgerId);
    if (problem === undefined || isPostponed) survey.retried.delete(ledgerId);
    else survey.retried.add(ledgerId);
    return outcome;
  }

  /** No lost bookie of the ledger can be replaced until another one registers, so only the regular audit retries it. */
  private needsNewBookie(plan: RepairPlan, metadata: LedgerMetadata | undefined): boolean {
    const affected = metadata?.fragments.filter(({ bookies }) => bookies.some(plan.isLost)) ?? [];
    return affected.length > 0 && !affected.some(({ bookies }) => this.membership.hasOtherThan(bookies));
  }

  /**
   * The election only avoids duplicate work. Read the znode every time, because the response to our own
   * create may have been lost.
   */
  private *elected(): Task<boolean> {
    const { port, root } = this.context.store;
    const id = new TextEncoder().encode(this.options.id);
    try {
      const { data } = yield* wait<Znode>((done) => port.get(`${root}/${auditorPath}`, done));
      return sameBytes(data, id);
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
    try {
      yield* createBelow(port, root, auditorPath, id, "ephemeral");
      return true;
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
      return false;
    }
  }

  private planFor({ awaited, isDisabled, listings }: Survey, record: AuditRecord): RepairPlan {
    const { membership } = this;
    return {
      isLost: (bookie) => {
        const isLost = !isDisabled && membership.isLost(bookie);
        if (!isLost && !isDisabled && membership.isAbsent(bookie)) awaited.add(bookie);
        if (isLost && !this.reportedLost.has(bookie)) {
          this.reportedLost.add(bookie);
          this.events.lost(bookie);
        }
        return isLost;
      },
      isAbsent: (bookie) => membership.isAbsent(bookie),
      hasNewerDisk: (bookie, createdIn) => membership.hasNewerDisk(bookie, createdIn),
      verifiedUpTo: (ledgerId, current, bookie) =>
        record.verifiedUpTo(ledgerId, current, membership.cookieZxidOf(bookie)),
      whyReadOnly: isDisabled ? "auto-recovery is disabled (`bkshell autorecovery -enable`)" : undefined,
      open: this.open,
      listings,
    };
  }

  stop(): void {
    this.task.stop();
    this.currentRound?.stop();
  }
}

/** Gives up the auditor role, if this bookie holds it. */
export function* resign({ port, root }: ClientContext["store"], id: BookieId): Task<void> {
  const path = `${root}/${auditorPath}`;
  const { data, stat } = yield* wait<Znode>((done) => port.get(path, done));
  if (sameBytes(data, new TextEncoder().encode(id)))
    yield* wait<void>((done) => port.remove(path, stat.version, done));
}
