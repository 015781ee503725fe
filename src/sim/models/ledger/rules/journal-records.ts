import { getU32, getU64 } from "../../../../core/base/bytes.ts";
import { type Entry, recordHeaderBytes } from "../../../../core/base/entry.ts";
import { decodeRecord } from "../../../../core/ledger/bookie/store/journal.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { Mismatch } from "../../../engine/precondition.ts";
import type { DurableLog } from "../../log/checker/files/durable-log.ts";
import type { Exchange } from "../model/bookie-model.ts";
import { isFence } from "../model/bookie-refusals.ts";
import { headerOf } from "../model/bookie-state.ts";

/** What a journal record states about a ledger. */
export interface Fact {
  readonly ledgerId: bigint;
  /** Unique among all ledgers. */
  readonly name: string;
}

export function entryFact({
  ledgerId,
  entryId,
}: {
  readonly ledgerId: bigint;
  readonly entryId: number;
}): Fact {
  return { ledgerId, name: `entry ${entryId} of ledger ${ledgerId}` };
}

export function fenceFact(ledgerId: bigint): Fact {
  return { ledgerId, name: `the fence of ledger ${ledgerId}` };
}

function lacName({ ledgerId, lac }: { readonly ledgerId: bigint; readonly lac: number }): string {
  return `the last add confirmed ${lac} of ledger ${ledgerId}`;
}

/** The records that a bookie has written to its journal, decoded from the writes. */
export class JournalRecords {
  private readonly log: DurableLog;
  private lastIndex = -1;
  /** The index of the first record that states each fact. */
  private readonly indexes = new Map<string, number>();
  /** The entries and fences that no checkpoint has covered yet. */
  private uncovered: { readonly index: number; readonly fact: Fact }[] = [];
  private partial: Fact | undefined;

  constructor(log: DurableLog) {
    this.log = log;
  }

  /** @param blocks each holds whole records, or padding. */
  written(blocks: readonly Uint8Array[]): void {
    for (const block of blocks)
      for (let offset = 0; offset + recordHeaderBytes <= block.length && getU32(block, offset) !== 0;) {
        const [size, index] = [getU32(block, offset + 4), getU64(block, offset + 8)];
        const kind = getU32(block, offset) === 1 ? "data" : "configuration";
        this.add({ kind, index, size, block, offset, term: 1, pos: 0, chainCrc: 0 });
        offset += size;
      }
  }

  private add(written: Entry): void {
    const { index } = written;
    if (index <= this.lastIndex) this.dropFrom(index);
    this.lastIndex = index;
    const record = decodeRecord(written);
    if (record.kind === "entry") this.note(entryFact(headerOf(record.entry)), index);
    else if (record.kind === "fence") this.note(fenceFact(record.ledgerId), index);
    else if (record.kind === "lac" && !this.indexes.has(lacName(record)))
      this.indexes.set(lacName(record), index);
    else if (record.kind === "part") {
      if (record.offset === 0) this.partial = entryFact(headerOf(record.bytes));
      if (this.partial !== undefined && record.offset + record.bytes.length === record.entryBytes)
        this.note(this.partial, index);
    }
  }

  private note(fact: Fact, index: number): void {
    if (!this.indexes.has(fact.name)) this.indexes.set(fact.name, index);
    this.uncovered.push({ index, fact });
  }

  /** The records were lost in a crash, or with the disk. */
  private dropFrom(first: number): void {
    for (const [name, index] of this.indexes) if (index >= first) this.indexes.delete(name);
    this.uncovered = this.uncovered.filter(({ index }) => index < first);
  }

  /** A salvage has moved what it could read to the entry logs, and starts a new journal. */
  salvaged(): void {
    for (const name of this.indexes.keys()) this.indexes.set(name, -1);
    this.uncovered = [];
  }

  /** @returns what a checkpoint with this mark must add to the previous one. */
  cover(mark: number): readonly Fact[] {
    const covered = this.uncovered.filter(({ index }) => index <= mark);
    this.uncovered = this.uncovered.slice(covered.length);
    return covered.map(({ fact }) => fact);
  }

  checkSynced(what: string, index: number | undefined = this.indexes.get(what)): Mismatch | undefined {
    const isWritten = index !== undefined && index <= this.lastIndex;
    if (isWritten && this.log.unsyncedUpTo(index) === undefined) return undefined;
    return {
      expected: `${what} to be synced in the journal`,
      actual: isWritten ? "the sync has not completed" : "it has not been written",
    };
  }

  /** Whatever a response confirms or reveals is synced. */
  checkResponse({ request, ledger, tick }: Exchange, response: BookieResponse): Mismatch | undefined {
    const { status } = response;
    const names: string[] = [];
    if (isFence(request) && (status === "EOK" || status === "ENOENTRY" || status === "ENOLEDGER"))
      names.push(fenceFact(request.ledgerId).name);
    if (status === "EOK") {
      if (request.type === "add" && ((request.writeFlags ?? 0) & 1) === 0)
        names.push(entryFact(request).name);
      if (request.type === "write-lac") names.push(lacName(request));
      if (response.type === "read" && response.body !== undefined)
        names.push(entryFact(headerOf(response.body)).name);
      if (request.type === "force")
        for (const entryId of ledger.entries.keys())
          if (ledger.versionAt(entryId, tick) !== undefined)
            names.push(entryFact({ ...request, entryId }).name);
    }
    return names.reduce<Mismatch | undefined>((found, name) => found ?? this.checkSynced(name), undefined);
  }
}
