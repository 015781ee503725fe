import type { Micros } from "../../../../core/base/units.ts";
import type { CreateLedger } from "../../../../core/ledger/client/ledgers.ts";
import { ledgerName } from "../../../../core/ledger/events.ts";
import {
  type BookieId,
  type Fragment,
  type LedgerMetadata,
  namesBookie,
} from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdOf } from "../../../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { dataOf } from "../../metadata/outcomes.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

export interface EntryRef {
  readonly ledgerId: bigint;
  readonly entryId: number;
}

/** The key of the custom metadata that names the call which created a ledger. */
export const creatorKey = "creator";

type Watch = (now: LedgerMetadata, before: LedgerMetadata) => void;

/** The bookies on which readers look for an entry. */
export function bookiesOf(
  { fragments, writeQuorumSize }: LedgerMetadata,
  entryId: number,
): readonly BookieId[] {
  const { bookies = [] } = fragments.findLast(({ firstEntryId }) => firstEntryId <= entryId) ?? {};
  const first = entryId % bookies.length;
  return [...bookies, ...bookies].slice(first, first + writeQuorumSize);
}

function lastFragment({ fragments }: LedgerMetadata): Fragment {
  return fragments.at(-1) ?? { firstEntryId: 0, bookies: [] };
}

/** The first entry that repair cannot rely on yet. */
function settledEnd(metadata: LedgerMetadata): number {
  return metadata.state === "CLOSED" ? metadata.lastEntryId + 1 : lastFragment(metadata).firstEntryId;
}

function creatorOf({ customMetadata }: Pick<LedgerMetadata, "customMetadata">): string {
  return new TextDecoder().decode(customMetadata.get(creatorKey));
}

