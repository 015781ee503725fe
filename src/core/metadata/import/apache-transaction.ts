import { ByteReader, getU32 } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { openAcl } from "../acl.ts";
import { operations } from "../codes.ts";
import { boolean, buffer, long, ustring } from "../jute.ts";
import { type Acl, aclVector, paths } from "../records.ts";
import type { Znode } from "../znode.ts";
import { checkedPath, digestVersion, persistent, ttlMsMax } from "./apache-znode.ts";
import { corrupt, wholeNumber } from "./input.ts";

/** A change as ZooKeeper logs it: with its result, such as the new version, instead of its conditions. */
export type LoggedChange =
  | LoggedCreate
  | { readonly op: "delete"; readonly path: string }
  | {
      readonly op: "setData";
      readonly path: string;
      readonly data: Uint8Array | null;
      readonly version: number;
    }
  | { readonly op: "setACL"; readonly path: string; readonly acl: readonly Acl[]; readonly version: number }
  | { readonly op: "createSession"; readonly timeoutMs: number }
  /** Since 3.6 it lists the session's ephemeral znodes. */
  | { readonly op: "closeSession"; readonly paths: readonly string[] };

export interface LoggedCreate extends Pick<Znode, "data" | "acl" | "owner" | "container" | "ttl"> {
  readonly op: "create";
  readonly path: string;
  /** The parent's count of created children, including this one. */
  readonly parentCreated: number;
}

export interface LoggedTransaction {
  readonly session: bigint;
  readonly zxid: number;
  readonly time: number;
  /** Empty for a request that failed. */
  readonly changes: readonly LoggedChange[];
  /** The digest of the tree after this transaction; since 3.6. */
  readonly digest: bigint | undefined;
}

/** Types that occur only in the log. */
const [createSession, deleteContainer] = [-10, 20];
const digestBytes = 12;

/** @throws LogError damaged. */
export function decodeTransaction(bytes: Uint8Array): LoggedTransaction {
  const r = new ByteReader(bytes);
  try {
    const session = long.get(r);
    r.skip(4);
    const [zxid, time, type] = [wholeNumber(r, "zxid"), wholeNumber(r, "time"), r.u32() | 0];
    const changes = type === operations.multi ? readMulti(r, session) : readChanges(type, r, session);
    const [version, value] = r.remaining === 0 ? [] : [r.u32(), long.get(r)];
    r.done();
    return { session, zxid, time, changes, digest: version === digestVersion ? value : undefined };
  } catch (error) {
    if (!(error instanceof LogError) || error.code !== "malformed-frame") throw error;
    throw corrupt(`a transaction is malformed: ${error.message}`);
  }
}

/** A multi that failed is logged too, with an error among its parts. */
function readMulti(r: ByteReader, session: bigint): readonly LoggedChange[] {
  const changes: LoggedChange[] = [];
  let failed = false;
  for (let left = r.u32() | 0; left > 0; left--) {
    const type = r.u32() | 0;
    const start = r.skip(r.u32());
    failed ||= type === operations.error;
    changes.push(...readChanges(type, new ByteReader(r.buffer, start, r.position), session));
  }
  return failed ? [] : changes;
}

function readChanges(type: number, r: ByteReader, session: bigint): readonly LoggedChange[] {
  const path = (): string => checkedPath(ustring.get(r));
  switch (type) {
    case operations.create:
    case operations.create2:
    case operations.createContainer:
    case operations.createTTL:
      return [readCreate(type, r, session)];
    case operations.delete:
    case deleteContainer:
      return [{ op: "delete", path: path() }];
    case operations.setData:
    case operations.reconfig:
      return [{ op: "setData", path: path(), data: buffer.get(r), version: r.u32() | 0 }];
    case operations.setACL:
      return [{ op: "setACL", path: path(), acl: readAcl(r), version: r.u32() | 0 }];
    case createSession:
      return [{ op: "createSession", timeoutMs: r.u32() }];
    case operations.closeSession:
      return [{ op: "closeSession", paths: hasPaths(r) ? (paths.get(r) ?? []).map(checkedPath) : [] }];
    case operations.check:
      path();
      r.skip(4);
      return [];
    case operations.error:
      r.skip(4);
      return [];
    default:
      throw corrupt(`a transaction has the unknown type ${type}`);
  }
}

/** The list is optional, and so is the digest after it. Two paths do not fit in the size of a digest. */
function hasPaths({ buffer: bytes, position, remaining }: ByteReader): boolean {
  return remaining > 0 && !(remaining === digestBytes && getU32(bytes, position) === digestVersion);
}

function readCreate(type: number, r: ByteReader, session: bigint): LoggedCreate {
  const [path, data, acl] = [checkedPath(ustring.get(r)), buffer.get(r), readAcl(r)];
  if (path === "/") throw corrupt("a transaction creates the root znode");
  const create = { op: "create", path, data, acl, ...persistent } as const;
  if (type === operations.createContainer) return { ...create, container: true, parentCreated: r.u32() | 0 };
  if (type !== operations.createTTL)
    return { ...create, owner: boolean.get(r) ? session : 0n, parentCreated: r.u32() | 0 };
  return { ...create, parentCreated: r.u32() | 0, ttl: Math.min(wholeNumber(r, "TTL"), ttlMsMax) };
}

function readAcl(r: ByteReader): readonly Acl[] {
  return aclVector.get(r) ?? openAcl;
}
