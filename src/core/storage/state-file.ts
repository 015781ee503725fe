import { ByteReader, ByteWriter, getU32, putU32 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import type { LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Call, type Task, wait } from "../base/task.ts";
import { type Micros, mebibyte } from "../base/units.ts";
import { type Disk, type DiskFile, isFull } from "../io/disk.ts";
import { createEmpty } from "../io/replace-file.ts";
import { decodeOrCorrupt } from "./decode-or-corrupt.ts";
import { continues } from "./scanner.ts";

/** The header of a snapshot or checkpoint file. */
export interface StateHeader {
  /** The last entry that the state covers. */
  readonly end: LogEnd;
  /** When the snapshot was requested. */
  readonly at: Micros;
}

/** "qls3". */
const magic = 0x716c7333;
const fileVersion = 1;
export const stateHeaderBytes = 64;
/**
 * The maximum chunk size. A chunk of sessions ends with the first one that passes 64 KiB, and a session keeps
 * at most 65,536 indexes.
 */
export const chunkBytesMax: number = mebibyte;

/** Retries a call on a full disk for as long as more space can be released. */
function* retryWhenFull(call: Call<void>, releaseSpace: Call<boolean>): Task<void> {
  for (;;) {
    try {
      return yield* wait<void>(call);
    } catch (error) {
      if (!isFull(error) || !(yield* wait<boolean>(releaseSpace))) throw error;
    }
  }
}

/**
 * Writes a state under a temporary name and syncs it: a 64-byte header, then length-prefixed chunks, which
 * carry their own checksums. If the disk is too full, the file is removed.
 * @param releaseSpace is called on a full disk. If it yields false, the write fails.
 * @returns the file size.
 */
export function* writeState(
  target: { readonly disk: Disk; readonly directory: string; readonly name: string },
  header: StateHeader,
  chunks: Iterator<Uint8Array>,
  releaseSpace: Call<boolean>,
): Task<number> {
  const { disk, directory, name } = target;
  const file = yield* createEmpty(disk, directory, name);
  let bytes = stateHeaderBytes;
  try {
    yield* retryWhenFull((done) => file.write(0, [encodeHeader(header)], done), releaseSpace);
    for (let next = chunks.next(); next.done !== true; next = chunks.next()) {
      const chunk = next.value;
      const length = new Uint8Array(4);
      putU32(length, 0, chunk.length);
      const offset = bytes;
      yield* retryWhenFull((done) => file.write(offset, [length, chunk], done), releaseSpace);
      bytes += 4 + chunk.length;
    }
    yield* retryWhenFull((done) => file.sync(done), releaseSpace);
    return bytes;
  } catch (error) {
    if (isFull(error)) yield* wait<void>((done) => disk.remove(`${directory}/${name}`, done));
    throw error;
  } finally {
    file.close(() => undefined);
  }
}

/** Reads a state file's header and size. @returns undefined if the header is corrupt. */
export function* readStateHeader(
  disk: Disk,
  path: string,
): Task<{ readonly header: StateHeader; readonly bytes: number } | undefined> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  const first = yield* wait<Uint8Array>((done) => file.read(0, stateHeaderBytes, done));
  const bytes = yield* wait<number>((done) => file.size(done));
  yield* wait<void>((done) => file.close(done));
  const header = decodeHeader(first);
  return header && { header, bytes };
}

export interface StateReading {
  /** The size of one read, unless a chunk is larger. The chunks of one read are delivered in one turn. */
  readonly readBytes?: number | undefined;
  /** The offset at which an earlier call stopped. */
  readonly from?: number;
  /** Asked after each read. */
  readonly isEnough?: () => boolean;
}

/**
 * Passes a state's chunks to `take` as they are read, so the file is never in memory as a whole.
 * @returns the offset after the last chunk that was read.
 * @throws LogError damaged if the file holds a different state or has an invalid length. The caller checks
 * the chunks' content.
 */
export function* readState(
  disk: Disk,
  path: string,
  state: { readonly end: LogEnd; readonly bytes: number },
  take: (chunk: Uint8Array) => void,
  { readBytes = chunkBytesMax, from = stateHeaderBytes, isEnough }: StateReading = {},
): Task<number> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  const read = (offset: number, bytes: number) => wait<Uint8Array>((done) => file.read(offset, bytes, done));
  let at = from;
  try {
    if (!isHeaderOf(yield* read(0, stateHeaderBytes), state.end))
      throw new LogError("damaged", `${path} is not the expected snapshot`);
    while (at < state.bytes && isEnough?.() !== true) {
      let buffer = yield* read(at, readBytes + 4);
      const first = buffer.length > 4 ? getU32(buffer, 0) : 0;
      if (first > readBytes && first <= chunkBytesMax) buffer = yield* read(at, first + 4);
      const chunks: Uint8Array[] = [];
      const taken = takeChunks(buffer, chunks);
      if (taken === 0) throw new LogError("damaged", `${path} has no valid chunk at offset ${at}`);
      for (const chunk of chunks) take(chunk);
      at += taken;
    }
  } finally {
    file.close(() => undefined);
  }
  return at;
}

/** Whether the bytes are the intact header of the state at `end`. */
export function isHeaderOf(bytes: Uint8Array, end: LogEnd): boolean {
  const header = decodeHeader(bytes);
  return header !== undefined && continues(header.end, end);
}

/** Appends the buffer's complete chunks to `chunks`. @returns the bytes consumed. */
export function takeChunks(buffer: Uint8Array, chunks: Uint8Array[]): number {
  let at = 0;
  while (buffer.length - at > 4) {
    const length = getU32(buffer, at);
    if (length === 0 || length > chunkBytesMax || length > buffer.length - at - 4) break;
    chunks.push(buffer.subarray(at + 4, at + 4 + length));
    at += 4 + length;
  }
  return at;
}

function encodeHeader({ end, at }: StateHeader): Uint8Array {
  const w = new ByteWriter(stateHeaderBytes).u32(magic).u32(0).u16(fileVersion);
  writeEnd(w, end).u64(at);
  const header = new Uint8Array(stateHeaderBytes);
  header.set(w.finish());
  putU32(header, 4, crc32c(header, 8, stateHeaderBytes));
  return header;
}

/** @returns undefined if the header is corrupt. @throws LogError wrong-version. */
function decodeHeader(header: Uint8Array): StateHeader | undefined {
  if (header.length !== stateHeaderBytes || getU32(header, 0) !== magic) return undefined;
  if (crc32c(header, 8, stateHeaderBytes) !== getU32(header, 4)) return undefined;
  const r = new ByteReader(header, 8);
  const version = r.u16();
  if (version !== fileVersion) throw new LogError("wrong-version", `a snapshot file of version ${version}`);
  return decodeOrCorrupt("a snapshot", () => ({
    end: readEnd(r),
    at: r.u64(),
  }));
}

/** Encodes a log end in the format of state files. */
export function writeEnd(w: ByteWriter, { index, term, pos, chainCrc }: LogEnd): ByteWriter {
  return w.index(index).u64(term).u64(pos).u32(chainCrc);
}

export function readEnd(r: ByteReader): LogEnd {
  return { index: r.index(), term: r.u64(), pos: r.u64(), chainCrc: r.u32() };
}
