import type { ByteReader, ByteWriter } from "../../../core/base/bytes.ts";
import type { MetadataOperation, MetadataResult, ZnodeStat } from "../../../core/io/metadata.ts";
import { errors, operations } from "../../../core/metadata/codes.ts";
import { int, ustring } from "../../../core/metadata/jute.ts";
import {
  type CreateRequest,
  createRequest,
  multiEnd,
  multiHeader,
  pathVersion,
  setDataRequest,
  stat,
} from "../../../core/metadata/records.ts";
import { faultOf, writeOf } from "./outcomes.ts";

/** The writes of the metadata port in ZooKeeper's client protocol. */

export const operationTypes: { readonly [type in MetadataOperation["type"]]: number } = {
  create: operations.create,
  set: operations.setData,
  remove: operations.delete,
  check: operations.check,
};

export function putOperation(w: ByteWriter, operation: MetadataOperation): void {
  if (operation.type === "create") createRequest.put(w, writeOf(operation) as CreateRequest);
  else if (operation.type === "set") setDataRequest.put(w, operation);
  else pathVersion.put(w, operation);
}

export function putMulti(w: ByteWriter, parts: readonly MetadataOperation[]): void {
  for (const part of parts) {
    multiHeader.put(w, { type: operationTypes[part.type], done: false, err: -1 });
    putOperation(w, part);
  }
  multiHeader.put(w, multiEnd);
}

/** @throws MetadataFault for the first part that failed. */
export function getMulti(r: ByteReader, parts: readonly MetadataOperation[]): MetadataResult[] {
  return parts.map(({ type, path }, at): MetadataResult => {
    if (multiHeader.get(r).type === operations.error) {
      const err = int.get(r);
      if (err !== errors.ok) throw faultOf(path, err, at);
      // A later part has failed.
      return { type: "check" };
    }
    if (type === "create") return { type, path: ustring.get(r) ?? "" };
    return type === "set" ? { type, stat: getStat(r) } : { type };
  });
}

export function getStat(r: ByteReader): ZnodeStat {
  const { version, cversion, numChildren, czxid, mzxid, ephemeralOwner, ctime, mtime } = stat.get(r);
  return {
    version,
    childrenVersion: cversion,
    childrenCount: numChildren,
    createdIn: czxid,
    modifiedIn: mzxid,
    ephemeralOwner,
    createdAt: Number(ctime),
    modifiedAt: Number(mtime),
  };
}
