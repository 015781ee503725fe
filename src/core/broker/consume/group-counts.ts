import { deadLetterTopicOf, retryTopicOf } from "../protocol/codes.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { type OriginCounts, unknownOrigin } from "../state/group-messages.ts";
import { progressOf } from "./consumer-progress.ts";

/** What a consumer group has yet to process of one topic, in one broker group. */
export interface GroupCount {
  readonly group: string;
  readonly topic: string;
  /** Not delivered yet. For remoting consumers, not committed yet. Delayed messages count once they are due. */
  readonly waiting: number;
  /** Popped, and neither acknowledged nor given up. */
  readonly inFlight: number;
  /** Failed, timed out or replayed, and not delivered again yet. */
  readonly retrying: number;
  /** The group's dead letters that it has not replayed, discarded or consumed. They are those of all its topics. */
  readonly dead: number;
  /** Those among them that came from this topic, or whose topic is not recorded. Earlier releases omit it. */
  readonly deadOfTopic?: number | undefined;
  /** Whether the group has `consumeEnable=false`. Earlier releases omit it. */
  readonly isPaused?: boolean | undefined;
  /** Whether the limit of unacknowledged messages holds back waiting ones. */
  readonly isStopped: boolean;
}

export interface GroupCounts {
  readonly counts: readonly GroupCount[];
  /** The delayed messages that are not due yet, for each topic that has any. Undefined before format 5. */
  readonly scheduled?: readonly (readonly [topic: string, count: number])[] | undefined;
  readonly isTruncated: boolean;
}

export interface CountsQuery {
  readonly nowMs: number;
  /** As in `ConsumerSettings`. */
  readonly unacknowledgedMax: number;
  isPaused(group: string): boolean;
  /** If omitted, all topics. */
  readonly topic?: string | undefined;
  /** If omitted, all groups. If both are named, the group has a row even before it has consumed the topic. */
  readonly group?: string | undefined;
}

const rowsMax = 1_000;
/** Queues that one query examines, in a few milliseconds. */
const queuesMax = 16_000;

/** The messages that a group has not taken from its queues yet. */
export function countWaiting(state: BrokerState, group: string, topic: string): number {
  let waiting = 0;
  for (const { queue, pullOffset } of progressOf(state, group, topic))
    waiting += Math.max(0, queue.end - Math.max(queue.first, pullOffset));
  return waiting;
}

const sumOf = (counts: OriginCounts): number => counts.values().reduce((sum, count) => sum + count, 0);

/** The messages of a group's retry or dead-letter topic that it has not been delivered. */
function undeliveredByOrigin(state: BrokerState, group: string, topic: string): OriginCounts {
  const counts: OriginCounts = new Map();
  for (const { queue, pullOffset } of progressOf(state, group, topic))
    state.groupMessages.countFrom(queue, Math.max(queue.first, pullOffset), counts);
  return counts;
}

function deadByOrigin(state: BrokerState, group: string): OriginCounts {
  const topic = deadLetterTopicOf(group);
  const counts = undeliveredByOrigin(state, group, topic);
  for (const queue of state.queuesOf(topic))
    state.groupMessages.countEach(
      queue,
      state.deliveries.of(group, topic)?.open.from(queue.id, 0) ?? [],
      counts,
    );
  return counts;
}

function groupsIn({ readers }: BrokerState, { topic, group }: CountsQuery): Iterable<string> {
  if (group !== undefined) return [group];
  return topic === undefined ? readers.groups() : [...readers.groupsOf(topic).keys()].sort();
}

/** Whether a group has as many open deliveries of a topic as it may. */
export function isAtLimit(
  state: BrokerState,
  group: string,
  topic: string,
  unacknowledgedMax: number,
): boolean {
  return (state.deliveries.of(group, topic)?.open.size ?? 0) >= unacknowledgedMax;
}

