import { type LedgerMetadata, lastFragment } from "../../../core/ledger/metadata/ledger-metadata.ts";
import { decodeAvailability } from "../../../core/ledger/protocol/availability.ts";
import { type EntryHead, entryHeadOf } from "../../../core/ledger/protocol/entry.ts";
import type { OutgoingRequest } from "../../../core/ledger/protocol/frames.ts";
import { lastEntry } from "../../../core/ledger/protocol/request.ts";
import type { Has } from "../../../core/ledger/repair/copies.ts";
import type { BookieCluster } from "../../inspect/snapshot.ts";
import type { Visit } from "./pages.ts";

export type StoredEntry = EntryHead & { readonly encoded: Uint8Array };

/** Asks the bookies what they store of one ledger. No request fences it. */
export class LedgerBookies {
  private readonly visit: Visit;
  private readonly cluster: BookieCluster;
  private readonly ledgerId: bigint;
  /** A page waits for a paused bookie only once. */
  private readonly silent = new Set<string>();
  private readonly listed = new Map<string, Promise<Has | string>>();

  constructor(visit: Visit, cluster: BookieCluster, ledgerId: bigint) {
    this.visit = visit;
    this.cluster = cluster;
    this.ledgerId = ledgerId;
  }

  private async ask(bookie: string, request: OutgoingRequest) {
    const address = this.cluster.servers.find(({ name }) => name === bookie)?.addresses[0];
    if (address === undefined) return { kind: "down", why: "it is not registered" } as const;
    return await this.visit.clients.prober.callBookie(address, request);
  }

  /** An entry of the last fragment, by default the highest. It may not be confirmed yet. */
  async entry(metadata: LedgerMetadata, entryId: number = lastEntry): Promise<StoredEntry | undefined> {
    const copies = lastFragment(metadata).bookies.map(async (bookie) => {
      if (this.silent.has(bookie)) return [];
      const response = await this.ask(bookie, { type: "read", ledgerId: this.ledgerId, entryId });
      if ("kind" in response) this.silent.add(bookie);
      const encoded = "kind" in response || response.type !== "read" ? undefined : response.body;
      const head = encoded && entryHeadOf(encoded);
      return encoded && head ? [{ ...head, encoded }] : [];
    });
    return (await Promise.all(copies)).flat().sort((a, b) => b.entryId - a.entryId)[0];
  }

  /** The last confirmed entry, and the size if it is known. */
  async end(
    metadata: LedgerMetadata,
  ): Promise<{ readonly last: number; readonly bytes: number | undefined }> {
    if (metadata.state === "CLOSED") return { last: metadata.lastEntryId, bytes: metadata.length };
    const { lastAddConfirmed = -1, length } = (await this.entry(metadata)) ?? {};
    return { last: Math.max(lastFragment(metadata).firstEntryId - 1, lastAddConfirmed), bytes: length };
  }

  /** @returns why that is unknown, if it is. */
  entriesOn(bookie: string): Promise<Has | string> {
    const list = async (): Promise<Has | string> => {
      const response = await this.ask(bookie, { type: "list-entries", ledgerId: this.ledgerId });
      if ("kind" in response) return `unknown: ${response.why}`;
      if (response.status === "ENOLEDGER") return () => false;
      const availability = response.type === "list-entries" ? response.availability : undefined;
      return availability === undefined ? `unknown: ${response.status}` : decodeAvailability(availability);
    };
    return this.listed.getOrInsertComputed(bookie, () => list());
  }
}
