import { createHash } from "node:crypto";
import { crc32, gzipSync } from "node:zlib";
import { mebibyte } from "../../../../core/base/units.ts";
import { isSystemProperty, propertyNames, sysFlags } from "../../../../core/broker/protocol/codes.ts";
import {
  joinProperties,
  propertiesOf,
  type StoredMessage,
} from "../../../../core/broker/protocol/message.ts";
import { isRetryTopic, originalTopicOf } from "../../../../core/broker/state/origins.ts";
import { proxyProducerGroup } from "../../../../core/broker/transactions/half-messages.ts";
import { decompress } from "../../../clients/queues/compression.ts";

export interface Time {
  readonly seconds: number | string;
  readonly nanos: number;
}

/** A message in the gRPC clients' format. */
export interface ClientMessage {
  readonly topic: { readonly name: string };
  readonly userProperties: { readonly [name: string]: string };
  readonly systemProperties: {
    readonly tag?: string;
    readonly keys?: readonly string[];
    readonly messageId: string;
    readonly bodyEncoding: number;
    readonly messageType: number;
    readonly messageGroup?: string;
    readonly deliveryTimestamp?: Time | null;
    readonly bornTimestamp?: Time | null;
    readonly orphanedTransactionRecoveryDuration?: Time | null;
    readonly bornHost?: string;
    readonly traceContext?: string;
    readonly queueId?: number;
  };
  readonly body: Uint8Array;
}

export const messageTypes = { normal: 1, ordered: 2, delayed: 3, transaction: 4 } as const;
/** The values of `bodyEncoding`. */
export const encodings = { plain: 1, gzip: 2 } as const;
const md5 = 2;

export const timeOf = (ms: number): Time => ({
  seconds: Math.floor(ms / 1_000),
  nanos: (ms % 1_000) * 1_000_000,
});
export const msOf = (time: Time | null | undefined): number =>
  time ? Number(time.seconds) * 1_000 + Math.floor(time.nanos / 1_000_000) : 0;

/** Encodes properties for storage. @returns undefined if a name or value contains a separator character. */
export function storedProperties({ userProperties, systemProperties }: ClientMessage): string | undefined {
  const { messageId, tag, keys = [], messageGroup, deliveryTimestamp } = systemProperties;
  const all = new Map(Object.entries(userProperties));
  const set = (name: string, value: string | undefined): void => {
    if (value !== undefined && value !== "") all.set(name, value);
  };
  set(propertyNames.uniqueId, messageId);
  set(propertyNames.tag, tag);
  set(propertyNames.keys, keys.join(" "));
  set(propertyNames.messageGroup, messageGroup);
  set(propertyNames.bornHost, systemProperties.bornHost);
  set(propertyNames.traceContext, systemProperties.traceContext);
  if (deliveryTimestamp) set(propertyNames.deliverAtMs, String(msOf(deliveryTimestamp)));
  // Only the message type starts a transaction.
  all.delete(propertyNames.transaction);
  if (systemProperties.messageType === messageTypes.transaction) {
    const { orphanedTransactionRecoveryDuration: recovery } = systemProperties;
    set(propertyNames.transaction, "true");
    set(propertyNames.producerGroup, proxyProducerGroup);
    if (recovery) set(propertyNames.checkAfterS, String(Math.ceil(msOf(recovery) / 1_000)));
  }
  const entries = [...all];
  if (entries.some((entry) => ["\u0001", "\u0002"].some((mark) => entry.join("").includes(mark))))
    return undefined;
  return joinProperties(entries);
}

const gzipHeader = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255);

/** The largest bodies that a gRPC client can receive. */
export interface BodyLimits {
  /** The size on the wire. */
  readonly sentBytesMax: number;
  /** A compressed body is sent as gzip if it decompresses to more than this. */
  readonly gzipAbove: number;
  readonly plainBytesMax: number;
}

/** A delivered message, with its properties, has to fit into one gRPC message of 8 MiB. */
const deliveredBytesMax = 7.5 * mebibyte;

/**
 * `rocketmq-client-nodejs` fails a whole receive on a gRPC message above 4 MiB, and decodes gzip. Other clients get no gzip,
 * because some (older Java clients) read that encoding as zlib.
 * @param language the header `x-mq-language`. The Node.js client sends `HTTP`.
 */
