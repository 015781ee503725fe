import { concatBytes, putU64 } from "../base/bytes.ts";
import type { Application, Command } from "../commitlog/application.ts";
import { noOutcome, snapshotChunkBytesMax } from "../commitlog/application.ts";
import type { Capacity } from "./capacity.ts";
import { defaultCapacity } from "./capacity.ts";
import { defaultTopic, permissions, retryTopicOf } from "./codes.ts";
import { ConsumeQueue, queueKey, queueOfKey } from "./consume-queue.ts";
import type { Receipt, Take } from "./deliveries.ts";
import { Deliveries } from "./deliveries.ts";
import type { ConsumerOffset, Topic } from "./entries.ts";
import {
  defaultQueueCount,
  fromJson,
  kinds,
  messageOf,
  noteOf,
  refusals,
  toJson,
  topicWithDefaults,
} from "./entries.ts";
import { checkEnqueued, checkRestored } from "./invariants.ts";
import type { ImportedState } from "./legacy-import.ts";
import { decodeMessage } from "./message.ts";
import { Schedule } from "./schedule.ts";

/** The size of a topic in a registration, excluding its name, which appears twice. */
const registeredTopicBytes = 90;
const emptyQueue = new ConsumeQueue();

/** The header of a snapshot. The queues follow it, in the order listed here. */
interface SnapshotHead {
  readonly version: 1;
  readonly expired: number;
  readonly topics: readonly Topic[];
  readonly queues: readonly { readonly key: string; readonly first: number; readonly end: number }[];
  readonly offsets: readonly (readonly [string, number])[];
  readonly deliveries: ReturnType<Deliveries["save"]>;
  readonly delayed: ReturnType<Schedule["save"]>;
}

/**
 * The replicated state of a broker group: topics, queues and consumer offsets. The messages themselves stay
 * in the log.
 */
export class BrokerState implements Application {
  readonly topics: Map<string, Topic> = new Map([
    [
      defaultTopic,
      {
        name: defaultTopic,
        readQueues: defaultQueueCount,
        writeQueues: defaultQueueCount,
        permission: permissions.inherit | permissions.write | permissions.read,
      },
    ],
  ]);
  /** Total length of the topics' names. */
  private topicNameBytes = defaultTopic.length;
  private readonly queues = new Map<string, ConsumeQueue>();
  private readonly offsets = new Map<string, number>();
  readonly capacity: Capacity;
  readonly deliveries: Deliveries;
  readonly delayed: Schedule;
  /** Messages before this commit log offset have expired from the queues. */
  expired = 0;
  /**
   * The commit log offset of the group's first entry. Lower offsets belong to messages imported from a legacy
   * master.
   */
  private readonly firstCommitLogOffset: number;
  /** Called for each message once it is readable. */
  arrived: (topic: string, queue: number) => void = () => undefined;
  topicsChanged: () => void = () => undefined;
  roleChanged: () => void = () => undefined;
  /** Called with the commit log offset before which nothing will be read again. */
  forgotten: (commitLogOffset: number) => void = () => undefined;

  constructor(firstCommitLogOffset = 0, capacity: Capacity = defaultCapacity) {
    this.capacity = capacity;
    this.deliveries = new Deliveries(capacity);
    this.delayed = new Schedule(capacity);
    this.firstCommitLogOffset = firstCommitLogOffset;
  }

  /** Initializes the state from a legacy master's data. */
  importLegacy({ topics, queues, offsets, delayed, held }: ImportedState): void {
    for (const topic of topics) this.putTopic(topic);
    for (const [key, queue] of queues) this.queues.set(key, queue);
    this.storeOffsets(offsets);
    for (const one of delayed) this.delayed.add(one);
    for (const one of held) {
      this.beginDeliveries(one);
      this.deliveries.hold(one, this.queue(one.topic, one.queue));
    }
  }

