import type { DigestType } from "../protocol/digest.ts";

/** A bookie's name in the metadata: `host:port`, or an id that its operator chose. */
export type BookieId = string;

/** An id is the name of a znode, beside `available/readonly`. */
export function isBookieId(text: string): boolean {
  return /^[\w:.[\]-]{1,255}$/.test(text) && !/^(\.\.?|readonly)$/i.test(text);
}

/** The bookies that store the entries from `firstEntryId` up to the next fragment. */
export interface Fragment {
  readonly firstEntryId: number;
  /** The ensemble: `ensembleSize` different bookies. */
  readonly bookies: readonly BookieId[];
}

export type LedgerState = "OPEN" | "IN_RECOVERY" | "CLOSED";

/** The shared state of a ledger. Every update is a compare-and-set on the znode's version. */
export interface LedgerMetadata {
  /** The serialization format. A ledger keeps the one that it was created with. */
  readonly formatVersion: 2 | 3;
  readonly ensembleSize: number;
  readonly writeQuorumSize: number;
  readonly ackQuorumSize: number;
  readonly state: LedgerState;
  /** The last entry of a closed ledger; -1 if the ledger is empty or not closed. */
  readonly lastEntryId: number;
  /** Total payload bytes of a closed ledger; 0 until it is closed. */
  readonly length: number;
  /** Ordered by first entry id. The first fragment starts at 0. */
  readonly fragments: readonly Fragment[];
  readonly digestType?: DigestType | undefined;
  readonly password?: Uint8Array | undefined;
  /** Milliseconds since the Unix epoch. */
  readonly createdAt?: number | undefined;
  readonly customMetadata: ReadonlyMap<string, Uint8Array>;
  /** Lets the creator recognize its own ledger after a lost response. 0 after the first update. */
  readonly creationToken?: bigint | undefined;
}

export const fragmentsMax = 10_000;

/** @returns the fragment that holds an entry; the last one for future entries. */
export function fragmentOf({ fragments }: LedgerMetadata, entryId: number): Fragment {
  let at = fragments.length - 1;
  while (at > 0 && (fragments[at] as Fragment).firstEntryId > entryId) at -= 1;
  return fragments[at] as Fragment;
}

export function lastFragment({ fragments }: LedgerMetadata): Fragment {
  return fragments[fragments.length - 1] as Fragment;
}

export function namesBookie({ fragments }: LedgerMetadata, bookie: BookieId): boolean {
  return fragments.some(({ bookies }) => bookies.includes(bookie));
}

/** @returns what is invalid about the metadata, for an error message; undefined if it is valid. */
export function flawOf(metadata: LedgerMetadata): string | undefined {
  const { ensembleSize, writeQuorumSize, ackQuorumSize, fragments, state, lastEntryId, length } = metadata;
  if (!(ensembleSize >= writeQuorumSize && writeQuorumSize >= ackQuorumSize && ackQuorumSize >= 1))
    return `an ensemble of ${ensembleSize} with quorums of ${writeQuorumSize} and ${ackQuorumSize}`;
  if (fragments.length === 0 || fragments.length > fragmentsMax) return `${fragments.length} fragments`;
  let before = -1;
  for (const { firstEntryId, bookies } of fragments) {
    if (firstEntryId <= before) return "fragments that are out of order";
    if (bookies.length !== ensembleSize) return `a fragment with ${bookies.length} bookies`;
    before = firstEntryId;
  }
  if (fragments[0]?.firstEntryId !== 0) return "no fragment for entry 0";
  if (state === "CLOSED" && (lastEntryId < -1 || length < 0)) return `the last entry ${lastEntryId}`;
  return undefined;
}
