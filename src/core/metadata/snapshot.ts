import { ByteReader, ByteWriter, concatBytes, getU32, putU32 } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { snapshotChunkBytesMax } from "../commitlog/application.ts";
import { buffer, type Field, long, record } from "./jute.ts";
import type { Session } from "./session.ts";
import { Tree, type TreeCapture } from "./tree.ts";

/**
 * A snapshot is a sequence of length-prefixed parts: the header, the sessions, then the znodes in any order.
 * A part may span chunks, because a znode may be larger than a chunk.
 */
const version = 1;
/** Its header is followed by the skipped zxids. Only a restored ensemble writes it. */
const restoredVersion = 2;

/** The zxids between these two were skipped at a restore. */
export interface SkippedZxids {
  readonly after: number;
  readonly before: number;
}

export interface State {
  readonly tree: Tree;
  readonly sessions: Map<bigint, Session>;
  readonly zxid: number;
  readonly skipped: readonly SkippedZxids[];
  readonly index: number;
}

const u64: Field<number> = { put: (w, value) => void w.u64(value), get: (r) => r.u64() };
const u32: Field<number> = { put: (w, value) => void w.u32(value), get: (r) => r.u32() };
const bytes: Field<Uint8Array> = { put: buffer.put, get: (r) => buffer.get(r) ?? new Uint8Array(0) };

interface Head {
  readonly version: number;
  readonly zxid: number;
  readonly index: number;
  readonly sessions: number;
  readonly znodes: number;
  readonly skipped: readonly SkippedZxids[];
}

const fixedHead = record<Omit<Head, "skipped">>({
  version: u32,
  zxid: u64,
  index: u64,
  sessions: u32,
  znodes: u32,
});
const head: Field<Head> = {
  put: (w, value) => {
    fixedHead.put(w, value);
    for (const { after, before } of value.skipped) w.u64(after).u64(before);
  },
  get: (r) => {
    const fixed = fixedHead.get(r);
    if (fixed.version !== version && fixed.version !== restoredVersion)
      throw new LogError("wrong-version", `metadata snapshot version ${fixed.version} is not supported`);
    const skipped: SkippedZxids[] = [];
    while (r.remaining > 0) skipped.push({ after: r.u64(), before: r.u64() });
    return { ...fixed, skipped };
  },
};

const sessionField: Field<Session> = record<Session>({
  id: long,
  password: bytes,
  timeoutMs: u32,
  origin: u64,
  attachment: u64,
  sequence: u64,
  heardIndex: u64,
});

/** A chunk ends after the part that reaches this size, so that ordinary znodes are not split. */
const chunkBytes = snapshotChunkBytesMax - 8_192;

/** Captures the state at this call, not when the first chunk is read. */
export function snapshotChunks({ tree, sessions, zxid, skipped, index }: State): Iterator<Uint8Array> {
  const first = {
    version: skipped.length === 0 ? version : restoredVersion,
    zxid,
    skipped,
    index: Math.max(index, 0),
    sessions: sessions.size,
    znodes: tree.size,
  };
  const znodes = tree.capture();
  const w = new ByteWriter(Math.min(4 * snapshotChunkBytesMax, 256 * tree.size + tree.bytes));
  const all = chunks(
    w,
    first,
    Array.from(sessions.values(), (session) => ({ ...session })),
    znodes,
  );
  return {
    next: () => all.next(),
    // A generator that has not started would not close the capture.
    return: () => {
      znodes.close();
      return all.return(undefined);
    },
  };
}

function* chunks(
  w: ByteWriter,
  first: Head,
  sessions: readonly Session[],
  znodes: TreeCapture,
): Generator<Uint8Array> {
  putPart(w, head, first);
  for (const session of sessions) {
    putPart(w, sessionField, session);
    if (w.position >= chunkBytes) yield* split(w.finish());
  }
  while (znodes.putNext(w)) if (w.position >= chunkBytes) yield* split(w.finish());
  znodes.close();
  yield* split(w.finish());
}

function putPart<T>(w: ByteWriter, field: Field<T>, value: T): void {
  const start = w.u32(0).position;
  field.put(w, value);
  const length = w.position - start;
  const end = w.reserve(0);
  putU32(w.block, end - length - 4, length);
}

function* split(parts: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < parts.length; at += snapshotChunkBytesMax)
    yield parts.subarray(at, at + snapshotChunkBytesMax);
}

/** Builds a state from a snapshot, one chunk at a time. */
export class SnapshotDecoder {
  private readonly tree = new Tree();
  private readonly sessions = new Map<bigint, Session>();
  private first: Head | undefined;
  /** The start of a part that continues in the next chunk. */
  private pending: Uint8Array[] = [];
  private pendingBytes = 0;
  /** The size of that part with its length prefix, as far as it is known. */
  private neededBytes = 4;

  /** @throws LogError damaged if the snapshot is corrupt; wrong-version if another version wrote it. */
  add(chunk: Uint8Array): void {
    this.pendingBytes += chunk.length;
    if (this.pendingBytes < this.neededBytes) return void this.pending.push(chunk.slice());
    const all = this.pending.length === 0 ? chunk : concatBytes([...this.pending, chunk]);
    let at = 0;
    for (;;) {
      this.neededBytes = 4 + (all.length - at < 4 ? 0 : getU32(all, at));
      if (at + this.neededBytes > all.length) break;
      this.addPart(new ByteReader(all, at + 4, at + this.neededBytes));
      at += this.neededBytes;
    }
    this.pending = at === all.length ? [] : [all.slice(at)];
    this.pendingBytes = all.length - at;
  }

  /** @throws LogError damaged if the snapshot is incomplete. */
  finish(): State {
    const { first, tree, sessions } = this;
    if (this.pendingBytes > 0) throw new LogError("damaged", "the metadata snapshot ends within a part");
    if (first === undefined || sessions.size < first.sessions || tree.size < first.znodes)
      throw new LogError("damaged", "the metadata snapshot is truncated");
    return { tree, sessions, zxid: first.zxid, skipped: first.skipped, index: first.index };
  }

  private addPart(part: ByteReader): void {
    const { first, tree, sessions } = this;
    try {
      if (first === undefined) this.first = head.get(part);
      else if (sessions.size < first.sessions) {
        const session = sessionField.get(part);
        sessions.set(session.id, session);
      } else if (tree.size < first.znodes) tree.putEncoded(part);
      else throw new LogError("damaged", "the metadata snapshot has trailing data");
    } catch (cause) {
      if (!(cause instanceof LogError) || cause.code !== "malformed-frame") throw cause;
      throw new LogError("damaged", `the metadata snapshot is corrupt: ${cause.message}`, { cause });
    }
  }
}
