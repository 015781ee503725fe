import { utf8 } from "../../../../core/base/utf8.ts";
import type { AclEntry } from "./acls.ts";
import { encode, type Field } from "./fields.ts";

/** ZooKeeper's requests and codes, stated independently of the server's. */
export const opcodes = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getACL: 6,
  setACL: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  deleteContainer: 20,
  createTTL: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  createSession: -10,
  closeSession: -11,
  unknown: 77,
} as const;

export const codes = {
  ok: 0,
  runtimeInconsistency: -2,
  marshalling: -5,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  invalidAcl: -114,
  authFailed: -115,
  noWatcher: -121,
  reconfigDisabled: -123,
  authRequired: -124,
} as const;

export const eventXid = -1;
export const pingXid = -2;

export type Path = string | null;

export interface Create {
  readonly op: "create" | "create2" | "createContainer" | "createTTL";
  readonly path: Path;
  readonly data: Uint8Array | null;
  readonly acl: readonly AclEntry[] | null;
  readonly flags: number;
  /** Sent only with createTTL. */
  readonly ttl: number;
}

export type Update =
  | Create
  | { readonly op: "delete" | "check"; readonly path: Path; readonly version: number }
  | {
      readonly op: "setData";
      readonly path: Path;
      readonly data: Uint8Array | null;
      readonly version: number;
    }
  | {
      readonly op: "setACL";
      readonly path: Path;
      readonly acl: readonly AclEntry[] | null;
      readonly version: number;
    };

export interface PathRead {
  readonly op: "exists" | "getData" | "getChildren" | "getChildren2";
  readonly path: Path;
  readonly watch: boolean;
}

export interface SetWatches {
  readonly op: "setWatches" | "setWatches2";
  readonly since: number;
  readonly data: readonly string[];
  readonly exist: readonly string[];
  readonly children: readonly string[];
  /** These two are sent only with setWatches2. */
  readonly persistent: readonly string[];
  readonly recursive: readonly string[];
}

/** One step of a login. The first has no `response`. */
export interface Sasl {
  readonly op: "sasl";
  readonly response?: {
    readonly user: string;
    readonly password: string;
    /** The challenge that it answers, which may be that of another connection. */
    readonly challenge: Uint8Array;
    readonly token: Uint8Array;
    /** The server's final token, if the password is right. */
    readonly expected: Uint8Array;
  };
}

export type Request = (
  | Update
  | PathRead
  | SetWatches
  | { readonly op: "multi"; readonly parts: readonly Update[] }
  | { readonly op: "multiRead"; readonly parts: readonly PathRead[] }
  | { readonly op: "getACL" | "getAllChildrenNumber" | "getEphemerals" | "sync"; readonly path: Path }
  | { readonly op: "addWatch" | "checkWatches" | "removeWatches"; readonly path: Path; readonly type: number }
  | { readonly op: "auth"; readonly scheme: string; readonly credentials: string }
  | Sasl
  | {
      readonly op:
        | "ping"
        | "whoAmI"
        | "closeSession"
        | "reconfig"
        | "deleteContainer"
        | "createSession"
        | "unknown";
    }
) & {
  /** The last byte of the record is missing. */
  readonly isTruncated?: boolean;
  /** Zeros follow the record, up to this frame size. */
  readonly paddedTo?: number;
};

/** The operations that need permission to write, and those that need an administrator's. */
export const writeOps: ReadonlySet<Request["op"]> = new Set([
  "create",
  "create2",
  "createContainer",
  "createTTL",
  "delete",
  "check",
  "setData",
  "setACL",
  "multi",
] as const);
export const adminOps: ReadonlySet<Request["op"]> = new Set([
  "reconfig",
  "deleteContainer",
  "createSession",
  "unknown",
] as const);

export function multiHeader(type: number, err: number, isLast = false): Field[] {
  return [
    ["part type", "int", type],
    ["end flag", "byte", isLast ? 1 : 0],
    ["part error", "int", err],
  ];
}
export const multiEnd: readonly Field[] = multiHeader(-1, -1, true);

export function aclFields(acl: readonly AclEntry[] | null): Field[] {
  const entries = (acl ?? []).flatMap(({ perms, scheme, id }): Field[] => [
    ["ACL permissions", "int", perms],
    ["ACL scheme", "text", scheme],
    ["ACL id", "text", id],
  ]);
  return [["ACL length", "int", acl?.length ?? -1], ...entries];
}

/** Every record has its fields in this order. */
function recordOf(request: Request): Field[] {
  if ("parts" in request)
    return [
      ...request.parts.flatMap((part) => [...multiHeader(opcodes[part.op], -1), ...recordOf(part)]),
      ...multiEnd,
    ];
  if ("since" in request) {
    const { op, since, data, exist, children, persistent, recursive } = request;
    const lists = [data, exist, children, ...(op === "setWatches2" ? [persistent, recursive] : [])];
    return [["since", "long", since], ...lists.map((list): Field => ["paths", "names", list])];
  }
  if (request.op === "auth")
    return [
      ["type", "int", 0],
      ["scheme", "text", request.scheme],
      ["auth", "bytes", utf8(request.credentials)],
    ];
  if (request.op === "sasl") return [["token", "bytes", request.response?.token ?? new Uint8Array(0)]];
  const fields: Field[] = [];
  if ("path" in request) fields.push(["path", "text", request.path]);
  if ("data" in request) fields.push(["data", "bytes", request.data]);
  if ("acl" in request) fields.push(...aclFields(request.acl));
  if ("flags" in request) fields.push(["flags", "int", request.flags]);
  if (request.op === "createTTL") fields.push(["ttl", "long", request.ttl]);
  if ("version" in request) fields.push(["version", "int", request.version]);
  if ("watch" in request) fields.push(["watch", "byte", request.watch ? 1 : 0]);
  if ("type" in request) fields.push(["type", "int", request.type]);
  return fields;
}

export function requestFrame(xid: number, request: Request): Uint8Array {
  const frame = encode([["xid", "int", xid], ["type", "int", opcodes[request.op]], ...recordOf(request)]);
  if (request.isTruncated === true) return frame.subarray(0, -1);
  return request.paddedTo === undefined ? frame : padded(frame, request.paddedTo);
}

export function padded(frame: Uint8Array, bytes: number): Uint8Array {
  const longer = new Uint8Array(Math.max(bytes, frame.length));
  longer.set(frame);
  return longer;
}

/** Objects are named as in the server's events. */
export const znodeName = (path: string): string => `znode ${path}`;
export const sessionName = (id: bigint): string => `session 0x${BigInt.asUintN(64, id).toString(16)}`;

export function znodesOf(request: Request): string[] {
  if ("parts" in request) return [...new Set(request.parts.flatMap(znodesOf))];
  return "path" in request && request.path !== null ? [znodeName(request.path)] : [];
}
