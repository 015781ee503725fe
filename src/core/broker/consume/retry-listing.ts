import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import { needsToRead } from "../access/needs.ts";
import type { BrokerContext } from "../context.ts";
import { retryTopicOf } from "../protocol/codes.ts";
import type { Failure } from "../protocol/failure.ts";
import { joinMessages } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { RemotingResponse, Reply } from "../protocol/remoting-server.ts";
import type { Receipt } from "../state/deliveries.ts";
import { hasUnreadable, readFor, unreadableNow } from "../steps.ts";
import { locateMessage } from "./dead-letters.ts";

/** A popped message that waits for its next attempt. */
export interface ListedRetry {
  readonly attempts: number;
  /** Milliseconds since the Unix epoch. */
  readonly retryAt: number;
  readonly failure?: Failure | undefined;
}

const listedMax = 32;
const examinedMax = 8_192;

/** `PART:QUEUE:OFFSET`, where the part is 0 for the topic itself, and 1 for the group's retry topic. */
const cursorAt = (part: number, queue: number, offset: number): string => `${part}:${queue}:${offset}`;

/** One page of a group's retries of a topic. The response's field `cursor` continues the listing, and is absent at its end. */
export function* listRetries(
  context: BrokerContext,
  { consumerGroup: group = "", topic = "", cursor = cursorAt(0, 0, 0) }: Fields,
  reply: Reply,
): Task<RemotingResponse> {
  const { state, clock } = context;
  const [part = 0, queue = 0, offset = 0] = cursor.split(":").map(Number);
  const holder = part === 0 ? topic : retryTopicOf(group);
  const open = state.deliveries.of(group, holder)?.open;
  const found: (Receipt & ListedRetry)[] = [];
  let next = open?.first({ queue, offset });
  for (
    let examined = 0;
    next !== undefined && examined < examinedMax && found.length < listedMax;
    examined++
  ) {
    const { queue, offset, attempt, until, hasFailed, origin = holder } = next;
    const receipt = { group, topic: holder, queue, offset, attempt };
    if (origin === topic && attempt > 0 && (hasFailed || until * millisecond <= clock.wall()))
      found.push({
        ...receipt,
        attempts: attempt,
        retryAt: until,
        failure: state.deliveries.failures.of(receipt),
      });
    next = open?.first({ queue, offset: offset + 1 });
  }
  const places: { readonly id: number; readonly location: number }[] = [];
  for (const receipt of found) places.push(yield* locateMessage(context, receipt));
  const locations = places.map(({ location }) => location);
  const messages =
    found.length === 0 ? [] : yield* readFor(context, reply, locations, state.capacity.responseBytesMax);
  if (hasUnreadable(context, locations, messages)) return unreadableNow;
  const listed = messages.flatMap((message, at) => {
    if (message === undefined || reply.refusalOf(needsToRead(holder, message)) !== undefined) return [];
    const { queue: id, offset, attempts, retryAt, failure } = found[at] as Receipt & ListedRetry;
    const queueOffset = state.clientOffsets.toClient({ topic: holder, id }, offset);
    return {
      message,
      queueOffset,
      commitLogOffset: places[at]?.id ?? -1,
      retry: { attempts, retryAt, failure },
    };
  });
  const rest = found[messages.length] ?? next;
  const isLastPart = holder === retryTopicOf(group);
  const more =
    rest === undefined ? !isLastPart && cursorAt(1, 0, 0) : cursorAt(part, rest.queue, rest.offset);
  return {
    fields: { retries: JSON.stringify(listed.map(({ retry }) => retry)), ...(more && { cursor: more }) },
    body: joinMessages(listed),
  };
}
