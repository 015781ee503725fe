import { ByteWriter, putU32, putU64 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import { bodyChecksumOf, bodyOf } from "../../../base/entry.ts";
import { pageBytes } from "../../../base/page-size.ts";
import { type Task, wait } from "../../../base/task.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { sealed } from "../../../io/small-file.ts";
import {
  type EntryLogFile,
  type EntryLogPart,
  footerBytes,
  indexRowBytes,
  magic,
  recordHeadBytes,
  tableRowBytes,
} from "./entry-log.ts";
import { putId } from "./ledger-state.ts";
import type { Memtable } from "./memtable.ts";
import { chunkBytesMax, type WritePace } from "./write-pace.ts";

/** The index of one ledger, built as its entries are added. */
interface Ledger {
  readonly ledgerId: bigint;
  readonly index: ByteWriter;
  count: number;
  first: number;
  last: number;
  bytes: number;
}

/**
 * Writes an entry log in chunks, so that other work is never blocked for long. Each chunk is synced
 * separately, because one large sync would stall journal writes to the same disk.
 */
export class EntryLogWriter {
  private readonly file: DiskFile;
  /** Undefined if no journal is being written, as in a salvage. */
  private readonly pace: WritePace | undefined;
  /** The next chunk. The buffer is reused, because only one write is in flight. */
  private chunk: Uint8Array = new Uint8Array(0);
  private chunkBytes = 0;
  private written = 0;
  private readonly ledgers: Ledger[] = [];

  constructor(file: DiskFile, pace?: WritePace) {
    this.file = file;
    this.pace = pace;
  }

  private get position(): number {
    return this.written + this.chunkBytes;
  }

  get isFull(): boolean {
    return this.chunkBytes >= pageBytes(this.pace?.chunkBytes ?? chunkBytesMax);
  }

  /** @returns the offset of that many new bytes in `chunk`. */
  private reserve(bytes: number): number {
    const at = this.chunkBytes;
    this.chunkBytes += bytes;
    if (this.chunkBytes > this.chunk.length) {
      const larger = new Uint8Array(2 * this.chunkBytes);
      larger.set(this.chunk.subarray(0, at));
      this.chunk = larger;
    }
    return at;
  }

  private put(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length);
    this.chunk.set(bytes, at);
  }

  *flush(): Task<void> {
    const { chunk, chunkBytes, written } = this;
    if (chunkBytes === 0) return;
    this.written += chunkBytes;
    this.chunkBytes = 0;
    const synced = this.pace?.measure(chunkBytes);
    yield* wait<void>((done) => this.file.writeSynced(written, [chunk.subarray(0, chunkBytes)], done));
    synced?.();
  }

  /** Entries must arrive sorted by ledger, then by entry id. */
  *add(ledgerId: bigint, entryId: number, entry: Uint8Array, checksum: number): Task<void> {
    this.buffer(ledgerId, entryId, entry, checksum);
    if (this.isFull) yield* this.flush();
  }

  /** Like `add`, but the caller must `flush` when the writer `isFull`. */
  buffer(ledgerId: bigint, entryId: number, entry: Uint8Array, checksum: number): void {
    let ledger = this.ledgers.at(-1);
    if (ledger?.ledgerId !== ledgerId) {
      ledger = {
        ledgerId,
        index: new ByteWriter(indexRowBytes),
        count: 0,
        first: entryId,
        last: entryId,
        bytes: 0,
      };
      this.ledgers.push(ledger);
    }
    ledger.index.u64(entryId).u64(this.position).u32(entry.length);
    ledger.count += 1;
    ledger.last = entryId;
    ledger.bytes += recordHeadBytes + entry.length + indexRowBytes;
    const at = this.reserve(recordHeadBytes + entry.length);
    putU32(this.chunk, at, entry.length);
    putU32(this.chunk, at + 4, checksum);
    this.chunk.set(entry, at + recordHeadBytes);
  }

  /** When this returns, the file's content is durable but its directory entry is not. */
  *finish(): Task<EntryLogFile> {
    const parts = new Map<bigint, EntryLogPart>();
    const table = new ByteWriter();
    for (const { ledgerId, index, count, first, last, bytes } of this.ledgers) {
      const part = { indexOffset: this.position, count, first, last, bytes: bytes + 4 + tableRowBytes };
      parts.set(ledgerId, part);
      this.put(sealed(index.u32(0).finish()));
      if (this.isFull) yield* this.flush();
      putId(table, ledgerId);
      table.u64(part.indexOffset).u32(count).u64(first).u64(last).u64(part.bytes);
    }
    const tableOffset = this.position;
    const tableBytes = table.finish();
    this.put(tableBytes);
    // A salvage keeps every log that has a valid footer, so the records must be synced first.
    yield* this.flush();
    this.put(footerOf(tableOffset, parts.size, crc32c(tableBytes)));
    yield* this.flush();
    return { file: this.file, parts, bytes: this.position };
  }
}

function footerOf(tableOffset: number, ledgers: number, tableCrc: number): Uint8Array {
  const footer = new Uint8Array(footerBytes);
  putU64(footer, 0, tableOffset);
  putU32(footer, 8, ledgers);
  putU32(footer, 12, tableCrc);
  putU32(footer, 16, magic);
  putU32(footer, 20, crc32c(footer, 0, 20));
  return footer;
}

/** Writes a new file, and syncs its directory too. */
export function* writeFile(
  disk: Disk,
  path: string,
  fill: (writer: EntryLogWriter) => Task<void>,
  pace?: WritePace,
): Task<EntryLogFile> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, "new", done));
  try {
    const writer = new EntryLogWriter(file, pace);
    yield* fill(writer);
    const written = yield* writer.finish();
    yield* wait<void>((done) => disk.syncDirectory(path.slice(0, path.lastIndexOf("/")), done));
    return written;
  } catch (error) {
    yield* wait<void>((done) => file.close(() => done(undefined, undefined)));
    throw error;
  }
}

export function* addMemtable(writer: EntryLogWriter, memtable: Memtable): Task<void> {
  // Reuse the checksum that the journal computed.
  for (const { ledgerId, entries } of memtable.sorted())
    for (const [entryId, record] of entries) {
      writer.buffer(ledgerId, entryId, bodyOf(record), bodyChecksumOf(record));
      if (writer.isFull) yield* writer.flush();
    }
}
