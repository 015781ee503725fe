import type { Bookie } from "../../core/ledger/bookie/bookie.ts";
import type { BookieNode } from "../../core/ledger/bookie/bookie-node.ts";
import type { EntryStore } from "../../core/ledger/bookie/entry-store.ts";
import { decodeAvailability } from "../../core/ledger/protocol/availability.ts";
import type { BookieRequest } from "../../core/ledger/protocol/request.ts";
import { deferredSync } from "../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../core/ledger/protocol/response.ts";

/**
 * After a restart, at least this many of the newest entries that a bookie acknowledged or served are checked.
 * The newest are the most likely to be lost.
 */
const entriesMax = 32;

export interface BookieMonitorPorts {
  /** Whether the ledger still has metadata. Bookies drop a deleted ledger. */
  exists(ledgerId: bigint): boolean;
  fail(checker: string, message: string): void;
}

interface EntryRef {
  readonly ledgerId: bigint;
  readonly entryId: number;
}

/**
 * Records one bookie's responses across restarts, and checks that no crash undoes them: a fence that it
 * confirmed, or an entry that it acknowledged or served.
 */
export class BookieMonitor {
  private readonly ports: BookieMonitorPorts;
  private readonly fenced = new Set<bigint>();
  private exposed: EntryRef[] = [];
  /** All entries that it acknowledged, by ledger. */
  private readonly stored = new Map<bigint, Set<number>>();
  /** The entries that it has stored since it last lost its disk. */
  private present = this.stored;
  /** It has lost its disk, and has not served since. */
  isLost = false;

  constructor(ports: BookieMonitorPorts) {
    this.ports = ports;
  }

  /** Whether it has acknowledged the entry. */
  has(ledgerId: bigint, entryId: number): boolean {
    return this.stored.get(ledgerId)?.has(entryId) === true;
  }

  /** Whether it still has the entry. */
  holds(ledgerId: bigint, entryId: number): boolean {
    return !this.isLost && this.present.get(ledgerId)?.has(entryId) === true;
  }

  /** The disk was wiped, so the bookie's earlier responses no longer bind it. */
  lostDisk(): void {
    this.isLost = true;
    this.fenced.clear();
    this.exposed = [];
    this.present = new Map();
  }

  /** The bookie is about to serve, again or for the first time. */
  started({ bookie, entries }: BookieNode): void {
    if (bookie === undefined || entries === undefined) return;
    this.isLost = false;
    this.checkFences(entries);
    this.checkEntries(entries);
    this.interceptRequests(bookie, entries);
    this.watchDeletions(bookie);
  }

  private watchDeletions(bookie: Bookie): void {
    const forget = bookie.forget.bind(bookie);
    bookie.forget = (ledgerId) => {
      if (this.ports.exists(ledgerId))
        this.ports.fail(
          "deletes-only-on-proof",
          `it deleted ledger ${ledgerId}, whose metadata still exists`,
        );
      forget(ledgerId);
    };
  }

  private checkFences({ ledgers }: EntryStore): void {
    for (const ledgerId of this.fenced)
      if (!this.ports.exists(ledgerId)) this.fenced.delete(ledgerId);
      else if (ledgers.get(ledgerId)?.fenced !== true)
        this.ports.fail(
          "fence-stays",
          `it confirmed that ledger ${ledgerId} is fenced, but has lost the fence`,
        );
  }

  private checkEntries(entries: EntryStore): void {
    for (const { ledgerId, entryId } of this.exposed)
      entries.read(ledgerId, entryId, (error, body) => {
        if (error === undefined && body === undefined && this.ports.exists(ledgerId))
          this.ports.fail(
            "stored-entry-stays",
            `it acknowledged or served entry ${entryId} of ledger ${ledgerId}, but has lost it`,
          );
      });
  }

