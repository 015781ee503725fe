import { concatBytes } from "../../base/bytes.ts";
import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { pause } from "../../io/pause.ts";
import { needsToRead, subscribe } from "../access/needs.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import type { Located } from "../index/message-index.ts";
import { propertyNames, requests, responseCodes } from "../protocol/codes.ts";
import { readable } from "../protocol/long-properties.ts";
import { addressOf, decodeMessage, propertiesOf } from "../protocol/message.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { toJson } from "../state/entries.ts";
import { type Queue, retains } from "../state/queues.ts";
import { offsetAtTime } from "../state/store-times.ts";
import { hasUnreadable, readById, readFor, respondAfter, unreadableNow } from "../steps.ts";

const foundMax = 64;
const listedMax = 1_024;

/** Finds messages by time, by id and by key. */
export class MessageQueries {
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /**
   * Whether a follower can serve the request. Tools send a lookup to the broker that the id names, which may no longer
   * lead. An applied message never changes, but a follower cannot tell whether a later one exists.
   */
  isLocal({ code, fields }: RemotingCommand): boolean {
    return code === requests.viewMessageById && Number(fields["offset"]) <= this.context.state.position;
  }

  handle({ code, fields }: RemotingCommand, reply: Reply): void {
    if (code === requests.viewMessageById)
      return respondAfter(reply, this.view(Number(fields["offset"]), reply));
    if (code === requests.queryMessage) return respondAfter(reply, this.search(fields, reply));
    if (code === requests.queryConsumeQueue) return respondAfter(reply, this.listQueue(fields, reply));
    const { topic = "", queueId = "0" } = fields;
    const queue = this.context.state.queue(topic, Number(queueId));
    const { first, end, oldest } = queue;
    if (code === requests.getMaxOffset) reply(offsetResponse(this.shown(queue, end)));
    else if (code === requests.getMinOffset) reply(offsetResponse(this.shown(queue, first)));
    else if (code === requests.searchOffsetByTime) respondAfter(reply, this.offsetAt(fields));
    else reply({ fields: { timestamp: String(first < end ? oldest.storedAt : -1) } });
  }

  private shown(queue: Queue, offset: number): number {
    return this.context.state.clientOffsets.toClient(queue, offset);
  }

  /** The first message at or after a time or, for the upper boundary, the last one at or before it. */
  private *offsetAt({
    topic = "",
    queueId = "0",
    timestamp = "0",
    boundaryType,
  }: Fields): Task<RemotingResponse> {
    const { state, index, clock } = this.context;
    const queue = state.queue(topic, Number(queueId));
    const isUpper = boundaryType?.toUpperCase() === "UPPER";
    const now = Math.floor(clock.wall() / millisecond);
    const offset = yield* offsetAtTime(index, queue, { time: Number(timestamp) + Number(isUpper), now });
    return offsetResponse(this.shown(queue, Math.max(queue.first, offset - Number(isUpper))));
  }

  private *view(commitLogOffset: number, reply: Reply): Task<RemotingResponse> {
    const { state, index } = this.context;
    const message = yield* readById(this.context, reply, commitLogOffset);
    if (message === undefined)
      return refuse(responseCodes.systemError, `there is no message at offset ${commitLogOffset}`);
    const { topic, queue: id } = addressOf(message);
    const denied = reply.refusalOf([subscribe(topic), ...needsToRead(topic, message)]);
    if (denied !== undefined) return denied;
    const queue = state.queue(topic, id);
    const found = yield* index.firstWith(queue, "commitLogOffset", commitLogOffset);
    return { body: readable(message, this.shown(queue, found?.offset ?? queue.end), commitLogOffset) };
  }

  /** Entries of a queue, as RocketMQ's consume queue holds them. Our index has neither the size nor that hash. */
  private *listQueue(
    { topic = "", queueId = "0", index: from, count }: Fields,
    reply: Reply,
  ): Task<RemotingResponse> {
    const { state, index } = this.context;
    if (!state.topics.has(topic)) return noTopic(topic);
    const queue = state.queue(topic, Number(queueId));
    const start = state.clientOffsets.toQueue(queue, Number(from));
    const entries = retains(queue, start)
      ? yield* index.entries(queue, start, Math.min(listedMax, Number(count)))
      : [];
    const locations = entries.map(({ location }) => location);
    const messages = yield* readFor(this.context, reply, locations, state.capacity.responseBytesMax);
    const queueData = messages.map((message, at) => ({
      physicOffset: entries[at]?.commitLogOffset,
      ...(message ? { physicSize: message.length, tagsCode: tagCodeOf(message) } : { msg: "unreadable" }),
    }));
    return {
      body: toJson({
        minQueueIndex: this.shown(queue, queue.first),
        maxQueueIndex: this.shown(queue, queue.end),
        queueData,
      }),
    };
  }

