import type { Done, Task } from "../../../../core/base/task.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import { LedgerFault } from "../../../../core/ledger/fault.ts";
import { type BookieId, lastFragment } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { bookiesOf } from "../model/ledger-registry.ts";
import type { ClientRequestObserver, SentRequest } from "../monitor/client-requests.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

/** A read of one entry that is in flight. */
interface Read {
  readonly ledgerId: bigint;
  readonly entryId: number;
  /** The bookies that have returned a copy of the entry, or stated that they have none. */
  readonly witnesses: Set<BookieId>;
}

interface Scan {
  readonly reader: LedgerReader;
  /** The reader's last add confirmed before it handled the latest response to a long poll. */
  lacBefore: number;
}

/**
 * A reader may conclude only what bookies have told it. An entry is missing or corrupt only if its whole write set
 * has responded, and a long poll confirms only the entries up to the last add confirmed in its response.
 */
export class ReadRules implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly reads = new Set<Read>();
  private readonly scans = new Set<Scan>();

  constructor(client: SimLedgerClient) {
    this.client = client;
  }

  /** Reads an entry, and checks the evidence if the reader reports that no intact copy exists. */
  read(reader: LedgerReader, entryId: number, done: Done<Entry>): void {
    const read: Read = { ledgerId: reader.ledgerId, entryId, witnesses: new Set() };
    this.reads.add(read);
    reader.read(entryId, (error, entry) => {
      this.reads.delete(read);
      if (error instanceof LedgerFault && (error.code === "no-such-entry" || error.code === "damaged")) {
        const silent = bookiesOf(reader.metadata, entryId).filter((bookie) => !read.witnesses.has(bookie));
        if (silent.length > 0)
          this.client.fail(
            "ledger-errors",
            reader,
            `a read of entry ${entryId} failed with ${error.code}, although ${silent.join(", ")} may have a copy`,
          );
      }
      done(error, entry);
    });
  }

  /** Runs a scan, and checks the reader's last add confirmed after each response to a long poll. */
  *scan(reader: LedgerReader, task: Task<void>): Task<void> {
    const scan: Scan = { reader, lacBefore: reader.lastAddConfirmed };
    this.scans.add(scan);
    try {
      yield* task;
    } finally {
      this.scans.delete(scan);
    }
  }

  receiving({ bookie, request }: SentRequest, response: BookieResponse | undefined): void {
    if (request.type !== "read" || response === undefined) return;
    if (request.previousLac !== undefined)
      for (const scan of this.scans) scan.lacBefore = scan.reader.lastAddConfirmed;
    if (response.status !== "EOK" && response.status !== "ENOENTRY" && response.status !== "ENOLEDGER")
      return;
    for (const { ledgerId, entryId, witnesses } of this.reads)
      if (ledgerId === request.ledgerId && entryId === request.entryId) witnesses.add(bookie);
  }

  received({ request }: SentRequest, response: BookieResponse | undefined): void {
    if (request.type !== "read" || request.previousLac === undefined || response?.type !== "read") return;
    for (const { reader, lacBefore } of this.scans) {
      if (reader.ledgerId !== request.ledgerId || reader.isClosed) continue;
      // The metadata also confirms entries: those before the last fragment.
      const known = Math.max(
        lacBefore,
        response.maxLac ?? -1,
        lastFragment(reader.metadata).firstEntryId - 1,
      );
      if (reader.lastAddConfirmed > known)
        this.client.fail(
          "reader-finds-the-end",
          reader,
          `after a long poll, a reader knows of confirmations up to entry ${known}, but it reports ${reader.lastAddConfirmed}`,
        );
    }
  }
}
