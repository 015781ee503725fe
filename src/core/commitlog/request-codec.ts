import { unreachable } from "../base/assert.ts";
import { type ByteReader, type ByteWriter, putU32 } from "../base/bytes.ts";
import type { MembersChange } from "../raft/members.ts";
import { queryBytesMax } from "./limits.ts";
import { programNameBytesMax } from "./program-name.ts";
import type { Append, ClientHello, ClientRequest, Get, ProgramQuery } from "./protocol.ts";
import {
  addressBytesMax,
  groupOf,
  header,
  idBytesMax,
  inverse,
  malformed,
  node,
  oneOf,
  openFrame,
  readCount,
  view,
} from "./protocol-frame.ts";

const nameBytesMax = 256;
const tokenBytesMax = 4_096;
const changes: readonly MembersChange["kind"][] = ["add", "remove"];

/** The wire number of each request type. */
export const requestTypes: { readonly [type in ClientRequest["type"]]: number } = {
  "client-hello": 1,
  "open-session": 2,
  append: 3,
  get: 4,
  tail: 5,
  "read-index": 6,
  status: 7,
  transfer: 8,
  ping: 9,
  "set-read-only": 10,
  trim: 11,
  members: 12,
  "change-members": 13,
  "accept-loss": 14,
  query: 15,
  "waiting-query": 16,
  "cancel-query": 17,
};
const requestOf: readonly (ClientRequest["type"] | undefined)[] = inverse(requestTypes);

/** Encodes one complete frame. */
export function encodeRequest(w: ByteWriter, m: ClientRequest): void {
  header(w, requestTypes[m.type], m.requestId);
  switch (m.type) {
    case "client-hello":
      w.u8(m.versionLow).u8(m.versionHigh).ascii(m.group).ascii(m.cluster);
      w.text(m.name.slice(0, nameBytesMax / 4)).text(m.token);
      return;
    case "append":
      return encodeAppend(w, m);
    case "get":
      w.u64(m.index).u8(readFlags(m));
      return;
    case "query":
      w.ascii(m.program).bytes(m.input);
      return;
    case "waiting-query":
      w.ascii(m.program).bytes(m.input).u64(m.waitMicros);
      return;
    case "tail":
      w.u64(m.from).u32(m.entriesMax).u32(m.bytesMax).u64(m.waitMicros).u8(readFlags(m));
      return;
    case "transfer":
      w.ascii(m.to);
      return;
    case "set-read-only":
      w.u8(m.readOnly ? 1 : 0);
      return;
    case "trim":
      w.u64(m.before);
      return;
    case "accept-loss":
      w.u64(m.last).u8(m.force ? 1 : 0);
      return;
    case "change-members":
      w.u8(changes.indexOf(m.change.kind)).ascii(m.change.node);
      w.ascii(m.change.kind === "add" ? m.change.address : "");
      return;
    case "open-session":
    case "read-index":
    case "status":
    case "members":
    case "cancel-query":
    case "ping":
      return;
    default:
      unreachable(m);
  }
}

function encodeAppend(w: ByteWriter, { session, firstSequence, bodies }: Append): void {
  w.u64(session).u64(firstSequence).u32(bodies.length);
  // One reservation: a writer that grows body by body allocates and copies a large frame several times.
  let bytes = 0;
  for (const body of bodies) bytes += 4 + body.length;
  let at = w.reserve(bytes);
  const { block } = w;
  for (const body of bodies) {
    putU32(block, at, body.length);
    block.set(body, at + 4);
    at += 4 + body.length;
  }
}

/**
 * Decodes what a client sent. The bodies of an append are views into the frame.
 * @throws LogError `malformed-frame` or `wrong-version`.
 */
export function decodeRequest(frame: Uint8Array): ClientRequest {
  const { r, type, requestId } = openFrame(frame, requestOf);
  const message = requestFields(r, type, requestId);
  r.done();
  return message;
}

function requestFields(r: ByteReader, type: ClientRequest["type"], requestId: number): ClientRequest {
  switch (type) {
    case "client-hello":
      return decodeClientHello(r, requestId);
    case "append":
      return decodeAppend(r, requestId);
    case "get":
      return { type, requestId, index: r.u64(), ...decodeReadFlags(r) };
    case "query":
      return { type, requestId, ...decodeQuery(r) };
    case "waiting-query":
      return { type, requestId, ...decodeQuery(r), waitMicros: r.u64() };
    case "tail":
      return {
        type,
        requestId,
        from: r.u64(),
        entriesMax: r.u32(),
        bytesMax: r.u32(),
        waitMicros: r.u64(),
        ...decodeReadFlags(r),
      };
    case "transfer":
      return { type, requestId, to: node(r) };
    case "set-read-only":
      return { type, requestId, readOnly: r.flag() };
    case "trim":
      return { type, requestId, before: r.u64() };
    case "accept-loss":
      return { type, requestId, last: r.u64(), force: r.flag() };
    case "change-members":
      return { type, requestId, change: decodeChange(r) };
    case "open-session":
    case "read-index":
    case "status":
    case "members":
    case "cancel-query":
    case "ping":
      return { type, requestId };
    default:
      return unreachable(type);
  }
}

function decodeQuery(r: ByteReader): ProgramQuery {
  return { program: r.ascii(programNameBytesMax), input: r.bytes(queryBytesMax) };
}

type ReadFlags = Pick<Get, "linearizable" | "outcomes">;

function readFlags({ linearizable, outcomes }: ReadFlags): number {
  return (linearizable ? 1 : 0) | (outcomes ? 2 : 0);
}

function decodeReadFlags(r: ByteReader): ReadFlags {
  const flags = oneOf([0, 1, 2, 3], r.u8());
  return { linearizable: (flags & 1) !== 0, ...(flags >= 2 && { outcomes: true }) };
}

function decodeChange(r: ByteReader): MembersChange {
  const kind = oneOf(changes, r.u8());
  const changed = node(r);
  const address = r.ascii(addressBytesMax);
  if ((kind === "add") !== (address !== ""))
    throw malformed("adding a member needs an address, and removing one must not have one");
  return kind === "add" ? { kind, node: changed, address } : { kind, node: changed };
}

function decodeClientHello(r: ByteReader, requestId: number): ClientHello {
  const versionLow = r.u8();
  const versionHigh = r.u8();
  const group = groupOf(r);
  const cluster = r.ascii(idBytesMax);
  const name = r.text(nameBytesMax);
  return {
    type: "client-hello",
    requestId,
    versionLow,
    versionHigh,
    group,
    cluster,
    name,
    token: r.text(tokenBytesMax),
  };
}

function decodeAppend(r: ByteReader, requestId: number): Append {
  const session = r.u64();
  const firstSequence = r.u64();
  const count = readCount(r, 4);
  if (count === 0) throw malformed("an append without an entry");
  if ((session === 0) !== (firstSequence === 0))
    throw malformed("session and sequence must both be set, or both be 0");
  if (firstSequence + count > Number.MAX_SAFE_INTEGER) throw malformed("sequences above 2^53 - 1");
  const bodies = new Array<Uint8Array>(count);
  for (let i = 0; i < count; i++) bodies[i] = view(r);
  return { type: "append", requestId, session, firstSequence, bodies };
}
