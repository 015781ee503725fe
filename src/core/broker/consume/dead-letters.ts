import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { needsToRead } from "../access/needs.ts";
import { type BrokerContext, needsFormatFive, noTopic } from "../context.ts";
import type { Sends } from "../produce/sends.ts";
import { deadLetterTopicOf, responseCodes } from "../protocol/codes.ts";
import { errorField } from "../protocol/failure.ts";
import { decodeMessage, type StoredMessage } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import { outcomeUnknown, type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { isOwnDeadLetters, stateOfLetter } from "../state/dead-letter-states.ts";
import type { Receipt } from "../state/deliveries.ts";
import { discardEntry, type MessageNote } from "../state/entries.ts";
import { originsOf } from "../state/origins.ts";
import { retains } from "../state/queues.ts";
import { hasUnreadable, respondAfter, unreadableNow } from "../steps.ts";
import { receiptOf } from "./receipts.ts";

type Popped = Omit<Receipt, "attempt">;
/** @returns a refusal, unless it responds itself. */
type Use = (message: StoredMessage, bytes: Uint8Array) => RemotingResponse | undefined;

const illegal = (why: string): RemotingResponse => refuse(responseCodes.illegalMessage, why);
const notOwn = (group: string): RemotingResponse =>
  illegal(`the message is not among the group's dead letters, in ${deadLetterTopicOf(group)}`);

/** The commit log offsets of a group's message, and of the entry that holds it. Both are -1 if it has expired. */
export function* locateMessage(
  { state, index }: BrokerContext,
  message: Popped,
): Task<{ readonly id: number; readonly location: number }> {
  const copy = state.deliveries.find(message)?.copy;
  const queue = state.queue(message.topic, message.queue);
  const [{ commitLogOffset = copy?.id ?? -1, location = -1 } = {}] = retains(queue, message.offset)
    ? yield* index.entries(queue, message.offset, 1)
    : [];
  return { id: commitLogOffset, location: copy?.at ?? location };
}

/** Moves messages into and out of a group's dead-letter topic. One entry finishes and copies each. */
export class DeadLetters {
  private readonly context: BrokerContext;
  private readonly sends: Sends;

  constructor(context: BrokerContext, sends: Sends) {
    this.context = context;
    this.sends = sends;
  }

  /** @throws InvalidRequest */
  add(fields: Fields, reply: Reply): void {
    const { state, clock } = this.context;
    const { failures } = state.deliveries;
    const receipt = receiptOf(fields, state);
    const error = errorField(fields["error"], "header.error");
    const at = Math.floor(clock.wall() / millisecond);
    const failure = error === undefined ? failures.of(receipt) : failures.after(receipt, { error, at });
    const death = { attempts: receipt.attempt, failure };
    this.read(receipt, reply, (message) => this.sends.sendToDeadLetter(message, receipt, death, reply));
  }

  /** Replays a dead letter that the group has popped. */
  replayPopped(fields: Fields, reply: Reply): void {
    const settles = receiptOf(fields, this.context.state);
    if (!isOwnDeadLetters(settles)) return reply(notOwn(settles.group));
    this.replay(settles, () => ({ settles }), reply, reply);
  }

  /** Replays or discards the dead letter at an offset. If it is not dead any more, the field `state` says why. */
  resolve(fields: Fields, reply: Reply): void {
    const { state, log } = this.context;
    const letter = this.letterIn(fields, fields["offset"] ?? "");
    const { group, queue, offset } = letter;
    if (!isOwnDeadLetters(letter)) return reply(notOwn(group));
    if (state.format < 5) return reply(needsFormatFive("replaying or discarding a single dead letter"));
    const stale = (): RemotingResponse => ({
      ...refuse(responseCodes.staleReceipt, "the message is no longer a dead letter"),
      fields: { state: stateOfLetter(state, letter) },
    });
    if (stateOfLetter(state, letter) !== "dead") return reply(stale());
    const done = (response: RemotingResponse): void =>
      reply(response.code === responseCodes.staleReceipt ? stale() : response);
    if (fields["resolution"] === "replayed")
      return this.replay(letter, (id) => ({ replays: { group, queue, offset, id } }), reply, done);
    this.read(letter, reply, ({ commitLogOffset: id }, bytes) => {
      const denied = reply.refusalOf(needsToRead(letter.topic, bytes));
      if (denied !== undefined) return denied;
      return void log.append([discardEntry({ group, queue, offset, id })], (refusal, [applied]) => {
        if (applied?.outcome === undefined) reply(refusal ?? outcomeUnknown("its result is no longer known"));
        else reply(applied.outcome[0] === 1 ? {} : stale());
      });
    });
  }

  /** The field `states` has a `DeadLetterState` for each of the offsets. */
  states(fields: Fields, reply: Reply): void {
    const { state, log } = this.context;
    const letters = (fields["offsets"] ?? "").split(" ").map((offset) => this.letterIn(fields, offset));
    if (!letters.every(isOwnDeadLetters)) return reply(notOwn(fields["consumerGroup"] ?? ""));
    // A deposed leader may not know that a letter has been resolved.
    log.confirm(reply, () =>
      reply({ fields: { states: letters.map((letter) => stateOfLetter(state, letter)).join(" ") } }),
    );
  }

  private letterIn({ consumerGroup: group = "", topic = "", queueId }: Fields, offset: string): Popped {
    const { state } = this.context;
    const queue = state.queue(topic, Number(queueId));
    return { group, topic, queue: queue.id, offset: state.clientOffsets.messageAt(queue, Number(offset)) };
  }

  /** Makes a dead letter a retry of its group that is due, and has had no attempt. */
  private replay(
    letter: Popped,
    noteFor: (id: number) => MessageNote,
    reply: Reply,
    done: (response: RemotingResponse) => void,
  ): void {
    const { state } = this.context;
    const { group, topic } = letter;
    this.read(letter, reply, (message, bytes) => {
      const [origin] = originsOf(topic, bytes);
      const denied = reply.refusalOf(needsToRead(topic, bytes));
      if (denied !== undefined) return denied;
      if (origin === undefined) return illegal("the dead letter does not name its original topic");
      if (!state.topics.has(origin)) return noTopic(origin);
      // For example, it has taken the message from another group's dead letters. No pop would deliver the retry.
      if (!state.readers.groupsOf(origin).has(group))
        return refuse(responseCodes.noTopic, `the group ${group} does not consume the topic ${origin}`);
      return this.sends.replay(message, group, noteFor(message.commitLogOffset), done);
    });
  }

  private read(popped: Popped, reply: Reply, use: Use): void {
    const { context } = this;
    function* readAndUse(): Task<undefined> {
      const { id: commitLogOffset, location } = yield* locateMessage(context, popped);
      context.log.readFor(reply, [location], 1, ([message]) => {
        if (hasUnreadable(context, [location], [message])) return reply(unreadableNow);
        if (message === undefined)
          return reply(refuse(responseCodes.staleReceipt, "the message no longer exists"));
        const refusal = use({ ...decodeMessage(message), commitLogOffset }, message);
        if (refusal !== undefined) reply(refusal);
      });
    }
    respondAfter(reply, readAndUse());
  }
}
