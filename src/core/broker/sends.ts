import { ByteReader } from "../base/bytes.ts";
import { entryBodyBytesMax, recordOverheadBytes } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { millisecond } from "../base/units.ts";
import type { WireConnection } from "../io/wire.ts";
import {
  answers,
  deadLetterTopicOf,
  defaultTopic,
  permissions,
  propertyNames,
  requests,
  retryTopicOf,
  sysFlags,
} from "./codes.ts";
import type { BrokerContext } from "./context.ts";
import { tooManyTopics } from "./context.ts";
import { delayOfLevel, delayOfRetry, dueOf, retriesMax } from "./delay.ts";
import type { Receipt } from "./deliveries.ts";
import type { MessageNote } from "./entries.ts";
import { messageEntry, noteFor, queueOffsetOf, usualQueues } from "./entries.ts";
import type { Applied } from "./group-log.ts";
import {
  batchEntryBytesMax,
  batchMessagesMax,
  bodyBytesMax,
  messageEntryBytesMax,
  propertiesBytesMax,
} from "./limits.ts";
import type { Host, NewMessage, StoredMessage } from "./message.ts";
import { decodeMessage, encodeMessage, hashOf, joinProperties, messageId, propertiesOf } from "./message.ts";
import { Rate } from "./rate.ts";
import type { RemotingCommand } from "./remoting.ts";
import type { Answer, Reply } from "./remoting-server.ts";
import { outcomeUnknown, refuse } from "./remoting-server.ts";
import { groupName, shortSendNames } from "./request-rules.ts";
import { delayedMax } from "./schedule.ts";
import { InvalidRequest, text } from "./shapes.ts";

type SendFields = { readonly [name in keyof typeof shortSendNames]: string };

function fieldsOf({ code, fields }: RemotingCommand): SendFields {
  const isLong = code === requests.sendMessage;
  const named = Object.entries(shortSendNames).map(([long, short]) => [
    long,
    fields[isLong ? long : short] ?? "",
  ]);
  return Object.fromEntries(named) as SendFields;
}

const propertiesShape = text(propertiesBytesMax);
const tooManyDelayed = refuse(answers.notServing, `${delayedMax} messages are already delayed`);

interface Part {
  readonly flag: number;
  readonly properties: string;
  readonly body: Uint8Array;
}

/** Accepts messages from producers, and those that consumers send back. */
export class Sends {
  private readonly context: BrokerContext;
  /** The number of queues of each topic whose first message is in flight. */
  private readonly creating = new Map<string, number>();
  private taken = 0;
  readonly rate: Rate;

  constructor(context: BrokerContext) {
    this.context = context;
    this.rate = new Rate(context.clock);
  }

  /** Messages accepted since this process started. */
  get count(): number {
    return this.taken;
  }

