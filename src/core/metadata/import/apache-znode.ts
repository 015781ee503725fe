import { ByteWriter } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import { isPath } from "../../io/znode-path.ts";
import { long } from "../jute.ts";
import type { Tree } from "../tree.ts";
import type { Znode } from "../znode.ts";
import { corrupt } from "./input.ts";

type Lifetime = Pick<Znode, "owner" | "container" | "ttl">;

/** ZooKeeper stores the kind of a znode in its `ephemeralOwner`. */
const containerOwner = -(1n << 63n);
const ttlBits = 40n;
const ttlTag = 0xff0000n;
/** Release 3.5.3 used this tag for TTL znodes. */
const formerTtlTag = 0x800000n;
export const ttlMsMax = 0xff_ffff_ffff;

export const persistent: Lifetime = { owner: 0n, container: false, ttl: 0 };

/** @param isSession distinguishes the session ids of servers 128 and 255 from TTLs. */
export function lifetimeOf(owner: bigint, isSession: (id: bigint) => boolean): Lifetime {
  if (owner === 0n) return persistent;
  if (owner === containerOwner) return { ...persistent, container: true };
  const tag = BigInt.asUintN(64, owner) >> ttlBits;
  const isTtl = (tag === ttlTag || tag === formerTtlTag) && !isSession(owner);
  return isTtl ? { ...persistent, ttl: Number(owner & BigInt(ttlMsMax)) } : { ...persistent, owner };
}

function storedOwner({ owner, container, ttl }: Lifetime): bigint {
  if (container) return containerOwner;
  return ttl > 0 ? (ttlTag << ttlBits) | BigInt(ttl) : owner;
}

export function checkedPath(path: string | null): string {
  if (path !== null && isPath(path)) return path;
  throw corrupt(`${JSON.stringify(path?.slice(0, 200) ?? null)} is not a valid path`);
}

/** The version of the digest that ZooKeeper 3.6 to 3.9 write. */
export const digestVersion = 2;
const encoder = new TextEncoder();

/**
 * ZooKeeper's digest of a tree: the sum of a CRC-32 of each znode outside `/zookeeper/`. It does not cover
 * ACLs. Yields after each znode.
 * @returns two sums, because a path is hashed in the JVM's default charset: UTF-8, and ASCII with `?` for
 * other characters.
 */
export function* digestsOf(tree: Tree): Generator<void, readonly bigint[]> {
  const w = new ByteWriter();
  let [utf8, ascii] = [0n, 0n];
  for (const [path, znode] of tree.entries()) {
    if (path.startsWith("/zookeeper/")) continue;
    w.u64(znode.czxid).u64(znode.mzxid).u64(znode.pzxid).u64(znode.ctime).u64(znode.mtime);
    long.put(w.u32(znode.version).u32(znode.created).u32(znode.aversion), storedOwner(znode));
    const stat = w.finish();
    const hash = (name: string): bigint => {
      const parts = [encoder.encode(name), znode.data ?? new Uint8Array(0), stat];
      return BigInt(parts.reduce((crc, part) => crc32(part, 0, part.length, crc), 0));
    };
    const name = path === "/" ? "" : path;
    const asAscii = name.replace(/[^ -~]/g, "?");
    const crc = hash(name);
    utf8 += crc;
    ascii += asAscii === name ? crc : hash(asAscii);
    yield;
  }
  return [utf8, ascii];
}