export function bodyLimitsOf(language: string): BodyLimits {
  return language === "HTTP" || language === "NODE_JS"
    ? { sentBytesMax: 4 * mebibyte, gzipAbove: 3.5 * mebibyte, plainBytesMax: 32 * mebibyte }
    : { sentBytesMax: deliveredBytesMax, gzipAbove: deliveredBytesMax, plainBytesMax: deliveredBytesMax };
}

/** zlib (RFC 1950) and gzip (RFC 1952) wrap the same deflate stream, so nothing is compressed again. */
function gzipOf(zlib: Uint8Array, plain: Uint8Array): Uint8Array {
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(crc32(plain), 0);
  trailer.writeUInt32LE(plain.length, 4);
  return Buffer.concat([gzipHeader, zlib.subarray(2, -4), trailer]);
}

/** @returns undefined for a body that the client cannot receive. */
function sentBody(
  message: StoredMessage,
  limits: BodyLimits,
): { readonly body: Uint8Array; readonly bodyEncoding: number } | undefined {
  const { plain, zlib } = decompress(message, limits.plainBytesMax) ?? {};
  if (plain === undefined) return undefined;
  const sent =
    plain !== message.body && plain.length > limits.gzipAbove
      ? {
          body: zlib === undefined ? gzipSync(plain, { level: 1 }) : gzipOf(zlib, plain),
          bodyEncoding: encodings.gzip,
        }
      : { body: plain, bodyEncoding: encodings.plain };
  return sent.body.length > limits.sentBytesMax ? undefined : sent;
}

/** One delivery of a message to a consumer. */
export interface DeliveryInfo {
  /** `QUEUE:OFFSET:ATTEMPT`. */
  readonly receipt: string;
  /** The broker group. */
  readonly group: string;
  readonly invisibleMs: number;
}

export const receiptHandleOf = ({ group, receipt }: Pick<DeliveryInfo, "group" | "receipt">): string =>
  `${group} ${receipt}`;

/** @returns undefined if the body is too large for the client, or cannot be decompressed. */
export function deliveredMessage(
  message: StoredMessage,
  delivery: DeliveryInfo | Pick<DeliveryInfo, "group">,
  limits: BodyLimits,
): object | undefined {
  const { group } = delivery;
  const properties = propertiesOf(message.properties);
  const { uniqueId, tag, keys, messageGroup, deliverAtMs } = propertyNames;
  const { body, bodyEncoding } = sentBody(message, limits) ?? {};
  if (body === undefined) return undefined;
  const deliverAt = properties.get(deliverAtMs);
  const order = properties.get(messageGroup);
  const { normal, ordered, delayed, transaction } = messageTypes;
  const plainType = (message.sysFlag & sysFlags.transaction) === 0 ? normal : transaction;
  const messageId = properties.get(uniqueId) ?? `${group}-${message.commitLogOffset}`;
  const originalTopic = isRetryTopic(message.topic) ? undefined : originalTopicOf(message);
  return {
    topic: { name: message.topic },
    userProperties: Object.fromEntries([...properties].filter(([name]) => !isSystemProperty(name))),
    systemProperties: {
      tag: properties.get(tag),
      keys: (properties.get(keys) ?? "").split(" ").filter((key) => key !== ""),
      messageId,
      bodyDigest: { type: md5, checksum: createHash("md5").update(body).digest("hex").toUpperCase() },
      bodyEncoding,
      messageType: deliverAt !== undefined ? delayed : order !== undefined ? ordered : plainType,
      messageGroup: order,
      ...(deliverAt === undefined ? {} : { deliveryTimestamp: timeOf(Number(deliverAt)) }),
      bornTimestamp: timeOf(message.bornAt),
      bornHost: properties.get(propertyNames.bornHost) ?? message.bornHost.ip,
      traceContext: properties.get(propertyNames.traceContext),
      storeHost: `${message.storeHost.ip}:${message.storeHost.port}`,
      storeTimestamp: timeOf(message.storedAt),
      queueId: message.queue,
      queueOffset: message.queueOffset,
      ...(originalTopic !== undefined && { deadLetterQueue: { topic: originalTopic, messageId } }),
      ...("receipt" in delivery && {
        receiptHandle: receiptHandleOf(delivery),
        invisibleDuration: timeOf(delivery.invisibleMs),
        deliveryAttempt: Number(delivery.receipt.split(":")[2]),
      }),
    },
    body,
  };
}