  private get now(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  /** @throws InvalidRequest */
  send(connection: WireConnection, request: RemotingCommand, reply: Reply): void {
    const fields = fieldsOf(request);
    if (request.body.length > bodyBytesMax)
      throw new InvalidRequest(`the body has ${request.body.length} bytes; the limit is ${bodyBytesMax}`);
    const queues = this.queuesFor(fields);
    if (typeof queues !== "number") return reply(queues);
    const { topic, isDead } = destinationOf(fields);
    if (!this.context.state.admitsTopic(topic)) return reply(tooManyTopics);
    const parts =
      request.code === requests.sendBatch || fields.batch === "true"
        ? partsOf(request.body)
        : [{ flag: Number(fields.flag), properties: fields.properties, body: request.body }];
    const queue = this.queueFor(fields, queues, parts[0]?.properties ?? "");
    if (typeof queue !== "number") return reply(queue);
    const now = this.now;
    const message = {
      topic,
      queue: isDead ? 0 : queue,
      sysFlag: Number(fields.sysFlag) & (sysFlags.compressed | sysFlags.compression),
      bornAt: Number(fields.bornTimestamp) || now,
      bornHost: hostOf(connection),
      storedAt: now,
      storeHost: this.context.address,
      reconsumed: Number(fields.reconsumeTimes),
    };
    const bodies: Uint8Array[] = [];
    for (const part of parts) {
      const known = propertiesOf(part.properties);
      const refusal = this.refusalOf(known, Number(fields.sysFlag));
      if (refusal !== undefined) return reply(refusal);
      const due = isDead ? undefined : dueOf(known, now, this.context.delayMsMax);
      if (due !== undefined && !(due > 0))
        throw new InvalidRequest(`a message is delayed for at most ${this.context.delayMsMax} ms`);
      bodies.push(
        messageEntry(encodeMessage({ ...message, ...part }), {
          ...noteFor(known),
          queues,
          ...(due && { due }),
        }),
      );
    }
    checkEntrySizes(bodies);
    this.taken += parts.length;
    const creates = !this.context.state.topics.has(topic) && !this.creating.has(topic);
    if (creates) this.creating.set(topic, queues);
    this.context.log.append(
      bodies,
      reply.guard((refusal, applied) => {
        if (creates) this.creating.delete(topic);
        if (refusal === undefined) this.rate.add(parts.length);
        reply(refusal ?? this.sent(message, parts, applied));
      }),
    );
  }

  /** The queue that the producer specifies, or one that the broker picks if it specifies none. */
  private queueFor({ topic, queueId }: SendFields, queues: number, properties: string): number | Answer {
    const asked = queueId === "" ? -1 : Number(queueId);
    const existing = Math.max(queues, this.context.state.topics.get(topic)?.readQueues ?? 0);
    if (asked >= 0 && asked < existing) return asked;
    // Retries are unordered, and a consumer that has no route for its retry topic yet specifies an arbitrary
    // queue.
    if (asked < 0 || topic.startsWith("%RETRY%")) return this.choose(queues, properties);
    return refuse(
      answers.noTopic,
      `topic ${topic} has no queue ${asked}; its queues are 0 to ${existing - 1}`,
    );
  }

  /** Refuses transactional messages, and delayed ones once their limit is reached. */
  private refusalOf(properties: ReadonlyMap<string, string>, sysFlag: number): Answer | undefined {
    if ((sysFlag & sysFlags.transaction) !== 0 || properties.get(propertyNames.transaction) === "true")
      return refuse(
        answers.forbidden,
        "transactions are not supported: this broker does not accept half messages",
      );
    if (this.context.state.delayed.size >= delayedMax && dueOf(properties, this.now) !== undefined)
      return tooManyDelayed;
    return undefined;
  }

  /** The number of queues that the topic has, or would be created with. */
  private queuesFor({ topic, defaultTopic: model, defaultTopicQueueNums }: SendFields): number | Answer {
    const known = this.context.state.topics.get(topic);
    if (topic === defaultTopic) return refuse(answers.illegalMessage, `${topic} does not accept messages`);
    if (known !== undefined)
      return (known.permission & permissions.write) !== 0
        ? known.writeQueues
        : refuse(answers.forbidden, `topic ${topic} does not accept messages`);
    if (topic.startsWith("%RETRY%")) return 1;
    if (model !== defaultTopic) return refuse(answers.noTopic, `topic ${topic} does not exist`);
    const asked = Math.min(usualQueues, Math.max(1, Number(defaultTopicQueueNums) || usualQueues));
    return this.creating.get(topic) ?? asked;
  }

  /** Messages of the same message group go to the same queue. */
  private choose(queues: number, properties: string): number {
    const group = hashOf(propertiesOf(properties).get(propertyNames.messageGroup));
    return (group === 0 ? this.taken : group) % queues;
  }

  private sent(
    { queue }: { readonly queue: number },
    parts: readonly Part[],
    applied: readonly Applied[],
  ): Answer {
    const offset = queueOffsetOf(applied[0]?.outcome);
    if (typeof offset !== "number") return outcomeUnknown("its queue offset is no longer known");
    const { uniqueId } = propertyNames;
    return {
      fields: {
        msgId: applied.map(({ place }) => messageId(this.context.address, place)).join(","),
        queueId: String(queue),
        queueOffset: String(offset),
        transactionId: propertiesOf(parts[0]?.properties ?? "").get(uniqueId) ?? "",
        MSG_REGION: "DefaultRegion",
        TRACE_ON: "true",
      },
    };
  }

  /** A consumer failed to process a message. */
  sendBack({ fields }: RemotingCommand, reply: Reply): void {
    const { offset = "-1", delayLevel = "0", maxReconsumeTimes } = fields;
    const group = groupName(fields["group"], "header.group");
    const max = maxReconsumeTimes === undefined ? retriesMax : Number(maxReconsumeTimes);
    this.context.log.readFor(reply, [Number(offset)], 1, ([bytes]) => {
      if (bytes === undefined) return reply(refuse(answers.systemError, "the message no longer exists"));
      const message = decodeMessage(bytes);
      const level = Number(delayLevel);
      const isDead = level < 0 || message.reconsumed >= max;
      const delay = level > 0 ? delayOfLevel(level) : delayOfRetry(message.reconsumed);
      const topic = isDead ? deadLetterTopicOf(group) : retryTopicOf(group);
      if (!isDead && this.context.state.delayed.size >= delayedMax) return reply(tooManyDelayed);
      const note = isDead ? {} : { due: this.now + delay };
      const refusal = this.again({ ...message, place: Number(offset) }, topic, note, reply);
      if (refusal !== undefined) reply(refusal);
    });
  }

  /**
   * Atomically acknowledges a message in flight and moves it to the dead-letter queue.
   * @returns why that is impossible, in which case `done` is not called.
   */
  bury(message: StoredMessage, settles: Receipt, done: (answer: Answer) => void): Answer | undefined {
    return this.again(message, deadLetterTopicOf(settles.group), { settles }, done);
  }

  private again(
    message: StoredMessage,
    topic: string,
    note: MessageNote,
    done: (answer: Answer) => void,
  ): Answer | undefined {
    if (!this.context.state.admitsTopic(topic)) return tooManyTopics;
    const { retryTopic, originId, delayLevel } = propertyNames;
    const properties = new Map(propertiesOf(message.properties));
    if (!properties.has(retryTopic)) properties.set(retryTopic, message.topic);
    if (!properties.has(originId)) properties.set(originId, messageId(message.storeHost, message.place));
    properties.delete(delayLevel);
    const next: NewMessage = {
      ...message,
      topic,
      queue: 0,
      properties: joinProperties(properties),
      reconsumed: message.reconsumed + 1,
      storedAt: this.now,
      storeHost: this.context.address,
    };
    const entry = messageEntry(encodeMessage(next), { ...noteFor(properties), queues: 1, ...note });
    // Only a message from a legacy master or an earlier version can be this large.
    if (entry.length > entryBodyBytesMax)
      return refuse(answers.illegalMessage, `the message is too large to be copied to ${topic}`);
    this.context.log.append([entry], (refusal, [applied]) => {
      if (refusal !== undefined) return done(refusal);
      if (applied?.outcome === undefined) return done(outcomeUnknown("its result is no longer known"));
      const isTaken = typeof queueOffsetOf(applied.outcome) === "number";
      done(
        isTaken
          ? {}
          : refuse(
              answers.staleReceipt,
              "the receipt is stale: the message was redelivered or already acknowledged",
            ),
      );
    });
    return undefined;
  }
}

/** The destination topic of a message. One that has been retried too often goes to the dead-letter queue. */
function destinationOf({ topic, reconsumeTimes, maxReconsumeTimes }: SendFields): {
  readonly topic: string;
  readonly isDead: boolean;
} {
  const max = maxReconsumeTimes === "" ? retriesMax : Number(maxReconsumeTimes);
  const isDead = topic.startsWith("%RETRY%") && Number(reconsumeTimes) >= max;
  return { topic: isDead ? deadLetterTopicOf(topic.slice("%RETRY%".length)) : topic, isDead };
}

/** The messages of a batch. @throws InvalidRequest */
function partsOf(bytes: Uint8Array): readonly Part[] {
  const r = new ByteReader(bytes);
  const decoder = new TextDecoder();
  const parts: Part[] = [];
  try {
    do {
      if (parts.length === batchMessagesMax)
        throw new InvalidRequest(`a batch has at most ${batchMessagesMax} messages`);
      // Skip the size, the magic number and the checksum.
      r.skip(12);
      const flag = r.u32();
      const body = r.raw(r.u32());
      // Checked after decoding: a byte that is not UTF-8 is stored as three.
      const properties = propertiesShape(
        decoder.decode(r.raw(r.u16())),
        `the properties of message ${parts.length}`,
      );
      parts.push({ flag, body, properties });
    } while (r.remaining > 0);
  } catch (error) {
    throw error instanceof LogError ? new InvalidRequest("the batch is empty or truncated") : error;
  }
  return parts;
}

/** Runs before anything is appended, so that a batch is never partly stored and then refused as too large. */
function checkEntrySizes(entries: readonly Uint8Array[]): void {
  let total = 0;
  for (const { length } of entries) {
    if (length > messageEntryBytesMax)
      throw new InvalidRequest(
        `a message takes ${length} bytes with its properties and headers; the limit is ${messageEntryBytesMax}`,
      );
    total += length + recordOverheadBytes;
  }
  if (total > batchEntryBytesMax)
    throw new InvalidRequest(`the batch takes ${total} bytes in the log; the limit is ${batchEntryBytesMax}`);
}

function hostOf({ remote }: WireConnection): Host {
  const ip = /(\d+\.\d+\.\d+\.\d+)$/.exec(remote.host)?.[1] ?? "127.0.0.1";
  return { ip, port: remote.port };
}