  /** A group that has committed offsets resumes from them. */
  private beginDeliveries({ group, topic }: { readonly group: string; readonly topic: string }): void {
    const queues = this.topics.get(topic)?.readQueues ?? 0;
    this.deliveries.begin({ group, topic }, (queue) => this.consumed(group, topic, queue), queues);
  }

  private storeOffsets(offsets: readonly ConsumerOffset[]): void {
    for (const { group, topic, queue, offset } of offsets)
      if (this.topics.has(topic)) this.offsets.set(`${group}@${topic}@${queue}`, offset);
  }

  apply({ index, body }: Command): Uint8Array {
    const content = body.subarray(1);
    switch (body[0]) {
      case kinds.message:
        return this.add(this.firstCommitLogOffset + index, body);
      case kinds.topic:
        this.setTopic(fromJson<Topic>(content));
        return noOutcome;
      case kinds.deleteTopic:
        this.deleteTopic(fromJson<string>(content));
        return noOutcome;
      case kinds.offsets:
        this.storeOffsets(fromJson<ConsumerOffset[]>(content));
        return noOutcome;
      case kinds.take: {
        const take = fromJson<Take>(content);
        const retryTopic = retryTopicOf(take.group);
        // Admin tools discover consumer groups by their retry topics.
        if (!this.topics.has(retryTopic)) this.setTopic(topicWithDefaults(retryTopic, 1));
        this.beginDeliveries(take);
        return toJson(this.deliveries.take(take, this.queuesOf(take.topic)));
      }
      case kinds.receipt: {
        const receipt = fromJson<Receipt & { readonly until?: number }>(content);
        const { until } = receipt;
        const counted =
          until === undefined ? this.deliveries.acknowledge(receipt) : this.deliveries.extend(receipt, until);
        return new Uint8Array([Number(counted)]);
      }
      case kinds.expire:
        this.expired = fromJson<number>(content);
        for (const queue of this.queues.values()) queue.dropBefore(this.expired);
        this.delayed.dropBefore(this.expired);
        this.forgotten(this.expired);
        return noOutcome;
      default:
        return noOutcome;
    }
  }

  private putTopic(topic: Topic): void {
    if (!this.topics.has(topic.name)) this.topicNameBytes += topic.name.length;
    this.topics.set(topic.name, topic);
  }

  /**
   * Whether a topic exists or may be created. The leader checks this before it appends; applying an entry
   * never does.
   */
  admitsTopic(name: string): boolean {
    const { topicsMax, topicTableBytesMax } = this.capacity;
    const { size } = this.topics;
    const tableBytes = size * registeredTopicBytes + 2 * this.topicNameBytes;
    return this.topics.has(name) || (size < topicsMax && tableBytes < topicTableBytesMax);
  }

  /** As `admitsTopic`, for a consumer offset. */
  admitsPosition({ group, topic, queue }: ConsumerOffset): boolean {
    const { positionsMax } = this.capacity;
    return this.offsets.size < positionsMax || this.consumed(group, topic, queue) !== undefined;
  }

  private setTopic(topic: Topic): void {
    this.putTopic(topic);
    this.topicsChanged();
  }

  private deleteTopic(name: string): void {
    if (this.topics.delete(name)) this.topicNameBytes -= name.length;
    for (const key of [...this.queues.keys()]) if (queueOfKey(key).topic === name) this.queues.delete(key);
    for (const key of [...this.offsets.keys()]) if (key.split("@").at(-2) === name) this.offsets.delete(key);
    this.deliveries.forgetTopic(name);
    this.topicsChanged();
  }

