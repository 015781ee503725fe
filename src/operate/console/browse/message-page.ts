import { propertyNames, sysFlags } from "../../../core/broker/protocol/codes.ts";
import { messageId, propertiesOf, type StoredMessage } from "../../../core/broker/protocol/message.ts";
import { jobOf } from "../../../core/queue/job-format.ts";
import { plainBody } from "../../../prod/clients/queues/compression.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { Page } from "../../page/api.ts";
import { Brokers } from "./brokers.ts";
import { bufferOf, named, timeCell } from "./cells.ts";
import { deadJobOf } from "./dead-jobs.ts";
import { deadLetterGroupOf } from "./message-columns.ts";
import { plainBytesMax, queueCell, queueIn, routineProperties, topicCell } from "./messages.ts";
import { linkTo, numberIn, type Visit } from "./pages.ts";

const { uniqueId, messageGroup, keys, tag, retryTopic, originId, deliverAtMs, dueAtMs } = propertyNames;
const timeProperties: readonly string[] = [deliverAtMs, dueAtMs];
/** A dead job's own facts show these. */
const jobProperties: readonly string[] = [uniqueId, messageGroup, retryTopic, originId];
const labels: ReadonlyMap<string, string> = new Map([
  [uniqueId, "Message id"],
  [messageGroup, "Key"],
  [keys, "Index keys"],
  [tag, "Tag"],
]);

const propertyFacts = (message: StoredMessage, omitted: readonly string[] = []): NonNullable<Page["facts"]> =>
  [...propertiesOf(message.properties)]
    .filter(([name]) => !routineProperties.includes(name) && !omitted.includes(name))
    .map(([name, value]) => [
      labels.get(name) ?? named(name).text,
      (timeProperties.includes(name) && timeCell(Number(value))) || named(value),
    ]);

/** The page of a message or, in a dead-letter topic, of a dead job. */
export async function messagePage(visit: Visit): Promise<Page> {
  const brokers = new Brokers(visit);
  const queue = await queueIn(visit, brokers);
  const offset = numberIn(visit, "offset") ?? 0;
  const [message] = await brokers.pull(queue, offset, 1);
  if (message?.queueOffset !== offset)
    throw new CommandFault("no-such-message", `The queue has no message at offset ${offset}.`);
  const { storedAt, bornAt, bornHost, storeHost, commitLogOffset, reconsumed, sysFlag, body } = message;
  const data = plainBody(message, plainBytesMax);
  const payload = bufferOf(data).toString("base64");
  const place = ["Queue", queueCell(visit, queue, offset)] as const;
  const group = deadLetterGroupOf(queue.topic);
  if (group !== undefined) {
    const [state] = await brokers.deadLetterStates(group, queue, [message]);
    const { facts = [], ...job } = deadJobOf(visit, group, message, state);
    return {
      ...job,
      facts: [...facts, ["Bytes", data.length], place, ...propertyFacts(message, jobProperties)],
      payload,
      fileName: `job-${jobOf(message).id}`,
      tables: [],
    };
  }
  return {
    trail: [
      named("Topics", linkTo(visit, "topics")),
      topicCell(visit, queue.topic),
      named(`offset ${offset}`),
    ],
    facts: [
      place,
      ["Sent", timeCell(bornAt)],
      ["Stored", timeCell(storedAt)],
      ["Producer", `${bornHost.ip}:${bornHost.port}`],
      ["Bytes", data.length],
      ["Compressed bytes", (sysFlag & sysFlags.compressed) === 0 ? "" : body.length],
      ["Retries", reconsumed || ""],
      ["Offset id", messageId(storeHost, commitLogOffset)],
      ...propertyFacts(message),
    ],
    payload,
    fileName: `${queue.topic}-${queue.brokerName}-${queue.queueId}-${offset}`,
    isFixed: true,
    tables: [],
  };
}
