import { mebibyte } from "../../../core/base/units.ts";
import { propertyNames } from "../../../core/broker/protocol/codes.ts";
import { messageId, propertiesOf, type StoredMessage } from "../../../core/broker/protocol/message.ts";
import { toClientOffset, toQueueOffset } from "../../../core/broker/protocol/offset-gaps.ts";
import { jobOf } from "../../../core/queue/job-format.ts";
import { plainBody } from "../../../prod/clients/queues/compression.ts";
import { errorText } from "../../../prod/clients/queues/recorded-errors.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { Queue, TopicRow } from "../../../prod/servers/broker/admin-responses.ts";
import type { RichCell, Table } from "../../page/api.ts";
import { backwards, type Readable, windowBytesMax } from "./backwards.ts";
import { type Brokers, storedBytesOf } from "./brokers.ts";
import { named } from "./cells.ts";
import { type Columns, columnsOf, deadLetterGroupOf, type Found } from "./message-columns.ts";
import { linkTo, numberIn, type Visit } from "./pages.ts";
import { isForward, type Listed, recordsTable } from "./records.ts";

export type Queues = readonly (Queue & TopicRow)[];
type Pulled = Omit<Found, "queue">;

export interface ListingOptions {
  /** By default, those of the visit's topic. */
  readonly columns?: Columns;
  /** The group whose dead letters are listed. Their states are then read too. */
  readonly statesFor?: string | undefined;
  readonly isHidden?: (pulled: Pulled) => boolean;
}

/** A listing holds at least one message of each queue in memory. */
export const mergedQueuesMax = 128;
const pulledMax = 1_024;
/** A body that is larger when decompressed is shown as it is stored. */
export const plainBytesMax: number = 16 * mebibyte;
/** They are not shown as properties. Brokers add the first three to every message, and producers the fourth. */
export const routineProperties: readonly string[] = [
  "CLUSTER",
  "MSG_REGION",
  "TRACE_ON",
  "WAIT",
  propertyNames.failure,
];

export const queueCell = (
  visit: Visit,
  { topic, brokerName: broker, queueId: queue }: Queue,
  from?: number,
): RichCell => named(`${broker} / ${queue}`, linkTo(visit, "queue", { topic, broker, queue, from }));

export const topicCell = (visit: Visit, topic: string): RichCell =>
  named(topic, linkTo(visit, "topic", { topic }));

/** The queue that the parameters `topic`, `broker` and `queue` name. @throws CommandFault */
export async function queueIn(visit: Visit, brokers: Brokers): Promise<Queues[number]> {
  const { topic = "", broker } = visit.query;
  const id = numberIn(visit, "queue");
  const { queues } = await brokers.topic(topic);
  const queue = queues.find(({ brokerName, queueId }) => brokerName === broker && queueId === id);
  if (queue === undefined) throw brokers.absence("queue", `queue ${broker} / ${id} of the topic ${topic}`);
  return queue;
}

/** The offset in each queue at which the visit's listing starts. A cursor joins them with `_`. */
async function startsOf(visit: Visit, brokers: Brokers, queues: Queues): Promise<number[]> {
  const time = numberIn(visit, "time");
  if (time !== undefined) return await Promise.all(queues.map((queue) => brokers.offsetAt(queue, time)));
  const cursor = visit.query["from"] ?? visit.query["until"];
  if (!cursor)
    return queues.map(({ minOffset, maxOffset }) => (isForward(visit) ? minOffset : maxOffset - 1));
  const offsets = cursor.replaceAll(",", "").split("_");
  if (!offsets.every((offset) => /^(-1|\d{1,15})$/.test(offset)))
    throw new CommandFault("bad-arguments", "An offset must be a whole number.");
  if (offsets.length !== queues.length)
    throw new CommandFault("bad-arguments", "The topic's queues have changed. Open the topic again.");
  return offsets.map(Number);
}

