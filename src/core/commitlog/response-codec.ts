import { unreachable } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import type { ByteReader, ByteWriter } from "../base/bytes.ts";
import { type FaultCode, faultCodeOf, faultCodes, type Retry } from "../base/errors.ts";
import type { Intake, Role, Standing } from "../io/trace.ts";
import type {
  Appended,
  ClientResponse,
  Entries,
  Fault,
  IndexRun,
  LogEntry,
  MemberStatus,
  NodeAddress,
  NodeStatus,
  ServerHello,
} from "./protocol.ts";
import {
  addressBytesMax,
  groupOf,
  header,
  idBytesMax,
  inverse,
  malformed,
  node,
  nodeOrNone,
  oneOf,
  openFrame,
  readCount,
  view,
} from "./protocol-frame.ts";

const messageCharsMax = 256;
const emptyBytes = new Uint8Array(0);
const votersMax = 64;

const roles: readonly Role[] = ["follower", "pre-candidate", "candidate", "leader"];
const nodeStates: readonly Standing[] = ["member", "wiped", "damaged", "failed"];
const intakes: readonly Intake[] = ["open", "read-only", "full"];
const retries: readonly Retry[] = ["now", "later", "never", "unknown"];

/** Entries that report refusals have frame types of their own. */
type FrameType = ClientResponse["type"] | "entry-with-refusal" | "entries-with-refusals";

const responseTypes: { readonly [type in FrameType]: number } = {
  "server-hello": 129,
  "session-opened": 130,
  appended: 131,
  entry: 132,
  entries: 133,
  "read-index-confirmed": 134,
  "status-report": 135,
  transferred: 136,
  pong: 137,
  "read-only-set": 138,
  trimmed: 139,
  "members-report": 140,
  "query-answered": 141,
  "entry-with-refusal": 142,
  "entries-with-refusals": 143,
  "query-expired": 144,
  fault: 255,
};
const responseOf: readonly (FrameType | undefined)[] = inverse(responseTypes);

/** Encodes one complete frame. */
export function encodeResponse(w: ByteWriter, m: ClientResponse): void {
  header(w, responseTypes[frameTypeOf(m)], m.requestId);
  switch (m.type) {
    case "server-hello":
      encodeServerHello(w, m);
      return;
    case "session-opened":
      w.u64(m.session);
      return;
    case "appended":
      return encodeAppended(w, m);
    case "entry":
      return encodeEntry(w.expect(bytesOfEntry(m.entry)), m.entry);
    case "entries":
      w.u64(m.next).index(m.commitIndex).u32(m.entries.length);
      w.expect(m.entries.reduce((bytes, entry) => bytes + bytesOfEntry(entry), 0));
      for (const entry of m.entries) encodeEntry(w, entry);
      return;
    case "query-answered":
    case "query-expired":
      w.bytes(m.answer);
      return;
    case "read-index-confirmed":
      w.index(m.index);
      return;
    case "trimmed":
      w.u64(m.first);
      return;
    case "status-report":
      encodeStatus(w, m.status);
      return;
    case "members-report":
      return encodeMembers(w, m.members);
    case "fault":
      return encodeFault(w, m);
    case "transferred":
    case "read-only-set":
    case "pong":
      return;
    default:
      unreachable(m);
  }
}

/** Outcomes, if any, follow the runs. */
function encodeAppended(w: ByteWriter, { runs, outcomes }: Appended): void {
  w.u32(runs.length);
  for (const run of runs) w.u64(run.first).u32(run.count).u64(run.term);
  if (outcomes === undefined) return;
  w.u32(outcomes.length);
  w.expect(outcomes.reduce((bytes, outcome) => bytes + 5 + (outcome?.length ?? 0), 0));
  for (const outcome of outcomes) w.u8(outcome === undefined ? 0 : 1).bytes(outcome ?? emptyBytes);
}

function frameTypeOf(m: ClientResponse): FrameType {
  if (m.type === "entry" && m.entry.refused !== undefined) return "entry-with-refusal";
  return m.type === "entries" && m.entries[0]?.refused !== undefined ? "entries-with-refusals" : m.type;
}

