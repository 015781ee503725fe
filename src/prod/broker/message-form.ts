import { createHash } from "node:crypto";
import { inflateSync } from "node:zlib";
import { propertyNames, sysFlags } from "../../core/broker/codes.ts";
import type { StoredMessage } from "../../core/broker/message.ts";
import { joinProperties, propertiesOf } from "../../core/broker/message.ts";

export interface Time {
  readonly seconds: number | string;
  readonly nanos: number;
}

/** A message as the gRPC clients have it. */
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
    readonly queueId?: number;
  };
  readonly body: Uint8Array;
}

export const messageTypes = { normal: 1, ordered: 2, delayed: 3, transaction: 4 } as const;
/** What `bodyEncoding` says of a body. */
export const encodings = { plain: 1, gzip: 2 } as const;
const md5 = 2;
/** Properties of the original's, which are no user's. */
const own = new Set<string>([...Object.values(propertyNames), "WAIT", "MSG_REGION", "TRACE_ON", "CLUSTER"]);

export const timeOf = (ms: number): Time => ({
  seconds: Math.floor(ms / 1_000),
  nanos: (ms % 1_000) * 1_000_000,
});
export const msOf = (time: Time | null | undefined): number =>
  time ? Number(time.seconds) * 1_000 + Math.floor(time.nanos / 1_000_000) : 0;

/** Properties as they are stored. @returns undefined when a name or value has the characters that divide them. */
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
  if (deliveryTimestamp) set(propertyNames.deliverAtMs, String(msOf(deliveryTimestamp)));
  const entries = [...all];
  if (entries.some((entry) => ["\u0001", "\u0002"].some((mark) => entry.join("").includes(mark))))
    return undefined;
  return joinProperties(entries);
}

/** A delivered message, with its properties, has to fit into one gRPC message of 8 MiB. */
const deliveredBytesMax = 7.5 * 1_024 * 1_024;

/**
 * What the body was before a client of the remoting protocol compressed it. LZ4 and Zstandard stay as they are.
 * @returns undefined for one above `bytesMax`.
 */
function bodyUpTo({ sysFlag, body }: StoredMessage, bytesMax: number): Uint8Array | undefined {
  const kind = (sysFlag & sysFlags.compression) >>> 8;
  if ((sysFlag & sysFlags.compressed) === 0 || (kind !== 0 && kind !== 3))
    return body.length > bytesMax ? undefined : body;
  try {
    return inflateSync(body, { maxOutputLength: bytesMax });
  } catch (error) {
    return error instanceof RangeError ? undefined : body;
  }
}

/** For tools: a body that is too large to decompress stays as it is. */
export const plainBody = (message: StoredMessage): Uint8Array =>
  bodyUpTo(message, 64 * 1_024 * 1_024) ?? message.body;

/** One message on its way to a consumer. */
export interface FormedDelivery {
  /** `QUEUE:OFFSET:ATTEMPT`. */
  readonly receipt: string;
  /** Of brokers. */
  readonly group: string;
  readonly invisibleMs: number;
}

export const receiptHandleOf = ({ group, receipt }: FormedDelivery): string => `${group} ${receipt}`;

/** @returns undefined for a message that is too large for gRPC. */
export function deliveredMessage(message: StoredMessage, delivery: FormedDelivery): object | undefined {
  const { receipt, group, invisibleMs } = delivery;
  const properties = propertiesOf(message.properties);
  const { uniqueId, tag, keys, messageGroup, deliverAtMs } = propertyNames;
  const body = bodyUpTo(message, deliveredBytesMax);
  if (body === undefined) return undefined;
  const deliverAt = properties.get(deliverAtMs);
  const order = properties.get(messageGroup);
  const { normal, ordered, delayed } = messageTypes;
  return {
    topic: { name: message.topic },
    userProperties: Object.fromEntries([...properties].filter(([name]) => !own.has(name))),
    systemProperties: {
      tag: properties.get(tag),
      keys: (properties.get(keys) ?? "").split(" ").filter((key) => key !== ""),
      messageId: properties.get(uniqueId) ?? `${group}-${message.place}`,
      bodyDigest: { type: md5, checksum: createHash("md5").update(body).digest("hex").toUpperCase() },
      bodyEncoding: encodings.plain,
      messageType: deliverAt !== undefined ? delayed : order !== undefined ? ordered : normal,
      messageGroup: order,
      ...(deliverAt === undefined ? {} : { deliveryTimestamp: timeOf(Number(deliverAt)) }),
      bornTimestamp: timeOf(message.bornAt),
      storeTimestamp: timeOf(message.storedAt),
      receiptHandle: receiptHandleOf(delivery),
      queueId: message.queue,
      queueOffset: message.queueOffset,
      invisibleDuration: timeOf(invisibleMs),
      deliveryAttempt: Number(receipt.split(":")[2]),
    },
    body,
  };
}
