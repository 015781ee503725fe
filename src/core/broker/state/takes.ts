/** Delivers messages of a topic to a pop consumer. */
export interface Take {
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  readonly now: number;
  readonly invisibleMs: number;
  /** Hashes of the tags that the consumer wants. If omitted, every message matches. */
  readonly tags?: readonly number[];
  /** From format 2: the only messages that the take looks at, in this order. */
  readonly scans?: readonly Scan[];
  /** From format 4: the leader's limit of open deliveries. Brokers may be configured differently. */
  readonly openMax?: number;
  /** From format 4: new messages come before those that are visible again. */
  readonly prefersNew?: true;
  /**
   * From format 5, instead of scans: the take shares an append with the entry before it, a message for this queue without a
   * message group. It looks only at that message, if the queue has accepted it.
   */
  readonly follows?: number;
  /** As in `Delivery`. */
  readonly popId?: string;
}

/** Opens deliveries for consecutive messages of a group's retry topic, so that pops of their origins find them. */
export interface Adoption extends Omit<Scan, "runs"> {
  readonly group: string;
  readonly openMax: number;
  /** For each message, its deliveries so far and, if it names one, its origin and the hash of its message group. */
  readonly retries: readonly (readonly [attempt: number, origin?: string, order?: number])[];
}

/** What the leader found in consecutive messages of a queue. */
export interface Scan {
  readonly queue: number;
  /** The offsets of the first message. */
  readonly offset: number;
  readonly commitLogOffset: number;
  /** Pairs of a count and a mark: the hash of the messages' group, 0 without one, or `skipped`. */
  readonly runs: readonly number[];
}
/** Marks messages that the consumer's filter rejects. */
export const skipped = -1;

/** The messages of the scans that the filter accepts. */
export function countAccepted(scans: readonly Scan[]): number {
  let count = 0;
  for (const { runs } of scans)
    for (let at = 0; at < runs.length; at += 2) if (runs[at + 1] !== skipped) count += runs[at] as number;
  return count;
}

/** The part of a queue that a take may deliver from. */
export interface Window {
  readonly queue: number;
  readonly from: number;
  readonly end: number;
  /** Called with ascending offsets. @returns the hash of the message group; undefined to skip the message. */
  orderAt(offset: number): number | undefined;
}

export function windowOf({ queue, offset: from, runs }: Scan): Window {
  const end = runs.reduce((sum, count, at) => (at % 2 === 0 ? sum + count : sum), from);
  let [at, runStart] = [0, from];
  const orderAt = (offset: number): number | undefined => {
    for (; offset >= runStart + (runs[at] as number); at += 2) runStart += runs[at] as number;
    return runs[at + 1] === skipped ? undefined : runs[at + 1];
  };
  return { queue, from, end, orderAt };
}
