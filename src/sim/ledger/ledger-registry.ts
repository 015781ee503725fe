import { writeSet } from "../../core/ledger/client/schedule.ts";
import type { BookieId, LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";
import { fragmentOf, lastFragment } from "../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdOf } from "../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../core/ledger/metadata/metadata-codec.ts";
import { dataOf } from "../metadata/outcomes.ts";
import type { ServiceWorld } from "../service.ts";
import type { LedgerCluster } from "./ledger-cluster.ts";

export interface EntryRef {
  readonly ledgerId: bigint;
  readonly entryId: number;
}

/**
 * Tracks all ledgers in the metadata, and checks their updates. A closed ledger never changes its last entry.
 */
export class LedgerRegistry {
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly ledgers = new Map<bigint, LedgerMetadata>();
  private readonly watches = new Map<bigint, (now: LedgerMetadata) => void>();

  constructor(world: ServiceWorld, cluster: LedgerCluster) {
    const { ensemble, root } = cluster;
    this.world = world;
    this.cluster = cluster;
    ensemble.observe((path) => {
      if (!path.startsWith(`${root}/`)) return;
      const ledgerId = ledgerIdOf("hierarchical", path.slice(root.length + 1));
      if (ledgerId === undefined) return;
      const seen = ensemble.view(path);
      if (seen === undefined) this.ledgers.delete(ledgerId);
      else this.changed(ledgerId, decodeLedgerMetadata(dataOf(seen)));
    });
  }

  /** Undefined if the ledger was deleted or never created. */
  of(ledgerId: bigint): LedgerMetadata | undefined {
    return this.ledgers.get(ledgerId);
  }

  /** @param extended is called when the writer of an open ledger changes its ensemble. */
  watch(ledgerId: bigint, extended: (now: LedgerMetadata) => void): void {
    this.watches.set(ledgerId, extended);
  }

  private changed(ledgerId: bigint, now: LedgerMetadata): void {
    const before = this.ledgers.get(ledgerId);
    this.ledgers.set(ledgerId, now);
    for (const { bookies } of now.fragments)
      if (new Set(bookies).size < bookies.length)
        this.fail("each-copy-elsewhere", `an ensemble of ledger ${ledgerId} is ${bookies.join(", ")}`);
    const ensemble = (metadata: LedgerMetadata): string => {
      const { firstEntryId, bookies } = lastFragment(metadata);
      return [firstEntryId, ...bookies].join(" ");
    };
    // Compare only the last fragment, because re-replication may change earlier ones.
    if (before?.state === "OPEN" && now.state === "OPEN" && ensemble(before) !== ensemble(now))
      this.watches.get(ledgerId)?.(now);
    if (before?.state === "IN_RECOVERY" && now.state !== "CLOSED")
      this.fail("recovery-is-alone", `ledger ${ledgerId} was modified while it was in recovery`);
    if (before?.state !== "CLOSED") {
      if (now.state === "CLOSED")
        for (let entryId = 0; entryId <= now.lastEntryId; entryId++) this.checkStored(ledgerId, entryId);
      return;
    }
    const end = ({ state, lastEntryId, length }: LedgerMetadata): string =>
      `${state} ${lastEntryId} ${length}`;
    if (end(now) !== end(before))
      this.fail(
        "closed-ledger-stays",
        `closed ledger ${ledgerId} changed from ${end(before)} to ${end(now)}`,
      );
  }

  /** Checks that an ack quorum of the bookies where readers look for the entry has acknowledged it. */
  checkStored(ledgerId: bigint, entryId: number): void {
    const metadata = this.ledgers.get(ledgerId);
    if (metadata === undefined) return;
    const { bookies } = fragmentOf(metadata, entryId);
    const expected = writeSet(metadata, entryId).map((index) => bookies[index] ?? "");
    const storing = expected.filter((bookie) => this.cluster.watch(bookie).has(ledgerId, entryId));
    if (storing.length < metadata.ackQuorumSize)
      this.fail(
        "stored-on-ack-quorum",
        `entry ${entryId} of ledger ${ledgerId} is on ${storing.length} of ${expected.join(", ")}`,
      );
  }

  /**
   * Describes an entry with fewer copies than its ack quorum, if there is one. @param acknowledged the last
   * acknowledged entry of an open ledger.
   */
  underReplicatedEntry(ledgerId: bigint, acknowledged: number): string | undefined {
    const metadata = this.ledgers.get(ledgerId);
    if (metadata === undefined) return undefined;
    const last = metadata.state === "CLOSED" ? metadata.lastEntryId : acknowledged;
    for (let entryId = 0; entryId <= last; entryId++) {
      const { bookies } = fragmentOf(metadata, entryId);
      const copies = writeSet(metadata, entryId).filter((index) =>
        this.cluster.watch(bookies[index] ?? "").holds(ledgerId, entryId),
      );
      if (copies.length < metadata.ackQuorumSize)
        return `entry ${entryId} of ledger ${ledgerId} has ${copies.length} copies, not ${metadata.ackQuorumSize}`;
    }
    return undefined;
  }

  /** Whether readers look for the entry on this bookie. */
  isPlacedOn(bookie: BookieId, { ledgerId, entryId }: EntryRef): boolean {
    const metadata = this.ledgers.get(ledgerId);
    if (metadata === undefined) return false;
    const { bookies } = fragmentOf(metadata, entryId);
    return writeSet(metadata, entryId).some((index) => bookies[index] === bookie);
  }

  /** The entries that the bookie has acknowledged and that belong on it, except those in the current ensemble of an open ledger. */
  settledOn(bookie: BookieId): readonly EntryRef[] {
    const entries: EntryRef[] = [];
    for (const [ledgerId, metadata] of this.ledgers) {
      const end =
        metadata.state === "CLOSED" ? metadata.lastEntryId + 1 : lastFragment(metadata).firstEntryId;
      for (let entryId = 0; entryId < end; entryId++) {
        const entry = { ledgerId, entryId };
        if (this.cluster.watch(bookie).has(ledgerId, entryId) && this.isPlacedOn(bookie, entry))
          entries.push(entry);
      }
    }
    return entries;
  }

  /** Checks that no ledger has leaked. @param known the ledgers that are still referenced. */
  checkEnd(known: ReadonlySet<bigint>): void {
    for (const ledgerId of this.ledgers.keys())
      if (!known.has(ledgerId))
        this.fail("no-ledger-forgotten", `ledger ${ledgerId} has leaked: nothing refers to it`);
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: "The ledger's metadata shows this." });
  }
}
