import type { Done } from "../../../core/base/task.ts";
import { EntryStream } from "../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../core/ledger/client/ledger-reader.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import type { Entry } from "../../../core/ledger/protocol/entry.ts";
import type { CallLimits } from "../common/calls.ts";
import type { CallOptions } from "../common/client-options.ts";
import { withPromptClose } from "../common/tail-iterator.ts";
import { awaitedBookies, type ClientContext, faultFor } from "./client-context.ts";
import { type CheckedRange, checkedEntryId, checkedRange } from "./ledger-input.ts";
import { type LedgerEntry, type LedgerRange, rangeNames } from "./ledger-options.ts";

/** The payload is a view into a network buffer. */
function entryOf({ entryId, payload }: Entry, copy: boolean): LedgerEntry {
  return { entryId, data: copy ? payload.slice() : payload };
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

  /** The total size of a closed ledger's entries in bytes; 0 until it is closed. */
  get length(): number {
    return this.reader.metadata.length;
  }

  /** A copy: editing it changes nothing. */
  get customMetadata(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.reader.metadata.customMetadata].map(([name, value]) => [name, value.slice()]));
  }

  /** @throws LedgerFault no-such-entry, damaged, bookies-unavailable. */
  async get(entryId: number, options?: CallOptions): Promise<LedgerEntry> {
    const wanted = checkedEntryId(entryId);
    const { reader } = this;
    const entry = await this.call<Entry>(this.context.callLimits(options), (done) => {
      const read = (error: Error | undefined): void => {
        if (error !== undefined) return done(error, undefined as never);
        if (wanted <= reader.lastAddConfirmed) return reader.read(wanted, done);
        const text = `ledger ${this.ledgerId} ends at entry ${reader.lastAddConfirmed}`;
        done(new LedgerFault("no-such-entry", text), undefined as never);
      };
      if (wanted > reader.lastAddConfirmed && !reader.isClosed) reader.update(read);
      else read(undefined);
    });
    return entryOf(entry, true);
  }

  /** Fetches the last add confirmed of an open ledger from its bookies. @returns `lastAddConfirmed`. */
  async update(options?: CallOptions): Promise<number> {
    return await this.updateWithin(this.context.callLimits(options));
  }

  private updateWithin(limits: CallLimits): Promise<number> {
    return this.call<number>(limits, (done) =>
      this.isClosed ? done(undefined, this.lastAddConfirmed) : this.reader.update(done),
    );
  }

  /** Yields entries in order, up to the last add confirmed at the start of the loop. */
  read(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return this.entries(range, false);
  }

  /**
   * Yields entries in order, waiting for new ones until the ledger is closed. Leaving the loop ends the tail.
   * With `follow: false` it is the same as `read`.
   */
  tail(range: LedgerRange = {}): AsyncGenerator<LedgerEntry, void, undefined> {
    return this.entries(range, true);
  }

  private entries(
    range: LedgerRange,
    followsByDefault: boolean,
  ): AsyncGenerator<LedgerEntry, void, undefined> {
    const { timeoutMs, signal } = this.context.callLimits(range, rangeNames);
    const options = checkedRange(range, followsByDefault);
    const left = new AbortController();
    const limits = { timeoutMs: options.follow ? undefined : timeoutMs, signal };
    return withPromptClose(this.entriesUntil(left.signal, options, limits), () => left.abort());
  }

  private async *entriesUntil(
    left: AbortSignal,
    range: CheckedRange,
    limits: CallLimits,
  ): AsyncGenerator<LedgerEntry, void, undefined> {
    const { from, follow, copy } = range;
    if (!follow || from === "last" || from === "end") await this.updateWithin(limits);
    if (left.aborted) return;
    const last = this.lastAddConfirmed;
    const first =
      typeof from === "number" ? from : { start: 0, last: Math.max(last, 0), end: last + 1 }[from];
    const stream = new EntryStream(this.reader, this.context.limits, { ...range, from: first });
    const end = (): void => {
      this.context.turns.enter();
      stream.end();
    };
    left.addEventListener("abort", end);
    try {
      for (;;) {
        const entry = await this.call<Entry | undefined>(limits, (done) => stream.next(done));
        if (entry !== undefined) yield entryOf(entry, copy);
        else if (this.context.isClosed()) throw new LedgerFault("client-closed", "the client was closed");
        else return;
      }
    } finally {
      end();
    }
  }

  private call<T>(limits: CallLimits, start: (done: Done<T>) => void): Promise<T> {
    return this.context.calls.run<T>(
      { ...limits, waitingFor: () => awaitedBookies(this.context, this.reader) },
      (done) => start((error, value) => done(error && faultFor(this.context, error), value)),
    );
  }
}
