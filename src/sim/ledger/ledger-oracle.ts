import type { LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";
import { lastFragment } from "../../core/ledger/metadata/ledger-metadata.ts";
import type { ServiceWorld } from "../service.ts";
import type { LedgerRegistry } from "./ledger-registry.ts";

/** Records what the writer and the readers of one ledger observed, and checks that it is consistent. */
export class LedgerOracle {
  readonly ledgerId: bigint;
  private readonly world: ServiceWorld;
  private readonly register: LedgerRegistry;
  private readonly entries: string[] = [];
  /** The last entry that was acknowledged, and the last one that any reader read. */
  private acknowledged = -1;
  private read = -1;
  /** A client has started to delete the ledger. */
  isDeleted = false;

  constructor(world: ServiceWorld, register: LedgerRegistry, ledgerId: bigint) {
    this.world = world;
    this.register = register;
    this.ledgerId = ledgerId;
    register.watch(ledgerId, (now) => this.extended(now));
  }

  /**
   * Readers look for an entry in the ensemble that covers its id, so a new ensemble must not cover an
   * acknowledged entry.
   */
  private extended(now: LedgerMetadata): void {
    const { firstEntryId } = lastFragment(now);
    if (firstEntryId <= this.acknowledged)
      this.fail(
        "acknowledged-keeps-its-ensemble",
        `a new ensemble starts at entry ${firstEntryId}, but entry ${this.acknowledged} was already acknowledged`,
      );
  }

  get isClosed(): boolean {
    return this.register.of(this.ledgerId)?.state === "CLOSED";
  }

  get acked(): number {
    return this.acknowledged + 1;
  }

  /** @returns the content of the next entry. */
  next(): string {
    const text = `${this.ledgerId}:${this.entries.length}`.padEnd(
      20 + ((this.entries.length * 37) % 200),
      ".",
    );
    this.entries.push(text);
    return text;
  }

  /** Records that an entry was acknowledged to the writer. */
  ack(entryId: number): void {
    if (entryId !== this.acknowledged + 1)
      this.fail(
        "acknowledged-in-order",
        `entry ${entryId} was acknowledged directly after entry ${this.acknowledged}`,
      );
    this.acknowledged = entryId;
    this.checkClosed();
    this.register.checkStored(this.ledgerId, entryId);
  }

  /** Records that a reader read an entry. */
  recordRead(entryId: number, text: string): void {
    if (this.entries[entryId] !== text)
      this.fail(
        "entry-as-written",
        `entry ${entryId} was read as ${text}, but written as ${this.entries[entryId]}`,
      );
    this.read = Math.max(this.read, entryId);
    if (this.register.of(this.ledgerId)?.state === "OPEN" && entryId > this.acknowledged)
      this.fail(
        "reads-what-is-confirmed",
        `entry ${entryId} was read, but the last acknowledged entry is ${this.acknowledged}`,
      );
    this.checkClosed();
  }

  /** Checks that the length in the metadata is the total size of the entries. */
  checkLength(): void {
    const { lastEntryId = -1, length } = this.register.of(this.ledgerId) ?? {};
    const written = this.entries.slice(0, lastEntryId + 1).reduce((sum, text) => sum + text.length, 0);
    if (length !== written)
      this.fail(
        "length-is-that-of-the-entries",
        `its length is ${length}, but its entries have ${written} bytes`,
      );
  }

  /** Checks that a closed ledger includes every entry that was acknowledged or read. */
  checkClosed(): void {
    const metadata = this.register.of(this.ledgerId);
    if (metadata?.state !== "CLOSED") return;
    const { lastEntryId } = metadata;
    if (lastEntryId < this.acknowledged)
      this.fail(
        "acknowledged-is-there",
        `it ends at entry ${lastEntryId}, but entry ${this.acknowledged} was acknowledged`,
      );
    if (lastEntryId < this.read)
      this.fail("what-was-read-stays", `it ends at entry ${lastEntryId}, but entry ${this.read} was read`);
  }

  fail(checker: string, message: string): void {
    const explanation = `The ledger is ${this.ledgerId}.`;
    this.world.fail({ checker, kind: "safety", message, explanation });
  }
}
