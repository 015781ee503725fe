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
import type { BookieFates } from "./ledger-repair.ts";
import { repairLedger } from "./ledger-repair.ts";
import type { Membership } from "./membership.ts";
import { OpenLedgers } from "./open-ledgers.ts";
import { RepairRound, restAfter } from "./repair-round.ts";
import { repairerPath } from "./report.ts";

/** The default of BookKeeper's `openLedgerRereplicationGracePeriod`. */
const openLedgerGraceDefault: Micros = 30 * second;

export interface RepairerOptions {
  /** The bookie that runs it. */
  readonly id: BookieId;
  readonly interval: Micros;
  /** How long the writer of an open ledger has to replace a lost bookie, once a spare one is available. */
  readonly openLedgerGrace?: Micros | undefined;
}

export interface RepairerEvents {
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
export class Repairer {
  private readonly context: ClientContext;
  private readonly membership: Membership;
  private readonly options: RepairerOptions;
  private readonly events: RepairerEvents;
  private readonly open: OpenLedgers;
  private timer: Timer | undefined;
  private present: RepairRound | undefined;
  private isOver = false;
  private readonly toldLost = new Set<BookieId>();
  private survey: Survey | undefined;
  /** Entries copied since the last `repaired` event, and whether that event listed any ledgers. */
  private copied = 0;
  private hadLacking = false;

  constructor(
    context: ClientContext,
    membership: Membership,
    options: RepairerOptions,
    events: RepairerEvents,
  ) {
    this.context = context;
    this.membership = membership;
    this.options = options;
    this.events = events;
    this.open = new OpenLedgers(context, options.openLedgerGrace ?? openLedgerGraceDefault);
    this.plan(options.interval);
  }

  private plan(after: Micros): void {
    const { clock } = this.context;
    this.timer = clock.at(clock.monotonic() + after, () => {
      const begun = clock.monotonic();
      runTask(this.round(), () => {
        // The next round finishes any work that a lost connection interrupted.
        if (!this.isOver) this.plan(restAfter(clock.monotonic() - begun, this.options.interval));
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
    if (epoch === undefined || this.isOver) return;
    for (const bookie of this.toldLost) if (!membership.isAway(bookie)) this.toldLost.delete(bookie);
    const survey = yield* this.repair(epoch);
    const lacking = survey.lacking.size;
    // A round during which the membership changed proves nothing.
    if (this.isOver || membership.epoch !== epoch) return;
    if (this.copied > 0 || lacking > 0 || this.hadLacking) this.events.repaired(this.copied, survey.lacking);
    this.copied = 0;
    this.hadLacking = lacking > 0;
    if (membership.reportedLacking !== lacking) yield* membership.publish({ epoch, lacking });
  }

  /** Checks all ledgers when the membership has changed or a bookie has become lost, and otherwise those whose repair failed. */
  private *repair(epoch: string): Task<Survey> {
    const { context, membership, survey: former } = this;
    const isValid = former?.epoch === epoch && ![...former.awaited].some((one) => membership.isLost(one));
    const survey: Survey = isValid ? former : { epoch, lacking: new Map(), retried: [], awaited: new Set() };
    if (isValid && survey.retried.length === 0) return survey;
    const fates = this.fatesFor(survey);
    const round = new RepairRound(context.clock, (id) => repairLedger(context, fates, this.open, id));
    this.present = round;
    if (isValid) yield* round.repairAll(survey.retried);
    else yield* context.store.list((ids) => round.repairAll(ids));
    if (this.isOver) return survey;
    for (const ledgerId of survey.retried) survey.lacking.delete(ledgerId);
    for (const [ledgerId, reason] of round.lacking) survey.lacking.set(ledgerId, reason);
    survey.retried = [...round.lacking.keys()].filter((ledgerId) => !round.postponed.has(ledgerId));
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
      const { data } = yield* wait<Znode>((done) => port.get(`${root}/${repairerPath}`, done));
      return sameBytes(data, id);
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
      yield* createBelow(port, root, repairerPath, id, "ephemeral");
      return true;
    }
  }

  private fatesFor({ awaited }: Survey): BookieFates {
    const { membership } = this;
    return {
      isLost: (bookie) => {
        const isLost = membership.isLost(bookie);
        if (!isLost && membership.isAway(bookie)) awaited.add(bookie);
        if (isLost && !this.toldLost.has(bookie)) {
          this.toldLost.add(bookie);
          this.events.lost(bookie);
        }
        return isLost;
      },
      isAway: (bookie) => membership.isAway(bookie),
      isYounger: (bookie, createdIn) => membership.isYounger(bookie, createdIn),
    };
  }

  stop(): void {
    this.isOver = true;
    this.timer?.cancel();
    this.present?.stop();
  }
}

/** Gives up the auditor role, if this bookie holds it. */
export function* resign({ port, root }: ClientContext["store"], id: BookieId): Task<void> {
  const path = `${root}/${repairerPath}`;
  const { data, stat } = yield* wait<Znode>((done) => port.get(path, done));
  if (sameBytes(data, new TextEncoder().encode(id)))
    yield* wait<void>((done) => port.remove(path, stat.version, done));
}
