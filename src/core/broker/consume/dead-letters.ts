import type { Task } from "../../base/task.ts";
import { needsToRead } from "../access/needs.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import type { Sends } from "../produce/sends.ts";
import { deadLetterTopicOf, responseCodes } from "../protocol/codes.ts";
import { decodeMessage, type StoredMessage } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import type { Receipt } from "../state/deliveries.ts";
import { originsOf } from "../state/origins.ts";
import { retains } from "../state/queues.ts";
import { respondAfter } from "../steps.ts";
import { receiptOf } from "./receipts.ts";

/** @returns a refusal, unless it responds itself. */
type Use = (message: StoredMessage, bytes: Uint8Array) => RemotingResponse | undefined;

/** Moves popped messages into and out of a group's dead-letter topic. One entry acknowledges and copies each. */
export class DeadLetters {
  private readonly context: BrokerContext;
  private readonly sends: Sends;

  constructor(context: BrokerContext, sends: Sends) {
    this.context = context;
    this.sends = sends;
  }

  add(fields: Fields, reply: Reply): void {
    const receipt = receiptOf(fields, this.context.state);
    respondAfter(
      reply,
      this.read(receipt, reply, (message) => this.sends.sendToDeadLetter(message, receipt, reply)),
    );
  }

  /** Makes a dead letter a retry of its group that is due, and has had no attempt. */
  replay(fields: Fields, reply: Reply): void {
    const { state } = this.context;
    const receipt = receiptOf(fields, state);
    const illegal = (why: string): RemotingResponse => refuse(responseCodes.illegalMessage, why);
    if (receipt.topic !== deadLetterTopicOf(receipt.group))
      return reply(
        illegal(`only a message that was popped from ${deadLetterTopicOf(receipt.group)} can be replayed`),
      );
    const replay: Use = (message, bytes) => {
      const [origin] = originsOf(receipt.topic, bytes);
      const denied = reply.refusalOf(needsToRead(receipt.topic, bytes));
      if (denied !== undefined) return denied;
      if (origin === undefined) return illegal("the dead letter does not name its original topic");
      if (!state.topics.has(origin)) return noTopic(origin);
      // For example, it has taken the message from another group's dead letters. No pop would deliver the retry.
      if (!state.readers.groupsOf(origin).has(receipt.group))
        return refuse(
          responseCodes.noTopic,
          `the group ${receipt.group} does not consume the topic ${origin}`,
        );
      return this.sends.replay(message, receipt, reply);
    };
    respondAfter(reply, this.read(receipt, reply, replay));
  }

  private *read(receipt: Receipt, reply: Reply, use: Use): Task<undefined> {
    const { state, index, log } = this.context;
    const copy = state.deliveries.find(receipt)?.copy;
    const queue = state.queue(receipt.topic, receipt.queue);
    const [{ commitLogOffset = copy?.id ?? -1, location = -1 } = {}] = retains(queue, receipt.offset)
      ? yield* index.entries(queue, receipt.offset, 1)
      : [];
    log.readFor(reply, [copy?.at ?? location], 1, ([message]) => {
      if (message === undefined)
        return reply(refuse(responseCodes.staleReceipt, "the message no longer exists"));
      const refusal = use({ ...decodeMessage(message), commitLogOffset }, message);
      if (refusal !== undefined) reply(refusal);
    });
  }
}
