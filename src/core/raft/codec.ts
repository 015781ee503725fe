import { type ByteReader, type ByteWriter, getU32, getU64, putU32, putU64, viewOf } from "../base/bytes.ts";
import { decodeEntry, type Entry, endOf, recordHeaderBytes, recordParts } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type {
  AppendEntries,
  AppendEntriesResult,
  HeartbeatResult,
  Message,
  PreVote,
  PreVoteResult,
} from "./message.ts";

/**
 * A message starts with its kind; numbers are never reused. The enclosing frame carries the version and
 * group.
 */
export const messageKinds: { readonly [type in Message["type"]]: number } = {
  "pre-vote": 1,
  "pre-vote-result": 2,
  "request-vote": 3,
  "request-vote-result": 4,
  "append-entries": 5,
  "append-entries-result": 6,
  heartbeat: 7,
  "heartbeat-result": 8,
  "timeout-now": 9,
  "read-index": 10,
  "read-index-result": 11,
};

const writeModes: readonly HeartbeatResult["intake"][] = [undefined, "read-only", "full"];

const noRecords: readonly Uint8Array[] = [];

export function encodeMessage(w: ByteWriter, m: Message): void {
  for (const records of encodeHead(w, m)) w.raw(records);
}

/**
 * Encodes a message except for its records.
 * @returns the records that follow it, as immutable parts that the transport need not copy.
 */
export function encodeHead(w: ByteWriter, m: Message): readonly Uint8Array[] {
  w.u8(messageKinds[m.type]).u64(m.term);
  switch (m.type) {
    case "append-entries":
      return encodeAppendEntries(w, m);
    case "append-entries-result":
      // Both forms have the same layout: a rejection has no match index, and an acceptance has no hint.
      w.u8(flag(m.accepted));
      if (m.accepted) w.index(m.matchIndex).index(-1).index(m.seenIndex).u64(0);
      else w.index(-1).index(m.rejectedIndex).index(m.hintIndex).u64(m.hintTerm);
      return noRecords;
    case "heartbeat":
      w.index(m.commitIndex).u64(m.round);
      return noRecords;
    case "heartbeat-result":
      w.u64(m.round).index(m.matchIndex).u8(writeModes.indexOf(m.intake));
      return noRecords;
    case "pre-vote":
      w.index(m.lastIndex)
        .u64(m.lastTerm)
        .u8(flag(m.lowPriority === true));
      return noRecords;
    case "request-vote":
      w.index(m.lastIndex).u64(m.lastTerm).u8(flag(m.transfer));
      return noRecords;
    case "pre-vote-result":
      w.u8(flag(m.granted)).u8(flag(m.veto === true));
      return noRecords;
    case "request-vote-result":
      w.u8(flag(m.granted));
      return noRecords;
    case "timeout-now":
      return noRecords;
    case "read-index":
      w.u64(m.request);
      return noRecords;
    case "read-index-result":
      w.u64(m.request).index(m.index);
      return noRecords;
  }
}

function flag(value: boolean): number {
  return value ? 1 : 0;
}

/**
 * The fixed header of an AppendEntries. It is encoded and decoded in one go, as this is the most frequent
 * message.
 */
const appendHeadBytes = 44;

function encodeAppendEntries(w: ByteWriter, m: AppendEntries): readonly Uint8Array[] {
  const { entries } = m;
  const last = entries[entries.length - 1];
  const at = w.reserve(appendHeadBytes);
  const { block } = w;
  putU64(block, at, m.prevIndex + 1);
  putU64(block, at + 8, m.prevTerm);
  putU32(block, at + 16, m.prevChainCrc);
  putU64(block, at + 20, m.prevPos);
  putU64(block, at + 28, m.commitIndex + 1);
  putU32(block, at + 36, entries.length);
  putU32(block, at + 40, last === undefined ? 0 : last.pos + last.size - m.prevPos);
  return last === undefined ? noRecords : recordParts(entries);
}

/**
 * Decodes one message. The entries of an AppendEntries are views into the reader's buffer, which the message
 * then owns. Trailing bytes are left to the caller.
 * @throws LogError malformed-frame for anything that `encodeMessage` does not write.
 */
