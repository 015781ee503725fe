import { type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { isMetadataFault, type Metadata, type ZnodeStat } from "../../io/metadata.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import type { ClientContext } from "../client/context.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";
import { autoRecoveryDisabledPath } from "../metadata/switches.ts";
import { type RepairReport, readReport, writeReport } from "./report.ts";

/** Their children change whenever a bookie registers, leaves or starts from an empty disk. */
const directories = ["cookies", "available", "available/readonly"] as const;
/** After this many intervals without a poll, an absent bookie may have returned and left again unobserved. */
const gapIntervalsMax = 3;

export interface MembershipOptions {
  /** Interval between polls. Watches trigger additional ones. */
  readonly interval: Micros;
  /** A bookie that is not registered for this long is lost. */
  readonly lostAfter: Micros;
}

interface View {
  readonly epoch: string;
  readonly registered: ReadonlySet<BookieId>;
  /** The zxid that created each bookie's cookie, when the bookie started from an empty disk. */
  readonly cookieZxids: ReadonlyMap<BookieId, bigint>;
  /** The bookies that have rewritten their cookie, which Apache's never do. */
  readonly ours: ReadonlySet<BookieId>;
}

/**
 * Tracks which bookies are registered, how long the others have been absent, and the latest repair report. It runs on every bookie and
 * independently of repair rounds, so that an absence is measured correctly however long a round takes and whichever bookie is elected.
 */
export class Membership {
  private readonly clock: Clock;
  private readonly metadata: Metadata;
  private readonly root: string;
  private readonly options: MembershipOptions;
  private readonly unsubscribe: () => void;
  private readonly watched = new Set<string>();
  private readonly absentSince = new Map<BookieId, Micros>();
  private view: View = { epoch: "", registered: new Set(), cookieZxids: new Map(), ours: new Set() };
  /** An operator has disabled auto-recovery. */
  isDisabled = false;
  private report: RepairReport | undefined;
  /** Counts the events that invalidate the view. */
  private changes = 0;
  /** The value of `changes` when the last successful poll began. */
  private polledChanges = -1;
  private polledAt: Micros = 0;
  private isConnected = true;
  private readonly task: PeriodicTask;

  constructor(context: ClientContext, options: MembershipOptions) {
    const { clock, store } = context;
    this.clock = clock;
    this.metadata = store.port;
    this.root = store.root;
    this.options = options;
    this.task = new PeriodicTask(context, {
      name: "bookie-discovery",
      round: () => this.poll(),
      next: () => options.interval,
    });
    this.unsubscribe = this.metadata.onSession((state) => {
      this.isConnected = state === "connected";
      this.invalidate();
    });
    this.task.run();
  }

  /** Whether a metadata server has responded recently enough for this bookie's registration to be valid. */
  get isReachable(): boolean {
    return this.isConnected && this.clock.monotonic() < this.metadata.leaseUntil();
  }

  /** Identifies the current membership: it changes with every registration and cookie. Undefined while that is unknown. */
  get epoch(): string | undefined {
    return this.isReachable && this.polledChanges === this.changes ? this.view.epoch : undefined;
  }

  /** Under-replicated ledgers in the cluster. Undefined until a repair round has finished in the current epoch. */
  get reportedUnderReplicated(): number | undefined {
    const { report, epoch } = this;
    return report !== undefined && report.epoch === epoch ? report.lacking : undefined;
  }

  /** Those of them that cannot be read. Undefined in the same cases, and under an auditor of an earlier version. */
  get reportedUnreadable(): number | undefined {
    return this.reportedUnderReplicated === undefined ? undefined : this.report?.unreadable;
  }

  *publish(report: RepairReport): Task<void> {
    yield* writeReport(this.metadata, this.root, report);
    this.report = report;
  }

  isAbsent(bookie: BookieId): boolean {
    return !this.view.registered.has(bookie);
  }

  /** Whether any bookie outside this ensemble is registered. */
  hasOtherThan(ensemble: readonly BookieId[]): boolean {
    return [...this.view.registered].some((bookie) => !ensemble.includes(bookie));
  }

  /** False while the membership is unknown. */
  isLost(bookie: BookieId): boolean {
    if (this.epoch === undefined || !this.isAbsent(bookie)) return false;
    // A bookie without a cookie is known only from the ledgers that name it.
    const since = this.absentSince.getOrInsertComputed(bookie, () => this.clock.monotonic());
    return this.clock.monotonic() - since >= this.options.lostAfter;
  }

  /** Whether the bookie started from an empty disk after the given transaction. */
  hasNewerDisk(bookie: BookieId, createdIn: bigint): boolean {
    return this.cookieZxidOf(bookie) > createdIn;
  }

  /** 0 if the bookie has no cookie. */
  cookieZxidOf(bookie: BookieId): bigint {
    return this.view.cookieZxids.get(bookie) ?? 0n;
  }

  /** The zxid that created the newest cookie. */
  get newestCookieZxid(): bigint {
    return [...this.view.cookieZxids.values()].reduce((a, b) => (a > b ? a : b), 0n);
  }

  mayBeApache(bookie: BookieId): boolean {
    return !this.view.ours.has(bookie);
  }

  private invalidate(): void {
    this.changes += 1;
    if (this.isConnected) this.task.run();
  }

  private *poll(): Task<void> {
    const { changes } = this;
    try {
      yield* this.refresh();
      this.polledChanges = changes;
    } catch (error) {
      this.polledChanges = -1;
      throw error;
    }
  }

  private *refresh(): Task<void> {
    const parts: string[] = [];
    for (const directory of directories) {
      yield* this.watch(directory);
      const stat = yield* this.stat(directory);
      parts.push(stat === undefined ? "-" : `${stat.createdIn}.${stat.childrenVersion}`);
    }
    // Read the epoch before the bookies, so that a concurrent change makes the epoch stale, never the view.
    const epoch = parts.join("/");
    if (epoch !== this.view.epoch) this.adopt(yield* this.readView(epoch));
    this.polledAt = this.clock.monotonic();
    this.isDisabled = yield* this.watchSwitch();
    this.report = yield* this.task.attempt(readReport(this.metadata, this.root));
  }

  private *watch(directory: string): Task<void> {
    if (this.watched.has(directory)) return;
    this.watched.add(directory);
    const fired = (): void => {
      this.watched.delete(directory);
      this.invalidate();
    };
    try {
      yield* wait<readonly string[]>((done) => this.metadata.children(this.pathOf(directory), done, fired));
    } catch (fault) {
      this.watched.delete(directory);
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
  }

  /** @returns whether auto-recovery is disabled. */
  private *watchSwitch(): Task<boolean> {
    const path = autoRecoveryDisabledPath;
    const fired = (): void => {
      this.watched.delete(path);
      this.invalidate();
    };
    const watch = this.watched.has(path) ? undefined : fired;
    this.watched.add(path);
    try {
      const stat = yield* wait<ZnodeStat | undefined>((done) =>
        this.metadata.exists(this.pathOf(path), done, watch),
      );
      return stat !== undefined;
    } catch (fault) {
      if (watch !== undefined) this.watched.delete(path);
      throw fault;
    }
  }

  private *readView(epoch: string): Task<View> {
    const { metadata, root } = this;
    const { writable, readOnly } = yield* bookieIds(metadata, root);
    const cookieZxids = new Map<BookieId, bigint>();
    const ours = new Set<BookieId>();
    const cookies = yield* wait<readonly string[]>((done) => metadata.children(this.pathOf("cookies"), done));
    for (const bookie of cookies) {
      const stat = yield* this.stat(`cookies/${bookie}`);
      if (stat !== undefined) cookieZxids.set(bookie, stat.createdIn);
      if (stat !== undefined && stat.version > 0) ours.add(bookie);
    }
    return { epoch, registered: new Set([...writable, ...readOnly]), cookieZxids, ours };
  }

  private adopt(view: View): void {
    const now = this.clock.monotonic();
    if (now - this.polledAt > gapIntervalsMax * this.options.interval) this.absentSince.clear();
    this.view = view;
    for (const bookie of view.cookieZxids.keys())
      if (!this.absentSince.has(bookie)) this.absentSince.set(bookie, now);
    for (const bookie of view.registered) this.absentSince.delete(bookie);
  }

  private stat(below: string): Task<ZnodeStat | undefined> {
    return wait<ZnodeStat | undefined>((done) => this.metadata.exists(this.pathOf(below), done));
  }

  private pathOf(below: string): string {
    return `${this.root}/${below}`;
  }

  stop(): void {
    this.task.stop();
    this.unsubscribe();
  }
}
