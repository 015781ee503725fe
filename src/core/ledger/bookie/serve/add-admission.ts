import { type Micros, millisecond } from "../../../base/units.ts";
import type { Clock, Timer } from "../../../io/clock.ts";
import type { Ticket } from "../../../io/delay-window.ts";
import { type Applicant, FairAdmission, type Load } from "../../../io/fair-admission.ts";
import type { BookieLimits } from "../limits.ts";
import type { EntryStore } from "../store/entry-store.ts";

/** The share of all waiting adds that one connection may have. */
const connectionShare = 1 / 8;
/** The entries in memory may take this many times the size at which a memtable is flushed. */
const memtablesMax = 3;
const memoryCheckInterval: Micros = 10 * millisecond;

interface Add {
  serve(): void;
}

/**
 * Keeps the journal's queue short, and lets connections take turns. It refuses nothing: no add carries its deadline,
 * and a refusal would make its writer replace the bookie. A connection with a backlog is paused instead.
 */
export class AddAdmission {
  private readonly clock: Clock;
  private readonly store: EntryStore;
  private readonly limits: BookieLimits;
  private readonly turns: FairAdmission<object>;
  /**
   * Armed while an add whose turn has come waits for memory. `turns` is paused exactly then, so at most one add is
   * held, and the others still take turns.
   */
  private holdTimer: Timer | undefined;
  /** When an add first found the bookie out of memory; undefined once one has not. */
  private outOfMemorySince: Micros | undefined;
  private isStopped = false;

  constructor(clock: Clock, store: EntryStore, limits: BookieLimits) {
    this.clock = clock;
    this.store = store;
    this.limits = limits;
    this.turns = new FairAdmission(clock);
  }

  get load(): Load {
    return this.turns.load;
  }

  /** Whether no request waits. */
  get isIdle(): boolean {
    return this.holdTimer === undefined && this.turns.waitingBytes() === 0;
  }

  /** The journal or the entry logs have fallen so far behind that an add is refused. */
  get isOutOfMemory(): boolean {
    const { store, limits } = this;
    return store.journal.unsyncedBytes > limits.unsyncedBytesMax || store.memoryBytes > this.memoryBytesMax;
  }

  private get memoryBytesMax(): number {
    return memtablesMax * this.limits.memtableBytesMax;
  }

  /**
   * A flush frees memory only at its end, which on a slow disk is later than adds can wait. New entries therefore get
   * half of the memory that it leaves at once, and the other half as it progresses. Once it has written nothing
   * for `memoryWaitMax`, they get the rest.
   */
  private get isAheadOfFlush(): boolean {
    const { flush, memoryBytes } = this.store;
    if (flush === undefined) return false;
    const { memtable, pace } = flush;
    const progress = Math.min(1, pace.writtenBytes / Math.max(1, memtable.bytes));
    const allowedBytes = ((1 + progress) / 2) * (this.memoryBytesMax - memtable.bytes);
    if (memoryBytes - memtable.bytes <= allowedBytes) return false;
    return this.clock.monotonic() - pace.writtenAt < this.limits.memoryWaitMax;
  }

  /** @param applicant calls `execute` when it starts. */
  submit(connection: object, applicant: Applicant): void {
    this.turns.submit(connection, applicant);
  }

  /** Whether a connection has waiting adds, and they or those of all connections exceed this share of their limit. */
  hasBacklog(connection: object, share: number): boolean {
    const bytesMax = share * this.limits.unsyncedBytesMax;
    const total = this.turns.waitingBytes();
    if (total <= connectionShare * bytesMax) return false;
    return this.turns.waitingBytes(connection) > (total > bytesMax ? 0 : connectionShare * bytesMax);
  }

  /** Its adds are still stored if memory allows: their writer may have left once other bookies had acknowledged them. */
  disconnected(connection: object): void {
    if (this.turns.waitingBytes() <= this.limits.unsyncedBytesMax) return;
    for (const applicant of this.turns.withdraw(connection)) applicant.refuse();
  }

  execute(ticket: Ticket, add: Add): void {
    if (this.isStopped) return;
    if (this.mustWait()) this.hold(ticket, add);
    else this.serve(ticket, add);
  }

  /** The ticket follows the journal, not the response, which may precede the sync or wait for the metadata. */
  private serve(ticket: Ticket, add: Add): void {
    const { journal } = this.store;
    const before = journal.lastIndex;
    add.serve();
    if (journal.lastIndex === before) this.turns.finish(ticket, false);
    else journal.whenDurable(journal.lastIndex, (error) => this.turns.finish(ticket, error === undefined));
  }

  private mustWait(): boolean {
    if (!this.isOutOfMemory) {
      this.outOfMemorySince = undefined;
      return this.isAheadOfFlush && !this.store.hasFailed;
    }
    const now = this.clock.monotonic();
    this.outOfMemorySince ??= now;
    return now - this.outOfMemorySince < this.limits.memoryWaitMax && !this.store.hasFailed;
  }

  private hold(ticket: Ticket, add: Add): void {
    this.turns.pause();
    this.holdTimer = this.clock.at(this.clock.monotonic() + memoryCheckInterval, () => {
      if (this.mustWait()) return this.hold(ticket, add);
      this.holdTimer = undefined;
      this.serve(ticket, add);
      this.turns.resume();
    });
  }

  /** The adds that still wait are never executed. */
  stop(): void {
    this.isStopped = true;
    this.holdTimer?.cancel();
  }
}
