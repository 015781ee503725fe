import { pageBytes } from "../../../base/page-size.ts";
import type { Task } from "../../../base/task.ts";
import { kibibyte } from "../../../base/units.ts";
import { type Checked, type EntryLocation, type EntryLog, isRecordOf, recordHeadBytes } from "./entry-log.ts";

const windowBytes = 256 * kibibyte;

/** Reads and checks records without the read cache. It reads ahead, because they are mostly contiguous. */
export class RecordReader {
  /** Bytes requested from the disk so far. */
  bytesRead = 0;
  private log: EntryLog | undefined;
  private start = 0;
  private end = 0;
  /** Undefined if a part of it is unreadable. Its records are then read one by one. */
  private window: Uint8Array | undefined;

  *read(log: EntryLog, ledgerId: bigint, location: EntryLocation): Task<Checked> {
    const { offset, length, entryId } = location;
    const end = offset + recordHeadBytes + length;
    if (log !== this.log || offset < this.start || end > this.end) {
      this.log = log;
      this.start = offset;
      this.end = Math.max(end, Math.min(log.bytes, offset + pageBytes(windowBytes)));
      this.bytesRead += this.end - offset;
      this.window = yield* log.readAt(offset, this.end - offset);
    }
    const bytes = this.window?.subarray(offset - this.start, end - this.start);
    const isSuspect = log.findingOf(ledgerId, entryId) !== undefined;
    if (bytes !== undefined && !isSuspect && isRecordOf(bytes, ledgerId, location))
      return { isIntact: true, bytes };
    this.bytesRead += end - offset;
    return yield* log.checkRecord(ledgerId, location);
  }
}
