import { assert } from "../base/assert.ts";
import { ByteWriter, getU32, putU32 } from "../base/bytes.ts";
import { crc32 } from "../base/crc32.ts";
import { type Task, wait } from "../base/task.ts";
import { kibibyte, mebibyte } from "../base/units.ts";
import { type Disk, type DiskFile, isMissing } from "../io/disk.ts";
import { corruptBackup } from "./fault.ts";

/**
 * An immutable file of records, in blocks. Each checksum continues the previous one, so the last covers the file.
 *
 *     block   length 4 | CRC32 4 | record ...
 *     record  length 4 | bytes
 */
export interface BackupFile {
  readonly name: string;
  readonly bytes: number;
  readonly checksum: number;
}

const blockHeaderBytes = 8;
const blockBytesTarget: number = 256 * kibibyte;
/** Keeps a corrupt length from exhausting memory. */
const blockBytesMax: number = 64 * mebibyte;

/** Several tasks may append at the same time. */
export class RecordWriter {
  private readonly file: DiskFile;
  private readonly name: string;
  private parts: Uint8Array[] = [];
  private partsBytes = 0;
  private bytes = 0;
  private checksum = 0;

  constructor(file: DiskFile, name: string) {
    this.file = file;
    this.name = name;
  }

  *append(records: readonly Uint8Array[]): Task<void> {
    for (const record of records) {
      this.parts.push(record);
      this.partsBytes += 4 + record.length;
      if (this.partsBytes >= blockBytesTarget) yield* this.flush();
    }
  }

  private *flush(): Task<void> {
    const { parts, partsBytes, bytes: offset } = this;
    assert(partsBytes <= blockBytesMax, "a block can be read back");
    const writer = new ByteWriter(blockHeaderBytes + partsBytes).u32(partsBytes).u32(0);
    for (const record of parts) writer.u32(record.length).raw(record);
    const block = writer.finish();
    this.checksum = crc32(block, blockHeaderBytes, block.length, this.checksum);
    putU32(block, 4, this.checksum);
    this.parts = [];
    this.partsBytes = 0;
    this.bytes += block.length;
    yield* wait<void>((done) => this.file.write(offset, [block], done));
  }

  /** Makes the content durable. */
  *finish(): Task<BackupFile> {
    if (this.parts.length > 0) yield* this.flush();
    yield* wait<void>((done) => this.file.sync(done));
    return { name: this.name, bytes: this.bytes, checksum: this.checksum };
  }
}

export type RecordVisitor = (records: readonly Uint8Array[]) => Task<void>;

/** Visits a file block by block. @throws BackupFault corrupt-backup. */
export function* readRecords(
  disk: Disk,
  path: string,
  expected: BackupFile,
  visit: RecordVisitor,
  extent?: "first block",
): Task<void> {
  let file: DiskFile;
  try {
    file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  } catch (error) {
    throw isMissing(error) ? corruptBackup(path, "is missing") : error;
  }
  try {
    const size = yield* wait<number>((done) => file.size(done));
    if (size !== expected.bytes) throw corruptBackup(path, `has ${size} bytes instead of ${expected.bytes}`);
    let checksum = 0;
    for (let at = 0; at < size;) {
      const header = yield* wait<Uint8Array>((done) => file.read(at, blockHeaderBytes, done));
      const length = Math.min(getU32(header, 0), blockBytesMax);
      const block = yield* wait<Uint8Array>((done) => file.read(at + blockHeaderBytes, length, done));
      checksum = crc32(block, 0, block.length, checksum);
      if (block.length !== length || checksum !== getU32(header, 4))
        throw corruptBackup(path, `fails its checksum at offset ${at}`);
      yield* visit(splitBlock(block));
      if (extent === "first block") return;
      at += blockHeaderBytes + length;
    }
    if (checksum !== expected.checksum) throw corruptBackup(path, "belongs to another backup");
  } finally {
    yield* wait<void>((done) => file.close(done));
  }
}

function splitBlock(block: Uint8Array): readonly Uint8Array[] {
  const records: Uint8Array[] = [];
  for (let at = 0; at < block.length;) {
    const end = at + 4 + getU32(block, at);
    records.push(block.subarray(at + 4, end));
    at = end;
  }
  return records;
}