/** A row for each topic that a group consumes, and for each deleted one of which it has dead letters. */
function* rowsOf(state: BrokerState, group: string, query: CountsQuery): Generator<GroupCount> {
  const { deliveries, scheduledCounts, topics, readers } = state;
  const dead = deadByOrigin(state, group);
  const dueRetries = undeliveredByOrigin(state, group, retryTopicOf(group));
  const names =
    query.topic === undefined ? new Set([...readers.topicsOf(group).keys(), ...dead.keys()]) : [query.topic];
  for (const topic of names) {
    if (topic === unknownOrigin || topic === deadLetterTopicOf(group)) continue;
    if (!topics.has(topic) && !dead.has(topic)) continue;
    // The messages in the retry topic count for their origins.
    const isRetries = topic === retryTopicOf(group);
    const waiting = isRetries ? (dueRetries.get(unknownOrigin) ?? 0) : countWaiting(state, group, topic);
    if (isRetries && waiting === 0) continue;
    const { open, inFlight, staged } = isRetries
      ? { open: 0, inFlight: 0, staged: 0 }
      : deliveries.countOpen({ group, topic }, query.nowMs);
    yield {
      group,
      topic,
      waiting: waiting + staged,
      inFlight,
      retrying: open - inFlight + scheduledCounts.retriesOf(group, topic) + (dueRetries.get(topic) ?? 0),
      dead: sumOf(dead),
      deadOfTopic: (dead.get(topic) ?? 0) + (dead.get(unknownOrigin) ?? 0),
      isPaused: query.isPaused(group),
      isStopped: waiting > 0 && isAtLimit(state, group, topic, query.unacknowledgedMax),
    };
  }
}

function scheduledOf(state: BrokerState, { topic, group }: CountsQuery): GroupCounts["scheduled"] {
  const { scheduledCounts, readers } = state;
  const all = group === undefined ? scheduledCounts.topics() : readers.topicsOf(group).keys();
  return Iterator.from(topic === undefined ? all : [topic])
    .map((name) => [name, scheduledCounts.messagesOf(name)] as const)
    .filter(([, count]) => count > 0)
    .take(rowsMax)
    .toArray();
}

/** The counts of each group on each topic, as far as they can be computed in one turn. */
export function groupCountsOf(state: BrokerState, query: CountsQuery): GroupCounts {
  const counts: GroupCount[] = [];
  const scheduled = state.format < 5 ? undefined : scheduledOf(state, query);
  const queuesOf = (topic: string): number => 1 + (state.topics.get(topic)?.readQueues ?? 0);
  let queues = 0;
  for (const group of groupsIn(state, query)) {
    if (queues >= queuesMax) return { counts, scheduled, isTruncated: true };
    queues += queuesOf(deadLetterTopicOf(group)) + queuesOf(retryTopicOf(group));
    for (const row of rowsOf(state, group, query)) {
      if (counts.length === rowsMax || queues >= queuesMax) return { counts, scheduled, isTruncated: true };
      queues += queuesOf(row.topic);
      counts.push(row);
    }
  }
  return { counts, scheduled, isTruncated: scheduled?.length === rowsMax };
}

export interface DeadLetterCounts {
  /** By group. */
  readonly dead: ReadonlyMap<string, number>;
  readonly isTruncated: boolean;
}

/** The groups that have dead letters, even if `groupCountsOf` omits them or their topics have been deleted. */
export function deadLetterCountsOf(state: BrokerState): DeadLetterCounts {
  const prefix = deadLetterTopicOf("");
  const dead = new Map<string, number>();
  let queues = 0;
  for (const topic of state.topics.keys()) {
    if (!topic.startsWith(prefix)) continue;
    if (dead.size === rowsMax || queues >= queuesMax) return { dead, isTruncated: true };
    queues += 1 + (state.topics.get(topic)?.readQueues ?? 0);
    const group = topic.slice(prefix.length);
    const count = sumOf(deadByOrigin(state, group));
    if (count > 0) dead.set(group, count);
  }
  return { dead, isTruncated: false };
}