function bytesOfEntry({ body, refused }: LogEntry): number {
  return 20 + body.length + (refused === undefined ? 0 : 1);
}

function encodeEntry(w: ByteWriter, { index, term, body, refused }: LogEntry): void {
  w.u64(index).u64(term).bytes(body);
  if (refused !== undefined) w.u8(refused ? 1 : 0);
}

function encodeFault(w: ByteWriter, m: Fault): void {
  w.u16(faultCodes[m.code]).u8(retries.indexOf(m.retry)).text(m.message.slice(0, messageCharsMax));
  w.ascii(m.leader).ascii(m.leaderAddress);
  if (m.code === "index-below-start") w.u64(m.firstIndex ?? 0);
}

function encodeServerHello(w: ByteWriter, m: ServerHello): void {
  w.u8(m.version).ascii(m.node).ascii(m.group).ascii(m.cluster).ascii(m.directoryId);
  w.ascii(m.leader).ascii(m.leaderAddress);
  const { entryBodyBytesMax, appendEntriesMax, appendBytesMax, inFlightMax } = m.limits;
  w.u32(entryBodyBytesMax).u32(appendEntriesMax).u32(appendBytesMax).u32(inFlightMax);
  const nodes = m.nodes ?? [];
  w.u16(nodes.length);
  for (const { node: id, address } of nodes) w.ascii(id).ascii(address);
}

function encodeStatus(w: ByteWriter, s: NodeStatus): void {
  w.ascii(s.id).ascii(s.group).ascii(s.cluster).u8(roles.indexOf(s.role)).u8(nodeStates.indexOf(s.standing));
  w.u64(s.term).ascii(s.leader).index(s.commitIndex).index(s.lastIndex).u32(s.chainCrc).u64(s.lag);
  w.u8(intakes.indexOf(s.intake)).u16(s.voters.length);
  for (const voter of s.voters) w.ascii(voter);
  w.u32(s.pid);
}

function encodeMembers(w: ByteWriter, members: readonly MemberStatus[]): void {
  w.u16(members.length);
  for (const { node: id, address, directory, answers, lag, reason } of members) {
    w.ascii(id).ascii(address).ascii(directory).ascii(answers).index(lag);
    w.text(reason.slice(0, messageCharsMax));
  }
}

/**
 * Decodes what a node sent. Bodies are views into the frame.
 * @throws LogError `malformed-frame` or `wrong-version`.
 */
export function decodeResponse(frame: Uint8Array): ClientResponse {
  const { r, type, requestId } = openFrame(frame, responseOf);
  const message = responseFields(r, type, requestId);
  r.done();
  return message;
}

function responseFields(r: ByteReader, type: FrameType, requestId: number): ClientResponse {
  switch (type) {
    case "server-hello":
      return decodeServerHello(r, requestId);
    case "session-opened":
      return { type, requestId, session: r.u64() };
    case "appended":
      return decodeAppended(r, requestId);
    case "entry":
      return { type, requestId, entry: logEntry(r) };
    case "entry-with-refusal":
      return { type: "entry", requestId, entry: entryWithRefusal(r) };
    case "query-answered":
    case "query-expired":
      return { type, requestId, answer: view(r) };
    case "entries":
      return decodeEntries(r, requestId, logEntry);
    case "entries-with-refusals":
      return decodeEntries(r, requestId, entryWithRefusal);
    case "read-index-confirmed":
      return { type, requestId, index: r.index() };
    case "trimmed":
      return { type, requestId, first: r.u64() };
    case "status-report":
      return { type, requestId, status: decodeStatus(r) };
    case "members-report":
      return { type, requestId, members: decodeMembers(r) };
    case "fault":
      return decodeFault(r, requestId);
    case "transferred":
    case "read-only-set":
    case "pong":
      return { type, requestId };
    default:
      return unreachable(type);
  }
}

