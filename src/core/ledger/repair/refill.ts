import { type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Disk } from "../../io/disk.ts";
import type { ZnodeStat } from "../../io/metadata.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import { replaceFile } from "../../io/replace-file.ts";
import { readWholeFile } from "../../io/small-file.ts";
import { ledgerFiles } from "../bookie/identity/directories.ts";
import type { Limbo } from "../bookie/identity/limbo.ts";
import { type ClientContext, isClosed, type LedgerKeys } from "../client/context.ts";
import { recoverLedger } from "../client/recovery.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, namesBookie } from "../metadata/ledger-metadata.ts";
import { keysOf, noPassword, settledEntries, whyNotRecovered } from "./ledger-repair.ts";
import type { Membership } from "./membership.ts";
import { completeOwnShare } from "./own-share.ts";
import { fullyReplicated, pauseAfter, type RepairResult, RepairRound } from "./repair-round.ts";
import { auditorPath } from "./report.ts";
import { findForRepair } from "./unreadable.ts";

/**
 * Created in the ledger directory once the refill is complete. It holds the zxid that created the cookie, so
 * it is invalid for any other cookie.
 */
const markerName = ledgerFiles.refilled;

export interface RefillOptions {
  readonly id: BookieId;
  readonly disk: Disk;
  readonly ledgerDirectory: string;
  readonly limbo: Limbo;
  readonly interval: Micros;
  readonly ledgersInFlightMax?: number | undefined;
  /** Whether this bookie takes part in the auditor election. */
  readonly isCandidate: boolean;
  /** Durably fences a ledger on this bookie. */
  fence(keys: LedgerKeys): Task<void>;
  /** Whether the metadata is proven to be current, so that a ledger which it lacks was deleted. */
  confirmMetadata(): Task<boolean>;
}

/** One pass over the ledgers. */
interface Pass {
  readonly cookieZxid: bigint;
  readonly copies: boolean;
  /** Ledgers in limbo that have no metadata. */
  readonly deleted: bigint[];
}

/**
 * Verifies that a bookie stores its share of every ledger that is older than its disk, and releases each from limbo
 * when it does. Until that is proven the bookie is not ready. The proof depends on no other process and on nothing in
 * memory, so it survives restarts of this bookie and of the auditor.
 */
export class Refill {
  /** Ledgers of which this bookie lacks entries, and why. Undefined until all ledgers have been checked. */
  underReplicated: ReadonlyMap<bigint, string> | undefined;
  private readonly context: ClientContext;
  private readonly membership: Membership;
  private readonly options: RefillOptions;
  private readonly checked: (underReplicated: ReadonlyMap<bigint, string>) => void;
  private round: RepairRound | undefined;
  private readonly task: PeriodicTask;

  /** @param checked is called after each pass of a bookie that lacks entries, or lacked them before. */
  constructor(
    context: ClientContext,
    membership: Membership,
    options: RefillOptions,
    checked: (underReplicated: ReadonlyMap<bigint, string>) => void,
  ) {
    this.context = context;
    this.membership = membership;
    this.options = options;
    this.checked = checked;
    this.task = new PeriodicTask(context, {
      name: "refill",
      round: () => this.pass(),
      // A pass that fails leaves the status as it was, and is repeated.
      next: ({ fault, duration }) =>
        fault === undefined && this.underReplicated?.size === 0
          ? undefined
          : pauseAfter(duration, options.interval),
    });
    this.task.run();
  }

