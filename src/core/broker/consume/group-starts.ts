import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { type BrokerContext, needsFormatFive, noTopic } from "../context.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { RemotingResponse, Reply } from "../protocol/remoting-server.ts";
import { startEntry } from "../state/entries.ts";
import { offsetAtTime } from "../state/store-times.ts";

/**
 * Lets a group that has no progress on a topic start with the messages that were stored since `timestamp`. Without that
 * field, it changes nothing, and a group without progress gets the leader's time in the field `now`.
 */
export function* startGroup(
  context: BrokerContext,
  { consumerGroup: group = "", topic = "", timestamp }: Fields,
  reply: Reply,
): Task<RemotingResponse | undefined> {
  const { state, index, clock, log } = context;
  if (!state.topics.has(topic)) return noTopic(topic);
  if (state.readers.groupsOf(topic).has(group)) return {};
  if (state.format < 5) return needsFormatFive("starting a group at the end");
  const now = Math.floor(clock.wall() / millisecond);
  if (timestamp === undefined) return { fields: { now: String(now) } };
  const seenAt = state.position;
  const offsets: number[] = [];
  for (const queue of state.queuesOf(topic))
    offsets.push(yield* offsetAtTime(index, queue, { time: Number(timestamp), now }));
  log.append([startEntry({ group, topic, offsets, seenAt })], (refusal) => reply(refusal ?? {}));
  return undefined;
}
