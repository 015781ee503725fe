import type { ByteReader } from "../base/bytes.ts";
import { entryBodyBytesMax, type LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type MembersAt, readMembers, writeMembers } from "../raft/members.ts";
import { snapshotChunkBytesMax } from "./application.ts";
import { readDataMarks, type SavedDataMarks, writeDataMarks } from "./data-marks.ts";
import { readLogEnd, writeLogEnd } from "./group-entry.ts";
import { frameItemsMax } from "./limits.ts";
import type { SessionRecord } from "./session-table.ts";
import { ChunkWriter, chunkKinds, corruptSnapshot, decodeFields, openChunk } from "./snapshot-chunk.ts";

/** A commit log's state, apart from its sessions and its program. */
export interface GroupState {
  /** The last applied entry. */
  readonly end: LogEnd;
  /** The format version that all members write. */
  readonly format: number;
  /** The log's end before its first entry. */
  readonly start: LogEnd;
  /** The members; undefined if the log has no configuration. */
  readonly members: MembersAt | undefined;
  /** The last `SessionKey`, or body of a configuration entry that is not a `GroupChange`. */
  readonly configuration: Uint8Array | undefined;
  /** Undefined in the snapshots of earlier releases. */
  readonly dataMarks?: SavedDataMarks;
}

export interface LogSnapshot {
  readonly state: GroupState;
  readonly sessions: readonly SessionRecord[];
  readonly program: ProgramSnapshot<readonly Uint8Array[]>;
}

/** What the program on a log adds to its snapshot. */
export interface ProgramSnapshot<Chunks> {
  readonly outcomes: Chunks;
  /** The program's own chunks. */
  readonly state: Chunks;
}

/**
 * Version 3 is self-describing: it records how many indexes each session has, so it can be read with any
 * limits.
 */
const snapshotVersion = 3;
/** "QLCS" */
const snapshotMagic = 0x51_4c_43_53;
/** A chunk of sessions is closed once it is this large; a session of 1,024 kept indexes adds 8 KiB at most. */
const chunkBytes = 64 * 1_024;

/** Encodes a state, one chunk per step. `sessions` and `program` must hide changes made in the meantime. */
export function* writeSnapshot(
  state: GroupState,
  sessions: Iterator<SessionRecord, undefined>,
  program: ProgramSnapshot<Iterator<Uint8Array>> | undefined,
): Generator<Uint8Array, undefined> {
  const chunks = new ChunkWriter(chunkBytes + 16 * 1_024);
  const head = chunks.begin(chunkKinds.head).u32(snapshotMagic).u16(snapshotVersion).u16(state.format);
  writeLogEnd(head, state.end);
  writeLogEnd(head, state.start);
  head.u8(state.configuration === undefined ? 0 : 1).bytes(state.configuration ?? new Uint8Array(0));
  if (state.members !== undefined) writeMembers(head.index(state.members.index), state.members.members);
  yield chunks.end();
  let count = 0;
  for (let next = sessions.next(); next.done !== true;) {
    const w = chunks.begin(chunkKinds.sessions);
    while (next.done !== true && w.position < chunkBytes) {
      const { id, lastSequence, lastIndex, indexes } = next.value;
      w.u64(id).u64(lastSequence).u64(lastIndex).u32(indexes.length);
      for (const index of indexes) w.u64(index);
      count += 1;
      next = sessions.next();
    }
    yield chunks.end();
  }
  if (program !== undefined) {
    yield* chunksOf(chunks, chunkKinds.outcomes, program.outcomes);
    yield* chunksOf(chunks, chunkKinds.application, program.state);
  }
  const end = chunks.begin(chunkKinds.end).u32(count);
  // Earlier releases ignore the rest of this chunk.
  if (state.dataMarks !== undefined) writeDataMarks(end, state.dataMarks);
  yield chunks.end();
  return undefined;
}

function* chunksOf(
  chunks: ChunkWriter,
  kind: number,
  contents: Iterator<Uint8Array>,
): Generator<Uint8Array, void> {
  for (let next = contents.next(); next.done !== true; next = contents.next()) {
    chunks.begin(kind).raw(next.value);
    yield chunks.end();
  }
}

