import { allocateSlice, SlabAllocator } from "../../base/bytes.ts";
import { entrySpaceBytes } from "./limits.ts";

/** With fewer entries in flight, allocating each one separately costs less than a block. */
const pendingEntriesMin = 8;

/** Buffers for a writer's entries. Only a busy writer holds a block, so that thousands of idle ones cost little. */
export class EntrySpace {
  private slab: SlabAllocator | undefined;

  /** @returns undefined if the next entry should get a buffer of its own. */
  allocator(pendingEntries: number): SlabAllocator | undefined {
    if (pendingEntries >= pendingEntriesMin) this.slab ??= new SlabAllocator(entrySpaceBytes);
    return this.slab;
  }

  /** A copy of a payload that has to wait, behind this many others. */
  copyOf(payload: Uint8Array, waiting: number): Uint8Array {
    const slab = this.allocator(waiting);
    if (slab === undefined) return new Uint8Array(payload);
    const copy = allocateSlice(slab, payload.length);
    copy.set(payload);
    return copy;
  }

  /** Call when no entry is in flight. */
  release(): void {
    this.slab = undefined;
  }
}
