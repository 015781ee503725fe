import type { GroupId, NodeId } from "../../base/brand.ts";
import { type Entry, endOf, type LogEnd } from "../../base/entry.ts";
import { type Done, type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import { rethrowBug } from "../../io/faults.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
import { type EntryRun, runOf } from "../../storage/backfill-reader.ts";
import { type EntryRange, rangeAt, subtract } from "../../storage/entry-range.ts";
import type { ReadResult } from "../../storage/log-reader.ts";
import type { LogStore } from "../../storage/log-store.ts";
import { continues } from "../../storage/scanner.ts";
import { encodeFetch } from "../peers/peer-frame.ts";
import type { Completeness } from "./completeness.ts";

export interface BackfillOptions extends TaskPorts {
  readonly group: GroupId;
  readonly store: LogStore;
  readonly completeness: Completeness;
  /** The size of a file, and the limit on copies held in memory. */
  readonly bytesMax: number;
  /** The other members. */
  others(): readonly NodeId[];
  /** The entries up to here are needed neither by readers nor for a replay from the base snapshot. */
  obsoleteIndex(): number;
  mayWrite(): boolean;
  /** @returns false if there is no connection. */
  send(to: NodeId, frame: Uint8Array): boolean;
  writeFailed(error: Error): void;
  /** Called periodically, and once entries were stored. */
  checked(): void;
}

const checkInterval: Micros = 500 * millisecond;
const responseTimeout: Micros = 2 * second;
/** A request is at least this fraction of a file. */
const requestFractionMin = 1 / 64;
/** The number of requested entries adapts to their size by at most this factor at a time. */
const countFactor = 4;

/** A peer that lacks the first requested entry offers a snapshot instead. */
type Response = ReadResult | "lacks" | "silent";

interface Request {
  readonly peer: NodeId;
  readonly first: number;
  readonly timer: Timer;
  readonly done: Done<Response>;
}

/**
 * Fetches the retained entries that this member lacks, from any member that has them. It works backwards from an
 * entry that is known to be committed: copies count only if their checksums chain up to it, so they are committed too.
 */
export class Backfill {
  private readonly options: BackfillOptions;
  private readonly task: PeriodicTask;
  private timer: Timer | undefined;
  /** The one request in flight. */
  private request: Request | undefined;
  /** The fraction of a file that is requested at a time. It halves after a timeout, because the link may be slow. */
  private requestFraction = 1;
  /** Called once the current round has ended. */
  private idle: (() => void) | undefined;

  constructor(options: BackfillOptions) {
    this.options = options;
    this.task = new PeriodicTask(options, {
      name: "backfill",
      round: () => this.round(),
      next: () => undefined,
    });
  }

  /** Starts the periodic checks. Call it once the log is trimmed or has a snapshot; before that, it has no gaps. */
  start(): void {
    const { clock } = this.options;
    if (this.task.isStopped) return;
    this.timer ??= clock.at(clock.monotonic(), () => this.check());
  }

  private check(): void {
    const { clock, completeness, store } = this.options;
    this.timer = clock.at(clock.monotonic() + checkInterval, () => this.check());
    this.options.checked();
    const hasGaps = completeness.gaps.length > 0;
    if (hasGaps) completeness.ask();
    if ((hasGaps || !store.backfill.isEmpty) && !this.task.isRunning) this.task.run();
  }

  private *round(): Task<void> {
    const { completeness, store, others, obsoleteIndex } = this.options;
    try {
      if (this.isPaused) return;
      yield* this.write(store.backfill.trim(obsoleteIndex()));
      yield* this.write(store.backfill.saveLost(completeness.lost));
      for (const peer of others())
        for (const range of this.availableAt(peer).toReversed()) yield* this.fill(peer, range);
    } finally {
      this.idle?.();
    }
  }

  private get isPaused(): boolean {
    return this.task.isStopped || !this.options.mayWrite();
  }

  private *write(task: Task<void>): Task<void> {
    try {
      yield* task;
    } catch (error) {
      rethrowBug(error);
      this.options.writeFailed(error as Error);
      throw error;
    }
  }

  /** The parts of our gaps that a peer has. */
  private availableAt(peer: NodeId): readonly EntryRange[] {
    const { completeness } = this.options;
    const holdings = completeness.holdingsOf(peer);
    if (holdings === undefined) return [];
    return subtract(completeness.gaps, holdings.gaps).filter(
      ({ after }) => after.index <= holdings.lastIndex,
    );
  }

  /** Fills a range from its end, until the peer fails to provide the next part. */
  private *fill(peer: NodeId, { before, after }: EntryRange): Task<void> {
    const { bytesMax, completeness, store } = this.options;
    let entriesPerFile = bytesMax / ((after.pos - before.pos) / (after.index - before.index));
    // On a full disk, the remaining space belongs to the log.
    for (let end = after; end.index > before.index && !this.isPaused && !store.preallocator.full;) {
      const gap = rangeAt(completeness.gaps, end.index);
      if (gap === undefined) return;
      const count = Math.max(1, Math.floor(entriesPerFile * this.requestFraction));
      const first = Math.max(before.index, gap.before.index, end.index - count) + 1;
      const run = yield* this.fetch(peer, first, end);
      if (run === "silent" || this.isPaused) return;
      if (run === "too-large") entriesPerFile = Math.min(entriesPerFile, end.index + 1 - first) / countFactor;
      else if (run !== "lacks") {
        yield* this.write(store.backfill.write(run));
        this.options.checked();
        end = run.before;
        entriesPerFile = run.entries.length * Math.min(countFactor, bytesMax / (run.after.pos - end.pos));
        this.requestFraction = Math.min(2 * this.requestFraction, 1);
      } else if (first < end.index) entriesPerFile = Math.min(entriesPerFile, end.index - first) / 2;
      else return;
    }
  }

  /** The entries from `first` to `end`, or as many of the last as fit into a file. */
  private *fetch(
    peer: NodeId,
    first: number,
    end: LogEnd,
  ): Task<EntryRun | "too-large" | "lacks" | "silent"> {
    let run: EntryRun | undefined;
    while (run?.after.index !== end.index) {
      const next = run === undefined ? first : run.after.index + 1;
      const response = yield* wait<Response>((done) => this.ask(peer, next, end.index, done));
      if (typeof response === "string") return response;
      // Most of the download would be dropped. Entry sizes differ, so only a response shows that.
      const isTooLarge = end.pos - response.before.pos > 2 * this.options.bytesMax;
      if (run === undefined && first < end.index && isTooLarge) return "too-large";
      if (run !== undefined && !continues(run.after, response.before)) return "silent";
      const copies = response.entries.filter(({ index }) => index <= end.index);
      run = lastThatFit(
        run?.before ?? response.before,
        [...(run?.entries ?? []), ...copies],
        this.options.bytesMax,
      );
    }
    // Otherwise the peer has uncommitted entries there, which its leader will replace.
    return continues(run.after, end) ? run : "silent";
  }

  private ask(peer: NodeId, first: number, last: number, done: Done<Response>): void {
    const { clock, group, send } = this.options;
    if (this.task.isStopped || !send(peer, encodeFetch(group, first, last))) return done(undefined, "silent");
    const timer = clock.at(clock.monotonic() + responseTimeout, () => {
      this.requestFraction = Math.max(this.requestFraction / 2, requestFractionMin);
      this.respond("silent");
    });
    this.request = { peer, first, timer, done };
  }

  private respond(response: Response): void {
    const { request } = this;
    this.request = undefined;
    request?.timer.cancel();
    request?.done(undefined, response);
  }

  /** Handles a peer's copies. Those of other requests are ignored. */
  received(from: NodeId, copies: ReadResult): void {
    const { request } = this;
    if (request?.peer !== from || copies.entries[0]?.index !== request.first) return;
    this.respond(copies);
  }

  /** A peer has offered the snapshot at this index. */
  offered(from: NodeId, index: number): void {
    if (this.request?.peer === from && index >= this.request.first) this.respond("lacks");
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.timer?.cancel();
    this.task.stop();
    if (!this.task.isRunning) return done();
    this.idle = done;
    this.respond("silent");
  }
}

/** Drops entries from the front until the rest fits into `bytesMax`, or one is left. */
function lastThatFit(before: LogEnd, entries: readonly Entry[], bytesMax: number): EntryRun {
  const last = entries.at(-1) as Entry;
  const from = entries.findIndex((entry) => entry === last || last.pos + last.size - entry.pos <= bytesMax);
  const previous = entries[from - 1];
  return runOf(previous === undefined ? before : endOf(previous), entries.slice(from));
}
