import { ByteReader } from "../../base/bytes.ts";
import { openAcl } from "../acl.ts";
import { long } from "../jute.ts";
import { parentOf } from "../path.ts";
import type { Acl } from "../records.ts";
import { Tree } from "../tree.ts";
import { adler32 } from "./adler32.ts";
import { checkedPath, digestVersion, lifetimeOf } from "./apache-znode.ts";
import {
  CheckedInput,
  checkFileHeader,
  corrupt,
  fileHeaderBytes,
  type Parser,
  restOf,
  wholeNumber,
} from "./input.ts";

/**
 * A snapshot of Apache ZooKeeper. It is fuzzy: the server applied transactions while it wrote the file, so each
 * znode may be from a different moment after the zxid in the file's name.
 */
export interface ApacheSnapshot {
  readonly tree: Tree;
  /** The timeout of each session, in milliseconds. */
  readonly sessions: Map<bigint, number>;
  /** Znodes whose ACL was first used after the file's table of ACLs was written. The log has it. */
  readonly withoutAcl: Set<string>;
  /** A zxid that the server had applied by the end of the file; 0 if there is no sign of one. */
  readonly reachedZxid: number;
  /** The digest of the tree as of a zxid; since 3.6. */
  readonly digest: { readonly zxid: number; readonly value: bigint } | undefined;
}

/** The state of a server before its first transaction. */
export const emptySnapshot = (): ApacheSnapshot => ({
  tree: Tree.fresh(),
  sessions: new Map(),
  withoutAcl: new Set(),
  reachedZxid: 0,
  digest: undefined,
});

const openAclId = -1n;
/** After a znode's data: the id of its ACL, and its stat. */
const znodeTailBytes = 68;
/** A checksum of all earlier bytes, and the string "/". */
const sealBytes = 13;
const [digestBytes, zxidBytes] = [20, 8];
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Decodes an uncompressed snapshot: the header, the sessions, the ACLs, the znodes and a trailer. */
export function* parseSnapshot(): Parser<ApacheSnapshot> {
  const input = new CheckedInput();
  checkFileHeader(yield* input.take(fileHeaderBytes), "ZKSN");
  const sessions = new Map<bigint, number>();
  for (let left = yield* input.int(); left > 0; left--) {
    const r = yield* input.take(12);
    sessions.set(long.get(r), r.u32());
  }
  const acls = yield* parseAcls(input);
  const tree = new Tree();
  const withoutAcl = new Set<string>();
  let reachedZxid = 0;
  let lastParent = "";
  // The root's path is empty, and "/" ends the list.
  for (let written = yield* parseText(input); written !== "/"; written = yield* parseText(input)) {
    const path = written === "" ? "/" : checkedPath(written);
    const parent = parentOf(path);
    if (path !== "/" && parent !== lastParent && tree.get(parent) === undefined)
      throw corrupt(`${path} has no parent`);
    lastParent = parent;
    const data = yield* parseBuffer(input);
    const r = yield* input.take(znodeTailBytes);
    const acl = acls.get(long.get(r));
    if (acl === undefined) withoutAcl.add(path);
    const stat = readStat(r, sessions);
    tree.put(path, { data, acl: acl ?? openAcl, ...stat });
    // Its mzxid is the version of the configuration, which need not be a transaction.
    if (path !== "/zookeeper/config") reachedZxid = Math.max(reachedZxid, stat.mzxid, stat.pzxid);
  }
  yield* parseSeal(input);
  if (tree.get("/") === undefined) throw corrupt("the snapshot has no root znode");
  const { digest, lastZxid } = yield* parseTrailer(input);
  reachedZxid = Math.max(reachedZxid, digest?.zxid ?? 0, lastZxid);
  return { tree, sessions, withoutAcl, reachedZxid, digest };
}

function readStat(r: ByteReader, sessions: ReadonlyMap<bigint, number>) {
  return {
    czxid: wholeNumber(r, "zxid"),
    mzxid: wholeNumber(r, "zxid"),
    ctime: wholeNumber(r, "time"),
    mtime: wholeNumber(r, "time"),
    version: r.u32() | 0,
    // On disk, cversion counts only the creates.
    created: r.u32(),
    aversion: r.u32() | 0,
    ...lifetimeOf(long.get(r), (id) => sessions.has(id)),
    pzxid: wholeNumber(r, "zxid"),
  };
}

function* parseAcls(input: CheckedInput): Parser<ReadonlyMap<bigint, readonly Acl[]>> {
  const acls = new Map([[openAclId, openAcl]]);
  for (let left = yield* input.int(); left > 0; left--) {
    const id = long.get(yield* input.take(8));
    const acl: Acl[] = [];
    for (let entries = yield* input.int(); entries > 0; entries--) {
      const perms = yield* input.int();
      acl.push({ perms, id: { scheme: yield* parseText(input), id: yield* parseText(input) } });
    }
    acls.set(id, acl);
  }
  return acls;
}

function* parseBuffer(input: CheckedInput): Parser<Uint8Array | null> {
  const length = yield* input.int();
  return length === -1 ? null : restOf(yield* input.take(length));
}

function* parseText(input: CheckedInput): Parser<string | null> {
  const bytes = yield* parseBuffer(input);
  return bytes === null ? null : decoder.decode(bytes);
}

function* parseSeal(input: CheckedInput): Parser<void> {
  const { checksum } = input;
  checkSeal(yield* input.take(sealBytes), checksum);
}

function checkSeal(r: ByteReader, checksum: number): void {
  if (r.u32() !== 0 || r.u32() !== checksum || r.u32() !== 1 || r.u8() !== 0x2f)
    throw corrupt("the snapshot does not match its checksum");
}

/**
 * Since 3.6 a digest may follow, and since 3.9 the last zxid, each with a seal. Either can be turned off, so
 * only the size distinguishes them.
 */
function* parseTrailer(input: CheckedInput): Parser<Pick<ApacheSnapshot, "digest"> & { lastZxid: number }> {
  let { checksum } = input;
  const [withDigest, withZxid] = [digestBytes + sealBytes, zxidBytes + sealBytes];
  const trailer = restOf(yield* input.takeUpTo(withDigest + withZxid + 1));
  if (![0, withZxid, withDigest, withDigest + withZxid].includes(trailer.length))
    throw corrupt("the snapshot's trailer is truncated or unknown");
  let at = 0;
  const sealed = (bytes: number): ByteReader => {
    const start = at;
    at += bytes + sealBytes;
    checkSeal(new ByteReader(trailer, start + bytes), adler32(trailer, start, start + bytes, checksum));
    checksum = adler32(trailer, start, at, checksum);
    return new ByteReader(trailer, start);
  };
  const digest = trailer.length >= withDigest ? readDigest(sealed(digestBytes)) : undefined;
  return { digest, lastZxid: at < trailer.length ? wholeNumber(sealed(zxidBytes), "zxid") : 0 };
}

function readDigest(r: ByteReader): ApacheSnapshot["digest"] {
  const [zxid, version, value] = [wholeNumber(r, "zxid"), r.u32(), long.get(r)];
  return zxid > 0 && version === digestVersion ? { zxid, value } : undefined;
}