  private add(commitLogOffset: number, body: Uint8Array): Uint8Array {
    const { topic, queue, storedAt } = decodeMessage(messageOf(body) ?? noOutcome);
    const { queues, tag = 0, order = 0, due, released, settles } = noteOf(body);
    if (released !== undefined && !this.delayed.remove(released)) return refusals.stale;
    if (!this.topics.has(topic)) {
      if (queues === undefined) return refusals.noTopic;
      this.setTopic(topicWithDefaults(topic, queues));
    }
    if (settles !== undefined && !this.deliveries.acknowledge(settles)) return refusals.stale;
    const outcome = new Uint8Array(8);
    if (due !== undefined) {
      this.delayed.add({ commitLogOffset, due });
      return outcome;
    }
    const key = queueKey(topic, queue);
    const known = this.queues.get(key) ?? new ConsumeQueue();
    this.queues.set(key, known);
    const offset = known.end;
    putU64(outcome, 0, offset);
    known.add({ commitLogOffset, storedAt, tag, order });
    checkEnqueued(known, offset, commitLogOffset);
    this.arrived(topic, queue);
    return outcome;
  }

  queue(topic: string, queue: number): ConsumeQueue {
    return this.queues.get(queueKey(topic, queue)) ?? emptyQueue;
  }

  /** A topic's read queues. */
  queuesOf(topic: string): readonly ConsumeQueue[] {
    const queues = this.topics.get(topic)?.readQueues ?? 0;
    return Array.from({ length: queues }, (_, queue) => this.queue(topic, queue));
  }

  /** The store time of the oldest retained message. */
  get oldestAt(): number | undefined {
    let oldest: number | undefined;
    for (const queue of this.queues.values()) {
      const at = queue.at(queue.first)?.storedAt;
      if (at !== undefined && !(at > (oldest ?? at))) oldest = at;
    }
    return oldest;
  }

  consumed(group: string, topic: string, queue: number): number | undefined {
    return this.offsets.get(`${group}@${topic}@${queue}`);
  }

  /** All committed consumer offsets. */
  *positions(): Generator<ConsumerOffset> {
    for (const [key, offset] of this.offsets) {
      const [queue = "", topic = "", ...group] = key.split("@").reverse();
      yield { group: group.reverse().join("@"), topic, queue: Number(queue), offset };
    }
  }

  snapshot(): Iterator<Uint8Array> {
    const { chunkMessages } = this.capacity;
    const queues = [...this.queues];
    const head: SnapshotHead = {
      version: 1,
      expired: this.expired,
      topics: [...this.topics.values()],
      queues: queues.map(([key, { first, end }]) => ({ key, first, end })),
      offsets: [...this.offsets],
      deliveries: this.deliveries.save(),
      delayed: this.delayed.save(),
    };
    return chunks(
      toJson(head),
      queues.map(([, queue]) => queue.save(chunkMessages)),
    );
  }

  restore(parts: Iterable<Uint8Array>): void {
    const bytes = concatBytes([...parts]);
    const end = bytes.indexOf(0);
    const head = fromJson<SnapshotHead>(bytes.subarray(0, end));
    this.expired = head.expired;
    this.topics.clear();
    this.topicNameBytes = 0;
    this.queues.clear();
    this.offsets.clear();
    for (const topic of head.topics) this.putTopic(topic);
    for (const [key, offset] of head.offsets) this.offsets.set(key, offset);
    this.deliveries.load(head.deliveries);
    this.delayed.load(head.delayed);
    let at = end + 1;
    for (const { key, first, end: endOffset } of head.queues) {
      const queue = new ConsumeQueue();
      at += queue.load(first, endOffset - first, bytes.subarray(at));
      this.queues.set(key, queue);
    }
    checkRestored({ read: at, total: bytes.length });
    this.topicsChanged();
  }
}

/** The header, a terminating zero byte, and the queues. */
function* chunks(head: Uint8Array, queues: readonly Iterable<Uint8Array>[]): Generator<Uint8Array> {
  for (let at = 0; at < head.length; at += snapshotChunkBytesMax)
    yield head.subarray(at, at + snapshotChunkBytesMax);
  yield new Uint8Array(1);
  for (const queue of queues) yield* queue;
}
