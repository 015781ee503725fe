import { sameBytes } from "../../../../core/base/bytes.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { CreateLedger } from "../../../../core/ledger/client/ledgers.ts";
import { type LedgerMetadata, lastFragment } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import type { LedgerRegistry } from "./ledger-registry.ts";

/** An entry that the writer has accepted. */
interface Appended {
  readonly payload: Uint8Array;
  /** The fields of its header. */
  readonly lastAddConfirmed: number;
  readonly length: number;
}

/** The reference model of one ledger: what its writer appended, and what its clients were told. */
export class LedgerModel {
  readonly ledgerId: bigint;
  readonly options: CreateLedger;
  /** The last entry that was acknowledged. */
  acknowledged = -1;
  /** The last entry that must never be lost. With deferred sync, only a force advances it. */
  confirmed = -1;
  confirmedAt: Micros = 0;
  /** The writer's process, while the writer is idle and has neither failed nor begun to close. */
  idleWriter: { readonly name: string; readonly isRunning: boolean } | undefined;
  /** A client has started to delete the ledger. */
  isDeleted = false;
  /** The number of calls that have tried to delete it. */
  deletions = 0;
  /** Readers do not recover it while faults are injected, so it may stay open for a long time. */
  isLeftOpen = false;
  /** Whether the entries were appended in the order of their ids. Only then do their headers ascend. */
  isOrdered = true;
  private readonly registry: LedgerRegistry;
  private readonly entries = new Map<number, Appended>();
  private bytes = 0;
  /** The last entry that a reader was shown to exist. */
  private visible = -1;
  /** The first entry that failed with an error that rules out that it is in the ledger. */
  private firstRefused: number = Number.POSITIVE_INFINITY;

  constructor(registry: LedgerRegistry, ledgerId: bigint, options: CreateLedger) {
    this.registry = registry;
    this.ledgerId = ledgerId;
    this.options = options;
    registry.watch(ledgerId, (now, before) => this.changed(now, before));
    const { metadata } = this;
    if (metadata === undefined) this.fail("ledger-metadata", "was created, but has no metadata");
    else this.checkMetadata(metadata);
  }

  get metadata(): LedgerMetadata | undefined {
    return this.registry.of(this.ledgerId);
  }

  /** What a client should see, for a report. */
  get summary(): string {
    const { metadata, confirmed } = this;
    if (metadata === undefined) return "The ledger has no metadata.";
    const { firstEntryId, bookies } = lastFragment(metadata);
    const ensemble = `its ensemble from entry ${firstEntryId} is ${bookies.join(" ")}`;
    return `The ledger is ${metadata.state} and confirmed up to entry ${confirmed}; ${ensemble}.`;
  }

  get appendedCount(): number {
    return this.entries.size;
  }

  get appendedBytes(): number {
    return this.bytes;
  }

  /** The highest last add confirmed that an acknowledged entry carries. */
  get piggybackedLac(): number {
    return this.isOrdered ? (this.entries.get(this.confirmed)?.lastAddConfirmed ?? -1) : -1;
  }

  appended(entryId: number, payload: Uint8Array): void {
    this.isOrdered &&= entryId === this.entries.size;
    this.bytes += payload.length;
    this.entries.set(entryId, { payload, lastAddConfirmed: this.confirmed, length: this.bytes });
  }

  /** An entry that has waited for room carries the LAC of the moment when it is sent. */
  sent(entryId: number): void {
    const entry = this.entries.get(entryId);
    if (entry !== undefined) this.entries.set(entryId, { ...entry, lastAddConfirmed: this.confirmed });
  }

  acknowledge(entryId: number, now: Micros): void {
    if (entryId !== this.acknowledged + 1)
      this.fail(
        "acknowledged-in-order",
        `acknowledged entry ${entryId} directly after entry ${this.acknowledged}`,
      );
    this.acknowledged = entryId;
    if (!this.options.deferredSync) this.confirm(entryId, now);
  }

  confirm(entryId: number, now: Micros): void {
    const first = this.confirmed + 1;
    if (entryId < first) return;
    this.confirmed = entryId;
    this.confirmedAt = now;
    this.checkEnd();
    for (let id = first; id <= entryId; id++) this.registry.checkStored(this.ledgerId, id);
  }

