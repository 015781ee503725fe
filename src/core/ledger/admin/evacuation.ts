import { forEachConcurrently, type Task } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { pause } from "../../io/pause.ts";
import { type ClientContext, isClosed } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, type LedgerMetadata, namesBookie } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";
import { openLedgerGraceDefault } from "../repair/auditor.ts";
import { callBookie, shareOf } from "../repair/copies.ts";
import {
  keysOf,
  noPassword,
  type RepairPlan,
  repairLedger,
  settledEntries,
} from "../repair/ledger-repair.ts";
import { Listings } from "../repair/listings.ts";
import { OpenLedgers } from "../repair/open-ledgers.ts";
import { readBackAndRestore } from "../repair/read-back.ts";
import { fullyReplicated, type RepairResult, RepairRound } from "../repair/repair-round.ts";
import { findForRepair } from "../repair/unreadable.ts";
import { apacheBookies } from "./cookies.ts";
import { EvacuationRecord, type Position } from "./evacuation-record.ts";

const readsInFlightMax = 128;
const retryDelay: Micros = second;
/** An unregistered bookie that was writable counts as down only after this many read timeouts without a response. */
const silentTimeoutsMin = 3;

export interface EvacuationOptions {
  /** Gives up after this long without progress. */
  readonly patience: Micros;
  readonly openLedgerGrace?: Micros | undefined;
  readonly ledgersInFlightMax?: number | undefined;
  /** Only this ledger is moved. */
  readonly ledgerId?: bigint | undefined;
  /** Open ledgers are not moved. */
  readonly skipsOpen?: boolean;
  progress?(progress: Progress): void;
}

export interface Progress {
  readonly ledgers: number;
  readonly movedLedgers: number;
  readonly copiedEntries: number;
  /** Each copy is read back twice: before the metadata names it, and after all ledgers have moved. */
  readonly readEntries: number;
  readonly verifiedLedgers: number;
  /** The ledgers that could not be moved or verified in the last attempt, and why. */
  readonly remaining: ReadonlyMap<bigint, string>;
}

/** The ledgers that depend on some bookies: the metadata of each, or why it cannot be read. */
export type Dependents = ReadonlyMap<bigint, LedgerMetadata | string>;

/** Moves all entries off some bookies, which may be running or not. It needs no auditor, and is safe beside one. */
export class Evacuation {
  private readonly context: ClientContext;
  private readonly bookies: readonly BookieId[];
  private readonly options: EvacuationOptions;
  private readonly open: OpenLedgers;
  /** When each unregistered bookie last showed that it is writable. */
  private readonly writableAt = new Map<BookieId, Micros>();
  private current: Progress = {
    ledgers: 0,
    movedLedgers: 0,
    copiedEntries: 0,
    readEntries: 0,
    verifiedLedgers: 0,
    remaining: new Map(),
  };

  constructor(context: ClientContext, bookies: readonly BookieId[], options: EvacuationOptions) {
    this.context = context;
    this.bookies = bookies;
    this.options = options;
    this.open = new OpenLedgers(context, options.openLedgerGrace ?? openLedgerGraceDefault);
  }

  get progress(): Progress {
    return this.current;
  }

  /** Includes every ledger that named one of the bookies when the call began, and still does. */
  *dependents(): Task<Dependents> {
    const { store } = this.context;
    const { ledgerId } = this.options;
    const found = new Map<bigint, LedgerMetadata | string>();
    yield* store.readCurrent(() =>
      ledgerId === undefined
        ? store.list((ids) => forEachConcurrently(ids, readsInFlightMax, (id) => this.inspect(id, found)))
        : this.inspect(ledgerId, found),
    );
    return found;
  }

