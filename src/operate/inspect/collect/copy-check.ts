import { writeSet } from "../../../core/ledger/client/schedule.ts";
import type { VersionedMetadata } from "../../../core/ledger/metadata/ledger-store.ts";
import { decodeAvailability } from "../../../core/ledger/protocol/availability.ts";

/** What replaces the audit while a bookie of release 0.2 runs, which publishes no results. */
export interface CopySources {
  /** The zxid at which each bookie started from an empty disk. */
  readonly cookieZxids: ReadonlyMap<string, bigint>;
  /** @returns the bookie's encoded list of entries; undefined if it has none or does not respond. */
  listEntries(bookie: string, ledgerId: bigint): Promise<Uint8Array | undefined>;
}

export interface Copies {
  /** The bookies that may lack entries which they have acknowledged. */
  readonly doubtful: readonly string[];
  /** Every bookie has listed its whole share. */
  readonly isComplete: boolean;
}

/** A bookie has what it acknowledged unless its disk is newer than the ledger, so few ledgers need a request. */
export async function checkCopies(
  { cookieZxids, listEntries }: CopySources,
  ledgerId: bigint,
  { metadata, createdIn = 0n, modifiedIn = 0n }: VersionedMetadata,
  fragmentIndex: number,
): Promise<Copies> {
  const { bookies = [], firstEntryId = 0 } = metadata.fragments[fragmentIndex] ?? {};
  const newerThan = (zxid: bigint): string[] =>
    bookies.filter((bookie) => (cookieZxids.get(bookie) ?? zxid) >= zxid);
  const end =
    metadata.fragments[fragmentIndex + 1]?.firstEntryId ??
    (metadata.state === "CLOSED" ? metadata.lastEntryId + 1 : undefined);
  // The last change of an open ledger started its last fragment, unless a recovery has begun.
  if (end === undefined)
    return { doubtful: newerThan(metadata.state === "OPEN" ? modifiedIn : createdIn), isComplete: false };
  const renewed = newerThan(createdIn);
  if (renewed.length === 0 && metadata.ackQuorumSize > 1) return { doubtful: [], isComplete: false };
  const lacking: string[] = [];
  for (const [position, bookie] of bookies.entries()) {
    const list = await listEntries(bookie, ledgerId);
    const has = list === undefined ? () => false : decodeAvailability(list);
    let entryId = firstEntryId;
    while (entryId < end && (has(entryId) || !writeSet(metadata, entryId).includes(position))) entryId++;
    if (entryId < end) lacking.push(bookie);
  }
  return { doubtful: renewed.filter((bookie) => lacking.includes(bookie)), isComplete: lacking.length === 0 };
}
