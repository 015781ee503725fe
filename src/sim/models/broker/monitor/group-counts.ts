import { codes } from "../model/codes.ts";
import type { Fields } from "../model/frames.ts";
import type { Expected } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import { settingsOf } from "./groups.ts";

/** The counts of one ordinary topic. Those of a whole group are compared at the clients. */
export function expectCounts(context: MonitorContext, { topic, consumerGroup }: Fields): Expected {
  if (topic === undefined) return { code: codes.success, hasAnyBody: true };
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
  const groups = state.topics.has(topic)
    ? consumerGroup === undefined
      ? [...new Set(readers.map(({ group }) => group))].sort()
      : [consumerGroup]
    : [];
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
    const dead = state.deadLetters(group);
    const due = state.readQueues(`%RETRY%${group}`).flatMap((queue) => state.undelivered(group, queue));
    const limit = context.unacknowledgedMax;
    return {
      group,
      topic,
      waiting: waiting + all.length - open.length,
      inFlight,
      retrying:
        open.length - inFlight + scheduled.length + due.filter(({ origin }) => origin === topic).length,
      dead: dead.length,
      deadOfTopic: dead.filter(({ origin = topic }) => origin === topic).length,
      isPaused: !settingsOf(context, group).consumeEnable,
      isStopped: waiting > 0 && openIn(group, topic) >= limit,
    };
  });
  const delayed = [...state.delayed.keys()].filter((id) => {
    const message = context.history.messages.get(id);
    return state.countedDelays.has(id) && message?.topic === topic && !state.isOrphan(id, message);
  });
  const scheduled = delayed.length === 0 ? [] : [[topic, delayed.length]];
  return {
    code: codes.success,
    json: { counts, ...(state.format >= 5 && { scheduled }), isTruncated: false },
  };
}
