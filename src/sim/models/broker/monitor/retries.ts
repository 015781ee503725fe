import type { Receipt } from "../../../../core/broker/state/deliveries.ts";
import type { MessageNote } from "../../../../core/broker/state/entries.ts";
import { codeName } from "../describe.ts";
import { mayRead, rightsByAccount } from "../model/access.ts";
import { codes, messageFlags } from "../model/codes.ts";
import { type Command, messageCommand, plainTopic } from "../model/commands.ts";
import { levelMs } from "../model/delays.ts";
import { difference } from "../model/difference.ts";
import type { Fields } from "../model/frames.ts";
import { type Message, messageIdOf, withProperties } from "../model/messages.ts";
import {
  type Expected,
  forbidden,
  mismatch,
  noTopic,
  notServing,
  staleReceipt,
  success,
} from "../model/responses.ts";
import { afterWrite, type MonitorContext, receiptResponse } from "./context.ts";
import { settingsOf } from "./groups.ts";
import type { Expectation } from "./link.ts";
import type { Write } from "./log-tap.ts";

/** Where the queues of the retry topic begin in a receipt. */
export const retryQueues = 70_000;

export function receiptIn(
  context: MonitorContext,
  { consumerGroup: group = "", topic = "", extraInfo = "" }: Fields,
): Receipt {
  const [queue = 0, offset = 0, attempt = 0] = extraInfo.split(":").map(Number);
  const holder = queue < retryQueues ? topic : `%RETRY%${group}`;
  return {
    group,
    topic: holder,
    queue: queue % retryQueues,
    offset: offset - context.state().receiptBase(holder),
    attempt,
  };
}

/** The entry that copies a message to a retry or dead-letter topic. */
export function copyCommand(
  context: MonitorContext,
  message: Message,
  topic: string,
  note: MessageNote,
  reconsumed: number = message.reconsumed + 1,
): Command {
  const { DELAY: _, ...kept } = message.properties;
  const origin = {
    RETRY_TOPIC: message.topic,
    ORIGIN_MESSAGE_ID: messageIdOf(message.storeHost, message.commitLogOffset),
  };
  const { readQueues, writeQueues } = context.state().topics.get(topic) ?? plainTopic(topic, 1);
  const copy = {
    ...withProperties(message, {
      ...origin,
      ...kept,
      ...(!/^%(RETRY|DLQ)%/.test(message.topic) && { RETRY_TOPIC: message.topic }),
    }),
    topic,
    queue: note.due === undefined ? 0 : message.commitLogOffset % Math.min(readQueues, writeQueues),
    reconsumed,
  };
  return messageCommand(
    { ...copy, storedAt: context.nowMs(), storeHost: context.address },
    { queues: 1, ...note },
  );
}

/** A popped message that has expired from its queue moves to the retry topic. @returns why it should not. */
export function problemOfMove(context: MonitorContext, command: Command): string | undefined {
  const settles = command.kind === "message" ? command.note.settles : undefined;
  const { first, all } = context.state().queue(settles?.topic ?? "", settles?.queue ?? 0);
  if (settles === undefined) return "another entry is among the moved messages";
  const message = all[settles.offset]?.message;
  // The entry has no effect if the topic was deleted during the read.
  if (message === undefined) return undefined;
  if (settles.offset >= first) return "a message moves to the retry topic, although its queue has it";
  return difference(
    "retry",
    command,
    copyCommand(context, message, `%RETRY%${settles.group}`, { settles }, settles.attempt),
  );
}

/** The attempts of pop consumers count for a remoting consumer that takes a message over. */
function withPoppedAttempts(context: MonitorContext, group: string, message: Message): Message {
  const state = context.state();
  const { first, all } = state.queue(message.topic, message.queue);
  const popped = state
    .subscription(group, message.topic)
    ?.open.find(
      ({ queue, offset }) =>
        queue === message.queue &&
        offset >= first &&
        all[offset]?.message.commitLogOffset === message.commitLogOffset,
    );
  return { ...message, reconsumed: popped?.attempt ?? message.reconsumed };
}

