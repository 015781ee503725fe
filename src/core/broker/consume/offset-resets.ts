import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { queueJson } from "../admin/admin-requests.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import { requests, responseCodes } from "../protocol/codes.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { type ConsumerOffset, resetEntry, toJson } from "../state/entries.ts";
import type { Queue } from "../state/queues.ts";
import { offsetAtTime } from "../state/store-times.ts";
import { respondAfter } from "../steps.ts";
import { isBroadcasting } from "./clients.ts";
import { noGroup } from "./consumer-groups.ts";
import { type ConsumerOffsets, commitBatchMax, tooManyOffsets } from "./consumer-offsets.ts";
import { progressOf } from "./consumer-progress.ts";
import { offsetIn, pullFields } from "./pulls.ts";

const encoder = new TextEncoder();

/**
 * Moves the offsets of a consumer group, whether or not it is running. As in RocketMQ 5, a pull consumer learns
 * of a reset from the response to its next pull. The reset is replicated, so a new leader reports it too.
 */
export class OffsetResets {
  private readonly context: BrokerContext;
  private readonly offsets: ConsumerOffsets;

  constructor(context: BrokerContext, offsets: ConsumerOffsets) {
    this.context = context;
    this.offsets = offsets;
  }

  reset(fields: Fields, reply: Reply): void {
    const { state, groups } = this.context;
    const { group = "", topic = "" } = fields;
    if (!state.topics.has(topic)) reply(noTopic(topic));
    else if (!groups.exists(group) && !state.readers.topicsOf(group).has(topic)) reply(noGroup(group));
    else respondAfter(reply, this.resetQueues(fields, reply));
  }

  private *resetQueues(fields: Fields, reply: Reply): Task<RemotingResponse | undefined> {
    const { group = "", topic = "", isForce } = fields;
    const [only, given] = [Number(fields["queueId"] ?? -1), Number(fields["offset"] ?? -1)];
    const progress = progressOf(this.context.state, group, topic).filter(
      ({ queue }) => only < 0 || queue.id === only,
    );
    if (progress.length === 0)
      return refuse(responseCodes.systemError, `topic ${topic} has no queue ${only}`);
    const { clientOffsets } = this.context.state;
    const [all, moved]: [ConsumerOffset[], ConsumerOffset[]] = [[], []];
    const now = Math.floor(this.context.clock.wall() / millisecond);
    for (const { queue, consumerOffset } of progress) {
      const offset =
        only >= 0 && given !== -1
          ? clientOffsets.toQueue(queue, given)
          : yield* this.offsetAt(queue, Number(fields["timestamp"]), now);
      if (offset < queue.first || offset > queue.end) {
        const [min, max] = [queue.first, queue.end].map((limit) => clientOffsets.toClient(queue, limit));
        return refuse(responseCodes.systemError, `the offset must be from ${min} to ${max}`);
      }
      // Without force, a reset skips no message.
      const stays = only < 0 && isForce === "false" && offset > consumerOffset;
      const position = { group, topic, queue: queue.id, offset: stays ? consumerOffset : offset };
      all.push(position);
      if (!stays) moved.push(position);
    }
    if (progress.some(({ queue }) => this.context.state.queue(topic, queue.id).first > queue.first))
      return refuse(
        responseCodes.systemError,
        "messages expired during the reset, so nothing was changed; repeat it",
      );
    // Broadcasting consumers keep their own offsets, and each of them must learn of the reset.
    const listeners = this.context.clients.consumers(group).filter((client) => isBroadcasting(client, group));
    this.store(moved, listeners.length === 0, reply, () => {
      for (const client of listeners)
        this.context.clients.notify(client, {
          code: requests.resetClientOffset,
          fields: { group, topic, timestamp: fields["timestamp"] ?? "", isForce: "true" },
          body: this.tableOf(moved, client.language === "CPP"),
        });
      reply({ body: this.tableOf(all, false) });
    });
    return undefined;
  }

  /** A negative time means the end of the queue. */
  private *offsetAt(queue: Queue, time: number, now: number): Task<number> {
    return time < 0 ? queue.end : yield* offsetAtTime(this.context.index, queue, { time, now });
  }

  /** @param isList selects the form for C++ clients, which cannot parse objects as keys. */
  private tableOf(positions: readonly ConsumerOffset[], isList: boolean): Uint8Array {
    const { name: brokerName, state } = this.context;
    const offsets = positions.map(({ topic, queue, offset }) => ({
      topic,
      queue,
      offset: state.clientOffsets.toClient({ topic, id: queue }, offset),
    }));
    if (isList)
      return toJson({
        offsetTable: offsets.map(({ topic, queue, offset }) => ({
          brokerName,
          queueId: queue,
          topic,
          offset,
        })),
      });
    const rows = offsets.map(
      ({ topic, queue, offset }) => `${queueJson(brokerName, topic, queue)}:${offset}`,
    );
    return encoder.encode(`{"offsetTable":{${rows.join(",")}}}`);
  }

  /** Resets one group to the first messages that another has not acknowledged. */
  clone({ srcGroup = "", destGroup: group = "", topic: only = "", offline }: Fields, reply: Reply): void {
    const { state, clients } = this.context;
    const subscribed = clients.subscriptions(srcGroup);
    const topics = [...state.readers.topicsOf(srcGroup).keys()]
      .filter((topic) => only === "" || topic === only)
      .filter((topic) => offline === "true" || subscribed.size === 0 || subscribed.has(topic));
    const offsets = topics.sort().flatMap((topic) => {
      const hasPopped = state.deliveries.of(srcGroup, topic) !== undefined;
      return progressOf(state, srcGroup, topic)
        .filter(({ queue }) => hasPopped || state.consumed(srcGroup, topic, queue.id) !== undefined)
        .map(({ queue, consumerOffset: offset }) => ({ group, topic, queue: queue.id, offset }));
    });
    if (offsets.length === 0)
      return reply(refuse(responseCodes.systemError, `the group ${srcGroup} has no offsets to clone`));
    this.store(offsets, true, reply, () => reply({}));
  }

  private store(
    offsets: readonly ConsumerOffset[],
    redirects: boolean,
    reply: Reply,
    stored: () => void,
  ): void {
    const { state, log } = this.context;
    if (!offsets.every((position) => state.admitsPosition(position))) return reply(tooManyOffsets(state));
    const entries = Array.from({ length: Math.max(1, Math.ceil(offsets.length / commitBatchMax)) }, (_, at) =>
      resetEntry({ offsets: offsets.slice(at * commitBatchMax, (at + 1) * commitBatchMax), redirects }),
    );
    log.append(
      entries,
      reply.guard((refusal) => (refusal === undefined ? stored() : reply(refusal))),
    );
  }

  /** Responds to a pull from a queue whose reset is pending. @returns false if none is. */
  redirect(fields: Fields, reply: Reply): boolean {
    const { consumerGroup: group = "", topic = "" } = fields;
    const { state } = this.context;
    const queue = Number(fields["queueId"]);
    const offset = state.groups.pendingReset({ group, topic, queue });
    if (offset === undefined || !state.topics.has(topic)) return false;
    const next = pullFields(state, state.queue(topic, queue), offset);
    if (offsetIn(state, fields, "queueOffset") !== offset)
      reply({ code: responseCodes.pullOffsetMoved, fields: next });
    // The consumer has followed. It gets no message until that is stored, or its next pull would be sent back.
    else
      this.offsets.commit({ group, topic, queue, offset }, (response) =>
        reply(response.code === undefined ? { code: responseCodes.pullAgain, fields: next } : response),
      );
    return true;
  }
}
