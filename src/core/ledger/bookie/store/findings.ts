import { CorruptLedgers } from "./corrupt-ledgers.ts";

/** Corrupt data in an entry log. */
export type CorruptData = {
  /** The entry log's path on the bookie's disk. */
  readonly path: string;
  /** The disk returned errors, rather than wrong bytes. */
  readonly isUnreadable: boolean;
} & (
  | { readonly part: "footer" }
  | {
      readonly part: "record" | "index";
      readonly ledgerId: bigint;
      readonly firstEntryId: number;
      readonly lastEntryId: number;
    }
);

/** Shared by the corrupt copies of a ledger that repair will resolve together, whichever logs they move to. */
export interface Finding {
  isResolved: boolean;
}

/** Connects the corruption that entry logs find to the ledgers that repair works on. */
export class Findings {
  readonly ledgers: CorruptLedgers = new CorruptLedgers((ledgerId) => this.resolve(ledgerId));
  /** Counts the ledgers that have been resolved. */
  resolutions = 0;
  private readonly unresolved = new Map<bigint, Finding>();
  private readonly found: (data: CorruptData) => void;

  constructor(found: (data: CorruptData) => void) {
    this.found = found;
  }

  report(data: CorruptData): Finding {
    let finding: Finding = { isResolved: true };
    // The footer and the table are also in memory, so there is nothing to fetch.
    if (data.part !== "footer") {
      finding = this.unresolved.get(data.ledgerId) ?? { isResolved: false };
      this.unresolved.set(data.ledgerId, finding);
      this.ledgers.report(data.ledgerId, data.lastEntryId);
    }
    this.found(data);
    return finding;
  }

  private resolve(ledgerId: bigint): void {
    const finding = this.unresolved.get(ledgerId);
    this.unresolved.delete(ledgerId);
    this.resolutions += 1;
    if (finding !== undefined) finding.isResolved = true;
  }

  forget(ledgerId: bigint): void {
    this.unresolved.delete(ledgerId);
    this.ledgers.forget(ledgerId);
  }
}

/** What is known to be corrupt in one ledger's part of an entry log. */
export class PartFindings {
  index: Finding | undefined;
  readonly records: Map<number, Finding> = new Map();
  /** The latest finding that compaction cannot carry over to another log, because it has no bytes to copy. */
  immovable: Finding | undefined;
}