export function decodeMessage(r: ByteReader): Message {
  const kind = r.u8();
  const term = r.u64();
  switch (kind) {
    case messageKinds["append-entries"]:
      return decodeAppendEntries(r, term);
    case messageKinds["append-entries-result"]:
      return decodeAppendResult(r, term);
    case messageKinds.heartbeat:
      return { type: "heartbeat", term, commitIndex: r.index(), round: r.u64() };
    case messageKinds["heartbeat-result"]:
      return decodeHeartbeatResult(r, term);
    case messageKinds["pre-vote"]: {
      const request: PreVote = { type: "pre-vote", term, lastIndex: r.index(), lastTerm: r.u64() };
      return r.flag() ? { ...request, lowPriority: true } : request;
    }
    case messageKinds["request-vote"]:
      return { type: "request-vote", term, lastIndex: r.index(), lastTerm: r.u64(), transfer: r.flag() };
    case messageKinds["pre-vote-result"]: {
      const response: PreVoteResult = { type: "pre-vote-result", term, granted: r.flag() };
      return r.flag() ? { ...response, veto: true } : response;
    }
    case messageKinds["request-vote-result"]:
      return { type: "request-vote-result", term, granted: r.flag() };
    case messageKinds["timeout-now"]:
      return { type: "timeout-now", term };
    case messageKinds["read-index"]:
      return { type: "read-index", term, request: r.u64() };
    case messageKinds["read-index-result"]:
      return { type: "read-index-result", term, request: r.u64(), index: r.index() };
    default:
      throw malformed(`unknown Raft message kind ${kind}`);
  }
}

function decodeAppendResult(r: ByteReader, term: number): AppendEntriesResult {
  const accepted = r.flag();
  const matchIndex = r.index();
  const rejectedIndex = r.index();
  const index = r.index();
  const hintTerm = r.u64();
  const type = "append-entries-result";
  return accepted
    ? { type, term, accepted, matchIndex, seenIndex: index }
    : { type, term, accepted, rejectedIndex, hintIndex: index, hintTerm };
}

function decodeHeartbeatResult(r: ByteReader, term: number): HeartbeatResult {
  const response: HeartbeatResult = { type: "heartbeat-result", term, round: r.u64(), matchIndex: r.index() };
  const number = r.u8();
  if (number >= writeModes.length) throw malformed(`unknown write mode ${number} in a heartbeat response`);
  const intake = writeModes[number];
  return intake === undefined ? response : { ...response, intake };
}

function malformed(message: string): LogError {
  return new LogError("malformed-frame", message);
}

function decodeAppendEntries(r: ByteReader, term: number): AppendEntries {
  const { buffer } = r;
  const head = r.skip(appendHeadBytes);
  const prevIndex = getU64(buffer, head) - 1;
  const prevTerm = getU64(buffer, head + 8);
  const prevChainCrc = getU32(buffer, head + 16);
  const prevPos = getU64(buffer, head + 20);
  const commitIndex = getU64(buffer, head + 28) - 1;
  const count = getU32(buffer, head + 36);
  const bytes = getU32(buffer, head + 40);
  if (Number.isNaN(prevIndex + prevTerm + prevPos + commitIndex)) throw malformed("a number above 2^53 - 1");
  if (prevIndex === -1 && (prevTerm !== 0 || prevChainCrc !== 0 || prevPos !== 0)) {
    throw malformed("prevIndex is -1, but prevTerm, prevChainCrc or prevPos is not 0");
  }
  if (count > Math.floor(bytes / recordHeaderBytes)) throw malformed(`${count} entries in ${bytes} bytes`);
  const start = r.skip(bytes);
  const limit = start + bytes;
  const view = count > 1 ? viewOf(r.buffer) : undefined;
  const entries: Entry[] = [];
  let at = start;
  let end = { index: prevIndex, term: prevTerm, chainCrc: prevChainCrc, pos: prevPos };
  for (let i = 0; i < count; i++) {
    const entry = decodeEntry(r.buffer, at, limit, end, view);
    if (typeof entry === "string") throw malformed(`entry ${i} of AppendEntries: ${entry}`);
    entries.push(entry);
    at += entry.size;
    end = endOf(entry);
  }
  if (at !== limit) throw malformed(`${limit - at} bytes after the last entry`);
  if (end.term > term) throw malformed("an entry has a later term than its leader");
  return { type: "append-entries", term, prevIndex, prevTerm, prevChainCrc, prevPos, commitIndex, entries };
}
