import { getU32 } from "#core/base/bytes";

export const recordBytes = 1_024;

/** A record starts with its number. */
export function recordOf(number: number): Uint8Array {
  const record = Buffer.allocUnsafe(recordBytes).fill(65);
  record.writeUInt32BE(number);
  return record;
}

/** Checks that one pass delivers every record exactly once, and those of each partition in order. */
export class SequenceCheck {
  private readonly records: number;
  /** The next record of each partition. */
  private readonly next: number[];
  private received = 0;

  constructor({ records, partitions }: { readonly records: number; readonly partitions: number }) {
    this.records = records;
    this.next = Array.from({ length: partitions }, (_, partition) => partition);
  }

  /** @throws Error unless it is the partition's next record. */
  receive(record: Uint8Array, partition: number): void {
    if (record.length !== recordBytes)
      throw new Error(`read a record of ${record.length} bytes; expected ${recordBytes}`);
    const number = getU32(record, 0);
    if (number !== this.next[partition])
      throw new Error(`read record ${number}; expected record ${this.next[partition]}`);
    this.next[partition] = number + this.next.length;
    this.received += 1;
  }

  /** @throws Error unless all records were received. */
  finish(): void {
    if (this.received !== this.records)
      throw new Error(`read ${this.received} records; expected ${this.records}`);
  }
}