  private *inspect(ledgerId: bigint, found: Map<bigint, LedgerMetadata | string>): Task<void> {
    try {
      const metadata = (yield* findForRepair(this.context.store, ledgerId))?.metadata;
      if (this.isDependent(metadata)) found.set(ledgerId, metadata);
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      // Only the bookies themselves can show that they have nothing of a ledger whose metadata is unreadable.
      for (const bookie of this.bookies) {
        const response = yield* callBookie(this.context, bookie, { type: "read", ledgerId, entryId: 0 });
        if (response?.status !== "ENOLEDGER") found.set(ledgerId, error.message);
      }
    }
  }

  private isDependent(metadata: LedgerMetadata | undefined): metadata is LedgerMetadata {
    if (metadata === undefined || (this.options.skipsOpen === true && !isClosed(metadata))) return false;
    return this.bookies.some((bookie) => namesBookie(metadata, bookie));
  }

  /** @throws LedgerFault not-enough-bookies if a fragment has no bookie to move to. */
  *requireSpares(dependents: Dependents): Task<void> {
    const { port, root } = this.context.store;
    const others = (yield* bookieIds(port, root)).writable.filter((one) => !this.bookies.includes(one));
    for (const [ledgerId, metadata] of dependents)
      for (const { bookies } of typeof metadata === "string" ? [] : metadata.fragments) {
        const needed = bookies.filter((one) => this.bookies.includes(one)).length;
        if (others.filter((one) => !bookies.includes(one)).length >= needed) continue;
        const text = `ledger ${ledgerId} is on ${bookies.join(", ")}, and too few other bookies are writable`;
        throw new LedgerFault("not-enough-bookies", `${text}. Add a bookie first`);
      }
  }

  /** Waits until none of the bookies is writable. @returns one that still is after `patience`. */
  *awaitReadOnly(patience: Micros): Task<BookieId | undefined> {
    const { clock } = this.context;
    const until = clock.monotonic() + patience;
    for (;;) {
      const found = yield* this.findWritable();
      if (found === undefined || clock.monotonic() >= until) return found;
      yield* pause(clock, retryDelay / 4);
    }
  }

  private *findWritable(): Task<BookieId | undefined> {
    const { store } = this.context;
    const { writable, readOnly } = yield* bookieIds(store.port, store.root);
    for (const bookie of this.bookies) {
      if (writable.includes(bookie)) return bookie;
      if (!readOnly.includes(bookie) && (yield* this.mayAcceptWrites(bookie))) return bookie;
    }
    return undefined;
  }

  /** A bookie that is cut off from the metadata loses its registration, but still accepts writers. */
  private *mayAcceptWrites(bookie: BookieId): Task<boolean> {
    const { clock, limits } = this.context;
    // A force stores nothing.
    const response = yield* callBookie(this.context, bookie, { type: "force", ledgerId: 0n });
    if (response?.status === "EOK") this.writableAt.set(bookie, clock.monotonic());
    if (response !== undefined) return response.status === "EOK";
    const silence = clock.monotonic() - (this.writableAt.get(bookie) ?? Number.NEGATIVE_INFINITY);
    return silence < silentTimeoutsMin * limits.readTimeout;
  }

  /**
   * Moves ledgers until none names the bookies. Then reads every moved entry back from the bookie that the metadata
   * names now, including those that the auditor or an interrupted command has moved.
   * @param earlier the result of `dependents` when the command began.
   * @returns whether the bookies' copies are no longer needed. If not, `progress` lists the remaining ledgers.
   */
  *run(earlier: Dependents): Task<boolean> {
    const { ledgerId: only, skipsOpen = false } = this.options;
    const records: EvacuationRecord[] = [];
    for (const bookie of this.bookies) records.push(yield* EvacuationRecord.load(this.context.store, bookie));
    for (const record of records) yield* record.add(earlier);
    let left = yield* this.dependents();
    do {
      for (const record of records) yield* record.add(left);
      this.report({ ledgers: this.current.movedLedgers + left.size, verifiedLedgers: 0 });
      if (!(yield* this.retry(left.keys(), (id, plan) => this.moveOne(plan, id)))) return false;
      const moved = new Set(records.flatMap(({ positions }) => [...positions.keys()]));
      const verify = (id: bigint, plan: RepairPlan): Task<RepairResult> =>
        this.verify(
          plan,
          id,
          records.flatMap(({ positions }) => positions.get(id) ?? []),
        );
      if (!(yield* this.retry(only === undefined ? moved : [only], verify))) return false;
      left = yield* this.dependents();
    } while (left.size > 0);
    if (only === undefined && !skipsOpen) for (const record of records) yield* record.remove();
    return true;
  }

