import { mebibyte } from "../../../core/base/units.ts";
import { propertyNames, sysFlags } from "../../../core/broker/protocol/codes.ts";
import {
  messageId,
  propertiesOf,
  propertyOf,
  type StoredMessage,
} from "../../../core/broker/protocol/message.ts";
import { toClientOffset, toQueueOffset } from "../../../core/broker/protocol/offset-gaps.ts";
import { plainBody } from "../../../prod/clients/queues/compression.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { type Queue, retained, type TopicRow } from "../../../prod/servers/broker/admin-responses.ts";
import type { Page, RichCell, Table } from "../../page/api.ts";
import { backwards, type Readable, windowBytesMax } from "./backwards.ts";
import { Brokers, storedBytesOf } from "./brokers.ts";
import { bufferOf, named, timeCell } from "./cells.ts";
import { linkTo, numberIn, type Visit } from "./pages.ts";
import { isForward, type Listed, recordsTable, searchField, startField } from "./records.ts";

type Queues = readonly (Queue & TopicRow)[];

/** A listing holds at least one message of each queue in memory. */
export const mergedQueuesMax = 128;
const pulledMax = 1_024;
const labelCharsMax = 60;
/** A body that is larger when decompressed is shown as it is stored. */
const plainBytesMax = 16 * mebibyte;
/** Brokers add the first three to every message, and producers the last. */
const routineProperties = ["CLUSTER", "MSG_REGION", "TRACE_ON", "WAIT"];
const timeProperties: readonly string[] = [propertyNames.deliverAtMs, propertyNames.dueAtMs];
const labels: ReadonlyMap<string, string> = new Map([
  [propertyNames.uniqueId, "Message id"],
  [propertyNames.keys, "Keys"],
  [propertyNames.tag, "Tag"],
]);

const labelCell = (text = ""): RichCell =>
  named(text.length > labelCharsMax ? `${text.slice(0, labelCharsMax)}…` : text);

export const queueCell = (
  visit: Visit,
  { topic, brokerName: broker, queueId: queue }: Queue,
  from?: number,
): RichCell => named(`${broker} / ${queue}`, linkTo(visit, "queue", { topic, broker, queue, from }));

/** The offset in each queue at which the visit's listing starts. A cursor joins them with `_`. */
async function startsOf(visit: Visit, brokers: Brokers, queues: Queues): Promise<number[]> {
  const time = numberIn(visit, "time");
  if (time !== undefined) return await Promise.all(queues.map((queue) => brokers.offsetAt(queue, time)));
  const cursor = visit.query["from"] ?? visit.query["until"];
  if (!cursor)
    return queues.map(({ minOffset, maxOffset }) => (isForward(visit) ? minOffset : maxOffset - 1));
  const offsets = cursor.replaceAll(",", "").split("_");
  if (offsets.length !== queues.length)
    throw new CommandFault("bad-arguments", "The topic's queues have changed. Open the topic again.");
  if (!offsets.every((offset) => /^(-1|\d{1,15})$/.test(offset)))
    throw new CommandFault("bad-arguments", "An offset must be a whole number.");
  return offsets.map(Number);
}

async function* between(
  brokers: Brokers,
  queue: Queue,
  from: number,
  to: number,
): AsyncGenerator<StoredMessage, undefined> {
  for (let next = from; next < to;) {
    const messages = await brokers.pull(queue, next, Math.min(pulledMax, to - next));
    const last = messages.at(-1)?.queueOffset ?? -1;
    if (last < next)
      throw new CommandFault("unavailable", "Some messages have just been deleted. Try again.", "later");
    for (const message of messages) if (message.queueOffset < to) yield message;
    next = last + 1;
  }
}

