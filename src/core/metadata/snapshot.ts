import { ByteReader, ByteWriter, concatBytes, getU32 } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { snapshotChunkBytesMax } from "../commitlog/application.ts";
import { openAcl } from "./acl.ts";
import type { Field } from "./jute.ts";
import { buffer, long, record, ustring } from "./jute.ts";
import type { Acl } from "./records.ts";
import { aclVector } from "./records.ts";
import type { Session } from "./session.ts";
import { Tree } from "./tree.ts";
import type { Znode } from "./znode.ts";

/**
 * A snapshot is a sequence of length-prefixed parts: the header, the sessions, then the znodes. It is split
 * into chunks regardless of part boundaries, because a znode may be larger than a chunk.
 */
const version = 1;

interface State {
  readonly tree: Tree;
  readonly sessions: Map<bigint, Session>;
  readonly zxid: number;
  readonly index: number;
}

const u64: Field<number> = { put: (w, value) => void w.u64(value), get: (r) => r.u64() };
const u32: Field<number> = { put: (w, value) => void w.u32(value), get: (r) => r.u32() };
const flag: Field<boolean> = { put: (w, value) => void w.u8(value ? 1 : 0), get: (r) => r.flag() };
const i32: Field<number> = { put: (w, value) => void w.u32(value), get: (r) => r.u32() | 0 };
const bytes: Field<Uint8Array> = { put: buffer.put, get: (r) => buffer.get(r) ?? new Uint8Array(0) };

const acl: Field<readonly Acl[]> = {
  // Nearly all znodes have the open ACL, so it is encoded as null and shared on restore.
  put: (w, value) => aclVector.put(w, value === openAcl ? null : value),
  get: (r) => aclVector.get(r) ?? openAcl,
};

interface Head {
  readonly version: number;
  readonly zxid: number;
  readonly index: number;
  readonly sessions: number;
  readonly znodes: number;
}

const head: Field<Head> = record<Head>({ version: u32, zxid: u64, index: u64, sessions: u32, znodes: u32 });

const sessionField: Field<Session> = record<Session>({
  id: long,
  password: bytes,
  timeoutMs: u32,
  origin: u64,
  attachment: u64,
  sequence: u64,
  heardIndex: u64,
});

const znodeField: Field<Znode> = record<Znode>({
  data: buffer,
  acl,
  czxid: u64,
  mzxid: u64,
  pzxid: u64,
  ctime: u64,
  mtime: u64,
  version: i32,
  aversion: i32,
  created: u64,
  owner: long,
  container: flag,
  ttl: u64,
});

/** Captures the state at this call, not when the first chunk is read. */
export function snapshotChunks({ tree, sessions, zxid, index }: State): Iterator<Uint8Array> {
  const first = { version, zxid, index: Math.max(index, 0), sessions: sessions.size, znodes: tree.size };
  return chunks(first, [...sessions.values()], tree.snapshot());
}

function* chunks(
  first: Head,
  sessions: readonly Session[],
  znodes: Iterable<[string, Znode]>,
): Generator<Uint8Array> {
  const w = new ByteWriter(2 * snapshotChunkBytesMax);
  const rest: Uint8Array[] = [];
  let waiting = 0;
  function* add(part: Uint8Array): Generator<Uint8Array> {
    const length = new ByteWriter(4).u32(part.length).finish();
    rest.push(length, part);
    waiting += 4 + part.length;
    if (waiting < snapshotChunkBytesMax) return;
    const all = concatBytes(rest.splice(0));
    let at = 0;
    for (; all.length - at >= snapshotChunkBytesMax; at += snapshotChunkBytesMax)
      yield all.slice(at, at + snapshotChunkBytesMax);
    rest.push(all.slice(at));
    waiting = all.length - at;
  }
  head.put(w, first);
  yield* add(w.finish());
  for (const session of sessions) {
    sessionField.put(w, session);
    yield* add(w.finish());
  }
  for (const [path, znode] of znodes) {
    ustring.put(w, path);
    znodeField.put(w, znode);
    yield* add(w.finish());
  }
  if (waiting > 0) yield concatBytes(rest);
}

/**
 * @throws LogError damaged if the snapshot is incomplete or corrupt; wrong-version if another version wrote
 * it.
 */
export function restoreSnapshot(from: Iterable<Uint8Array>): State {
  try {
    return restored(parts(from));
  } catch (cause) {
    if (!(cause instanceof LogError) || cause.code !== "malformed-frame") throw cause;
    throw new LogError("damaged", "the metadata snapshot ends within a field", { cause });
  }
}

function restored(all: Iterator<ByteReader>): State {
  const next = (): ByteReader => {
    const part = all.next();
    if (part.done === true) throw new LogError("damaged", "the metadata snapshot is truncated");
    return part.value;
  };
  const first = head.get(next());
  if (first.version !== version)
    throw new LogError("wrong-version", `metadata snapshot version ${first.version} is not supported`);
  const sessions = new Map<bigint, Session>();
  for (let left = first.sessions; left > 0; left--) {
    const session = sessionField.get(next());
    sessions.set(session.id, session);
  }
  const tree = new Tree();
  for (let left = first.znodes; left > 0; left--) {
    const part = next();
    tree.put(ustring.get(part) ?? "", znodeField.get(part));
  }
  if (all.next().done !== true) throw new LogError("damaged", "the metadata snapshot has trailing data");
  return { tree, sessions, zxid: first.zxid, index: first.index };
}

/** Reassembles the chunks into parts, buffering only the incomplete part. */
function* parts(from: Iterable<Uint8Array>): Generator<ByteReader> {
  let waiting: Uint8Array[] = [];
  let buffered = 0;
  let needed = 4;
  for (const chunk of from) {
    waiting.push(chunk);
    buffered += chunk.length;
    if (buffered < needed) continue;
    const all = concatBytes(waiting);
    let at = 0;
    needed = 4;
    while (all.length - at >= 4) {
      const end = at + 4 + getU32(all, at);
      if (end > all.length) {
        needed = end - at;
        break;
      }
      yield new ByteReader(all, at + 4, end);
      at = end;
    }
    waiting = [all.slice(at)];
    buffered = all.length - at;
  }
  if (buffered > 0) throw new LogError("damaged", "the metadata snapshot ends within a part");
}
