import type { Done } from "../../core/base/task.ts";
import type { EntryStreamOptions } from "../../core/ledger/client/entry-stream.ts";
import { EntryStream } from "../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../core/ledger/client/ledger-reader.ts";
import type { LedgerClientLimits } from "../../core/ledger/client/limits.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import type { Entry } from "../../core/ledger/protocol/entry.ts";
import type { Turns } from "../base/turn.ts";
import { withPromptClose } from "../client/tail-iterator.ts";
import { checkedEntryId, checkedRange } from "./ledger-input.ts";
import type { LedgerEntry, LedgerRange } from "./ledger-options.ts";

/** What a ledger handle needs from its client. */
export interface ClientContext {
  readonly turns: Turns;
  readonly limits: LedgerClientLimits;
  readonly isClosed: () => boolean;
}

/** Closing a client makes its servers look unavailable to the calls in flight, but no retry can succeed. */
export function faultFor(context: Pick<ClientContext, "isClosed">, error: Error): Error {
  const isRetriable = error instanceof LedgerFault && error.retry === "later";
  return isRetriable && context.isClosed()
    ? new LedgerFault("client-closed", "the client was closed", error)
    : error;
}

function entryOf({ entryId, payload }: Entry): LedgerEntry {
  // Copy, so that a small entry does not retain the network buffer.
  return { entryId, data: payload.slice() };
}

/** A ledger opened for reading. */
export class ReadHandle {
  readonly ledgerId: bigint;
  private readonly reader: LedgerReader;
  private readonly context: ClientContext;

  constructor(reader: LedgerReader, context: ClientContext) {
    this.ledgerId = reader.ledgerId;
    this.reader = reader;
    this.context = context;
  }

  /** Whether the ledger is known to be closed. If so, `lastAddConfirmed` is its last entry. */
  get isClosed(): boolean {
    return this.reader.isClosed;
  }

  /** The last add confirmed (LAC) known to this handle: the last entry that may be read, or -1. */
  get lastAddConfirmed(): number {
    return this.reader.lastAddConfirmed;
  }

  /** An alias of `lastAddConfirmed`. */
  get lastConfirmed(): number {
    return this.lastAddConfirmed;
  }

  /** The total size of a closed ledger's entries in bytes; 0 until it is closed. */
  get length(): number {
    return this.reader.metadata.length;
  }

  /** A copy: editing it changes nothing. */
  get customMetadata(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.reader.metadata.customMetadata].map(([name, value]) => [name, value.slice()]));
  }

  /** @throws LedgerFault no-such-entry, damaged, bookies-unavailable. */
  async get(entryId: number): Promise<LedgerEntry> {
    const wanted = checkedEntryId(entryId);
    if (wanted > this.lastAddConfirmed) await this.update();
    if (wanted > this.lastAddConfirmed)
      throw new LedgerFault(
        "no-such-entry",
        `ledger ${this.ledgerId} ends at entry ${this.lastAddConfirmed}`,
      );
    return entryOf(await this.call<Entry>((done) => this.reader.read(wanted, done)));
  }

  /** Fetches the last add confirmed of an open ledger from its bookies. @returns `lastAddConfirmed`. */
  async update(): Promise<number> {
    if (!this.isClosed) await this.call<number>((done) => this.reader.update(done));
    return this.lastAddConfirmed;
  }

  /** Yields entries in order, up to the last add confirmed at the start of the loop. */
  read(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return this.entries({ ...checkedRange(range), follow: false });
  }

  /**
   * Yields entries in order, waiting for new ones until the ledger is closed. Leaving the loop ends the tail.
   * @param options `from` is 0 by default.
   */
  tail(options: { readonly from?: number } = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    const { from, to } = checkedRange(options);
    return this.entries({ from, to, follow: true });
  }

  private entries(options: EntryStreamOptions): AsyncGenerator<LedgerEntry, void, undefined> {
    const stream = new EntryStream(this.reader, this.context.limits, options);
    return withPromptClose(this.entriesOf(stream, options.follow), () => {
      this.context.turns.enter();
      stream.end();
    });
  }

  private async *entriesOf(
    stream: EntryStream,
    follow: boolean,
  ): AsyncGenerator<LedgerEntry, void, undefined> {
    if (!follow) await this.update();
    for (;;) {
      const entry = await this.call<Entry | undefined>((done) => stream.next(done));
      if (entry !== undefined) yield entryOf(entry);
      else if (this.context.isClosed()) throw new LedgerFault("client-closed", "the client was closed");
      else return;
    }
  }

  private call<T>(make: (done: Done<T>) => void): Promise<T> {
    this.context.turns.enter();
    return new Promise((resolve, reject) => {
      make((error, value) => (error === undefined ? resolve(value) : reject(faultFor(this.context, error))));
    });
  }
}
