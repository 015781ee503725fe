import type { Entry } from "../base/entry.ts";
import type { StateMachine } from "../commitlog/state-machine.ts";

/** The buffer's limits. Entries beyond them are read again later. */
const keptMax = 1_024;
const keptBytesMax = 1_048_576;

/**
 * Handles committed entries during recovery. Normally they are applied immediately, so that the node is up to
 * date when it joins. If the trace must report every entry, they are buffered until recovery is complete.
 */
export class Replayed {
  private readonly machine: StateMachine;
  private readonly keeps: boolean;
  private kept: Entry[] = [];
  private keptBytes = 0;

  constructor(machine: StateMachine, keeps: boolean) {
    this.machine = machine;
    this.keeps = keeps;
  }

  /** @returns false if the buffer is full, which stops the replay. */
  take(entry: Entry): boolean {
    if (!this.keeps) {
      this.machine.apply([entry]);
      return true;
    }
    if (this.kept.length === keptMax || this.keptBytes > keptBytesMax) return false;
    this.kept.push(entry);
    this.keptBytes += entry.size;
    return true;
  }

  /** Drains the buffer, returning the entries from `first` on. */
  from(first: number): readonly Entry[] | undefined {
    const { kept } = this;
    if (kept.length === 0) return undefined;
    this.kept = [];
    const found = kept.slice(first - (kept[0] as Entry).index);
    return found.length === 0 ? undefined : found;
  }
}
