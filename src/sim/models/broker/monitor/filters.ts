import type { Scan } from "../../../../core/broker/state/takes.ts";
import { codes, pullFlags } from "../model/codes.ts";
import { type Fields, type Frame, parse } from "../model/frames.ts";
import {
  countThatFits,
  filterFor,
  hash,
  type Message,
  type MessageFilter,
  selects,
} from "../model/messages.ts";
import { type Expected, success } from "../model/responses.ts";
import { marksOf, type Queue } from "../model/state.ts";
import type { Subscription } from "./clients.ts";
import type { MonitorContext } from "./context.ts";

export const invalidFilter: Expected = { code: codes.invalidFilter };
const sqlDisabled: Expected = { code: codes.systemError };

export function expectFilterCheck({ messaging }: MonitorContext, { body }: Frame): Expected {
  const { subString, expressionType } = parse<{ subscriptionData: Subscription }>(body).subscriptionData;
  if (expressionType === "SQL92" && !messaging.isPropertyFilterEnabled) return sqlDisabled;
  return filterFor(subString, expressionType) === undefined ? invalidFilter : success;
}

/** @param subscribed the subscription in the consumer group's heartbeats. */
export function pullFilter(
  { messaging }: MonitorContext,
  { sysFlag, subscription, expressionType, subVersion }: Fields,
  subscribed: Subscription | undefined,
): { readonly filter: MessageFilter } | Expected {
  const isIncluded = (Number(sysFlag) & pullFlags.includesExpression) !== 0;
  const isBare = [subscription, expressionType, subVersion, subscribed].every((given) => given === undefined);
  const applied = isIncluded || isBare ? { subString: subscription, expressionType } : subscribed;
  if ((Number(sysFlag) & pullFlags.usesClassFilter) !== 0) return invalidFilter;
  if (applied === undefined) return { code: codes.noSubscription };
  if (!isIncluded && Number(subVersion) > Number(subscribed?.subVersion))
    return { code: codes.staleSubscription };
  if (applied.expressionType === "SQL92" && !messaging.isPropertyFilterEnabled) return sqlDisabled;
  const filter = filterFor(applied.subString, applied.expressionType);
  return filter === undefined ? invalidFilter : { filter };
}

/** Whether a client that checks tags by the filter of its request could discard what the current one selects. */
export function wouldDiscard(requested: MessageFilter, current: MessageFilter): boolean {
  return (
    Array.isArray(requested) && !(Array.isArray(current) && current.every((tag) => requested.includes(tag)))
  );
}

export interface Pull {
  readonly offset: number;
  readonly countMax: number;
  readonly bytesMax: number;
  readonly filter: MessageFilter;
  /** Whether the pull skips a message because a pop consumer has acknowledged it. */
  isAcknowledged(offset: number): boolean;
  /** Where it may stop: after as many unacknowledged messages as it asks for. */
  readonly limit: number | undefined;
}

/**
 * The messages of a pull that stops before `next`, in a queue that ended at `end` or later.
 * @returns undefined if the pull must not stop there: it has passed a limit, or has reached none.
 */
export function pulledUpTo(
  { offset, countMax, bytesMax, filter, isAcknowledged, limit }: Pull,
  queue: Queue,
  { next, end, skippedMax }: { readonly next: number; readonly end: number; readonly skippedMax: number },
  hasFailed: (message: Message) => boolean,
): readonly Message[] | undefined {
  if (!(next >= offset && next <= queue.all.length)) return undefined;
  const passed = queue.all
    .slice(offset, next)
    .map(({ message }) => message)
    .filter(({ queueOffset }) => !isAcknowledged(queueOffset));
  const messages = passed.filter((message) => selects(filter, message));
  if (messages.length > countMax || countThatFits(messages, bytesMax) < messages.length) return undefined;
  const stop = queue.all[next]?.message;
  if (isAcknowledged(next)) return undefined;
  if (next >= end || next === limit || stop === undefined || messages.length === countMax) return messages;
  // A message whose tag matches only by its hash has to be read too.
  const isRead = (message: Message): boolean =>
    Array.isArray(filter)
      ? filter.map(hash).includes(hash(message.properties["TAGS"]))
      : selects(filter, message);
  const read = [...passed.filter(isRead), stop];
  const isFull = isRead(stop) && countThatFits(read, bytesMax) < read.length;
  return isFull || hasFailed(stop) || passed.length - messages.length >= skippedMax ? messages : undefined;
}

/** Whether the scans of a take skip exactly what an SQL filter, or the absence of one, rejects. */
export function skipsAsFiltered(
  context: MonitorContext,
  topic: string,
  scans: readonly Scan[],
  filter: MessageFilter,
): boolean {
  if (Array.isArray(filter)) return true;
  return scans.every((scan) => {
    const { all } = context.state().queue(topic, scan.queue);
    // The topic may have been deleted during the scan.
    if (all[scan.offset]?.message.commitLogOffset !== scan.commitLogOffset) return true;
    return marksOf(scan).every((mark, at) => {
      const message = all[scan.offset + at]?.message;
      if (message === undefined) return false;
      return selects(filter, message)
        ? mark >= 0
        : mark < 0 || context.log.failedAt.has(message.commitLogOffset);
    });
  });
}