function decodeServerHello(r: ByteReader, requestId: number): ServerHello {
  const hello: ServerHello = {
    type: "server-hello",
    requestId,
    version: r.u8(),
    node: node(r),
    group: groupOf(r),
    cluster: r.ascii(idBytesMax),
    directoryId: r.ascii(idBytesMax),
    leader: nodeOrNone(r),
    leaderAddress: r.ascii(addressBytesMax),
    limits: {
      entryBodyBytesMax: r.u32(),
      appendEntriesMax: r.u32(),
      appendBytesMax: r.u32(),
      inFlightMax: r.u32(),
    },
  };
  const nodes = nodesOf(r);
  return nodes.length === 0 ? hello : { ...hello, nodes };
}

function nodesOf(r: ByteReader): NodeAddress[] {
  const count = r.u16();
  if (count > votersMax) throw malformed(`${count} nodes exceed the limit of ${votersMax}`);
  const nodes: NodeAddress[] = [];
  for (let i = 0; i < count; i++) nodes.push({ node: node(r), address: r.ascii(addressBytesMax) });
  return nodes;
}

function decodeMembers(r: ByteReader): MemberStatus[] {
  const count = r.u16();
  if (count > votersMax) throw malformed(`${count} members exceed the limit of ${votersMax}`);
  const members: MemberStatus[] = [];
  for (let i = 0; i < count; i++) {
    const member = { node: node(r), address: r.ascii(addressBytesMax), directory: r.ascii(idBytesMax) };
    const answers = r.ascii(idBytesMax);
    members.push({ ...member, answers, lag: r.index(), reason: r.text(messageCharsMax * 4) });
  }
  return members;
}

function decodeAppended(r: ByteReader, requestId: number): Appended {
  const runs: IndexRun[] = [];
  for (let left = readCount(r, 20); left > 0; left--) {
    runs.push({ first: r.u64(), count: r.u32(), term: r.u64() });
  }
  if (r.remaining === 0) return { type: "appended", requestId, runs };
  const count = readCount(r, 5);
  if (count === 0) throw malformed("an empty list of outcomes");
  const outcomes = new Array<Uint8Array | undefined>(count);
  for (let i = 0; i < count; i++) {
    const known = r.flag();
    const outcome = view(r);
    outcomes[i] = known ? outcome : undefined;
  }
  return { type: "appended", requestId, runs, outcomes };
}

function decodeEntries(r: ByteReader, requestId: number, read: (r: ByteReader) => LogEntry): Entries {
  const next = r.u64();
  const commitIndex = r.index();
  const count = readCount(r, 20);
  const entries = new Array<LogEntry>(count);
  for (let i = 0; i < count; i++) entries[i] = read(r);
  return { type: "entries", requestId, next, commitIndex, entries };
}

function decodeStatus(r: ByteReader): NodeStatus {
  const head = { id: node(r), group: groupOf(r), cluster: r.ascii(idBytesMax) };
  const role = oneOf(roles, r.u8());
  const standing = oneOf(nodeStates, r.u8());
  const log = {
    term: r.u64(),
    leader: nodeOrNone(r),
    commitIndex: r.index(),
    lastIndex: r.index(),
    chainCrc: r.u32(),
    lag: r.u64(),
  };
  const intake = oneOf(intakes, r.u8());
  const count = r.u16();
  if (count > votersMax) throw malformed(`${count} voters exceed the limit of ${votersMax}`);
  const voters: NodeId[] = [];
  for (let i = 0; i < count; i++) voters.push(node(r));
  return { ...head, role, standing, ...log, readOnly: intake === "read-only", intake, voters, pid: r.u32() };
}

function decodeFault(r: ByteReader, requestId: number): Fault {
  const code: FaultCode | undefined = faultCodeOf(r.u16());
  if (code === undefined) throw malformed("a fault that this version does not know");
  const fault: Fault = {
    type: "fault",
    requestId,
    code,
    retry: oneOf(retries, r.u8()),
    message: r.text(messageCharsMax * 4),
    leader: nodeOrNone(r),
    leaderAddress: r.ascii(addressBytesMax),
  };
  return code === "index-below-start" ? { ...fault, firstIndex: r.u64() } : fault;
}

function logEntry(r: ByteReader): LogEntry {
  return { index: r.u64(), term: r.u64(), body: view(r) };
}

function entryWithRefusal(r: ByteReader): LogEntry {
  return { ...logEntry(r), refused: r.flag() };
}
