import type { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { createFlags, type ErrorCode, errors, operations } from "./codes.ts";
import { ustring } from "./jute.ts";
import {
  type CreateRequest,
  type CreateTtlRequest,
  createRequest,
  createTtlRequest,
  multiEnd,
  multiHeader,
  type PathVersion,
  pathVersion,
  type SetAclRequest,
  type SetDataRequest,
  setAclRequest,
  setDataRequest,
} from "./records.ts";
import { putStat, type ZnodeView } from "./znode.ts";

/** A request that changes the tree, or a failed attempt to. */
export type Write =
  | ({ readonly op: "create" | "create2" | "createContainer" } & CreateRequest)
  | ({ readonly op: "createTTL" } & CreateTtlRequest)
  | ({ readonly op: "delete" | "check" } & PathVersion)
  | ({ readonly op: "setData" } & SetDataRequest)
  | ({ readonly op: "setACL" } & SetAclRequest)
  | { readonly op: "multi"; readonly parts: readonly Write[] }
  /** A known operation that is always refused. */
  | { readonly op: "refused"; readonly err: ErrorCode };

const names: ReadonlyMap<number, "create" | "create2" | "createContainer" | "delete" | "check"> = new Map([
  [operations.create, "create"],
  [operations.create2, "create2"],
  [operations.createContainer, "createContainer"],
  [operations.delete, "delete"],
  [operations.check, "check"],
]);

/** Requests that go through the log. A malformed one fails when it is applied, and still consumes a zxid. */
export function isWrite(type: number): boolean {
  return names.has(type) || type === operations.multi || otherWrites.has(type);
}

const otherWrites: ReadonlySet<number> = new Set([
  operations.setData,
  operations.setACL,
  operations.createTTL,
  operations.reconfig,
  -10,
  20,
]);

/**
 * @param extended whether the server that received the request has TTL znodes enabled.
 * @throws LogError malformed-frame.
 */
export function readWrite(type: number, r: ByteReader, extended: boolean): Write {
  switch (type) {
    case operations.create:
    case operations.create2:
    case operations.createContainer: {
      const { path, data, acl, flags } = createRequest.get(r);
      return { op: names.get(type) as "create", path, data, acl, flags };
    }
    case operations.delete:
    case operations.check: {
      const { path, version } = pathVersion.get(r);
      return { op: names.get(type) as "delete", path, version };
    }
    case operations.setData: {
      const { path, data, version } = setDataRequest.get(r);
      return { op: "setData", path, data, version };
    }
    case operations.setACL:
      return { op: "setACL", ...setAclRequest.get(r) };
    case operations.multi:
      return { op: "multi", parts: readParts(r, extended) };
    case operations.createTTL:
      return {
        op: extended ? "createTTL" : "refused",
        err: errors.unimplemented,
        ...createTtlRequest.get(r),
      };
    case operations.reconfig:
      return { op: "refused", err: errors.reconfigDisabled };
    // Only the server itself removes containers.
    case 20:
      return { op: "refused", err: errors.badArguments };
    default:
      return { op: "refused", err: errors.marshalling };
  }
}

const partTypes: ReadonlySet<number> = new Set([...names.keys(), operations.setData, operations.createTTL]);

function readParts(r: ByteReader, extended: boolean): readonly Write[] {
  const parts: Write[] = [];
  for (let header = multiHeader.get(r); !header.done; header = multiHeader.get(r)) {
    if (!partTypes.has(header.type))
      throw new LogError("malformed-frame", `operation ${header.type} is not allowed in a multi`);
    parts.push(readPart(header.type, r, extended));
  }
  return parts;
}

/** Within a multi, the flags determine the kind of a new znode, not the operation type. */
function readPart(type: number, r: ByteReader, extended: boolean): Write {
  const write = readWrite(type, r, extended);
  if (!("flags" in write)) return write;
  const { persistentTtl, persistentSequentialTtl, container } = createFlags;
  if (write.flags === persistentTtl || write.flags === persistentSequentialTtl) return write;
  const { path, data, acl, flags } = write;
  if (type !== operations.createTTL && (flags < 0 || flags > persistentSequentialTtl))
    throw new LogError("malformed-frame", `${flags} is not a kind of znode`);
  const plain = type === operations.create2 ? "create2" : "create";
  return { op: flags === container ? "createContainer" : plain, path, data, acl, flags };
}

/** The result of a write. */
export interface Outcome {
  readonly err: ErrorCode;
  /** The created path, for a create. */
  readonly path?: string;
  readonly seen?: ZnodeView;
  /** For a multi, the result of each part. The multi's own `err` is 0 even if it failed. */
  readonly parts?: readonly Outcome[];
}

export const done: Outcome = { err: errors.ok };

/** Writes the response record that follows the header. */
export function putOutcome(w: ByteWriter, write: Write, outcome: Outcome): void {
  if (write.op !== "multi") return putRecord(w, outcome, write.op !== "create");
  const { parts = [] } = outcome;
  // A failed multi returns only error codes, even for the parts that would have succeeded.
  const failed = parts.some(({ err }) => err !== errors.ok);
  for (const [at, part] of parts.entries()) {
    const responseType = failed ? "error" : partResponseTypes[(write.parts[at] as Write).op];
    multiHeader.put(w, { type: operations[responseType], done: false, err: part.err });
    if (failed) w.u32(part.err);
    else putRecord(w, part, responseType !== "create");
  }
  multiHeader.put(w, multiEnd);
}

function putRecord(w: ByteWriter, { path, seen }: Outcome, withStat: boolean): void {
  if (path !== undefined) ustring.put(w, path);
  if (seen !== undefined && withStat) putStat(w, seen);
}

/** The response type for each kind of part in a multi. */
const partResponseTypes = {
  create: "create",
  create2: "create2",
  createContainer: "create2",
  createTTL: "create2",
  delete: "delete",
  check: "check",
  setData: "setData",
  setACL: "setACL",
  multi: "multi",
  refused: "error",
} as const;