  refused(entryId: number): void {
    this.firstRefused = Math.min(this.firstRefused, entryId);
    this.checkEnd();
  }

  /** Payload bytes up to and including an entry. */
  lengthAt(entryId: number): number {
    return this.entries.get(entryId)?.length ?? 0;
  }

  /** Checks a last add confirmed that a reader has learned. */
  checkVisible(entryId: number): void {
    const { metadata } = this;
    this.visible = Math.max(this.visible, entryId);
    if (metadata !== undefined && metadata.state !== "CLOSED" && entryId > this.confirmed)
      this.fail(
        "reads-what-is-confirmed",
        `shows entry ${entryId} to a reader, but is confirmed up to ${this.confirmed}`,
      );
    this.checkEnd();
  }

  checkEntry(entryId: number, entry: Entry): void {
    const written = this.entries.get(entryId);
    const isSame =
      written !== undefined &&
      entry.entryId === entryId &&
      entry.ledgerId === this.ledgerId &&
      entry.length === written.length &&
      entry.lastAddConfirmed === written.lastAddConfirmed &&
      sameBytes(entry.payload, written.payload);
    if (!isSame)
      this.fail("entry-as-written", `returned something else for entry ${entryId} than was appended`);
  }

  /** Checks the fields that never change, and that a closed state is the stored one. */
  checkMetadata(seen: LedgerMetadata): void {
    const text = (fields: Omit<Partial<LedgerMetadata>, "fragments">): string =>
      [
        fields.ensembleSize,
        fields.writeQuorumSize,
        fields.ackQuorumSize,
        fields.digestType,
        fields.password,
        ...(fields.customMetadata ?? []),
      ].join(" ");
    if (text(seen) !== text(this.options))
      this.fail("ledger-metadata", "has other options than it was created with");
    const { metadata = seen } = this;
    if (
      seen.state === "CLOSED" &&
      (metadata.state !== "CLOSED" ||
        metadata.lastEntryId !== seen.lastEntryId ||
        metadata.length !== seen.length)
    )
      this.fail(
        "closed-ledger-stays",
        `is closed at entry ${seen.lastEntryId} with ${seen.length} bytes for a client; expected what is stored: ${metadata.state} at entry ${metadata.lastEntryId} with ${metadata.length} bytes`,
      );
  }

  private changed(now: LedgerMetadata, before: LedgerMetadata): void {
    this.checkMetadata(now);
    this.checkEnd();
    const [last, previous] = [now.fragments.at(-1), before.fragments.at(-1)];
    // Readers look for an entry in the ensemble that covers its id.
    if (
      now.state === "OPEN" &&
      last !== undefined &&
      JSON.stringify(last) !== JSON.stringify(previous) &&
      last.firstEntryId <= this.acknowledged
    )
      this.fail(
        "acknowledged-keeps-its-ensemble",
        `has a new ensemble from entry ${last.firstEntryId}, but entry ${this.acknowledged} was acknowledged`,
      );
  }

  private checkEnd(): void {
    const { metadata } = this;
    if (metadata?.state !== "CLOSED") return;
    const { lastEntryId, length } = metadata;
    const ends = `ends at entry ${lastEntryId}, but`;
    if (lastEntryId < this.confirmed)
      this.fail("acknowledged-is-stored", `${ends} entry ${this.confirmed} was acknowledged`);
    if (lastEntryId < this.visible)
      this.fail("what-was-read-stays", `${ends} a reader has seen entry ${this.visible}`);
    if (lastEntryId >= this.firstRefused)
      this.fail("ledger-errors", `${ends} the append of entry ${this.firstRefused} failed for certain`);
    if (lastEntryId >= 0 && !this.entries.has(lastEntryId))
      this.fail("entry-as-written", `${ends} that was never appended`);
    if (this.isOrdered && length !== this.lengthAt(lastEntryId))
      this.fail(
        "ledger-length",
        `has the length ${length}, but its entries have ${this.lengthAt(lastEntryId)} bytes`,
      );
  }

  fail(checker: string, what: string): void {
    this.registry.fail(checker, this.ledgerId, what);
  }
}