export function replayOf(
  context: MonitorContext,
  { AccessKey = "" }: Fields,
  message: Message,
  group: string,
  note: MessageNote,
): Command | Expected {
  const [origin, rights, topic] = [
    message.properties["RETRY_TOPIC"],
    rightsByAccount.get(AccessKey),
    `%RETRY%${group}`,
  ];
  if (rights !== undefined && !mayRead(rights, message)) return forbidden;
  if (origin === undefined) return { code: codes.illegalMessage };
  if (!context.state().topics.has(origin) || !context.state().topicsOf(group).includes(origin))
    return noTopic;
  return context.state().admitsTopic(topic) ? copyCommand(context, message, topic, note, 0) : forbidden;
}

/**
 * A consumer sends a message back: by its commit log offset or, to the dead-letter queue, by its receipt.
 * @param isReplay it sends a dead letter back to its group instead.
 */
export function expectSendBack(context: MonitorContext, fields: Fields, isReplay = false): Expectation {
  const { log, history } = context;
  const receipt = fields["extraInfo"] === undefined ? undefined : receiptIn(context, fields);
  if (isReplay && receipt?.topic !== `%DLQ%${receipt?.group}`) return { code: codes.illegalMessage };
  const commitLogOffset =
    receipt === undefined
      ? Number(fields["offset"])
      : (context.state().poppable(receipt)?.message.commitLogOffset ?? -1);
  const { failures } = log;
  const missing = receipt === undefined ? { code: codes.systemError } : staleReceipt;
  // The limit at the arrival applies, even if it changes while the message is read.
  const { retryMaxTimes } = settingsOf(context, fields["group"] ?? "");
  const plan = (): Command | Expected => {
    const [state, stored] = [context.state(), history.messages.get(commitLogOffset)];
    if (stored === undefined) return missing;
    const message =
      receipt === undefined ? withPoppedAttempts(context, fields["group"] ?? "", stored) : stored;
    if (isReplay && receipt !== undefined)
      return replayOf(context, fields, message, receipt.group, { settles: receipt });
    if (receipt === undefined && (message.sysFlag & messageFlags.transaction) === messageFlags.prepared)
      return { code: codes.systemError };
    const level = Number(fields["delayLevel"] ?? 0);
    const { retryQueueNums } = settingsOf(context, fields["group"] ?? "");
    const isDead =
      receipt !== undefined ||
      level < 0 ||
      message.reconsumed >= Number(fields["maxReconsumeTimes"] ?? retryMaxTimes);
    const topic = `${isDead ? "%DLQ%" : "%RETRY%"}${receipt?.group ?? fields["group"]}`;
    if (!isDead && state.isOrphan(commitLogOffset, message)) return success;
    if (!state.admitsTopic(topic)) return forbidden;
    const due = context.nowMs() + levelMs(level > 0 ? level : 3 + message.reconsumed, history.delayLevels);
    return copyCommand(
      context,
      message,
      topic,
      receipt !== undefined ? { settles: receipt } : isDead ? {} : { due, queues: retryQueueNums || 1 },
      receipt?.attempt,
    );
  };
  const write: Write = { commands: () => [plan()].filter((one) => "kind" in one) };
  log.deferred.add(write);
  const written = afterWrite(write, receiptResponse);
  return {
    check: (response, isLate) => {
      if (write.isProposed === true) return written.check(response, isLate);
      log.deferred.delete(write);
      if (log.hasFailedSince(failures, commitLogOffset) && mismatch(response, missing) === undefined)
        return undefined;
      if (log.isReadFailure(failures, response)) return undefined;
      if (
        isLate &&
        [notServing.code, forbidden.code, ...(isReplay ? [noTopic.code] : [])].includes(response.code)
      )
        return undefined;
      const planned = plan();
      return "kind" in planned
        ? `code ${codeName(response.code)} was sent, but the message was not copied`
        : mismatch(response, planned);
    },
    mayWait: () => (write.isProposed === true ? written.mayWait() : log.reads > 0),
    abandoned: () => {
      write.isAbandoned = true;
    },
  };
}
