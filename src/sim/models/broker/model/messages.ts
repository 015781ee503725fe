import { ByteReader, getU32 } from "../../../../core/base/bytes.ts";
import { crc32 } from "../../../../core/base/crc32.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import type { MessagingSettings } from "../../../../core/broker/messaging-settings.ts";
import { decodeText } from "./frames.ts";
import { sqlExpressions } from "./sql.ts";

/** A message in RocketMQ's storage layout. In a log entry, both offsets are 0. */
export interface Message {
  readonly topic: string;
  readonly queue: number;
  readonly queueOffset: number;
  readonly commitLogOffset: number;
  readonly flag: number;
  readonly sysFlag: number;
  readonly bornAt: number;
  /** `IP:PORT`. */
  readonly bornHost: string;
  readonly storedAt: number;
  readonly storeHost: string;
  readonly reconsumed: number;
  readonly properties: Properties;
  /** The size of the encoded properties. */
  readonly propertyBytes: number;
  readonly body: Uint8Array;
  /** Whether its magic number, checksum and lengths are right. */
  readonly isIntact: boolean;
}

export type Properties = { readonly [name: string]: string };

export const propertiesBytesMax = 32_767;

export const propertiesText = (properties: Properties): string =>
  Object.entries(properties)
    .map((pair) => pair.join("\u0001"))
    .join("\u0002");

export function parseProperties(text: string): Properties {
  const pairs = text.split("\u0002").map((pair) => pair.split("\u0001"));
  return Object.fromEntries(pairs.filter(({ length }) => length === 2));
}

export const sizeOf = ({ body, topic, propertyBytes }: Message): number =>
  91 + body.length + topic.length + propertyBytes;

/** The hash of a tag or message group; 0 without one. */
export const hash = (text: string | undefined): number => (text ? crc32(utf8(text)) >>> 0 : 0);

export function readMessage(bytes: Uint8Array): Message {
  const r = new ByteReader(bytes);
  const host = (): string => `${r.raw(4).join(".")}:${r.u32()}`;
  const [size, magic, checksum, queue, flag] = [r.u32(), r.u32(), r.u32(), r.u32(), r.u32()];
  const [queueOffset, commitLogOffset, sysFlag] = [r.u64(), r.u64(), r.u32()];
  const [bornAt, bornHost, storedAt, storeHost, reconsumed] = [r.u64(), host(), r.u64(), host(), r.u32()];
  r.skip(8);
  const body = r.raw(r.u32());
  const topic = decodeText(r.raw(r.u8()));
  const propertyBytes = r.u16();
  const isIntact =
    size === bytes.length &&
    magic === 0xdaa3_20a7 &&
    propertyBytes === r.remaining &&
    checksum === (crc32(body) & 0x7fff_ffff);
  // The checker `queue-repair` observes errors at the clients.
  const { QUORUMLOG_FAILURE: failure, ...properties } = parseProperties(decodeText(r.raw(r.remaining)));
  const message = {
    topic,
    queue,
    queueOffset,
    commitLogOffset,
    flag,
    sysFlag,
    bornAt,
    bornHost,
    storedAt,
    storeHost,
    reconsumed,
    properties,
    propertyBytes,
    body,
    isIntact,
  };
  return failure === undefined ? message : withProperties(message, properties);
}

/** The messages in the body of a response. */
export function readMessages(bytes: Uint8Array): readonly Message[] {
  const messages: Message[] = [];
  for (let at = 0; at < bytes.length; at += getU32(bytes, at))
    messages.push(readMessage(bytes.subarray(at, at + getU32(bytes, at))));
  return messages;
}

export function messageIdOf(host: string, commitLogOffset: number): string {
  const hex = (value: number | string, digits: number): string =>
    Number(value).toString(16).padStart(digits, "0");
  const parts = host.split(/[.:]/).map((part, at) => hex(part, at < 4 ? 2 : 8));
  return `${parts.join("")}${hex(commitLogOffset, 16)}`.toUpperCase();
}

export const withProperties = (message: Message, properties: Properties): Message => ({
  ...message,
  properties,
  propertyBytes: utf8(propertiesText(properties)).length,
});

/** A message as remoting clients receive it. The workload's oversized messages have one long property. */
export function forRemoting(message: Message): Message {
  if (message.propertyBytes <= propertiesBytesMax) return message;
  const kept = Object.entries(message.properties).filter(([, value]) => value.length < 1_000);
  return withProperties(message, { ...Object.fromEntries(kept), PROPERTIES_OMITTED: "1" });
}

/** The properties that a broker adds to a pulled message. */
export const brokerProperties = ({ region, isTraceOn, cluster }: MessagingSettings): Properties => ({
  MSG_REGION: region,
  TRACE_ON: String(isTraceOn),
  CLUSTER: cluster,
});

/** A message as a pull returns it. */
export function forPull(message: Message, settings: MessagingSettings): Message {
  const added = brokerProperties(settings);
  const propertyBytes =
    message.propertyBytes + Math.sign(message.propertyBytes) + utf8(propertiesText(added)).length;
  if (propertyBytes > propertiesBytesMax) return forRemoting(message);
  return { ...message, properties: { ...message.properties, ...added }, propertyBytes };
}

/** How many of the messages fit into a response. The first always does. */
export function countThatFits(messages: readonly Message[], bytesMax: number): number {
  let bytes = 0;
  const over = messages.findIndex((message, at) => {
    bytes += sizeOf(message);
    return at > 0 && bytes > bytesMax;
  });
  return over < 0 ? messages.length : over;
}

/** The tags that an expression selects, or its test of the properties. */
export type MessageFilter = string[] | "all" | ((properties: Properties) => boolean);

/** @returns undefined for an expression that brokers refuse. */
export function filterFor(expression = "", type = ""): MessageFilter | undefined {
  if (type === "SQL92") return sqlExpressions.get(expression);
  if (type !== "" && type !== "TAG") return undefined;
  if (/^\s*\*?\s*$/.test(expression)) return "all";
  const tags = expression
    .trim()
    .split(/\s*\|\|\s*/)
    .filter(Boolean);
  return tags.length === 0 ? undefined : tags;
}

export const selects = (filter: MessageFilter, { properties }: Message): boolean =>
  filter === "all" ||
  (Array.isArray(filter) ? filter.includes(properties["TAGS"] ?? "") : filter(properties));

/** Identifies one send of a message. A client may send it again, with the same unique key and a later time. */
export function sendKeyOf({
  properties,
  bornAt,
}: Pick<Message, "properties" | "bornAt">): string | undefined {
  return properties["UNIQ_KEY"] && `${properties["UNIQ_KEY"]} ${bornAt}`;
}
