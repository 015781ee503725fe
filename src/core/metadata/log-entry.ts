import { type ByteReader, ByteWriter, getU16, ByteReader as Reader } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { Identity } from "./acl.ts";
import { buffer, long, ustring } from "./jute.ts";

/**
 * The entries of the metadata group's log. The proposer chooses everything that depends on time or
 * randomness, including ids and passwords, and puts it in the entry, so that every node reaches the same
 * state.
 */
export type MetadataEntry =
  ConnectEntry | RequestEntry | SyncEntry | AliveEntry | ExpireEntry | SweepEntry | RestoreEntry;

/** Identifies a proposal: the random id of the proposing process, and its sequence number there. */
export interface Tag {
  readonly origin: number;
  readonly number: number;
}

/** A connection creates or resumes a session. */
export interface ConnectEntry extends Tag {
  readonly kind: "connect";
  readonly resumes: boolean;
  readonly session: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
  readonly lastZxidSeen: bigint;
}

/** A session's request that may change the tree. */
export interface RequestEntry extends Tag {
  readonly kind: "request";
  readonly time: number;
  readonly session: bigint;
  /** The index of the entry that attached the connection to its session. */
  readonly attachment: number;
  /** Counts the entries of the connection, from 1. */
  readonly sequence: number;
  readonly identities: readonly Identity[];
  /** Whether the proposing server has TTL znodes enabled. */
  readonly extended: boolean;
  readonly type: number;
  /** The record as the client sent it. */
  readonly record: ByteReader;
}

/**
 * A barrier: a server that has applied it has applied everything that was committed when the sync was
 * requested.
 */
export interface SyncEntry extends Tag {
  readonly kind: "sync";
}

/** A server's report to the leader about its clients. */
export interface AliveEntry extends Tag {
  readonly kind: "alive";
  /** Sessions that have been active. */
  readonly sessions: readonly bigint[];
  readonly silent: readonly Silence[];
}

/** A session whose last activity was `ageMs` ago. */
export interface Silence {
  readonly session: bigint;
  readonly ageMs: number;
}

/** Expires sessions that have been silent for their timeout. */
export interface ExpireEntry extends Tag {
  readonly kind: "expire";
  /** The leader's applied index when it decided. A session with activity after that index survives. */
  readonly asOf: number;
  readonly sessions: readonly bigint[];
}

/** Deletes container and TTL znodes that the leader found to be due. */
export interface SweepEntry extends Tag {
  readonly kind: "sweep";
  readonly time: number;
  readonly paths: readonly string[];
}

/** The first entry of a restored ensemble. It skips the zxids that the former one may have used. */
export interface RestoreEntry extends Tag {
  readonly kind: "restore";
  readonly time: number;
}

/** "ZK". Any log client can append to the group's log, so not every entry is ours. */
const magic = 0x5a4b;
const version = 1;
const kinds = ["connect", "request", "sync", "alive", "expire", "sweep", "restore"] as const;

/** A shared buffer: entries are encoded one at a time, and copied into the log's records. */
const w = new ByteWriter(64 * 1_024);

export function encodeEntry(entry: MetadataEntry): Uint8Array {
  // Discards what a contained exception may have left.
  if (w.position > 0) w.finish();
  w.u16(magic).u8(version).u8(kinds.indexOf(entry.kind)).u64(entry.origin).u64(entry.number);
  switch (entry.kind) {
    case "connect":
      w.u8(entry.resumes ? 1 : 0);
      long.put(w, entry.session);
      buffer.put(w, entry.password);
      w.u32(entry.timeoutMs);
      long.put(w, entry.lastZxidSeen);
      break;
    case "request":
      putRequest(entry);
      break;
    case "alive":
      w.u32(entry.sessions.length);
      for (const session of entry.sessions) long.put(w, session);
      w.u32(entry.silent.length);
      for (const { session, ageMs } of entry.silent) {
        long.put(w, session);
        w.u32(ageMs);
      }
      break;
    case "expire":
      w.index(entry.asOf).u32(entry.sessions.length);
      for (const session of entry.sessions) long.put(w, session);
      break;
    case "sweep":
      w.u64(entry.time).u32(entry.paths.length);
      for (const path of entry.paths) w.text(path);
      break;
    case "restore":
      w.u64(entry.time);
      break;
    default:
  }
  return w.finish();
}