/** Tracks all ledgers in the metadata, and checks their creation and their updates. */
export class LedgerRegistry {
  /** Called for each settled entry that an update places on another bookie. */
  onMoved: (bookie: BookieId, entry: EntryRef) => void = () => undefined;
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly ledgers = new Map<bigint, LedgerMetadata>();
  private readonly watches = new Map<bigint, Watch>();
  private readonly times = new Map<bigint, { changedAt: Micros; ensembleChangedAt: Micros }>();
  private readonly claimed = new Set<bigint>();
  /** The ledger that each call to create has made, and the calls that reported that they made none. */
  private readonly created = new Map<string, bigint>();
  private readonly refused = new Set<string>();
  /** As `ledgerId bookie`. */
  private readonly named = new Set<string>();
  private count = 0;
  private allocatedMax = -1n;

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
      else this.written(ledgerId, dataOf(seen));
    });
  }

  private written(ledgerId: bigint, data: Uint8Array): void {
    let metadata: LedgerMetadata;
    try {
      metadata = decodeLedgerMetadata(data);
    } catch (error) {
      return this.fail("ledger-metadata", ledgerId, `has invalid metadata: ${(error as Error).message}`);
    }
    this.changed(ledgerId, metadata);
  }

  /** Undefined if the ledger was deleted or never created. */
  of(ledgerId: bigint): LedgerMetadata | undefined {
    return this.ledgers.get(ledgerId);
  }

  get ids(): readonly bigint[] {
    return [...this.ledgers.keys()];
  }

  hasEverNamed(ledgerId: bigint, bookie: BookieId): boolean {
    return this.named.has(`${ledgerId} ${bookie}`);
  }

  changedAt(ledgerId: bigint): Micros {
    return this.times.get(ledgerId)?.changedAt ?? 0;
  }

  ensembleChangedAt(ledgerId: bigint): Micros {
    return this.times.get(ledgerId)?.ensembleChangedAt ?? 0;
  }

  /** @param changed is called after each update of the ledger. */
  watch(ledgerId: bigint, changed: Watch): void {
    this.watches.set(ledgerId, changed);
  }

  newCreator(): string {
    return `call ${++this.count}`;
  }

  /** An unused id near `base`, on either side of it. */
  chooseId(base: bigint): bigint {
    const n = BigInt(++this.count);
    if (!this.claimed.has(base)) return this.claim(base);
    return this.claim(n % 2n === 0n && base < 2n ** 62n ? base + n : base - n);
  }

  /** The highest id that the counter is known to have issued. */
  get lastAllocated(): bigint {
    return this.allocatedMax;
  }

  allocated(ledgerId: bigint): void {
    this.claim(ledgerId);
    if (ledgerId > this.allocatedMax) this.allocatedMax = ledgerId;
  }

  /** Checks that an id is issued once. */
  claim(ledgerId: bigint): bigint {
    if (this.claimed.has(ledgerId))
      this.fail("ledger-metadata", ledgerId, "has an id that was issued before");
    this.claimed.add(ledgerId);
    return ledgerId;
  }

  /** A call to create has failed with an error that rules out that it took effect. */
  refusedCreate(options: CreateLedger): void {
    this.refused.add(creatorOf(options));
    this.checkUntouched(
      this.created.get(creatorOf(options)),
      "was created by a call that reported that it had no effect",
    );
  }

  /** A creator recognizes its ledger after a lost response, unless another client has changed it since. */
  private checkUntouched(ledgerId: bigint | undefined, what: string): void {
    if (ledgerId !== undefined && (this.of(ledgerId)?.creationToken ?? 0n) !== 0n)
      this.fail("ledger-errors", ledgerId, what);
  }

  private changed(ledgerId: bigint, now: LedgerMetadata): void {
    const before = this.ledgers.get(ledgerId);
    this.ledgers.set(ledgerId, now);
    for (const bookie of lastFragment(now).bookies) this.named.add(`${ledgerId} ${bookie}`);
    const isMoved = JSON.stringify(before?.fragments) !== JSON.stringify(now.fragments);
    const changedAt = this.world.now();
    this.times.set(ledgerId, {
      changedAt,
      ensembleChangedAt: isMoved ? changedAt : this.ensembleChangedAt(ledgerId),
    });
    for (const { bookies } of now.fragments)
      if (new Set(bookies).size < bookies.length)
        this.fail("distinct-replicas", ledgerId, `has the ensemble ${bookies.join(", ")}`);
    if (before === undefined) return this.added(ledgerId, now);
    // Repair may replace a bookie of an earlier fragment, because a recovery that cannot finish must not block it.
    const current = (version: LedgerMetadata): string =>
      JSON.stringify([version.state, version.fragments.length, lastFragment(version)]);
    if (
      before.state === "IN_RECOVERY" &&
      now.state !== "CLOSED" &&
      (!isMoved || current(now) !== current(before))
    )
      this.fail(
        "exclusive-recovery",
        ledgerId,
        `was modified while it was in recovery: expected ${current(before)} until it is closed, but it is ${current(now)}`,
      );
    const end = ({ state, lastEntryId, length }: LedgerMetadata): string =>
      `${state} ${lastEntryId} ${length}`;
    if (before.state === "CLOSED" && end(now) !== end(before))
      this.fail("closed-ledger-stays", ledgerId, `changed from ${end(before)} to ${end(now)}`);
    this.watches.get(ledgerId)?.(now, before);
    if (isMoved) this.checkMoved(ledgerId, now, before);
    if (isMoved) this.checkWritable(ledgerId, now, before);
    if (before.state !== now.state || isMoved)
      for (let entryId = 0; entryId < settledEnd(now); entryId++) this.checkStored(ledgerId, entryId);
  }

  private added(ledgerId: bigint, metadata: LedgerMetadata): void {
    const creator = creatorOf(metadata);
    if (creator === "") return;
    // The text format stands for an old Apache client.
    if (metadata.formatVersion === 3) this.checkWritable(ledgerId, metadata, undefined);
    this.checkUntouched(
      this.created.get(creator),
      "has leaked: the call that created it went on to create another",
    );
    this.created.set(creator, ledgerId);
    if (this.refused.has(creator))
      this.checkUntouched(ledgerId, "was created by a call that reported that it had no effect");
  }

  /** A settled entry moves only to a bookie that has received a copy. */
  private checkMoved(ledgerId: bigint, now: LedgerMetadata, before: LedgerMetadata): void {
    for (let entryId = 0; entryId < settledEnd(before); entryId++) {
      const former = bookiesOf(before, entryId);
      for (const bookie of bookiesOf(now, entryId)) {
        if (former.includes(bookie)) continue;
        if (!this.cluster.watch(bookie).has(ledgerId, entryId))
          return this.fail(
            "replacement-has-its-copies",
            ledgerId,
            `places entry ${entryId} on ${bookie}, which lacks it`,
          );
        this.onMoved(bookie, { ledgerId, entryId });
      }
    }
  }

  /** A decommissioning would miss copies that are recorded after their bookie has ceased to be writable. */
  private checkWritable(ledgerId: bigint, now: LedgerMetadata, before: LedgerMetadata | undefined): void {
    const { ensemble, root } = this.cluster;
    for (const bookie of now.fragments.flatMap(({ bookies }) => bookies))
      if (
        !(before && namesBookie(before, bookie)) &&
        ensemble.view(`${root}/available/${bookie}`) === undefined
      )
        this.fail(
          "decommissioned-holds-nothing",
          ledgerId,
          `places copies on ${bookie}, which is not writable`,
        );
  }

  /** Checks that an ack quorum of the bookies where readers look for the entry has acknowledged it. */
  checkStored(ledgerId: bigint, entryId: number): void {
    const metadata = this.ledgers.get(ledgerId);
    if (metadata === undefined) return;
    const expected = bookiesOf(metadata, entryId);
    const storing = expected.filter((bookie) => this.cluster.watch(bookie).has(ledgerId, entryId));
    if (storing.length < metadata.ackQuorumSize)
      this.fail(
        "stored-on-ack-quorum",
        ledgerId,
        `has entry ${entryId} on ${storing.length} of ${expected.join(", ")}`,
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
      const copies = bookiesOf(metadata, entryId).filter((bookie) =>
        this.cluster.watch(bookie).holds(ledgerId, entryId),
      );
      if (copies.length < metadata.ackQuorumSize)
        return `entry ${entryId} of ledger ${ledgerId} has ${copies.length} copies, not ${metadata.ackQuorumSize}`;
    }
    return undefined;
  }

  /**
   * Finds a settled entry that a bookie of its write set lacks.
   * @param has by default, whether the bookie has an intact copy.
   */
  missingCopy(
    ledgerIds: readonly bigint[] = this.ids,
    has = (bookie: BookieId, ledgerId: bigint, entryId: number): boolean =>
      this.cluster.watch(bookie).holdsIntact(ledgerId, entryId),
  ): { readonly ledgerId: bigint; readonly text: string } | undefined {
    for (const ledgerId of ledgerIds) {
      const metadata = this.ledgers.get(ledgerId);
      for (let entryId = 0; metadata !== undefined && entryId < settledEnd(metadata); entryId++) {
        const bookie = bookiesOf(metadata, entryId).find((bookie) => !has(bookie, ledgerId, entryId));
        if (bookie !== undefined)
          return { ledgerId, text: `entry ${entryId} of ledger ${ledgerId} has no copy on ${bookie}` };
      }
    }
    return undefined;
  }

  /** The entries that the bookie stores and that belong on it, confirmed or not. */
  heldBy(bookie: BookieId): readonly EntryRef[] {
    const held: EntryRef[] = [];
    for (const [ledgerId, bounds] of this.cluster.watch(bookie).model.ledgers) {
      const metadata = this.ledgers.get(ledgerId);
      const last = metadata?.state === "CLOSED" ? metadata.lastEntryId : Number.POSITIVE_INFINITY;
      for (const entryId of bounds.entries.keys())
        if (entryId <= last && bounds.isDurable(entryId) && this.isPlacedOn(bookie, { ledgerId, entryId }))
          held.push({ ledgerId, entryId });
    }
    return held;
  }

  /** Whether readers look for the entry on this bookie. */
  isPlacedOn(bookie: BookieId, { ledgerId, entryId }: EntryRef): boolean {
    const metadata = this.ledgers.get(ledgerId);
    return metadata !== undefined && bookiesOf(metadata, entryId).includes(bookie);
  }

  /** Checks that no ledger has leaked. @param known the ledgers that are still referenced. */
  checkEnd(known: ReadonlySet<bigint>): void {
    for (const ledgerId of this.ledgers.keys())
      if (!known.has(ledgerId))
        this.fail("no-ledger-forgotten", ledgerId, "has leaked: nothing refers to it");
  }

  fail(checker: string, ledgerId: bigint, what: string): void {
    const name = ledgerName(ledgerId);
    const explanation = "The ledger's metadata and the responses to its clients show this.";
    this.world.fail({ checker, kind: "safety", message: `${name} ${what}`, explanation, about: [name] });
  }
}
