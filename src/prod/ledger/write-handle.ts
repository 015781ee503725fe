import type { Done } from "../../core/base/task.ts";
import type { LedgerWriter } from "../../core/ledger/client/ledger-writer.ts";
import type { Turns } from "../base/turn.ts";
import { EntryCopies } from "../client/client-input.ts";
import { AppendQueue } from "./append-queue.ts";
import { argument, checkedEntryId } from "./ledger-input.ts";
import type { LedgerEntry, LedgerRange } from "./ledger-options.ts";
import type { ClientContext } from "./read-handle.ts";
import { ReadHandle } from "./read-handle.ts";

/** A ledger that this client created, and of which it is the only writer. */
export class WriteHandle {
  readonly ledgerId: bigint;
  private readonly writer: LedgerWriter;
  private readonly turns: Turns;
  private readonly context: ClientContext;
  private readonly queue: AppendQueue;
  private readonly copies = new EntryCopies();

  constructor(writer: LedgerWriter, context: ClientContext) {
    this.ledgerId = writer.ledgerId;
    this.writer = writer;
    this.turns = context.turns;
    this.context = context;
    this.queue = new AppendQueue(writer);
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
   * ids.
   * @param options `entryId`, if the ledger was created with `ownEntryIds`.
   * @returns the entry's id, once an ack quorum of bookies has synced it and all earlier entries.
   * @throws LedgerFault; `ledger-fenced` if another client has recovered the ledger.
   */
  append(data: Uint8Array | string, options: { readonly entryId?: number } = {}): Promise<number> {
    return this.call((done) => {
      const copy = argument(() => this.copies.of(data));
      const entryId = options.entryId === undefined ? undefined : checkedEntryId(options.entryId);
      this.queue.append(copy, entryId, done);
    });
  }

  /** With `deferredSync`: waits until all acknowledged entries are synced. @returns the last such entry. */
  force(): Promise<number> {
    return this.call((done) => this.writer.force(done));
  }

  get(entryId: number): Promise<LedgerEntry> {
    return new ReadHandle(this.writer.reader(), this.context).get(entryId);
  }

  /** Yields the entries that are confirmed at the start of the loop. */
  read(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return new ReadHandle(this.writer.reader(), this.context).read(range);
  }

  /**
   * Waits for the appends in flight, and closes the ledger to further appends.
   * @returns its last entry, or -1 if it is empty.
   */
  close(): Promise<number> {
    return this.call((done) => this.queue.whenEmpty(() => this.writer.close(done)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private call<T>(make: (done: Done<T>) => void): Promise<T> {
    this.turns.enter();
    return new Promise((resolve, reject) => {
      make((error, value) => (error === undefined ? resolve(value) : reject(error)));
    });
  }
}
