import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { TailBatch, TailEvent } from "../../page/api.ts";
import { Brokers } from "./brokers.ts";
import { latestRows, liveTail } from "./live-tail.ts";
import { mergedMessages, mergedQueuesMax, type Queues, queueIn } from "./messages.ts";
import type { Visit } from "./pages.ts";

/** For each broker group, the next offset of each of its queues by id, as in `a=4_0_7&b=1_1_0`. */
class Cursor {
  private readonly offsets: Map<string, number[]>;

  constructor(text: string) {
    const entries = [...new URLSearchParams(text)];
    this.offsets = new Map(entries.map(([group, offsets]) => [group, offsets.split("_").map(Number)]));
  }

  /** A queue that is new, or has been created again, is read from its start. */
  nextIn({ brokerName, queueId, minOffset, maxOffset }: Queues[number]): number {
    const next = this.offsets.get(brokerName)?.[queueId];
    return next !== undefined && Number.isSafeInteger(next) && next <= maxOffset ? next : minOffset;
  }

  /** A broker group that is down keeps its offsets. */
  atEndOf(queues: Queues): string {
    for (const { brokerName, queueId, maxOffset } of queues)
      this.offsets.getOrInsert(brokerName, [])[queueId] = maxOffset;
    const entries = [...this.offsets].map(([group, offsets]): [string, string] => [group, offsets.join("_")]);
    return new URLSearchParams(entries).toString();
  }
}

/** Polls the ends of a topic's queues, or of one queue, and reads those that have grown. */
export function topicTail(visit: Visit): AsyncIterable<TailEvent> {
  const { topic = "", broker } = visit.query;
  return liveTail(visit, {
    async latest(after, rowsMax): Promise<TailBatch> {
      // Leaders and queues may change while a tail runs.
      const brokers = new Brokers(visit);
      const queues =
        broker === undefined ? (await brokers.topic(topic)).queues : [await queueIn(visit, brokers)];
      if (queues.length === 0) throw brokers.absence("topic", `topic ${topic}`);
      if (queues.length > mergedQueuesMax)
        throw new CommandFault("bad-arguments", `The topic has over ${mergedQueuesMax} queues.`);
      const cursor = new Cursor(after ?? "");
      const grown = queues
        .map((queue) => ({ ...queue, minOffset: Math.max(queue.minOffset, cursor.nextIn(queue)) }))
        .filter(({ minOffset, maxOffset }) => minOffset < maxOffset);
      const { rows, hasMore } = await latestRows(mergedMessages(visit, brokers, grown), rowsMax);
      const isAfterGap = hasMore || queues.some((queue) => cursor.nextIn(queue) < queue.minOffset);
      return { rows, isAfterGap, cursor: cursor.atEndOf(queues) };
    },
  });
}
