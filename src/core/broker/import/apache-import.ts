import { defaultDelayLevelsMs, delayOfLevel } from "../produce/delay.ts";
import { permissions, propertyNames, retryTopicOf, sysFlags } from "../protocol/codes.ts";
import { decodeMessage, propertiesOf, type StoredMessage } from "../protocol/message.ts";
import { type ConsumerOffset, noteFor, type Topic, topicWithDefaults } from "../state/entries.ts";
import { ConsumeQueue } from "../state/format-1/consume-queue.ts";
import { halfTopic, scheduleTopic, timerTopic } from "../state/origins.ts";
import { queueKey, queueOfKey } from "../state/queues.ts";
import { isSystemTopic, type LegacyConfig } from "./apache-config.ts";
import { type HeldMessage, isPopLog, LegacyPops } from "./apache-pops.ts";
import {
  decidedTopic,
  LegacyTransactions,
  type UndecidedTransaction,
  type UndecidedTransactions,
} from "./apache-transactions.ts";

/** The initial state of a broker group that takes over from a legacy master. */
export interface ImportedState extends UndecidedTransactions {
  readonly topics: readonly Topic[];
  /** By `queueKey`. */
  readonly queues: ReadonlyMap<string, ConsumeQueue>;
  readonly offsets: readonly ConsumerOffset[];
  readonly delayed: readonly { readonly commitLogOffset: number; readonly due: number }[];
  /** Messages that consumers had popped but not acknowledged. */
  readonly held: readonly HeldMessage[];
  /**
   * For each retry topic, the number of messages that gRPC consumers had returned and not yet received again.
   * They no longer read those topics.
   */
  readonly givenBack: ReadonlyMap<string, number>;
}

interface DelayedMessage {
  readonly commitLogOffset: number;
  readonly due: number;
  /** The delay level. RocketMQ records a delivery offset for each. */
  readonly level: number | undefined;
  readonly offset: number;
}

/** The largest gap that is tolerated between two offsets of a queue. */
const gapMax = 1_000_000;

/** A delayed or half message with the topic and queue that it will be delivered to. */
export function asDelivered(message: StoredMessage): StoredMessage {
  if (![scheduleTopic, timerTopic, halfTopic].includes(message.topic)) return message;
  const properties = propertiesOf(message.properties);
  const topic = properties.get(propertyNames.realTopic) ?? "";
  return { ...message, topic, queue: Number(properties.get(propertyNames.realQueue)) || 0 };
}

/** Scans a legacy master's messages, oldest first, and rebuilds its consume queues and timers. */
export class LegacyImport {
  private readonly queues = new Map<string, ConsumeQueue>();
  /** When the first message of each topic was stored. */
  private readonly since = new Map<string, number>();
  private readonly waiting = new Map<string, DelayedMessage>();
  private readonly transactions = new LegacyTransactions();
  private readonly pops = new LegacyPops();
  private readonly delayLevelsMs: readonly number[];

  /** @param delayLevelsMs the master's `messageDelayLevel`. */
  constructor(delayLevelsMs: readonly number[] = defaultDelayLevelsMs) {
    this.delayLevelsMs = delayLevelsMs;
  }

  add(bytes: Uint8Array): void {
    const message = decodeMessage(bytes);
    const { topic, commitLogOffset, queue, queueOffset } = message;
    const properties = propertiesOf(message.properties);
    // Pop checkpoints wait in the timer topic, like delayed messages.
    if (isPopLog(properties.get(propertyNames.realTopic) ?? topic))
      return this.pops.note(message, properties);
    if (topic === scheduleTopic || topic === timerTopic) return this.wait(message, properties);
    if (topic === halfTopic) return this.transactions.noteHalf(message, properties);
    if (topic === decidedTopic) return this.transactions.noteDecisions(message);
    const stage = message.sysFlag & sysFlags.transaction;
    if (isSystemTopic(topic) || (stage !== 0 && stage !== sysFlags.committed)) return;
    if (stage === sysFlags.committed) this.transactions.noteCommitted(properties);
    if (this.waiting.size > 0) this.waiting.delete(waitingKey(asDelivered(message), properties));
    if (!this.since.has(topic)) this.since.set(topic, message.storedAt);
    const key = queueKey(topic, queue);
    const known = this.queues.get(key);
    const index = known ?? new ConsumeQueue();
    this.queues.set(key, index);
    // A topic that was deleted and recreated starts again at offset 0.
    if (known === undefined || (queueOffset === 0 && index.end > 0)) index.beginAt(queueOffset);
    if (queueOffset < index.end) return;
    if (queueOffset - index.end > gapMax) index.beginAt(queueOffset);
    const { tag = 0, order = 0 } = noteFor(properties);
    // Point missing offsets at the next message, so that consumers continue. They may receive that message
    // twice.
    while (index.end <= queueOffset) index.add({ commitLogOffset, storedAt: message.storedAt, tag, order });
  }

