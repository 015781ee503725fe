import { ByteReader, getU32, getU64, putU32, putU64 } from "../../base/bytes.ts";
import { long } from "../jute.ts";
import type { Acl } from "../records.ts";
import type { Znode } from "../znode.ts";

/**
 * A znode in memory, without its path and ACL: the data as a Jute buffer, then the fields of fixed size.
 * Snapshots use the same two encodings, so writing and restoring one only copies bytes.
 */
const field = {
  czxid: 0,
  mzxid: 8,
  pzxid: 16,
  ctime: 24,
  mtime: 32,
  version: 40,
  aversion: 44,
  created: 48,
  owner: 56,
  container: 64,
  ttl: 65,
} as const;
export const fieldsBytes = 73;
const numbers = [field.czxid, field.mzxid, field.pzxid, field.ctime, field.mtime, field.created, field.ttl];

export function valueBytes(dataBytes: number): number {
  return 4 + dataBytes + fieldsBytes;
}

/** The size of the data of the value at `at`; 0 for null. */
export function dataBytesAt(bytes: Uint8Array, at: number): number {
  return Math.max(getU32(bytes, at) | 0, 0);
}

/** The offset of the fixed fields of the value at `at`. */
export function fieldsAt(bytes: Uint8Array, at: number): number {
  return at + 4 + dataBytesAt(bytes, at);
}

/** The znode's data is a view of `bytes`. */
export function readValue(bytes: Uint8Array, start: number, acl: readonly Acl[]): Znode {
  const at = fieldsAt(bytes, start);
  return {
    data: (getU32(bytes, start) | 0) < 0 ? null : new Uint8Array(bytes.buffer, start + 4, at - start - 4),
    acl,
    czxid: getU64(bytes, at + field.czxid),
    mzxid: getU64(bytes, at + field.mzxid),
    pzxid: getU64(bytes, at + field.pzxid),
    ctime: getU64(bytes, at + field.ctime),
    mtime: getU64(bytes, at + field.mtime),
    version: getU32(bytes, at + field.version) | 0,
    aversion: getU32(bytes, at + field.aversion) | 0,
    created: getU64(bytes, at + field.created),
    owner: ownerAt(bytes, at),
    container: bytes[at + field.container] === 1,
    ttl: getU64(bytes, at + field.ttl),
  };
}

/** Whether `data` is what `readValue` returns for the value at `at`, so that it need not be copied. */
export function holdsData(bytes: Uint8Array, at: number, data: Uint8Array | null): boolean {
  const length = getU32(bytes, at) | 0;
  if (data === null) return length < 0;
  return data.length === length && data.byteOffset === at + 4 && data.buffer === bytes.buffer;
}

export function writeData(bytes: Uint8Array, at: number, data: Uint8Array | null): void {
  putU32(bytes, at, data?.length ?? -1);
  if (data !== null) bytes.set(data, at + 4);
}

export function writeFields(bytes: Uint8Array, at: number, znode: Znode): void {
  const { owner } = znode;
  putU64(bytes, at + field.czxid, znode.czxid);
  putU64(bytes, at + field.mzxid, znode.mzxid);
  putU64(bytes, at + field.pzxid, znode.pzxid);
  putU64(bytes, at + field.ctime, znode.ctime);
  putU64(bytes, at + field.mtime, znode.mtime);
  putU32(bytes, at + field.version, znode.version);
  putU32(bytes, at + field.aversion, znode.aversion);
  putU64(bytes, at + field.created, znode.created);
  putU32(bytes, at + field.owner, owner === 0n ? 0 : Number((owner >> 32n) & 0xffff_ffffn));
  putU32(bytes, at + field.owner + 4, owner === 0n ? 0 : Number(owner & 0xffff_ffffn));
  bytes[at + field.container] = znode.container ? 1 : 0;
  putU64(bytes, at + field.ttl, znode.ttl);
}

/** Whether the fixed fields at `at` are within their ranges. */
export function areFieldsValid(bytes: Uint8Array, at: number): boolean {
  for (const offset of numbers) if (getU32(bytes, at + offset) > 0x1f_ffff) return false;
  return (bytes[at + field.container] as number) <= 1;
}

/** @param at the offset of the fixed fields. */
export function ownerAt(bytes: Uint8Array, at: number): bigint {
  const isOwned = getU32(bytes, at + field.owner) !== 0 || getU32(bytes, at + field.owner + 4) !== 0;
  return isOwned ? long.get(new ByteReader(bytes, at + field.owner)) : 0n;
}

/** Whether the fixed fields at `at` are those of a container or a TTL znode. */
export function isExpirableAt(bytes: Uint8Array, at: number): boolean {
  return bytes[at + field.container] === 1 || getU64(bytes, at + field.ttl) > 0;
}
