import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { type BrokerContext, needsFormatFive, noTopic } from "../context.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { RemotingResponse, Reply } from "../protocol/remoting-server.ts";
import { subscriptionKey } from "../state/deliveries.ts";
import { startEntry } from "../state/entries.ts";
import { offsetAtTime } from "../state/store-times.ts";

/**
 * Lets a group that has no progress on a topic start with the messages that were stored since `timestamp`. Without that
 * field, it changes nothing, and a group without progress gets the leader's time in the field `now`. A group that has
 * started in this way gets the time since its start in `ageMs`, so that it can start there in other broker groups too.
 */
export function* startGroup(
  context: BrokerContext,
  { consumerGroup: group = "", topic = "", timestamp }: Fields,
  reply: Reply,
): Task<RemotingResponse | undefined> {
  const { state, index, clock, log } = context;
  if (!state.topics.has(topic)) return noTopic(topic);
  const now = Math.floor(clock.wall() / millisecond);
  const startTime = state.startTimes.get(subscriptionKey({ group, topic }));
  if (startTime !== undefined) return { fields: { ageMs: String(now - startTime) } };
  if (state.readers.groupsOf(topic).has(group)) return {};
  if (state.format < 5) return needsFormatFive("starting a group at the end");
  if (timestamp === undefined) return { fields: { now: String(now) } };
  const [time, seenAt] = [Number(timestamp), state.position];
  const offsets: number[] = [];
  for (const queue of state.queuesOf(topic)) offsets.push(yield* offsetAtTime(index, queue, { time, now }));
  log.append([startEntry({ group, topic, offsets, time, seenAt })], (refusal) => reply(refusal ?? {}));
  return undefined;
}
