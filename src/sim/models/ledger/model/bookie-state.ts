import { sameBytes, viewOf } from "../../../../core/base/bytes.ts";

/** One content of an entry. A later add of the same id replaces it. */
export interface Version {
  readonly body: Uint8Array;
  /** The model's tick at which the bookie showed that it has this version; Infinity if it has not. */
  knownAt: number;
  isDurable: boolean;
  /** A salvage keeps entries, but does not rebuild the last add confirmed from them. */
  readonly isSalvaged?: boolean;
}

/** What a bookie's responses have proven about a ledger. */
export interface Facts {
  readonly key: Uint8Array | undefined;
  readonly lastEntryId: number;
  readonly lac: number;
  /** An index into `LedgerBounds.lacBodies`. */
  readonly lacBody: number;
  /** The tick at which the first fence that was confirmed arrived. */
  readonly fencedAt: number;
}

/** What a bookie may have, because it has received it and has not refused it. */
export interface Possible {
  readonly keys: readonly Uint8Array[];
  readonly lac: number;
  readonly isFenced: boolean;
}

export const never: number = Number.POSITIVE_INFINITY;
const noFacts: Facts = { key: undefined, lastEntryId: -1, lac: -1, lacBody: -1, fencedAt: never };

/** The header of an encoded entry. */
export function headerOf(body: Uint8Array): { ledgerId: bigint; entryId: number; lac: number } {
  const view = viewOf(body);
  const [entryId, lac] = [Number(view.getBigInt64(8)), Number(view.getBigInt64(16))];
  return { ledgerId: view.getBigInt64(0), entryId, lac };
}

function merged(facts: Facts, more: Partial<Facts>): Facts {
  return {
    key: facts.key ?? more.key,
    lastEntryId: Math.max(facts.lastEntryId, more.lastEntryId ?? -1),
    lac: Math.max(facts.lac, more.lac ?? -1),
    lacBody: Math.max(facts.lacBody, more.lacBody ?? -1),
    fencedAt: Math.min(facts.fencedAt, more.fencedAt ?? never),
  };
}

/**
 * The lower and upper bounds on a bookie's state for one ledger. They differ by the writes that are in flight,
 * or that were in flight at a crash.
 */
export class LedgerBounds {
  readonly entries: Map<number, Version[]> = new Map();
  readonly lacBodies: Uint8Array[] = [];
  /** The lower bound for the running process, and the part of it that must survive a crash. */
  known: Facts = noFacts;
  durable: Facts = noFacts;
  possible: Possible = { keys: [], lac: -1, isFenced: false };
  /** Entries whose absence the bookie has reported to a recovery: these, and all above the given one. */
  readonly denied: Set<number> = new Set();
  deniedAbove: number = never;
  /** The bookie has deleted the ledger. A restart may bring back parts of it, so no lower bound holds. */
  isCollected = false;
  /** Whether a long poll has ever arrived, and the latest deadline of those that were answered. */
  wasPolled = false;
  tailedUntil = 0;
  /**
   * Entries of which a copy is corrupt, and the tick at which that happened. They leave this map when the
   * bookie proves to have another copy.
   */
  readonly corrupt: Map<number, number> = new Map();
  /** Entries that the bookie has reported as corrupt, and so may omit from its list. */
  readonly reported: Set<number> = new Set();
  /** Those of them for which its disk kept returning errors. It cannot distinguish them from corrupt ones. */
  readonly unreadable: Set<number> = new Set();
  /** Corrupt entries that repair did not need. The bookie may deny them, or serve an older copy. */
  readonly dropped: Set<number> = new Set();
  /** The adds that it has received, and their size. Each may be in another entry log. */
  addCount = 0;
  addedBytes = 0;

  learn(facts: Partial<Facts>, isDurable: boolean): void {
    this.known = merged(this.known, facts);
    if (isDurable) this.durable = merged(this.durable, facts);
  }

  /** The version that the bookie was known to have before the tick. */
  versionAt(entryId: number, tick: number): Version | undefined {
    return this.entries.get(entryId)?.findLast(({ knownAt }) => knownAt < tick);
  }

  /** The version with this content, unless a newer one was known before the tick. */
  match(entryId: number, body: Uint8Array, tick: number): Version | undefined {
    const versions = this.entries.get(entryId) ?? [];
    const oldest =
      this.isCollected || this.dropped.has(entryId)
        ? 0
        : versions.findLastIndex(({ knownAt }) => knownAt < tick);
    return versions.find((version, at) => at >= oldest && sameBytes(version.body, body));
  }

  confirm(version: Version, tick: number, isDurable: boolean): void {
    if (version.isDurable) return;
    version.knownAt = Math.min(version.knownAt, tick);
    version.isDurable = isDurable;
    const { entryId, lac } = headerOf(version.body);
    this.learn({ lastEntryId: entryId, lac: version.isSalvaged === true ? -1 : lac }, isDurable);
  }

  isDurable(entryId: number): boolean {
    return this.entries.get(entryId)?.some(({ isDurable }) => isDurable) === true;
  }

  /** Takes over the upper bounds from before a salvage, and the lower bounds of the entries that survive it. */
  inherit(before: LedgerBounds, survives: (entryId: number) => boolean): void {
    this.possible = before.possible;
    this.lacBodies.push(...before.lacBodies);
    this.isCollected = before.isCollected;
    // Journal records that were flushed before may be flushed again, once by each attempt.
    this.addCount = 8 * before.addCount;
    this.addedBytes = 8 * before.addedBytes;
    for (const [entryId, versions] of before.entries) {
      // Without the checkpoint, the order of an entry's versions is unknown.
      const isDurable = versions.length === 1 && before.isDurable(entryId) && survives(entryId);
      this.entries.set(
        entryId,
        versions.map(({ body }) => ({ body, knownAt: isDurable ? 0 : never, isDurable, isSalvaged: true })),
      );
      if (isDurable && !this.isCollected) this.learn({ lastEntryId: entryId }, true);
    }
  }

  restarted(): void {
    this.tailedUntil = 0;
    this.known = this.durable;
    for (const versions of this.entries.values())
      for (const version of versions) if (!version.isDurable) version.knownAt = never;
  }
}
