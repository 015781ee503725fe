import { pageBytes } from "../base/page-size.ts";
import type { Task } from "../base/task.ts";
import { mebibyte } from "../base/units.ts";
import { isClosed } from "../ledger/client/context.ts";
import { ReadWindow } from "../ledger/client/read-window.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { encodeLedgerMetadata } from "../ledger/metadata/metadata-codec.ts";
import { entryHeadOf } from "../ledger/protocol/entry.ts";
import { totalBytes } from "./backup-reader.ts";
import type { BackupWriter } from "./backup-writer.ts";
import {
  type BackupCluster,
  type ClusterItem,
  type EntryFile,
  entriesInFlightMax,
  type LedgerItem,
} from "./cluster.ts";
import { LiveLedger } from "./live-ledger.ts";

const readBytesMax: number = mebibyte;

export interface CopiedLedger {
  readonly item: LedgerItem;
  readonly entries: number;
}

/** Copies the entries of ledgers that the previous backup lacks. */
export class LedgerBackup {
  private readonly cluster: BackupCluster;
  private readonly writer: BackupWriter<ClusterItem>;
  /** By id and creation. */
  private readonly previousFiles = new Map<string, readonly EntryFile[]>();

  constructor(cluster: BackupCluster, writer: BackupWriter<ClusterItem>) {
    this.cluster = cluster;
    this.writer = writer;
  }

  /** Takes note of a ledger of the previous backup. */
  remember({ id, creation, files }: LedgerItem): void {
    this.previousFiles.set(`${id} ${creation}`, files);
  }

  /** @returns undefined if the ledger has been deleted, or is not wanted. */
  *copy(
    id: bigint,
    isWanted: (metadata: LedgerMetadata) => boolean = () => true,
  ): Task<CopiedLedger | undefined> {
    try {
      const ledger = yield* LiveLedger.open(this.cluster, id);
      return isWanted(ledger.znode.metadata) ? yield* this.copyOpened(ledger) : undefined;
    } catch (error) {
      if (error instanceof LedgerFault && error.code === "no-such-ledger") return undefined;
      throw error;
    }
  }

  private *copyOpened(ledger: LiveLedger): Task<CopiedLedger> {
    // If the ledger is closed meanwhile, its end may be beyond the bound.
    const { metadata, creation } = ledger.znode;
    const files = yield* this.intactFiles(`${ledger.id} ${creation}`);
    const from = (files.at(-1)?.lastEntryId ?? -1) + 1;
    const bound = yield* ledger.findBound(from);
    const added = from < bound ? yield* this.copyEntries(ledger, from, bound) : undefined;
    if (added !== undefined) files.push(added);
    const { lastEntryId, length } = isClosed(metadata)
      ? metadata
      : (files.at(-1) ?? { lastEntryId: -1, length: 0 });
    const closed = [...encodeLedgerMetadata({ ...metadata, state: "CLOSED", lastEntryId, length })];
    return {
      item: { type: "ledger", id: String(ledger.id), creation, metadata: closed, files },
      entries: lastEntryId + 1,
    };
  }

  /** A ledger has one writer, which never changes an entry. Entries from a corrupt file on are copied again. */
  private *intactFiles(key: string): Task<EntryFile[]> {
    const { previous } = this.writer;
    const files: EntryFile[] = [];
    for (const file of this.previousFiles.get(key) ?? []) {
      if (previous === undefined || !(yield* previous.isIntact(file))) break;
      files.push(file);
    }
    return files;
  }

  private *copyEntries(ledger: LiveLedger, from: number, bound: number): Task<EntryFile | undefined> {
    const { directory } = this.writer;
    const window = new ReadWindow({ entriesMax: entriesInFlightMax, bytesMax: pageBytes(readBytesMax) });
    let last: Uint8Array | undefined;
    const file = yield* this.writer.writeFile(`ledger-${ledger.id}`, function* (records) {
      for (let next = from; next < bound; ) {
        const count = Math.min(window.size, bound - next);
        const entries = yield* ledger.read(next, count);
        yield* records.append(entries);
        directory.progress("copied", totalBytes(entries));
        last = entries.at(-1) ?? last;
        if (entries.length < count) return;
        window.received(Math.max(...entries.map(({ length }) => length)));
        next += count;
      }
    });
    // Some of the entries could be those of a new ledger with the same id.
    yield* ledger.refresh();
    const head = last && entryHeadOf(last);
    return head && { ...file, lastEntryId: head.entryId, length: head.length };
  }
}
