import { getU32, putU32 } from "../../base/bytes.ts";
import { kibibyte } from "../../base/units.ts";
import { Rows } from "./rows.ts";

/** Blocks start small and double, so that a small tree stays small. */
const blockBytesMin = 2 * kibibyte;
const blockBytesMax = 256 * kibibyte;
/** A larger record gets a block of its own. */
const sharedRecordBytesMax = blockBytesMax / 8;
/** A block with a smaller share of live bytes is compacted. */
const liveShareMin = 2 / 3;
/** Before each record: its id, or 0 once it is released, and its size. */
const headerBytes = 8;
const [blockColumn, offsetColumn] = [0, 1];

interface Block {
  readonly number: number;
  readonly bytes: Uint8Array;
  used: number;
  live: number;
}

/**
 * Variable-length records, packed into large blocks and addressed by small positive ids.
 *
 * Space is never reused: the live records of a sparse block are copied, and the block is left to the garbage
 * collector. A view of a record therefore stays valid after the record is moved or released.
 */
export class Arena {
  private readonly blocks: (Block | undefined)[] = [];
  private readonly freeNumbers: number[] = [];
  private readonly addresses = new Rows(2);
  /** The block that receives new records. */
  private open: Block = this.addBlock(blockBytesMin);
  /** Blocks that may have become sparse since the last compaction. */
  private readonly candidates: Block[] = [];

  /** The size of all blocks. */
  get allocatedBytes(): number {
    return this.blocks.reduce((sum, block) => sum + (block?.bytes.length ?? 0), 0);
  }

  /** The block that holds a record. */
  bytesOf(id: number): Uint8Array {
    return this.blockOf(id).bytes;
  }

  /** The record's offset in its block. */
  offsetOf(id: number): number {
    return this.addresses.get(id, offsetColumn);
  }

  /** Creates a record of zeros for an id that has none. */
  allocate(id: number, bytes: number): void {
    while (this.addresses.length <= id) this.addresses.add();
    const size = headerBytes + bytes;
    const block = size > sharedRecordBytesMax ? this.addBlock(size) : this.blockWithSpace(size);
    putU32(block.bytes, block.used, id);
    putU32(block.bytes, block.used + 4, bytes);
    this.addresses.set(id, blockColumn, block.number);
    this.addresses.set(id, offsetColumn, block.used + headerBytes);
    block.used += size;
    block.live += size;
  }

  release(id: number): void {
    const block = this.blockOf(id);
    const header = this.offsetOf(id) - headerBytes;
    putU32(block.bytes, header, 0);
    block.live -= headerBytes + getU32(block.bytes, header + 4);
    this.candidates.push(block);
  }

  /** Compacts the blocks that have become sparse. Call it after each change: it then moves about one block. */
  compact(): void {
    for (let block = this.candidates.pop(); block !== undefined; block = this.candidates.pop()) {
      const isSparse = block.live < liveShareMin * block.used || block.live === 0;
      if (isSparse && block !== this.open && this.blocks[block.number] === block) this.evacuate(block);
    }
  }

  private evacuate({ number, bytes, used }: Block): void {
    for (let at = 0; at < used;) {
      const [id, size] = [getU32(bytes, at), getU32(bytes, at + 4)];
      at += headerBytes + size;
      if (id === 0) continue;
      this.allocate(id, size);
      this.bytesOf(id).set(bytes.subarray(at - size, at), this.offsetOf(id));
    }
    this.blocks[number] = undefined;
    this.freeNumbers.push(number);
  }

  private blockOf(id: number): Block {
    return this.blocks[this.addresses.get(id, blockColumn)] as Block;
  }

  private blockWithSpace(size: number): Block {
    const { open } = this;
    if (open.used + size <= open.bytes.length) return open;
    this.candidates.push(open);
    this.open = this.addBlock(Math.min(2 * Math.max(open.bytes.length, size), blockBytesMax));
    return this.open;
  }

  private addBlock(size: number): Block {
    const number = this.freeNumbers.pop() ?? this.blocks.length;
    const block = { number, bytes: new Uint8Array(size), used: 0, live: 0 };
    this.blocks[number] = block;
    return block;
  }
}
