import { type Micros, second } from "../base/units.ts";

/** Clocks that differ by more than this disagree. A measurement includes the delay of one message. */
export const clockOffsetMax: Micros = 30 * second;

export interface ClockListener {
  clockDisagrees(peer: string, offset: Micros): void;
  /** The clocks agree again, or are no longer compared. */
  clockSettled(peer: string): void;
}

/** How far other servers' wall clocks are ahead of this one's, for its log, its metrics and `quorumlog status`. */
export class ClockHealth {
  private readonly listener: ClockListener | undefined;
  /** The latest offsets by peer, from each component that compares clocks. */
  private readonly sources = new Map<unknown, ReadonlyMap<string, Micros>>();

  constructor(listener?: ClockListener) {
    this.listener = listener;
  }

  /** Replaces all offsets that `source` has recorded. */
  record(source: unknown, offsets: ReadonlyMap<string, Micros>): void {
    const before = this.disagreeing;
    if (offsets.size === 0) this.sources.delete(source);
    else this.sources.set(source, offsets);
    const after = this.disagreeing;
    for (const [peer, offset] of after) if (!before.has(peer)) this.listener?.clockDisagrees(peer, offset);
    for (const peer of before.keys()) if (!after.has(peer)) this.listener?.clockSettled(peer);
  }

  get offsets(): ReadonlyMap<string, Micros> {
    return new Map([...this.sources.values()].flatMap((offsets) => [...offsets]));
  }

  get disagreeing(): ReadonlyMap<string, Micros> {
    return new Map([...this.offsets].filter(([, offset]) => Math.abs(offset) > clockOffsetMax));
  }
}