/** @throws LogError `damaged` unless the chunks form one complete snapshot, in order; `wrong-version`. */
export function readSnapshot(chunks: Iterable<Uint8Array>): LogSnapshot {
  const own: Uint8Array[] = [];
  const reader = new SnapshotReader((chunk) => own.push(chunk.slice()));
  for (const chunk of chunks) reader.add(chunk);
  const { state, sessions, outcomes } = reader.finish();
  return { state, sessions, program: { outcomes, state: own } };
}

/** Verifies and decodes a snapshot one chunk at a time. It throws as `readSnapshot` does. */
export class SnapshotReader {
  private readonly toProgram: (chunk: Uint8Array) => void;
  private state: GroupState | undefined;
  private readonly sessions: SessionRecord[] = [];
  private readonly outcomes: Uint8Array[] = [];
  private number = 0;
  private ended = false;

  /** @param toProgram receives a view of each of the program's own chunks. */
  constructor(toProgram: (chunk: Uint8Array) => void) {
    this.toProgram = toProgram;
  }

  add(chunk: Uint8Array): void {
    const { sessions } = this;
    if (this.ended) throw corruptSnapshot("a snapshot has chunks after its end");
    const { kind, content } = openChunk(chunk, this.number);
    if ((this.number === 0) !== (kind === chunkKinds.head))
      throw corruptSnapshot("a snapshot must start with its only head chunk");
    this.number += 1;
    if (kind === chunkKinds.head) this.state = decodeFields(() => readHead(content));
    else if (kind === chunkKinds.sessions) {
      while (content.remaining > 0) sessions.push(decodeFields(() => readSession(content)));
    } else if (kind === chunkKinds.application || kind === chunkKinds.outcomes) {
      const { position, remaining } = content;
      if (remaining > snapshotChunkBytesMax) throw corruptSnapshot("a chunk of a snapshot is too large");
      if (kind === chunkKinds.outcomes) this.outcomes.push(content.raw(remaining));
      else this.toProgram(chunk.subarray(position, position + remaining));
    } else if (kind === chunkKinds.end) {
      this.ended = decodeFields(() => content.u32()) === sessions.length;
      if (!this.ended) throw corruptSnapshot("a snapshot's session count is wrong");
      if (content.remaining > 0)
        this.state &&= { ...this.state, dataMarks: decodeFields(() => readDataMarks(content)) };
    } else throw corruptSnapshot(`a snapshot has a chunk of kind ${kind}`);
  }

  finish(): Omit<LogSnapshot, "program"> & { readonly outcomes: readonly Uint8Array[] } {
    const { state, sessions, outcomes } = this;
    if (state === undefined || !this.ended) throw corruptSnapshot("a snapshot ends before its last chunk");
    return { state, sessions, outcomes };
  }
}

function readHead(r: ByteReader): GroupState {
  if (r.u32() !== snapshotMagic) throw corruptSnapshot("not a snapshot of a commit log");
  const version = r.u16();
  if (version !== snapshotVersion) throw new LogError("wrong-version", `a snapshot of version ${version}`);
  const format = r.u16();
  const end = readLogEnd(r);
  const start = readLogEnd(r);
  const known = r.flag();
  const body = r.bytes(entryBodyBytesMax);
  const members = r.remaining === 0 ? undefined : { index: r.index(), members: readMembers(r) };
  return { end, format, start, members, configuration: known ? body : undefined };
}

function readSession(r: ByteReader): SessionRecord {
  const [id, lastSequence, lastIndex, count] = [r.u64(), r.u64(), r.u64(), r.u32()];
  if (count > frameItemsMax || count * 8 > r.remaining)
    throw corruptSnapshot(`session ${id} ends before its indexes`);
  const indexes: number[] = [];
  for (let left = count; left > 0; left--) indexes.push(r.u64());
  return { id, lastSequence, lastIndex, indexes };
}