  /** The queue's entry for a message that was read from a commit log offset; undefined if it is not retained. */
  private *entryOf(queue: Queue, message: Uint8Array, location: number): Task<Located | undefined> {
    const { index } = this.context;
    const own = yield* index.firstWith(queue, "commitLogOffset", location);
    if (own?.commitLogOffset === location) return own;
    // A copy has the queue offset of its original.
    const { queueOffset } = decodeMessage(message);
    const [copy] =
      queue.copies.length > 0 && retains(queue, queueOffset)
        ? yield* index.entries(queue, queueOffset, 1)
        : [];
    return copy?.location === location ? copy : undefined;
  }

  private *search(fields: Fields, reply: Reply): Task<RemotingResponse> {
    const { topic = "", key = "", maxNum, beginTimestamp, endTimestamp } = fields;
    const { state, index, clock } = this.context;
    if (!state.topics.has(topic)) return noTopic(topic);
    const queues = state.queuesOf(topic);
    const countMax = Math.min(foundMax, Math.max(1, Number(maxNum) || 32));
    const times = { from: Number(beginTimestamp) || 0, to: Number(endTimestamp) || Number.MAX_SAFE_INTEGER };
    const { responseBytesMax } = state.capacity;
    const found = new Map<number, Uint8Array>();
    let bytes = 0;
    // Earlier messages belong to a deleted topic of the same name.
    const oldest = Math.min(
      ...queues.flatMap((queue) => (queue.first < queue.end ? queue.oldest.commitLogOffset : [])),
    );
    for (let before = state.position + 1; before > oldest; yield* pause(clock, 0)) {
      const candidates = yield* index.withKey({ topic, key, times, before, countMax }, oldest);
      const messages = yield* readFor(this.context, reply, candidates, responseBytesMax);
      if (hasUnreadable(this.context, candidates, messages)) return unreadableNow;
      for (const [at, message] of messages.entries()) {
        before = candidates[at] as number;
        const queue = message && hasKey(message, topic, key) ? queues[addressOf(message).queue] : undefined;
        if (message === undefined || queue === undefined) continue;
        const entry = yield* this.entryOf(queue, message, before);
        if (entry === undefined || found.has(entry.commitLogOffset)) continue;
        if (reply.refusalOf(needsToRead(topic, message)) !== undefined) continue;
        bytes += message.length;
        if (found.size > 0 && bytes > responseBytesMax) return searchResponse(found);
        const { offset, commitLogOffset } = entry;
        found.set(commitLogOffset, readable(message, this.shown(queue, offset), commitLogOffset));
        if (found.size === countMax) return searchResponse(found);
      }
      if (messages.length === 0) break;
    }
    return searchResponse(found);
  }
}

const offsetResponse = (offset: number): RemotingResponse => ({ fields: { offset: String(offset) } });

/** @param found by id. Copies are found in the order of their own entries, so the messages are sorted. */
function searchResponse(found: ReadonlyMap<number, Uint8Array>): RemotingResponse {
  if (found.size === 0)
    return refuse(responseCodes.notFound, "can not find message, maybe time range not correct");
  const body = concatBytes([...found].sort(([a], [b]) => b - a).map(([, message]) => message));
  return { fields: { indexLastUpdateTimestamp: "0", indexLastUpdatePhyoffset: "0" }, body };
}

/** Java's `hashCode` of the tag. */
function tagCodeOf(message: Uint8Array): number {
  const tag = propertiesOf(decodeMessage(message).properties).get(propertyNames.tag) ?? "";
  return tag.split("").reduce((hash, unit) => (31 * hash + unit.charCodeAt(0)) | 0, 0);
}

function hasKey(bytes: Uint8Array, topic: string, key: string): boolean {
  const message = decodeMessage(bytes);
  const properties = propertiesOf(message.properties);
  const keys = [
    properties.get(propertyNames.uniqueId),
    ...(properties.get(propertyNames.keys) ?? "").split(" "),
  ];
  return message.topic === topic && keys.includes(key);
}
