import type { LedgerWriter } from "../../core/ledger/client/ledger-writer.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import { BackpressureQueue, type Waiter } from "../client/backpressure-queue.ts";
import { type OptionRules, tolerantCall } from "../client/call-options.ts";
import type { CallLimits } from "../client/calls.ts";
import { EntryCopies } from "../client/client-input.ts";
import type { CallOptions } from "../client/client-options.ts";
import type { ClientContext } from "./client-context.ts";
import { argument, checkedEntryId } from "./ledger-input.ts";
import type { AppendEntryOptions, LedgerEntry, LedgerRange } from "./ledger-options.ts";
import { ReadHandle } from "./read-handle.ts";

/** A misspelt `entryId` cannot give a wrong result: a ledger that needs the id refuses the append. */
const appendRules: OptionRules = { names: ["entryId"], decisive: [] };

/** A ledger that this client created, and of which it is the only writer. */
export class WriteHandle {
  readonly ledgerId: bigint;
  private readonly writer: LedgerWriter;
  private readonly context: ClientContext;
  private readonly queue = new BackpressureQueue((text) => new LedgerFault("pending-full", text));
  private readonly copies = new EntryCopies();

  constructor(writer: LedgerWriter, context: ClientContext) {
    this.ledgerId = writer.ledgerId;
    this.writer = writer;
    this.context = context;
    writer.onCapacity = () => this.queue.admit();
  }

  /** The last add confirmed (LAC): the last entry that readers may see, or -1. */
  get lastAddConfirmed(): number {
    return this.writer.lastAddConfirmed;
  }

  /** An alias of `lastAddConfirmed`. */
  get lastConfirmed(): number {
    return this.lastAddConfirmed;
  }

  /** The total size in bytes of the entries up to the last add confirmed. */
  get length(): number {
    return this.writer.length;
  }

  /**
   * Appends one entry. Text is stored as UTF-8. Appends may be pipelined, and complete in the order of their
   * ids. While too many are in flight the call waits, up to its timeout.
   * @returns the entry's id, once an ack quorum of bookies has synced it and all earlier entries.
   * @throws LedgerFault; `ledger-fenced` if another client has recovered the ledger.
   */
  append(data: Uint8Array | string, options?: AppendEntryOptions): Promise<number> {
    try {
      const limits = this.context.callLimits(options, appendRules);
      const payload = data instanceof Uint8Array ? data : argument(() => this.copies.of(data));
      const entryId = options?.entryId === undefined ? undefined : checkedEntryId(options.entryId);
      const canBeInterrupted = limits.timeoutMs !== undefined || limits.signal !== undefined;
      if (canBeInterrupted || this.mustWait(payload)) return this.submit(payload, entryId, limits);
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

  private mustWait({ length }: Uint8Array): boolean {
    return !this.queue.isEmpty || this.writer.isFull(length);
  }

  private submit(data: Uint8Array, entryId: number | undefined, limits: CallLimits): Promise<number> {
    // The writer copies an entry when it accepts it.
    const payload = this.mustWait(data) ? this.copies.of(data) : data;
    return this.context.calls.run<number>(limits, (done, call) => {
      const waiter: Waiter = {
        bytes: payload.length,
        tryBegin: () => {
          if (this.writer.isFull(payload.length)) return false;
          this.writer.append(payload, done, entryId);
          return true;
        },
        refuse: (error) => done(error, -1),
      };
      call.abandon = () =>
        this.queue.withdraw(waiter) ? undefined : "the entry may or may not be in the ledger";
      this.queue.submit(waiter);
    });
  }

  /** With `deferredSync`: waits until all acknowledged entries are synced. @returns the last such entry. */
  async force(options?: CallOptions): Promise<number> {
    const { calls, callLimits } = this.context;
    return await calls.run<number>(callLimits(options, tolerantCall), (done, call) => {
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
    return await calls.run<number>(callLimits(options, tolerantCall), (done, call) => {
      call.abandon = () => "the ledger may have been closed: call close again";
      this.queue.whenEmpty(() => this.writer.close(done));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
