import { type Micros, millisecond } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import { commitsOffset } from "../protocol/browsing.ts";
import { isGroupName, responseCodes } from "../protocol/codes.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { type ConsumerOffset, type OffsetCommit, offsetsEntry } from "../state/entries.ts";
import type { Queue } from "../state/queues.ts";
import { resumeOffsetOf } from "./consumer-progress.ts";
import { offsetIn } from "./pulls.ts";

/** Offset commits that arrive within this time share one log entry. */
const commitBatchDelay: Micros = 20 * millisecond;
/** Offsets per entry. Names are bounded, so the entry stays below 400 KiB. */
export const commitBatchMax = 1_024;

type Respond = (response: RemotingResponse) => void;

export const tooManyOffsets = ({ capacity }: BrokerState): RemotingResponse =>
  refuse(
    responseCodes.forbidden,
    `this broker group stores at most ${capacity.positionsMax} consumer offsets; delete unused topics and groups`,
  );

const positionOf = (state: BrokerState, fields: Fields): ConsumerOffset => ({
  group: fields["consumerGroup"] ?? "",
  topic: fields["topic"] ?? "",
  queue: Number(fields["queueId"]),
  offset: offsetIn(state, fields, "commitOffset"),
});

/**
 * As in RocketMQ, a new group reads a young queue from its start, so that it gets the first messages of a new topic.
 * That includes a queue that has never had a message, because one may arrive before the client looks up its end.
 * A group whose offsets were lost in a restore gets the first messages after it. Only after "not found" does the
 * client apply its `ConsumeFromWhere`.
 */
function youngStartOf({ capacity, clientOffsets }: BrokerState, queue: Queue): number | undefined {
  const { first, end } = queue;
  const isYoung = (start: number): boolean =>
    first <= start && (end > start || end === 0) && end - start <= capacity.youngQueueMax;
  return [0, clientOffsets.restoredAt(queue)].find(isYoung);
}

/** Commits and returns the offsets of pull consumers. */
export class ConsumerOffsets {
  private readonly context: BrokerContext;
  private pendingCommits: { readonly position: OffsetCommit; readonly reply: Respond }[] = [];
  private commitTimer: Timer | undefined;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  query(fields: Fields, reply: Reply): void {
    const { state, log } = this.context;
    const { group, topic, queue } = positionOf(state, fields);
    // Consumers commit one-way, and query immediately after a rebalance. The query must not overtake the
    // commit.
    this.flush();
    // A deposed leader may not know the latest offset.
    log.confirm(reply, () => {
      const extent = state.queue(topic, queue);
      const start = fields["setZeroIfNotFound"] === "false" ? undefined : youngStartOf(state, extent);
      const offset = resumeOffsetOf(state, group, extent) ?? start;
      if (offset !== undefined)
        reply({ fields: { offset: String(state.clientOffsets.toClient(extent, offset)) } });
      else reply(refuse(responseCodes.notFound, `the group ${group} has no offset in this queue`));
    });
  }

  /** @param isConsumer false for a tool. */
  update(fields: Fields, isConsumer: boolean, reply: Respond): void {
    const { state } = this.context;
    const position = positionOf(state, fields);
    this.commit(isConsumer ? { ...position, isProgress: true } : position, reply);
  }

  /** Commits the offset that a pull carries. The pull does not wait: the next one carries an offset again. */
  pulled(fields: Fields): void {
    if (!commitsOffset(fields)) return;
    const { group, topic, queue, offset } = positionOf(this.context.state, fields);
    const isValid = isGroupName(group) && Number.isSafeInteger(offset) && offset >= 0;
    if (isValid && offset !== this.context.state.consumed(group, topic, queue))
      this.update(fields, true, () => undefined);
  }

  commit(position: OffsetCommit, reply: Respond): void {
    const { state, clock } = this.context;
    if (!state.topics.has(position.topic)) return reply(noTopic(position.topic));
    if (!state.admitsPosition(position)) return reply(tooManyOffsets(state));
    this.pendingCommits.push({ position, reply });
    if (this.pendingCommits.length === 1)
      this.commitTimer = clock.at(clock.monotonic() + commitBatchDelay, () => this.flush());
    else if (this.pendingCommits.length === commitBatchMax) this.flush();
  }

  /** Appends the pending commits. A consumer gets its response once its offset is replicated. */
  private flush(): void {
    const { pendingCommits } = this;
    if (pendingCommits.length === 0) return;
    this.commitTimer?.cancel();
    this.pendingCommits = [];
    this.context.log.append([offsetsEntry(pendingCommits.map(({ position }) => position))], (refusal) => {
      for (const { reply } of pendingCommits) reply(refusal ?? {});
    });
  }
}
