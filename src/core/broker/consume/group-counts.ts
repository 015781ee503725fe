import { deadLetterTopicOf, retryTopicOf } from "../protocol/codes.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { progressOf } from "./consumer-progress.ts";

/** What a consumer group has yet to process of one topic, in one broker group. */
export interface GroupCount {
  readonly group: string;
  readonly topic: string;
  /** Not delivered yet. For remoting consumers, not committed yet. Delayed messages count once they are due. */
  readonly waiting: number;
  /** Popped, and neither acknowledged nor given up. */
  readonly inFlight: number;
  /** Failed or timed out, and not delivered again yet. */
  readonly retrying: number;
  /** The group's dead letters that it has not consumed. They are those of all its topics. */
  readonly dead: number;
  /** Whether the limit of unacknowledged messages holds back waiting ones. */
  readonly isStopped: boolean;
}

export interface GroupCounts {
  readonly counts: readonly GroupCount[];
  readonly isTruncated: boolean;
}

export interface CountsQuery {
  readonly nowMs: number;
  /** As in `ConsumerSettings`. */
  readonly unacknowledgedMax: number;
  /** If omitted, all topics. */
  readonly topic?: string | undefined;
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

function countDead(state: BrokerState, group: string): number {
  const topic = deadLetterTopicOf(group);
  return countWaiting(state, group, topic) + (state.deliveries.of(group, topic)?.open.size ?? 0);
}

function* subscriptionsOf({ readers }: BrokerState, only: string | undefined): Generator<[string, string]> {
  for (const group of only === undefined ? readers.groups() : [...readers.groupsOf(only).keys()].sort())
    for (const topic of only === undefined ? readers.topicsOf(group).keys() : [only]) yield [group, topic];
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

/** The counts of each group on each topic, as far as they can be computed in one turn. */
export function groupCountsOf(state: BrokerState, query: CountsQuery): GroupCounts {
  const { deliveries, scheduledRetries, topics } = state;
  const counts: GroupCount[] = [];
  let queues = 0;
  for (const [group, topic] of subscriptionsOf(state, query.topic)) {
    if (counts.length === rowsMax || queues >= queuesMax) return { counts, isTruncated: true };
    const deadTopic = deadLetterTopicOf(group);
    queues += 1 + (topics.get(topic)?.readQueues ?? 0) + (topics.get(deadTopic)?.readQueues ?? 0);
    if (!topics.has(topic) || topic === deadTopic) continue;
    const waiting = countWaiting(state, group, topic);
    // The open deliveries in the retry topic count for their origins.
    const isRetries = topic === retryTopicOf(group);
    if (isRetries && waiting === 0) continue;
    const { open, inFlight, staged } = isRetries
      ? { open: 0, inFlight: 0, staged: 0 }
      : deliveries.countOpen({ group, topic }, query.nowMs);
    counts.push({
      group,
      topic,
      waiting: waiting + staged,
      inFlight,
      retrying: open - inFlight + scheduledRetries.count(group, topic),
      dead: countDead(state, group),
      isStopped: waiting > 0 && isAtLimit(state, group, topic, query.unacknowledgedMax),
    });
  }
  return { counts, isTruncated: false };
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
    const count = countDead(state, group);
    if (count > 0) dead.set(group, count);
  }
  return { dead, isTruncated: false };
}