  private wait(message: StoredMessage, properties: ReadonlyMap<string, string>): void {
    const { topic, commitLogOffset, queue, queueOffset: offset, storedAt } = message;
    const level = topic === scheduleTopic ? queue + 1 : undefined;
    const due =
      level === undefined
        ? Number(properties.get(propertyNames.dueAtMs))
        : storedAt + delayOfLevel(this.delayLevelsMs, level);
    const key = waitingKey(asDelivered(message), properties);
    // A long delay is rescheduled in several steps. The last one counts.
    this.waiting.delete(key);
    this.waiting.set(key, {
      commitLogOffset,
      due: Number.isSafeInteger(due) ? due : storedAt,
      level,
      offset,
    });
  }

  finish(config: LegacyConfig): ImportedState {
    const undecided = this.transactions.finish(config);
    const topics = this.topics(config, undecided.transactions);
    const queues = new Map(
      [...this.queues]
        .filter(([key]) => topics.has(queueOfKey(key).topic))
        .sort(([a], [b]) => (a < b ? -1 : 1)),
    );
    const offsets = config.offsets
      .filter(({ topic }) => topics.has(topic))
      .map((position) => {
        // An offset past the end would skip future messages.
        const end = queues.get(queueKey(position.topic, position.queue))?.end ?? 0;
        return { ...position, offset: Math.min(position.offset, end) };
      });
    const byCommitLogOffset = (a: DelayedMessage, b: DelayedMessage): number =>
      a.commitLogOffset - b.commitLogOffset;
    const delayed = [...this.waiting]
      .filter(([key, { level, offset }]) => key.startsWith("@") || !isDelivered(config, level, offset))
      .map(([, message]) => message)
      .sort(byCommitLogOffset)
      .map(({ commitLogOffset, due }) => ({ commitLogOffset, due }));
    const sorted = [...topics.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const held = this.pops.finish(config).filter(({ topic }) => topics.has(topic));
    const givenBack = pendingRetriesOf(config.groups, queues, offsets);
    const transactions = undecided.transactions.filter(({ topic }) => topics.has(topic));
    return { ...undecided, topics: sorted, queues, offsets, delayed, held, givenBack, transactions };
  }

  private topics(
    { topics: configured, groups }: LegacyConfig,
    transactions: readonly UndecidedTransaction[],
  ): ReadonlyMap<string, Topic> {
    const queueCounts = new Map<string, number>();
    for (const { topic, queue } of [...[...this.queues.keys()].map(queueOfKey), ...transactions])
      queueCounts.set(topic, Math.max(queueCounts.get(topic) ?? 0, queue + 1));
    const since = new Map([
      ...transactions.map(({ topic, storedAt }) => [topic, storedAt] as const),
      ...this.since,
    ]);
    const topics = new Map(configured?.table);
    // Drop the topics that RocketMQ creates automatically, unless they have messages.
    for (const { name, permission } of [...topics.values()]) {
      const isAutoCreated = name === "BenchmarkTest" || (permission & permissions.inherit) !== 0;
      if (isAutoCreated && !queueCounts.has(name)) topics.delete(name);
    }
    const add = (name: string, queues: number): void => {
      if (!topics.has(name)) topics.set(name, topicWithDefaults(name, queues));
    };
    // A topic that the file does not list was deleted, unless the file is older than the topic.
    for (const [topic, queues] of queueCounts)
      if (configured === undefined || (since.get(topic) ?? 0) > configured.changedAt) add(topic, queues);
    // RocketMQ creates a topic with its cluster's name, and one for that cluster's replies.
    for (const { name, permission } of configured?.table.values() ?? [])
      if ((permission & permissions.inherit) !== 0) topics.delete(`${name}_REPLY_TOPIC`);
    for (const group of groups) add(retryTopicOf(group), 1);
    return topics;
  }
}

/** RocketMQ has a retry topic for each group and topic of pop consumers. */
function pendingRetriesOf(
  groups: readonly string[],
  queues: ReadonlyMap<string, ConsumeQueue>,
  offsets: readonly ConsumerOffset[],
): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const [key, { first, end }] of queues) {
    const { topic, queue } = queueOfKey(key);
    const group = groups.find((candidate) =>
      ["_", "+"].some((mark) => topic.startsWith(`${retryTopicOf(candidate)}${mark}`)),
    );
    if (group === undefined || groups.some((candidate) => retryTopicOf(candidate) === topic)) continue;
    const read = offsets.find(
      (position) => position.topic === topic && position.group === group && position.queue === queue,
    );
    const left = end - Math.max(first, read?.offset ?? 0);
    if (left > 0) found.set(topic, (found.get(topic) ?? 0) + left);
  }
  return found;
}

/**
 * A delayed message keeps its id when it is released. One without an id is matched by the delivery offset of
 * its level.
 */
function waitingKey(delivered: StoredMessage, properties: ReadonlyMap<string, string>): string {
  const id = properties.get(propertyNames.uniqueId);
  return id === undefined
    ? `${delivered.commitLogOffset}`
    : `@${id}@${delivered.topic}@${delivered.reconsumed}`;
}

const isDelivered = ({ delayed }: LegacyConfig, level: number | undefined, offset: number): boolean =>
  level !== undefined && offset < (delayed.get(level) ?? 0);