async function* between(
  brokers: Brokers,
  queue: Queue,
  { from, to }: { readonly from: number; readonly to: number },
  statesFor: string | undefined,
): AsyncGenerator<Pulled, undefined> {
  for (let next = from; next < to;) {
    const messages = await brokers.pull(queue, next, Math.min(pulledMax, to - next));
    const last = messages.at(-1)?.queueOffset ?? -1;
    if (last < next)
      throw new CommandFault("unavailable", "Some messages have just been deleted. Try again.", "later");
    const states = statesFor === undefined ? [] : await brokers.deadLetterStates(statesFor, queue, messages);
    for (const [at, message] of messages.entries())
      if (message.queueOffset < to) yield { message, state: states[at] };
    next = last + 1;
  }
}

function searchedTextOf(message: StoredMessage): string {
  const properties = propertiesOf(message.properties);
  const error = properties.has(propertyNames.failure) ? jobOf(message).failure?.error : undefined;
  let text = messageId(message.storeHost, message.commitLogOffset);
  for (const [name, value] of properties) if (!routineProperties.includes(name)) text += `\n${value}`;
  return error === undefined ? text : `${text}\n${errorText(error)}`;
}

/** Merges the queues by store time, from the position in the visit's parameters. */
export async function* mergedMessages(
  visit: Visit,
  brokers: Brokers,
  queues: Queues,
  { columns = columnsOf(visit.query["topic"] ?? ""), statesFor, isHidden }: ListingOptions = {},
): AsyncGenerator<Listed> {
  if (queues.length === 0) return;
  const direction = isForward(visit) ? 1 : -1;
  const starts = await startsOf(visit, brokers, queues);
  const open = async (queue: Queues[number], at: number) => {
    const [{ minOffset: first, maxOffset: end }, offset = 0] = [queue, starts[at]];
    const { gaps = [] } = queue;
    const span = { first: toQueueOffset(gaps, first), end: toQueueOffset(gaps, Math.min(end, offset + 1)) };
    const read = (from: number, to: number) => between(brokers, queue, { from, to }, statesFor);
    const source: Readable<Pulled> = {
      between: (from, to) => read(toClientOffset(gaps, from), toClientOffset(gaps, to)),
      bytesOf: ({ message }) => storedBytesOf(message),
    };
    const rest = isForward(visit)
      ? read(Math.max(first, offset), end)
      : backwards(source, span, windowBytesMax / queues.length);
    return { queue, offset, rest, next: (await rest.next()).value };
  };
  const readers = await Promise.all(queues.map(open));
  const precedes = ({ message: a }: Pulled, { message: b }: Pulled): boolean =>
    direction * (a.storedAt - b.storedAt || a.commitLogOffset - b.commitLogOffset) < 0;
  for (;;) {
    const reader = readers.reduce((best, other) =>
      other.next && (!best.next || precedes(other.next, best.next)) ? other : best,
    );
    const { next: pulled } = reader;
    if (pulled === undefined) return;
    const { message } = pulled;
    const { topic, brokerName: broker, queueId: queue } = reader.queue;
    yield {
      cursor: readers.map(({ offset }) => offset).join("_"),
      data: plainBody(message, plainBytesMax),
      properties: visit.query["search"] ? searchedTextOf(message) : "",
      isHidden: isHidden?.(pulled) ?? false,
      describe: () => ({
        cells: columns.cellsOf({
          ...pulled,
          queue: brokers.hasOneGroup ? `${queue}` : `${broker} / ${queue}`,
        }),
        link: linkTo(visit, "message", { topic, broker, queue, offset: message.queueOffset }),
      }),
    };
    reader.offset = message.queueOffset + direction;
    reader.next = (await reader.rest.next()).value;
  }
}

/** The messages of the visit's topic. */
export function messagesTable(visit: Visit, brokers: Brokers, queues: Queues): Promise<Table> {
  const { topic = "" } = visit.query;
  const options = { columns: columnsOf(topic, true), statesFor: deadLetterGroupOf(topic) };
  const table = { title: "Messages", head: options.columns.head };
  return recordsTable(visit, table, mergedMessages(visit, brokers, queues, options));
}
