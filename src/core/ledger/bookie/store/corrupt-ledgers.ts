/** What a bookie knows about its corrupt copies of one ledger. Each further discovery replaces the object. */
export interface Corruption {
  /** No entry with a higher id is affected. */
  readonly lastEntryId: number;
}

/**
 * The ledgers of which this bookie has corrupt copies. The entry store reports them and repair resolves them.
 *
 * Until a ledger is resolved, the store
 * - fails a read of an entry that may be affected, and never reports that it does not exist;
 * - omits such an entry from the ledger's list of entries;
 * - serves and lists the entry again once a recovery add has replaced it.
 */
export class CorruptLedgers {
  private readonly ledgers = new Map<bigint, Corruption>();
  private readonly resolved: (ledgerId: bigint) => void;

  /** @param resolved the store may now discard what it knew to be corrupt in this ledger. */
  constructor(resolved: (ledgerId: bigint) => void) {
    this.resolved = resolved;
  }

  get all(): ReadonlyMap<bigint, Corruption> {
    return this.ledgers;
  }

  /** Call once for each newly found corruption, not for each read that runs into it. */
  report(ledgerId: bigint, lastEntryId: number): void {
    const before = this.ledgers.get(ledgerId)?.lastEntryId ?? -1;
    this.ledgers.set(ledgerId, { lastEntryId: Math.max(before, lastEntryId) });
  }

  /**
   * Call once the bookie has a durable, intact copy of every entry up to `repaired.lastEntryId` that the
   * ledger's metadata assigns to it. It has no effect if more corruption was found in the meantime.
   */
  resolve(ledgerId: bigint, repaired: Corruption): void {
    if (this.ledgers.get(ledgerId) !== repaired) return;
    this.ledgers.delete(ledgerId);
    this.resolved(ledgerId);
  }

  /** The ledger was deleted. */
  forget(ledgerId: bigint): void {
    this.ledgers.delete(ledgerId);
  }
}