  /** Runs a step for each ledger, and retries those that fail. @returns whether all succeeded. */
  private *retry(
    ledgerIds: Iterable<bigint>,
    step: (ledgerId: bigint, plan: RepairPlan) => Task<RepairResult>,
  ): Task<boolean> {
    const { clock } = this.context;
    let left = [...ledgerIds];
    let progressAt = clock.monotonic();
    while (left.length > 0) {
      const plan = yield* this.plan();
      const round = new RepairRound(clock, (id) => step(id, plan), this.options.ledgersInFlightMax);
      yield* round.repairAll(left);
      const remaining = round.underReplicated;
      this.report({ remaining });
      this.open.retain(remaining);
      if (round.copied > 0 || remaining.size < left.length) progressAt = clock.monotonic();
      if (remaining.size > 0 && clock.monotonic() - progressAt >= this.options.patience) return false;
      left = [...remaining.keys()];
      if (left.length > 0) yield* pause(clock, retryDelay);
    }
    return true;
  }

  private *plan(): Task<RepairPlan> {
    const { context } = this;
    const apache = yield* apacheBookies(context.store);
    return {
      isLost: (bookie) => this.bookies.includes(bookie),
      // The state of the other bookies is the auditor's concern.
      isAbsent: () => false,
      hasNewerDisk: () => false,
      verifiedUpTo: () => Number.POSITIVE_INFINITY,
      whyReadOnly: undefined,
      open: this.open,
      listings: new Listings(context, (bookie) => apache.has(bookie)),
      onCopy: () => this.report({ copiedEntries: this.current.copiedEntries + 1 }),
      onReadBack: () => this.report({ readEntries: this.current.readEntries + 1 }),
    };
  }

  private *moveOne(plan: RepairPlan, ledgerId: bigint): Task<RepairResult> {
    const { copied, problem, metadata } = yield* repairLedger(this.context, plan, ledgerId);
    const isMoved = !this.isDependent(metadata);
    this.report({ movedLedgers: this.current.movedLedgers + Number(isMoved) });
    return { copied, problem: isMoved ? undefined : (problem ?? "its ensemble has changed") };
  }

  private *verify(
    { onCopy, onReadBack }: RepairPlan,
    ledgerId: bigint,
    positions: readonly Position[],
  ): Task<RepairResult> {
    const { context } = this;
    const metadata = (yield* findForRepair(context.store, ledgerId))?.metadata;
    if (metadata === undefined) return fullyReplicated;
    const keys = keysOf(ledgerId, metadata);
    if (keys === undefined) return { copied: 0, problem: noPassword(ledgerId) };
    const ledger = { keys, metadata, onCopy, onReadBack, formerBookies: this.bookies };
    for (const [at, { firstEntryId, bookies }] of metadata.fragments.entries())
      for (const [index, bookie] of bookies.entries()) {
        // A writer that replaces another bookie starts a fragment in which the leaving one keeps its position.
        const wasHeld = positions.some((held) => held.index === index && held.firstEntryId <= firstEntryId);
        if (!wasHeld || this.bookies.includes(bookie)) continue;
        yield* readBackAndRestore(
          context,
          ledger,
          shareOf(metadata, at, index, settledEntries(metadata)),
          bookie,
        );
      }
    this.report({ verifiedLedgers: this.current.verifiedLedgers + 1 });
    return fullyReplicated;
  }

  private report(change: Partial<Progress>): void {
    this.current = { ...this.current, ...change };
    this.options.progress?.(this.current);
  }
}
