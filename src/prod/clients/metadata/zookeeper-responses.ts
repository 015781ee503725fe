import type { ACL, Stat } from "node-zookeeper-client";
import {
  MetadataFault,
  type MetadataFaultCode,
  type MetadataOperation,
  type ZnodeStat,
} from "../../../core/io/metadata.ts";
import { errors } from "../../../core/metadata/codes.ts";
import type { Acl } from "../../../core/metadata/records.ts";

/** The library's code for a lost connection. No server sends it. */
const connectionLoss = -4;

const codes = new Map<number, MetadataFaultCode>([
  [connectionLoss, "connection-lost"],
  [errors.badArguments, "bad-arguments"],
  [errors.noNode, "no-node"],
  [errors.noAuth, "not-authorised"],
  [errors.badVersion, "bad-version"],
  [errors.noChildrenForEphemerals, "no-children-for-ephemerals"],
  [errors.nodeExists, "node-exists"],
  [errors.notEmpty, "not-empty"],
  [errors.sessionExpired, "session-expired"],
  [errors.authFailed, "not-authorised"],
  [errors.authRequired, "not-authorised"],
]);

export function faultOf(path: string, error: unknown): MetadataFault {
  if (error instanceof MetadataFault) return error;
  const { code } = error as { code?: number };
  return new MetadataFault(codes.get(code ?? 0) ?? "refused", path, -1, error);
}

/** The error of the first failed operation. Earlier operations carry 0, and later ones a special code. */
export function multiFault(
  operations: readonly MetadataOperation[],
  error: unknown,
  results: readonly { readonly err?: number }[],
): unknown {
  const at = results.findIndex(({ err }) => err !== undefined && err !== errors.ok);
  const refused = operations[at];
  if (refused === undefined) return error;
  const code = codes.get(results[at]?.err ?? 0) ?? "refused";
  return new MetadataFault(code, refused.path, at, error);
}

/** The library's type declarations misname the field `permission`. */
export function aclOf(acl: readonly ACL[]): readonly Acl[] {
  const entries = acl as unknown as readonly { permission: number; id: Acl["id"] }[];
  return entries.map(({ permission, id }) => ({ perms: permission, id: { scheme: id.scheme, id: id.id } }));
}

export function statOf(stat: Stat): ZnodeStat {
  return {
    version: stat.version,
    childrenVersion: stat.cversion,
    childrenCount: stat.numChildren,
    createdIn: stat.czxid.readBigInt64BE(),
    modifiedIn: stat.mzxid.readBigInt64BE(),
    ephemeralOwner: stat.ephemeralOwner.readBigInt64BE(),
    createdAt: Number(stat.ctime.readBigInt64BE()),
    modifiedAt: Number(stat.mtime.readBigInt64BE()),
  };
}