  private *pass(): Task<void> {
    const { id, disk, ledgerDirectory, limbo } = this.options;
    const cookieZxid = (yield* this.stat(`cookies/${id}`))?.createdIn;
    if (cookieZxid === undefined || this.task.isStopped) return;
    const marker = yield* readWholeFile(disk, `${ledgerDirectory}/${markerName}`);
    if (limbo.all.size === 0 && new TextDecoder().decode(marker) === String(cookieZxid)) {
      this.underReplicated = new Map();
      return;
    }
    const lacked = limbo.all.size > 0 || (this.underReplicated?.size ?? 0) > 0;
    const pass: Pass = { cookieZxid, copies: yield* this.isAuditorIdle(), deleted: [] };
    const lacking = yield* this.checkAll(pass);
    // If the metadata was replaced during the pass, existing ledgers may have appeared to be deleted.
    if ((yield* this.stat(`cookies/${id}`))?.createdIn !== cookieZxid) return;
    if (pass.deleted.length > 0 && !(yield* this.options.confirmMetadata())) return;
    if (this.task.isStopped) return;
    for (const ledgerId of pass.deleted) limbo.release(ledgerId);
    this.underReplicated = lacking;
    if (lacked || lacking.size > 0) this.checked(lacking);
    yield* limbo.save();
    if (lacking.size > 0 || this.task.isStopped) return;
    // Without the marker, for example on a full disk, the next start checks again.
    yield* replaceFile(disk, ledgerDirectory, markerName, new TextEncoder().encode(String(cookieZxid)));
  }

  private *checkAll(pass: Pass): Task<ReadonlyMap<bigint, string>> {
    const { clock, store } = this.context;
    const round = new RepairRound(clock, (id) => this.check(id, pass), this.options.ledgersInFlightMax);
    this.round = round;
    if (this.task.isStopped) round.stop();
    const inLimbo = new Set(this.options.limbo.all.keys());
    yield* round.repairAll(inLimbo);
    // A recovery or a re-replication may have recorded this bookie in a ledger only after the rejoin.
    const others = (ids: Iterable<bigint>): Task<void> =>
      round.repairAll([...ids].filter((ledgerId) => !inLimbo.has(ledgerId)));
    if (this.underReplicated === undefined) yield* store.list(others);
    else yield* others(this.underReplicated.keys());
    return round.underReplicated;
  }

  /**
   * The elected auditor makes the copies. This bookie fetches what is still missing after the auditor's
   * round, or when there is no auditor.
   */
  private *isAuditorIdle(): Task<boolean> {
    if (this.membership.reportedUnderReplicated !== undefined) return true;
    return !this.options.isCandidate && (yield* this.stat(auditorPath)) === undefined;
  }

  private *check(ledgerId: bigint, { cookieZxid, copies, deleted }: Pass): Task<RepairResult> {
    const { context } = this;
    const { id, limbo } = this.options;
    const loss = limbo.all.get(ledgerId);
    let current = yield* findForRepair(context.store, ledgerId, loss === undefined ? id : undefined);
    if (current === undefined) {
      if (loss !== undefined) deleted.push(ledgerId);
      return fullyReplicated;
    }
    const isConcerned = (current.createdIn ?? 0n) <= cookieZxid && namesBookie(current.metadata, id);
    if (loss === undefined && !isConcerned) return fullyReplicated;
    const keys = keysOf(ledgerId, current.metadata);
    if (keys === undefined) return { copied: 0, problem: noPassword(ledgerId) };
    let notRecovered: string | undefined;
    // A ledger that was unreadable at the rejoin may turn out not to concern this bookie.
    const mustEnd = loss === "fence" && namesBookie(current.metadata, id);
    if (mustEnd && !isClosed(current.metadata)) {
      try {
        current = yield* recoverLedger(context, keys, current);
      } catch (error) {
        if (!(error instanceof LedgerFault)) throw error;
        notRecovered = whyNotRecovered(ledgerId, error);
      }
    }
    const { metadata } = current;
    const range = { lastEntryId: settledEntries(metadata), copies };
    const { copied, problem } = yield* completeOwnShare(context, id, { keys, metadata }, range);
    if (mustEnd) yield* this.options.fence(keys);
    if (notRecovered === undefined && problem === undefined && !this.task.isStopped) limbo.release(ledgerId);
    return { copied, problem: notRecovered ?? problem };
  }

  private stat(below: string): Task<ZnodeStat | undefined> {
    const { port, root } = this.context.store;
    return wait<ZnodeStat | undefined>((done) => port.exists(`${root}/${below}`, done));
  }

  stop(): void {
    this.task.stop();
    this.round?.stop();
  }
}
