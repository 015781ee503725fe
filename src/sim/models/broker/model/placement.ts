import type { MessageNote, Topic } from "../../../../core/broker/state/entries.ts";
import { hash, type Message } from "./messages.ts";
import type { Queue, StateModel } from "./state.ts";

const isCopyTopic = (name: string): boolean => /^%(RETRY|DLQ)%/.test(name);

/** The queue for a hash. */
export const spread = ({ readQueues, writeQueues, mixesHashes }: Topic, value: number): number =>
  ((mixesHashes ? Number(((BigInt(value) * 2_654_435_761n) % 2n ** 32n) / 4_096n) : value) % writeQueues) %
  readQueues;

export const isRemapped = (from: Topic, to: Topic): boolean =>
  from.writeQueues !== to.writeQueues ||
  Math.min(from.readQueues, from.writeQueues) !== Math.min(to.readQueues, to.writeQueues);

/** A delayed or half message, in the queue that it enters now. @param id its first entry. */
export function placed(state: StateModel, message: Message, id: number): Message {
  const topic = state.topics.get(message.topic);
  if (topic === undefined) return message;
  if ((state.remappedAt.get(topic.name) ?? -1) < id)
    return { ...message, queue: message.queue % topic.readQueues };
  const order = isCopyTopic(topic.name) ? 0 : hash(message.properties["__SHARDINGKEY"]);
  const queue = order === 0 ? (message.queue % topic.writeQueues) % topic.readQueues : spread(topic, order);
  return { ...message, queue };
}

export function isMisplaced(state: StateModel, message: Message, note: MessageNote): boolean {
  const [topic, id] = [state.topics.get(message.topic), note.released ?? note.commits];
  if (topic === undefined) return false;
  if (id !== undefined) return placed(state, message, id).queue !== message.queue;
  if (note.hashed) return spread(topic, hash(message.properties["__SHARDINGKEY"])) !== message.queue;
  return (note.due ?? note.half) === undefined && message.queue >= topic.readQueues;
}

/** Whether a change would leave a message in a removed queue, or let a later one overtake an unsettled one. */
export function isUnsafe(state: StateModel, to: Topic): boolean {
  const from = state.topics.get(to.name);
  if (from === undefined) return false;
  const readers = [...state.offsets.values(), ...state.subscriptions.values()];
  const groups = new Set(readers.filter(({ topic }) => topic === to.name).map(({ group }) => group));
  const firstUnsettled = (group: string, { id, first }: Queue): number => {
    const { next = [], open = [] } = state.subscription(group, to.name) ?? {};
    const undelivered = Math.max(first, next[id] ?? state.committed(group, to.name, id) ?? 0);
    return Math.min(undelivered, ...open.filter(({ queue }) => queue === id).map(({ offset }) => offset));
  };
  const isMarked = from.order === true || from.attributes?.["message.type"] === "FIFO";
  return state.readQueues(to.name).some((queue) => {
    const offsets = groups.size === 0 ? [queue.first] : [...groups].map((one) => firstUnsettled(one, queue));
    const unsettled = queue.all.slice(Math.min(...offsets));
    if (queue.id >= to.readQueues) return unsettled.length > 0 || queue.first < queue.all.length;
    if (!isRemapped(from, to) || isCopyTopic(to.name)) return false;
    return unsettled.some(({ order, format }) => isMarked || order !== 0 || format < 4);
  });
}