  private interceptRequests(bookie: Bookie, { journal, ledgers }: EntryStore): void {
    const handle = bookie.handle.bind(bookie);
    /** The journal index of each fence since the last restart. */
    const fences = new Map<bigint, number>();
    /** The same for entries, by ledger and entry id. */
    const entries = new Map<string, number>();
    bookie.handle = (request, answer, reads) => {
      if (!("ledgerId" in request)) return handle(request, answer, reads);
      const { ledgerId } = request;
      const isFence = request.type === "read" && request.flag === "FENCE_LEDGER";
      // A bookie drops the fence of a deleted ledger too, and a writer that is unaware of the deletion may
      // recreate it.
      const wasFenced = this.fenced.has(ledgerId) && this.ports.exists(ledgerId);
      const isNew = isFence && ledgers.get(ledgerId)?.fenced !== true;
      const entry = "entryId" in request ? `${ledgerId}:${request.entryId}` : "";
      const known = isFence ? fences.get(ledgerId) : entries.get(entry);
      const before = journal.lastIndex;
      /** While a request is being handled, its record is the last one in the journal. */
      let written: number | undefined;
      handle(
        request,
        (response) => {
          const index = isNew || request.type === "add" ? (written ?? journal.lastIndex) : known;
          this.checkResponse(request, response, wasFenced, (index ?? -1) <= journal.durable);
          answer(response);
        },
        reads,
      );
      written = journal.lastIndex;
      if (isNew) fences.set(ledgerId, written);
      if (request.type === "add" && written > before) entries.set(entry, written);
    };
  }

  /**
   * @param wasFenced the bookie had confirmed the fence before the request arrived.
   * @param isSynced the record that the request wrote or read is durable.
   */
  private checkResponse(
    request: BookieRequest,
    response: BookieResponse,
    wasFenced: boolean,
    isSynced: boolean,
  ): void {
    const { status } = response;
    if (request.type === "read" && response.type === "read") {
      const { ledgerId, flag } = request;
      if (flag === "FENCE_LEDGER" && (status === "EOK" || status === "ENOENTRY")) {
        this.fenced.add(ledgerId);
        if (!isSynced)
          this.ports.fail(
            "told-once-synced",
            `it confirmed the fence of ledger ${ledgerId} before syncing it`,
          );
      }
      if (request.entryId < 0 || response.body === undefined) return;
      if (!isSynced)
        this.ports.fail(
          "told-once-synced",
          `it served entry ${request.entryId} of ledger ${ledgerId} before syncing it`,
        );
      this.recordExposed(request);
    }
    if (response.type === "list-entries" && response.availability !== undefined)
      this.listed(response.ledgerId, decodeAvailability(response.availability));
    if (request.type !== "add" || status !== "EOK") return;
    const { ledgerId, entryId, flag, writeFlags = 0 } = request;
    if (wasFenced && flag !== "RECOVERY_ADD")
      this.ports.fail(
        "fenced-takes-nothing",
        `it accepted entry ${entryId} of ledger ${ledgerId}, which is fenced`,
      );
    for (const known of new Set([this.stored, this.present]))
      known.set(ledgerId, (known.get(ledgerId) ?? new Set<number>()).add(entryId));
    if ((writeFlags & deferredSync) !== 0) return;
    if (!isSynced)
      this.ports.fail(
        "told-once-synced",
        `it acknowledged entry ${entryId} of ledger ${ledgerId} before syncing it`,
      );
    this.recordExposed(request);
  }

  /** A copy can reach the disk although a crash prevented its acknowledgement. */
  private listed(ledgerId: bigint, has: (entryId: number) => boolean): void {
    const present = this.present.get(ledgerId) ?? new Set<number>();
    for (const entryId of this.stored.get(ledgerId) ?? []) if (has(entryId)) present.add(entryId);
    this.present.set(ledgerId, present);
  }

  private recordExposed({ ledgerId, entryId }: EntryRef): void {
    this.exposed.push({ ledgerId, entryId });
    if (this.exposed.length > 2 * entriesMax) this.exposed = this.exposed.slice(-entriesMax);
  }
}
