import { setTimeout as pause } from "node:timers/promises";
import { requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { decodeMessages, type StoredMessage } from "../../core/broker/protocol/message.ts";
import { messagesBetween, offsetBefore } from "../../core/broker/protocol/offset-gaps.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import type { TopicClient, TopicQueue } from "./topic-client.ts";

export interface TopicMessage {
  readonly brokerName: string;
  readonly message: StoredMessage;
}

/** The position in one queue, and the messages that were fetched but not yet delivered. */
interface Cursor {
  queue: TopicQueue;
  next: number;
  fetched: StoredMessage[];
}

const pullMessagesMax = 32;
const pollMs = 200;

/** Reads all queues of a topic, merged by the time of storage. It joins no consumer group and commits no offset. */
export class TopicReader {
  private readonly client: TopicClient;
  private readonly topic: string;
  private readonly cursors = new Map<string, Cursor>();
  private readonly notify: (text: string) => void;
  /** The broker groups that were down at the last refresh, and have been reported. */
  private down = new Set<string>();

  /** @param notify receives the reports of outages. */
  constructor(client: TopicClient, topic: string, notify: (text: string) => void) {
    this.notify = notify;
    this.client = client;
    this.topic = topic;
  }

  /** The messages that are stored now, or only the newest `last` of them. */
  async *stored(last: number | undefined): AsyncGenerator<TopicMessage> {
    await this.refresh(last);
    // Each queue begins `last` messages before its end, so the merge has a surplus to skip.
    const total = [...this.cursors.values()].reduce((sum, cursor) => sum + remaining(cursor), 0);
    let surplus = total - (last ?? total);
    for await (const message of this.merged()) if (surplus-- <= 0) yield message;
  }

  /** The messages that arrive from now on. It survives outages, and reports them. */
  async *follow(): AsyncGenerator<TopicMessage> {
    const { notify } = this;
    for (let isDown = false; ; await pause(pollMs)) {
      try {
        await this.refresh(undefined);
        if (isDown) notify("the topic is available again");
        isDown = false;
        yield* this.merged();
      } catch (error) {
        const isOutage = error instanceof CommandFault && ["unavailable", "timeout"].includes(error.code);
        if (!isOutage) throw error;
        if (!isDown) notify(`the topic is unavailable; still waiting: ${error.message}`);
        isDown = true;
      }
    }
  }

  /** Learns the current leaders and the end of each queue. */
  private async refresh(last: number | undefined): Promise<void> {
    const down = new Set<string>();
    const queues = await this.client.queues(this.topic, (name) => down.add(name));
    for (const name of down.difference(this.down))
      this.notify(`the broker group ${name} is down, so its messages are omitted`);
    this.down = down;
    for (const queue of queues) {
      const key = `${queue.brokerName} ${queue.queueId}`;
      const next = Math.max(
        queue.minOffset,
        last === undefined ? 0 : offsetBefore(queue, queue.maxOffset, last),
      );
      this.cursors.set(key, { next, fetched: [], ...this.cursors.get(key), queue });
    }
  }

  private async *merged(): AsyncGenerator<TopicMessage> {
    for (;;) {
      let oldest: { readonly cursor: Cursor; readonly message: StoredMessage } | undefined;
      for (const cursor of this.cursors.values()) {
        while (cursor.fetched.length === 0 && remaining(cursor) > 0) await this.fetch(cursor);
        const [message] = cursor.fetched;
        if (message !== undefined && (oldest === undefined || isBefore(message, oldest.message)))
          oldest = { cursor, message };
      }
      if (oldest === undefined) return;
      oldest.cursor.fetched.shift();
      yield { brokerName: oldest.cursor.queue.brokerName, message: oldest.message };
    }
  }

  private async fetch(cursor: Cursor): Promise<void> {
    const { leader, queueId, brokerName } = cursor.queue;
    const fields = {
      topic: this.topic,
      queueId: String(queueId),
      queueOffset: String(cursor.next),
      maxMsgNums: String(Math.min(pullMessagesMax, remaining(cursor))),
      sysFlag: "4",
      subscription: "*",
    };
    const accepted = [responseCodes.pullOffsetMoved, responseCodes.pullAgain, responseCodes.pullNotFound];
    const response = await this.client.request("reads", leader, requests.pullMessage, fields, { accepted });
    const next = Number(response.fields["nextBeginOffset"]);
    if (!(next > cursor.next))
      throw new CommandFault(
        "unavailable",
        `${leader} has no message ${cursor.next} in queue ${queueId}`,
        "later",
      );
    if (response.code === responseCodes.pullOffsetMoved)
      throw new CommandFault(
        "trimmed",
        `retention has deleted message ${cursor.next} of queue ${queueId} in ${brokerName}; the oldest offset is ${next}\n` +
          "Run the command again to continue with the oldest message.",
      );
    if (response.code === responseCodes.success) cursor.fetched = [...decodeMessages(response.body)];
    cursor.next = next;
  }
}

const remaining = ({ queue, next }: Cursor): number => messagesBetween(queue, next, queue.maxOffset);

function isBefore(a: StoredMessage, b: StoredMessage): boolean {
  return a.storedAt === b.storedAt ? a.commitLogOffset < b.commitLogOffset : a.storedAt < b.storedAt;
}
