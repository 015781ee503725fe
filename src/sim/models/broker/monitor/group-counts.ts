import { codes } from "../model/codes.ts";
import type { Expected } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";

/** The counts of one ordinary topic. */
export function expectCounts(context: MonitorContext, topic: string): Expected {
  const state = context.state();
  const waitingIn = (group: string, name: string): number =>
    state.readQueues(name).reduce((sum, { id, first, all }) => {
      const next = state.subscription(group, name)?.next[id] ?? state.committed(group, name, id) ?? 0;
      return sum + Math.max(0, all.length - Math.max(first, next));
    }, 0);
  const openIn = (group: string, name: string): number => state.subscription(group, name)?.open.length ?? 0;
  const readers = [...state.offsets.values(), ...state.subscriptions.values()].filter(
    (one) => one.topic === topic,
  );
  const groups = state.topics.has(topic) ? [...new Set(readers.map(({ group }) => group))].sort() : [];
  const counts = groups.map((group) => {
    const [all, waiting] = [state.repeatable(group, topic), waitingIn(group, topic)];
    const open = all.filter(({ stage }) => stage === undefined);
    const inFlight = open.filter(({ until, hasFailed }) => until > context.nowMs() && !hasFailed).length;
    const scheduled = [...state.delayed.keys()].filter((id) => {
      const message = context.history.messages.get(id);
      return (
        message?.topic === `%RETRY%${group}` &&
        message.properties["RETRY_TOPIC"] === topic &&
        !state.isOrphan(id, message)
      );
    });
    const limit = context.unacknowledgedMax;
    return {
      group,
      topic,
      waiting: waiting + all.length - open.length,
      inFlight,
      retrying: open.length - inFlight + scheduled.length,
      dead: waitingIn(group, `%DLQ%${group}`) + openIn(group, `%DLQ%${group}`),
      isStopped: waiting > 0 && openIn(group, topic) >= limit,
    };
  });
  return { code: codes.success, json: { counts, isTruncated: false } };
}
