import type { Entry } from "../base/entry.ts";
import type { StateMachine } from "../commitlog/state-machine.ts";

/** The buffer's limits. Entries beyond them are read again later. */
const bufferedMax = 1_024;
const bufferedBytesMax = 1_048_576;

/**
 * Handles committed entries during recovery. Normally they are applied immediately, so that the node is up to
 * date when it joins. If the trace must report every entry, they are buffered until recovery is complete.
 */
export class Replayed {
  private readonly machine: StateMachine;
  private readonly buffers: boolean;
  private buffered: Entry[] = [];
  private bufferedBytes = 0;

  constructor(machine: StateMachine, buffers: boolean) {
    this.machine = machine;
    this.buffers = buffers;
  }

  /** @returns false if the buffer is full, which stops the replay. */
  take(entry: Entry): boolean {
    if (!this.buffers) {
      this.machine.apply([entry]);
      return true;
    }
    if (this.buffered.length === bufferedMax || this.bufferedBytes > bufferedBytesMax) return false;
    this.buffered.push(entry);
    this.bufferedBytes += entry.size;
    return true;
  }

  /** Drains the buffer, returning the entries from `first` on. */
  from(first: number): readonly Entry[] | undefined {
    const { buffered } = this;
    if (buffered.length === 0) return undefined;
    this.buffered = [];
    const found = buffered.slice(first - (buffered[0] as Entry).index);
    return found.length === 0 ? undefined : found;
  }
}
