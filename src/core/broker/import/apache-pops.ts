import { propertyNames } from "../protocol/codes.ts";
import type { StoredMessage } from "../protocol/message.ts";
import type { LegacyConfig } from "./apache-config.ts";

/** A message that a consumer had popped but not yet acknowledged. */
export interface HeldMessage {
  readonly group: string;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
  /** It is invisible to other consumers until then. Milliseconds since the Unix epoch. */
  readonly until: number;
}

interface CheckpointedMessage extends HeldMessage {
  /**
   * The checkpoint's position in the revive log, once it is due. RocketMQ processes that log in order, and
   * has finished with the records before its offset.
   */
  readonly at?: { readonly topic: string; readonly queue: number; readonly offset: number };
}

/** A pop checkpoint or an acknowledgement, with RocketMQ's short field names. */
interface ReviveRecord {
  readonly c: string;
  readonly t: string;
  readonly q: number;
  /** The first popped offset, and the pop time. */
  readonly so: number;
  readonly pt: number;
  /**
   * The invisible time; the message count; each message's distance from the first; and a bit mask of those
   * already acknowledged.
   */
  readonly it?: number;
  readonly n?: number;
  readonly d?: readonly number[] | null;
  readonly bm?: number;
  /** The offset or offsets that an acknowledgement covers. */
  readonly ao?: number;
  readonly aol?: readonly number[] | null;
}

export const isPopLog = (topic: string): boolean => topic.startsWith("rmq_sys_REVIVE_LOG_");

/**
 * Reads a legacy broker's pop checkpoints and acknowledgements, which it stores as messages in its revive
 * topic.
 */
export class LegacyPops {
  private readonly held = new Map<string, CheckpointedMessage>();

  note(message: StoredMessage, properties: ReadonlyMap<string, string>): void {
    let note: ReviveRecord;
    try {
      note = JSON.parse(new TextDecoder().decode(message.body)) as ReviveRecord;
    } catch {
      return;
    }
    const { c: group, t: topic, q: queue, pt, so } = note;
    // Extending the invisible time writes a new checkpoint, and then acknowledges the old one by its pop
    // time.
    const key = (offset: number): string => `${group}@${topic}@${queue}@${offset}@${pt}`;
    if (properties.get(propertyNames.tag) !== "ck") {
      for (const offset of [note.ao, ...(note.aol ?? [])])
        if (offset !== undefined) this.held.delete(key(offset));
      return;
    }
    const at = { topic: message.topic, queue: message.queue, offset: message.queueOffset };
    const waits = !isPopLog(message.topic);
    // The same checkpoint again, released by the timer. Messages acknowledged in the meantime stay
    // acknowledged.
    const isRescheduled = !waits && properties.has(propertyNames.dueAtMs);
    const distances = note.d?.length ? note.d : Array.from({ length: note.n ?? 0 }, (_, n) => n);
    for (const [n, distance] of distances.entries()) {
      const isDone = ((note.bm ?? 0) & (1 << n)) !== 0;
      const offset = so + distance;
      if (isDone || (isRescheduled && !this.held.has(key(offset)))) continue;
      const delivery = { group, topic, queue, offset, until: pt + (note.it ?? 0) };
      this.held.set(key(offset), waits ? delivery : { ...delivery, at });
    }
  }

  finish({ offsets }: LegacyConfig): readonly HeldMessage[] {
    const passed = new Map(
      offsets
        .filter(({ topic }) => isPopLog(topic))
        .map((position) => [`${position.topic}@${position.queue}`, position.offset]),
    );
    return [...this.held.values()]
      .filter(({ at }) => at === undefined || at.offset >= (passed.get(`${at.topic}@${at.queue}`) ?? 0))
      .map(({ group, topic, queue, offset, until }) => ({ group, topic, queue, offset, until }));
  }
}