/** Merges the queues by store time. */
async function* merged(visit: Visit, brokers: Brokers, queues: Queues): AsyncGenerator<Listed> {
  const direction = isForward(visit) ? 1 : -1;
  const starts = await startsOf(visit, brokers, queues);
  const open = async (queue: Queues[number], at: number) => {
    const [{ minOffset: first, maxOffset: end }, offset = 0] = [queue, starts[at]];
    const { gaps = [] } = queue;
    const span = { first: toQueueOffset(gaps, first), end: toQueueOffset(gaps, Math.min(end, offset + 1)) };
    const source: Readable<StoredMessage> = {
      between: (from, to) => between(brokers, queue, toClientOffset(gaps, from), toClientOffset(gaps, to)),
      bytesOf: storedBytesOf,
    };
    const rest = isForward(visit)
      ? between(brokers, queue, Math.max(first, offset), end)
      : backwards(source, span, windowBytesMax / queues.length);
    return { queue, offset, rest, next: (await rest.next()).value };
  };
  const readers = await Promise.all(queues.map(open));
  const precedes = (a: StoredMessage, b: StoredMessage): boolean =>
    direction * (a.storedAt - b.storedAt || a.commitLogOffset - b.commitLogOffset) < 0;
  const hasOneGroup = new Set(queues.map(({ brokerName }) => brokerName)).size === 1;
  for (;;) {
    const reader = readers.reduce((best, other) =>
      other.next && (!best.next || precedes(other.next, best.next)) ? other : best,
    );
    const { queue, next: message } = reader;
    if (message === undefined) return;
    const properties = propertiesOf(message.properties);
    let searched = messageId(message.storeHost, message.commitLogOffset);
    for (const [name, value] of properties) if (!routineProperties.includes(name)) searched += `\n${value}`;
    yield {
      cursor: readers.map(({ offset }) => offset).join("_"),
      data: plainBody(message, plainBytesMax),
      properties: searched,
      describe: () => describe(visit, queue, message, hasOneGroup),
    };
    reader.offset = message.queueOffset + direction;
    reader.next = (await reader.rest.next()).value;
  }
}

function describe(
  visit: Visit,
  { topic, brokerName: broker, queueId: queue }: Queue,
  { storedAt, queueOffset: offset, properties }: StoredMessage,
  hasOneGroup: boolean,
): ReturnType<Listed["describe"]> {
  const keysAndTag = [propertyNames.keys, propertyNames.tag].map((name) =>
    labelCell(propertyOf(properties, name)),
  );
  return {
    cells: [
      timeCell(storedAt),
      named(hasOneGroup ? `${queue}` : `${broker} / ${queue}`),
      `${offset}`,
      ...keysAndTag,
    ],
    link: linkTo(visit, "message", { topic, broker, queue, offset }),
  };
}

export function messagesTable(visit: Visit, brokers: Brokers, queues: Queues): Promise<Table> {
  const head = ["Stored", "Queue", "Offset", "Keys", "Tag", "Size", "Body"];
  return recordsTable(visit, { title: "Messages", head }, merged(visit, brokers, queues));
}

async function queueOf(visit: Visit) {
  const { topic = "", broker } = visit.query;
  const brokers = new Brokers(visit);
  const id = numberIn(visit, "queue");
  const queue = (await brokers.topic(topic)).queues.find(
    ({ brokerName, queueId }) => brokerName === broker && queueId === id,
  );
  if (queue === undefined) throw new CommandFault("no-such-queue", `The topic ${topic} has no such queue.`);
  return {
    brokers,
    queue,
    trail: [named("Topics", linkTo(visit, "topics")), named(topic, linkTo(visit, "topic", { topic }))],
  };
}

export async function queuePage(visit: Visit): Promise<Page> {
  const { brokers, queue, trail } = await queueOf(visit);
  return {
    trail: [...trail, named(queueCell(visit, queue).text)],
    facts: [
      ["Messages", retained(queue)],
      ["First offset", queue.minOffset],
      ["Next offset", queue.maxOffset],
    ],
    fields: [
      searchField(visit, "Search the messages"),
      startField(visit, "from", "From offset"),
      startField(visit, "time", "From time"),
    ],
    tables: [await messagesTable(visit, brokers, [queue])],
  };
}

export async function messagePage(visit: Visit): Promise<Page> {
  const { brokers, queue, trail } = await queueOf(visit);
  const offset = numberIn(visit, "offset") ?? 0;
  const [message] = await brokers.pull(queue, offset, 1);
  if (message?.queueOffset !== offset)
    throw new CommandFault("no-such-message", `The queue has no message at offset ${offset}.`);
  const { storedAt, bornAt, bornHost, storeHost, commitLogOffset, reconsumed, sysFlag, body } = message;
  const data = plainBody(message, plainBytesMax);
  return {
    trail: [...trail, named(`offset ${offset}`)],
    facts: [
      ["Queue", queueCell(visit, queue, offset)],
      ["Sent", timeCell(bornAt)],
      ["Stored", timeCell(storedAt)],
      ["Producer", `${bornHost.ip}:${bornHost.port}`],
      ["Bytes", data.length],
      ["Compressed bytes", (sysFlag & sysFlags.compressed) === 0 ? "" : body.length],
      ["Retries", reconsumed || ""],
      ["Offset id", messageId(storeHost, commitLogOffset)],
      ...[...propertiesOf(message.properties)]
        .filter(([name]) => !routineProperties.includes(name))
        .map(
          ([name, value]) =>
            [
              labels.get(name) ?? named(name).text,
              (timeProperties.includes(name) && timeCell(Number(value))) || named(value),
            ] as const,
        ),
    ],
    payload: bufferOf(data).toString("base64"),
    tables: [],
  };
}
