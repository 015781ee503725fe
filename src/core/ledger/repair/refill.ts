import type { Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { ZnodeStat } from "../../io/metadata.ts";
import { ledgerFiles } from "../bookie/directories.ts";
import { readWholeFile, replaceFile } from "../bookie/small-file.ts";
import type { ClientContext } from "../client/context.ts";
import { isClosed } from "../client/context.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import { copyShare, entriesAt, firstMissing, shareOf } from "./copies.ts";
import type { RepairResult } from "./ledger-repair.ts";
import { fullyReplicated, keysOf } from "./ledger-repair.ts";
import type { Membership } from "./membership.ts";
import { pauseAfter, RepairRound } from "./repair-round.ts";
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
  readonly interval: Micros;
  /** Whether this bookie takes part in the auditor election. */
  readonly isCandidate: boolean;
}

/**
 * Verifies that a bookie stores its share of every ledger that is older than its disk. Until that is proven
 * the bookie is not ready. The proof depends on no other process and on nothing in memory, so it survives
 * restarts of this bookie and of the auditor.
 */
export class Refill {
  /** Ledgers of which this bookie lacks entries, and why. Undefined until all ledgers have been checked. */
  underReplicated: ReadonlyMap<bigint, string> | undefined;
  private readonly context: ClientContext;
  private readonly membership: Membership;
  private readonly options: RefillOptions;
  private readonly completed: () => void;
  private round: RepairRound | undefined;
  private timer: Timer | undefined;
  private isStopped = false;

  /** @param completed is called when a bookie that lacked entries has all of them. */
  constructor(context: ClientContext, membership: Membership, options: RefillOptions, completed: () => void) {
    this.context = context;
    this.membership = membership;
    this.options = options;
    this.completed = completed;
    this.run();
  }

  private run(): void {
    const { clock } = this.context;
    const startedAt = clock.monotonic();
    // A pass that fails leaves the status as it was, and is repeated.
    runTask(this.pass(), () => {
      if (this.isStopped || this.underReplicated?.size === 0) return;
      const now = clock.monotonic();
      this.timer = clock.at(now + pauseAfter(now - startedAt, this.options.interval), () => this.run());
    });
  }

  private *pass(): Task<void> {
    const { id, disk, ledgerDirectory } = this.options;
    const cookieZxid = (yield* this.stat(`cookies/${id}`))?.createdIn;
    if (cookieZxid === undefined || this.isStopped) return;
    const marker = yield* readWholeFile(disk, `${ledgerDirectory}/${markerName}`);
    if (marker !== undefined && new TextDecoder().decode(marker) === String(cookieZxid)) {
      this.underReplicated = new Map();
      return;
    }
    const previous = this.underReplicated;
    const copies = yield* this.isAuditorIdle();
    if (this.isStopped) return;
    const round = new RepairRound(this.context.clock, (ledgerId) => this.check(ledgerId, cookieZxid, copies));
    this.round = round;
    if (previous === undefined) yield* this.context.store.list((ids) => round.repairAll(ids));
    else yield* round.repairAll(previous.keys());
    // If the metadata was replaced during the pass, existing ledgers may have appeared to be deleted.
    if ((yield* this.stat(`cookies/${id}`))?.createdIn !== cookieZxid || this.isStopped) return;
    this.underReplicated = round.underReplicated;
    if (round.underReplicated.size > 0) return;
    if (previous !== undefined) this.completed();
    // Without the marker, for example on a full disk, the next start checks again.
    yield* replaceFile(disk, ledgerDirectory, markerName, new TextEncoder().encode(String(cookieZxid)));
  }

  /**
   * The elected auditor makes the copies. This bookie fetches what is still missing after the auditor's
   * round, or when there is no auditor.
   */
  private *isAuditorIdle(): Task<boolean> {
    if (this.membership.reportedUnderReplicated !== undefined) return true;
    return !this.options.isCandidate && (yield* this.stat(auditorPath)) === undefined;
  }

  private *check(ledgerId: bigint, cookieZxid: bigint, copies: boolean): Task<RepairResult> {
    const { context } = this;
    const { id } = this.options;
    const current = yield* findForRepair(context.store, ledgerId, id);
    if (current === undefined || (current.createdIn ?? 0n) > cookieZxid) return fullyReplicated;
    const { metadata } = current;
    // The bookie closed every ledger whose current ensemble contained it before it served again.
    const last = isClosed(metadata) ? metadata.lastEntryId : lastFragment(metadata).firstEntryId - 1;
    const shares = metadata.fragments
      .map(({ bookies }, at) => shareOf(metadata, at, bookies.indexOf(id), last))
      .filter((share) => share.index >= 0 && share.first <= share.last);
    if (shares.length === 0) return fullyReplicated;
    const has = yield* entriesAt(context, ledgerId, id);
    const keys = copies ? keysOf(ledgerId, metadata) : undefined;
    let copied = 0;
    for (const share of shares) {
      const missing = yield* firstMissing(context.clock, metadata, share, has);
      if (missing === undefined) continue;
      if (keys === undefined) return { copied, problem: `entry ${missing} has not been copied yet` };
      copied += yield* copyShare(context, { keys, metadata }, share, id, has);
    }
    return { copied, problem: undefined };
  }

  private stat(below: string): Task<ZnodeStat | undefined> {
    const { port, root } = this.context.store;
    return wait<ZnodeStat | undefined>((done) => port.exists(`${root}/${below}`, done));
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.round?.stop();
  }
}
