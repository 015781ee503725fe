import {
  MetadataFault,
  type MetadataFaultCode,
  type MetadataOperation,
  type MetadataResult,
  metadataBytesMax,
  metadataCallsMax,
  type NodeKind,
  type ZnodeStat,
} from "../../../core/io/metadata.ts";
import { isPath } from "../../../core/io/znode-path.ts";
import { openAcl } from "../../../core/metadata/acl.ts";
import { createFlags, errors } from "../../../core/metadata/codes.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import type { Outcome, Write } from "../../../core/metadata/write.ts";
import type { ZnodeView } from "../../../core/metadata/znode.ts";

const flags: { readonly [kind in NodeKind]: number } = {
  persistent: createFlags.persistent,
  ephemeral: createFlags.ephemeral,
  "persistent-sequential": createFlags.persistentSequential,
  "ephemeral-sequential": createFlags.ephemeralSequential,
};

const codes = new Map<number, MetadataFaultCode>([
  [errors.badArguments, "bad-arguments"],
  [errors.noNode, "no-node"],
  [errors.noAuth, "not-authorised"],
  [errors.badVersion, "bad-version"],
  [errors.noChildrenForEphemerals, "no-children-for-ephemerals"],
  [errors.nodeExists, "node-exists"],
  [errors.notEmpty, "not-empty"],
]);

export function writeOf(operation: MetadataOperation, acl: readonly Acl[] = openAcl): Write {
  const { path } = operation;
  switch (operation.type) {
    case "create":
      return { op: "create", path, data: operation.data, acl, flags: flags[operation.kind] };
    case "set":
      return { op: "setData", path, data: operation.data, version: operation.version };
    case "remove":
      return { op: "delete", path, version: operation.version };
    case "check":
      return { op: "check", path, version: operation.version };
  }
}

/** @param operation the position in a multi. */
export function faultOf(path: string, err: number, operation = -1): MetadataFault {
  return new MetadataFault(codes.get(err) ?? "refused", path, operation);
}

/** Why a client refuses to send a call, if it does. */
export function refusalOf(path: string, bytes: number, inFlight: number): MetadataFaultCode | undefined {
  if (inFlight >= metadataCallsMax) return "busy";
  if (bytes > metadataBytesMax) return "too-large";
  return isPath(path) ? undefined : "bad-arguments";
}

export function bytesOf(operations: readonly MetadataOperation[]): number {
  return operations.reduce((sum, one) => sum + one.path.length + ("data" in one ? one.data.length : 0), 0);
}

export function resultOf({ type, path }: MetadataOperation, outcome: Outcome): MetadataResult {
  if (type === "create") return { type, path: outcome.path ?? path };
  if (type === "set") return { type, stat: statOf(outcome.seen as ZnodeView) };
  return { type };
}

export function dataOf({ znode }: ZnodeView): Uint8Array {
  return (znode.data ?? new Uint8Array(0)).slice();
}

export function statOf({ znode, children }: ZnodeView): ZnodeStat {
  return {
    version: znode.version,
    childrenVersion: 2 * znode.created - children,
    childrenCount: children,
    createdIn: BigInt(znode.czxid),
    modifiedIn: BigInt(znode.mzxid),
    ephemeralOwner: znode.owner,
    createdAt: znode.ctime,
    modifiedAt: znode.mtime,
  };
}
