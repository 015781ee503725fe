import { type GroupId, groupId, type NodeId, nodeId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import type { LogEnd } from "../../base/entry.ts";
import { type FaultCode, faultCodeOf, faultCodes, LogError } from "../../base/errors.ts";
import type { Address } from "../../io/network.ts";
import { strictProgramFormatVersion } from "../../storage/format/format.ts";
import { type Stage, stages } from "../../storage/format/identity.ts";

/** Version of the frames between peers that this build writes, and the lowest it reads. */
export const peerVersion = 1;
export const peerVersionLowest = 1;
/**
 * The highest directory format that this build supports. A member announces it in its hello. Once the group
 * has upgraded to a format, peers that do not support it are rejected. The frame format is the same.
 */
export const formatVersionHighest: number = strictProgramFormatVersion;
const votersMax = 16;
const addressBytesMax = 256;

/** The handshake for one group, including the sender's bootstrap stage. Repeated until answered. */
export interface Hello {
  readonly from: NodeId;
  readonly versionLow: number;
  readonly versionHigh: number;
  /** 32 hex digits, or "" before the group has a cluster. */
  readonly cluster: string;
  /** The directory id: 16 hex digits. */
  readonly directoryId: string;
  readonly stage: Stage;
  readonly entryBodyBytesMax: number;
  /** Sorted. Nodes with different voter lists would count different majorities, so they reject each other. */
  readonly voters: readonly NodeId[];
  /** The voters' directory ids, as known to an active node. */
  readonly peers: readonly { readonly node: NodeId; readonly directoryId: string }[];
  /** If the sender's log contains a configuration: its index, and the sender's address. */
  readonly listed?: { readonly index: number; readonly address: Address };
}

export interface Refusal {
  readonly code: FaultCode;
  readonly message: string;
}

/**
 * A frame between peers: version u8, type u8, group (ascii), then the body of its type. Every frame carries its
 * group, because all groups of two processes share their connections.
 */
export const frameTypes = {
  hello: 1,
  welcome: 2,
  refuse: 3,
  raft: 4,
  fetch: 5,
  records: 6,
  offer: 7,
  want: 8,
  piece: 9,
  ages: 10,
  holdings: 11,
  program: 12,
} as const;
export type FrameType = keyof typeof frameTypes;
const typeNames: (FrameType | undefined)[] = [];
for (const [name, number] of Object.entries(frameTypes)) typeNames[number] = name as FrameType;

/** The frames that follow the handshake. */
export type GroupFrameType = Exclude<FrameType, "hello" | "welcome" | "refuse">;

export function beginFrame(writer: ByteWriter, type: FrameType, group: GroupId): ByteWriter {
  return writer.u8(peerVersion).u8(frameTypes[type]).ascii(group);
}

/** @throws LogError malformed-frame, wrong-version. Leaves the reader at the body. */
export function readFrameHeader(reader: ByteReader): { type: FrameType; group: GroupId } {
  const version = reader.u8();
  if (version < peerVersionLowest || version > peerVersion) {
    throw new LogError(
      "wrong-version",
      `a peer speaks version ${version}; this build reads ${peerVersionLowest} to ${peerVersion}`,
    );
  }
  const number = reader.u8();
  const type = typeNames[number];
  if (type === undefined) throw new LogError("malformed-frame", `unknown peer frame type ${number}`);
  return { type, group: readGroup(reader) };
}

const scratch = new ByteWriter(512);

export function encodeHello(type: "hello" | "welcome", group: GroupId, hello: Hello): Uint8Array {
  beginFrame(scratch, type, group).ascii(hello.from).u8(hello.versionLow).u8(hello.versionHigh);
  scratch
    .ascii(hello.cluster)
    .ascii(hello.directoryId)
    .u8(stages.indexOf(hello.stage))
    .u32(hello.entryBodyBytesMax);
  scratch.u8(hello.voters.length);
  for (const voter of hello.voters) scratch.ascii(voter);
  scratch.u8(hello.peers.length);
  for (const peer of hello.peers) scratch.ascii(peer.node).ascii(peer.directoryId);
  if (hello.listed !== undefined) scratch.index(hello.listed.index).ascii(hello.listed.address);
  return scratch.finish();
}

export function decodeHello(reader: ByteReader): Hello {
  const from = readNode(reader);
  const versionLow = reader.u8();
  const versionHigh = reader.u8();
  const cluster = readHex(reader, 32, true);
  const directoryId = readHex(reader, 16, false);
  const stage = stages[reader.u8()];
  if (stage === undefined) throw new LogError("malformed-frame", "an unknown stage in a hello");
  const entryBodyBytesMax = reader.u32();
  const voters = [];
  for (let left = readCount(reader); left > 0; left--) voters.push(readNode(reader));
  const peers = [];
  for (let left = readCount(reader); left > 0; left--)
    peers.push({ node: readNode(reader), directoryId: readHex(reader, 16, false) });
  const hello = {
    from,
    versionLow,
    versionHigh,
    cluster,
    directoryId,
    stage,
    entryBodyBytesMax,
    voters,
    peers,
  };
  if (reader.remaining === 0) return hello;
  const listed = { index: reader.index(), address: reader.ascii(addressBytesMax) };
  reader.done();
  return { ...hello, listed };
}

function readCount(reader: ByteReader): number {
  const count = reader.u8();
  if (count > votersMax) throw new LogError("malformed-frame", `a hello that lists ${count} voters`);
  return count;
}

export function encodeRefusal(group: GroupId, refusal: Refusal): Uint8Array {
  return beginFrame(scratch, "refuse", group)
    .u16(faultCodes[refusal.code])
    .text(refusal.message.slice(0, 1_024))
    .finish();
}

export function decodeRefusal(reader: ByteReader): Refusal {
  const code = faultCodeOf(reader.u16()) ?? "unavailable";
  const message = reader.text(4_096);
  reader.done();
  return { code, message };
}

/** Requests copies of records that are corrupt here. */
export function encodeFetch(group: GroupId, first: number, last: number): Uint8Array {
  return beginFrame(scratch, "fetch", group).index(first).index(last).finish();
}

export function decodeFetch(reader: ByteReader): { first: number; last: number } {
  const range = { first: reader.index(), last: reader.index() };
  reader.done();
  if (range.first < 0 || range.last < range.first)
    throw new LogError("malformed-frame", "a fetch with an invalid range");
  return range;
}

export function putLogEnd(writer: ByteWriter, end: LogEnd): ByteWriter {
  return writer.index(end.index).u64(end.term).u32(end.chainCrc).u64(end.pos);
}

export function readLogEnd(reader: ByteReader): LogEnd {
  return { index: reader.index(), term: reader.u64(), chainCrc: reader.u32(), pos: reader.u64() };
}

function readNode(reader: ByteReader): NodeId {
  return checked(() => nodeId(reader.ascii(64)));
}

/** The previous frame's group. Most frames repeat it, which saves decoding and validating the name. */
let lastGroupId = "" as GroupId;

function readGroup(reader: ByteReader): GroupId {
  if (lastGroupId === "" || !reader.skipIfMatches(lastGroupId))
    lastGroupId = checked(() => groupId(reader.ascii(64)));
  return lastGroupId;
}

function checked<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof LogError) throw error;
    throw new LogError("malformed-frame", error instanceof Error ? error.message : "an invalid name");
  }
}

function readHex(reader: ByteReader, digits: number, emptyAllowed: boolean): string {
  const text = reader.ascii(digits);
  if (emptyAllowed && text === "") return text;
  if (text.length !== digits || !isHex(text)) throw new LogError("malformed-frame", "an id that is not hex");
  return text;
}

function isHex(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (!((code >= 48 && code <= 57) || (code >= 97 && code <= 102))) return false;
  }
  return true;
}
