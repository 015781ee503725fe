import { millisecond } from "../../../core/base/units.ts";
import type { LedgerWriter } from "../../../core/ledger/client/ledger-writer.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import { type AppendResults, appendAll, type EntrySource } from "../common/append-all.ts";
import { appendInOrder, type OrderedAppender } from "../common/append-in-order.ts";
import type { CallLimits } from "../common/calls.ts";
import { checkedSource, copyOptions, EntryCopies } from "../common/client-input.ts";
import type { CallOptions } from "../common/client-options.ts";
import { awaitedBookies, type ClientContext } from "./client-context.ts";
import { argument, checkedEntryId } from "./ledger-input.ts";
import type { AppendEntryOptions, LedgerEntry, LedgerRange } from "./ledger-options.ts";
import { ReadHandle } from "./read-handle.ts";

/** A misspelt `entryId` cannot give a wrong result: a ledger that needs the id refuses the append. */
const appendOptionNames = ["entryId"];

/** A ledger that this client created, and of which it is the only writer. */
export class WriteHandle {
  readonly ledgerId: bigint;
  private readonly writer: LedgerWriter;
  private readonly context: ClientContext;
  private readonly copies = new EntryCopies();
  private readonly waitingFor = (): string => awaitedBookies(this.context, this.writer);

  constructor(writer: LedgerWriter, context: ClientContext) {
    this.ledgerId = writer.ledgerId;
    this.writer = writer;
    this.context = context;
  }

  /** The last add confirmed (LAC): the last entry that readers may see, or -1. */
  get lastAddConfirmed(): number {
    return this.writer.lastAddConfirmed;
  }

  /** The total size in bytes of the entries up to the last add confirmed. */
  get length(): number {
    return this.writer.length;
  }

  /**
   * Appends one entry. Text is stored as UTF-8. Appends may be pipelined, and complete in the order of their
   * ids. While the bookies have no room the call waits, up to its timeout.
   * @returns the entry's id, once an ack quorum of bookies has synced it and all earlier entries.
   * @throws LedgerFault; `ledger-fenced` if another client has recovered the ledger; `pending-full` if the entry was not
   * sent because it could not be stored in time, or too many wait.
   */
  append(data: Uint8Array | string, options?: AppendEntryOptions): Promise<number> {
    try {
      const limits = this.context.callLimits(options, appendOptionNames);
      const payload = data instanceof Uint8Array ? data : argument(() => this.copies.of(data));
      const entryId = options?.entryId === undefined ? undefined : checkedEntryId(options.entryId);
      const canBeInterrupted = limits.timeoutMs !== undefined || limits.signal !== undefined;
      if (canBeInterrupted) return this.submit(payload, entryId, limits);
      this.context.turns.enter();
      return new Promise((resolve, reject) =>
        this.writer.append(
          payload,
          (error, id) => (error === undefined ? resolve(id) : reject(error)),
          entryId,
        ),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  private submit(payload: Uint8Array, entryId: number | undefined, limits: CallLimits): Promise<number> {
    return this.context.calls.run<number>(limits, (done, call) => {
      const waiting = this.writer.append(
        payload,
        done,
        entryId,
        limits.timeoutMs && limits.timeoutMs * millisecond,
      );
      call.waitingFor = this.waitingFor;
      call.abandon = () =>
        this.writer.withdraw(waiting) ? undefined : "the entry may or may not be in the ledger";
    });
  }

  /**
   * Appends the entries of an iterable, with backpressure. It reads up to 1,024 entries ahead. After an error the
   * ledger has a prefix of them. Leaving the loop stops it, with no append in flight.
   * @returns each entry's id, in order. `timeoutMs` applies to each batch.
   */
  appendAll(entries: EntrySource<Uint8Array | string>, options?: CallOptions): AppendResults<number> {
    const { writer, context } = this;
    const given = copyOptions(options);
    const appender: OrderedAppender<number> = {
      calls: context.calls,
      append: (payload, done, timeout) => {
        const waiting = writer.append(payload, done, undefined, timeout);
        return () => writer.withdraw(waiting);
      },
      uncertain: (error, effect) => (error instanceof LedgerFault ? error.withUnknownOutcome(effect) : error),
    };
    return appendAll(
      argument(() => checkedSource(entries)),
      () => {
        const limits = { ...context.callLimits(given), waitingFor: this.waitingFor };
        return {
          signal: limits.signal,
          bodyOf: (data) => argument(() => this.copies.of(data)),
          append: (batch) => appendInOrder(appender, batch, limits),
          cancelled: (message, cause) => new LedgerFault("cancelled", message, cause),
        };
      },
    );
  }

  /** With `deferredSync`: waits until all acknowledged entries are synced. @returns the last such entry. */
  async force(options?: CallOptions): Promise<number> {
    const { calls, callLimits } = this.context;
    return await calls.run<number>(callLimits(options), (done, call) => {
      call.waitingFor = this.waitingFor;
      call.abandon = () => "the entries may or may not have been synced: call force again";
      this.writer.force(done);
    });
  }

  /** Reads one confirmed entry. @throws LedgerFault no-such-entry, damaged, bookies-unavailable. */
  get(entryId: number, options?: CallOptions): Promise<LedgerEntry> {
    return this.reader(true).get(entryId, options);
  }

  /** Yields the entries that are confirmed at the start of the loop. */
  read(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return this.reader(range?.follow !== true).read(range);
  }

  /** Yields entries in order, waiting for new ones until the ledger is closed. */
  tail(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return this.reader(range?.follow === false).tail(range);
  }

  private reader(isBrief: boolean): ReadHandle {
    return new ReadHandle(this.writer.reader(isBrief), this.context);
  }

  /**
   * Waits for the appends in flight, and closes the ledger to further appends.
   * @returns its last entry, or -1 if it is empty.
   */
  async close(options?: CallOptions): Promise<number> {
    const { calls, callLimits } = this.context;
    return await calls.run<number>(callLimits(options), (done, call) => {
      call.waitingFor = this.waitingFor;
      call.abandon = () => "the ledger may have been closed: call close again";
      this.writer.close(done);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
