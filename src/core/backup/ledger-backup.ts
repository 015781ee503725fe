import { pageBytes } from "../base/page-size.ts";
import type { Task } from "../base/task.ts";
import { mebibyte } from "../base/units.ts";
import { isClosed } from "../ledger/client/context.ts";
import { ReadWindow } from "../ledger/client/read-window.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { encodeLedgerMetadata } from "../ledger/metadata/metadata-codec.ts";
import { entryHeadOf } from "../ledger/protocol/entry.ts";
import type { AclBackup } from "./acl-backup.ts";
import { isIntact, totalBytes } from "./backup-reader.ts";
import type { BackupWriter } from "./backup-writer.ts";
import {
  type BackupCluster,
  type ClusterItem,
  type EntryFile,
  entriesInFlightMax,
  type LedgerItem,
} from "./cluster.ts";
import { fileBytesTarget, type KeptFile } from "./kept-files.ts";
import { LiveLedger } from "./live-ledger.ts";

const readBytesMax: number = mebibyte;

export interface CopiedLedger {
  readonly item: LedgerItem;
  readonly entries: number;
}

/** A file, with its position in the ledger. */
interface Part extends EntryFile {
  readonly firstEntryId: number;
}

/** Copies the entries of ledgers that the previous backup and failed attempts lack. */
export class LedgerBackup {
  private readonly cluster: BackupCluster;
  private readonly writer: BackupWriter<ClusterItem>;
  private readonly acls: AclBackup;
  /** By id and creation: the files that need not be copied again, if they are intact. */
  private readonly parts = new Map<string, Part[]>();

  constructor(cluster: BackupCluster, writer: BackupWriter<ClusterItem>, acls: AclBackup) {
    this.acls = acls;
    this.cluster = cluster;
    this.writer = writer;
  }

  /** Takes note of a ledger of the previous backup. */
  remember({ id, creation, files }: LedgerItem): void {
    const parts = files.map((file, at) => ({
      ...file,
      firstEntryId: (files[at - 1]?.lastEntryId ?? -1) + 1,
    }));
    this.parts.set(`${id} ${creation}`, parts);
  }

  /** Takes note of what failed attempts have copied. @param ids the ledgers that still exist. */
  *resume(ids: readonly bigint[]): Task<void> {
    const { kept } = this.writer;
    const existing = new Set(ids.map(String));
    yield* kept.discard(({ key }) => !existing.has(key.slice(0, key.indexOf(" "))));
    for (const { key, file } of kept.all as readonly KeptFile<Part>[]) {
      const parts = this.parts.get(key) ?? [];
      parts.push(file);
      this.parts.set(key, parts);
    }
  }

  /** @returns undefined if the ledger has been deleted, or is not wanted. */
  *copy(
    id: bigint,
    isWanted: (metadata: LedgerMetadata) => boolean = () => true,
  ): Task<CopiedLedger | undefined> {
    try {
      const ledger = yield* LiveLedger.open(this.cluster, id);
      if (!isWanted(ledger.znode.metadata)) return undefined;
      const acl = yield* this.acls.ofLedger(this.cluster.context.store.pathOf(id));
      if (acl === undefined) return undefined;
      const { item, entries } = yield* this.copyOpened(ledger);
      return { item: acl.length === 0 ? item : { ...item, acl }, entries };
    } catch (error) {
      if (error instanceof LedgerFault && error.code === "no-such-ledger") return undefined;
      throw error;
    }
  }

  private *copyOpened(ledger: LiveLedger): Task<CopiedLedger> {
    // If the ledger is closed meanwhile, its end may be beyond the bound.
    const { metadata, creation } = ledger.znode;
    const key = `${ledger.id} ${creation}`;
    const files = yield* this.intactFiles(key);
    const next = (): number => (files.at(-1)?.lastEntryId ?? -1) + 1;
    const bound = yield* ledger.findBound(next());
    for (let isAtEnd = false; !isAtEnd && next() < bound;) {
      const bytesMax = fileBytesTarget(files.reduce((sum, { bytes }) => sum + bytes, 0));
      const copied = yield* this.copyEntries(ledger, { from: next(), bound, bytesMax });
      if (copied.file !== undefined) {
        files.push(copied.file);
        yield* this.writer.kept.add({ key, file: copied.file });
      }
      if (copied.fault !== undefined) throw copied.fault;
      isAtEnd = copied.isAtEnd;
    }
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
    const files: EntryFile[] = [];
    // A file follows the one that it continues.
    for (const part of this.parts.get(key) ?? []) {
      const isNext = part.firstEntryId === (files.at(-1)?.lastEntryId ?? -1) + 1;
      if (isNext && (yield* isIntact(this.writer.directory, part))) files.push(part);
    }
    return files;
  }

  /** Writes one file. If an entry cannot be read, the file ends before it. */
  private *copyEntries(
    ledger: LiveLedger,
    { from, bound, bytesMax }: { readonly from: number; readonly bound: number; readonly bytesMax: number },
  ): Task<{ file: Part | undefined; isAtEnd: boolean; fault: LedgerFault | undefined }> {
    const { directory } = this.writer;
    const window = new ReadWindow({ entriesMax: entriesInFlightMax, bytesMax: pageBytes(readBytesMax) });
    let last: Uint8Array | undefined;
    let fault: LedgerFault | undefined;
    let isAtEnd = false;
    const file = yield* this.writer.writeFile(`ledger-${ledger.id}`, function* (records) {
      try {
        for (let next = from, bytes = 0; next < bound && bytes < pageBytes(bytesMax);) {
          const count = Math.min(window.size, bound - next);
          const entries = yield* ledger.read(next, count);
          yield* records.append(entries);
          bytes += totalBytes(entries);
          directory.progress("copied", totalBytes(entries));
          last = entries.at(-1) ?? last;
          isAtEnd = entries.length < count;
          if (isAtEnd) return;
          window.received(Math.max(...entries.map(({ length }) => length)));
          next += count;
        }
      } catch (error) {
        if (!(error instanceof LedgerFault && error.code === "bookies-unavailable")) throw error;
        fault = error;
      }
    });
    // Some of the entries could be those of a new ledger with the same id.
    yield* ledger.refresh();
    const head = last && entryHeadOf(last);
    const part = head && { ...file, firstEntryId: from, lastEntryId: head.entryId, length: head.length };
    return { file: part, isAtEnd, fault };
  }
}
