import { sameBytes } from "../../base/bytes.ts";
import type { Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { Znode } from "../../io/metadata.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import type { ClientContext } from "../client/context.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { BookieStates } from "./ledger-repair.ts";
import { repairLedger } from "./ledger-repair.ts";
import type { Membership } from "./membership.ts";
import { OpenLedgers } from "./open-ledgers.ts";
import { pauseAfter, RepairRound } from "./repair-round.ts";
import { auditorPath } from "./report.ts";

/** The default of BookKeeper's `openLedgerRereplicationGracePeriod`. */
const openLedgerGraceDefault: Micros = 30 * second;

export interface AuditorOptions {
  /** The bookie that runs it. */
  readonly id: BookieId;
  readonly interval: Micros;
  /** How long the writer of an open ledger has to replace a lost bookie, once a spare one is available. */
  readonly openLedgerGrace?: Micros | undefined;
}

export interface AuditorEvents {
  /** The bookie is lost while ledgers still refer to it, so it will be replaced. */
  lost(bookie: BookieId): void;
  /** A round has finished. It copied this many entries, and these ledgers are still under-replicated. */
  repaired(entries: number, lacking: ReadonlyMap<bigint, string>): void;
}

/** The result of checking all ledgers. */
interface Survey {
  readonly epoch: string;
  readonly lacking: Map<bigint, string>;
  /** The under-replicated ledgers that are retried in every round. */
  retried: readonly bigint[];
  /** Absent bookies that postponed ledgers wait for. */
  readonly awaited: Set<BookieId>;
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
  private timer: Timer | undefined;
  private currentRound: RepairRound | undefined;
  private isStopped = false;
  private readonly reportedLost = new Set<BookieId>();
  private survey: Survey | undefined;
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
    this.scheduleRound(options.interval);
  }

  private scheduleRound(after: Micros): void {
    const { clock } = this.context;
    this.timer = clock.at(clock.monotonic() + after, () => {
      const startedAt = clock.monotonic();
      runTask(this.round(), () => {
        // The next round finishes any work that a lost connection interrupted.
        if (!this.isStopped)
          this.scheduleRound(pauseAfter(clock.monotonic() - startedAt, this.options.interval));
      });
    });
  }

  private *round(): Task<void> {
    const { membership } = this;
    if (!(yield* this.elected())) {
      this.survey = undefined;
      this.open.retain(new Map());
      return;
    }
    const { epoch } = membership;
    if (epoch === undefined || this.isStopped) return;
    for (const bookie of this.reportedLost)
      if (!membership.isAbsent(bookie)) this.reportedLost.delete(bookie);
    const survey = yield* this.repair(epoch);
    const lacking = survey.lacking.size;
    // A round during which the membership changed proves nothing.
    if (this.isStopped || membership.epoch !== epoch) return;
    if (this.copied > 0 || lacking > 0 || this.hadUnderReplicated)
      this.events.repaired(this.copied, survey.lacking);
    this.copied = 0;
    this.hadUnderReplicated = lacking > 0;
    if (membership.reportedUnderReplicated !== lacking) yield* membership.publish({ epoch, lacking });
  }

  /** Checks all ledgers when the membership has changed or a bookie has become lost, and otherwise those whose repair failed. */
  private *repair(epoch: string): Task<Survey> {
    const { context, membership, survey: previous } = this;
    const isValid = previous?.epoch === epoch && ![...previous.awaited].some((one) => membership.isLost(one));
    const survey: Survey = isValid
      ? previous
      : { epoch, lacking: new Map(), retried: [], awaited: new Set() };
    if (isValid && survey.retried.length === 0) return survey;
    const states = this.statesFor(survey);
    const round = new RepairRound(context.clock, (id) => repairLedger(context, states, this.open, id));
    this.currentRound = round;
    if (isValid) yield* round.repairAll(survey.retried);
    else yield* context.store.list((ids) => round.repairAll(ids));
    if (this.isStopped) return survey;
    for (const ledgerId of survey.retried) survey.lacking.delete(ledgerId);
    for (const [ledgerId, reason] of round.underReplicated) survey.lacking.set(ledgerId, reason);
    survey.retried = [...round.underReplicated.keys()].filter((ledgerId) => !round.postponed.has(ledgerId));
    this.survey = survey;
    this.open.retain(survey.lacking);
    this.copied += round.copied;
    return survey;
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
      yield* createBelow(port, root, auditorPath, id, "ephemeral");
      return true;
    }
  }

  private statesFor({ awaited }: Survey): BookieStates {
    const { membership } = this;
    return {
      isLost: (bookie) => {
        const isLost = membership.isLost(bookie);
        if (!isLost && membership.isAbsent(bookie)) awaited.add(bookie);
        if (isLost && !this.reportedLost.has(bookie)) {
          this.reportedLost.add(bookie);
          this.events.lost(bookie);
        }
        return isLost;
      },
      isAbsent: (bookie) => membership.isAbsent(bookie),
      hasNewerDisk: (bookie, createdIn) => membership.hasNewerDisk(bookie, createdIn),
    };
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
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