function putRequest(entry: RequestEntry): void {
  w.u64(entry.time);
  long.put(w, entry.session);
  w.u64(entry.attachment).u64(entry.sequence).u8(entry.identities.length);
  for (const { scheme, id } of entry.identities) {
    w.ascii(scheme);
    ustring.put(w, id);
  }
  const { record } = entry;
  w.u8(entry.extended ? 1 : 0).u32(entry.type);
  w.raw(record.buffer, record.position, record.position + record.remaining);
}

/** Whether `decodeEntry` would throw. */
export function hasUnknownVersion(body: Uint8Array): boolean {
  return body.length >= 3 && getU16(body, 0) === magic && body[2] !== version;
}

/**
 * @returns undefined for an entry that no metadata server wrote. Every node skips it.
 * @throws LogError wrong-version if a newer server wrote it. Skipping it would make this replica diverge.
 */
export function decodeEntry(body: Uint8Array): MetadataEntry | undefined {
  if (!isMetadataEntry(body)) return undefined;
  const r = new Reader(body, 2);
  const written = r.u8();
  if (written !== version)
    throw new LogError("wrong-version", `metadata entry version ${written} is not supported`);
  try {
    return readEntry(r);
  } catch (error) {
    if (error instanceof LogError && error.code === "malformed-frame") return undefined;
    throw error;
  }
}

/** Whether the body starts like a metadata entry, of any version. */
export function isMetadataEntry(body: Uint8Array): boolean {
  return body.length >= 3 && getU16(body, 0) === magic;
}

function readEntry(r: ByteReader): MetadataEntry | undefined {
  const kind = kinds[r.u8()];
  const tag: Tag = { origin: r.u64(), number: r.u64() };
  switch (kind) {
    case "connect":
      return {
        kind,
        ...tag,
        resumes: r.flag(),
        session: long.get(r),
        password: buffer.get(r) ?? new Uint8Array(0),
        timeoutMs: r.u32(),
        lastZxidSeen: long.get(r),
      };
    case "request":
      return readRequest(r, tag);
    case "sync":
      return { kind, ...tag };
    case "alive":
      return {
        kind,
        ...tag,
        sessions: readList(r, () => long.get(r)),
        silent: readList(r, () => ({ session: long.get(r), ageMs: r.u32() })),
      };
    case "expire":
      return { kind, ...tag, asOf: r.index(), sessions: readList(r, () => long.get(r)) };
    case "sweep":
      return { kind, ...tag, time: r.u64(), paths: readList(r, () => r.text(r.remaining)) };
    case "restore":
      return { kind, ...tag, time: r.u64() };
    default:
      return undefined;
  }
}

function readRequest(r: ByteReader, { origin, number }: Tag): RequestEntry {
  const time = r.u64();
  const session = long.get(r);
  const attachment = r.u64();
  const sequence = r.u64();
  const identities: Identity[] = [];
  for (let left = r.u8(); left > 0; left--)
    identities.push({ scheme: r.ascii(64), id: ustring.get(r) ?? "" });
  const extended = r.flag();
  const type = r.u32() | 0;
  return {
    kind: "request",
    origin,
    number,
    time,
    session,
    attachment,
    sequence,
    identities,
    extended,
    type,
    record: r,
  };
}

function readList<T>(r: ByteReader, read: () => T): T[] {
  const items: T[] = [];
  for (let left = r.u32(); left > 0; left--) items.push(read());
  return items;
}
