import { allows, type Identity, may } from "./acls.ts";
import { configPath, type ModelConfig } from "./config.ts";
import { type Field, sizeOf } from "./fields.ts";
import {
  aclFields,
  codes,
  multiEnd,
  multiHeader,
  opcodes,
  type Path,
  type PathRead,
  type Request,
} from "./requests.ts";
import type { ModelWatches } from "./watches.ts";
import { type ModelZnode, type Result, statFields, type Trigger, type Znodes } from "./znodes.ts";

export interface Reader {
  readonly znodes: Znodes;
  readonly config: ModelConfig;
  readonly session: bigint;
  readonly identities: readonly Identity[];
  readonly watches: ModelWatches;
  readonly responseBytesMax: number;
  notify(event: Omit<Trigger, "acl">): void;
}

/** The model of the requests that a server answers from its own state. */
export function read(request: Request, by: Reader): Result {
  if (request.isTruncated === true) return codes.marshalling;
  switch (request.op) {
    case "exists":
      return exists(request, by);
    case "getData":
    case "getChildren":
    case "getChildren2":
      return get(request, by);
    case "multiRead":
      return multiRead(request.parts, by);
    case "getACL":
      return withZnode(request.path, may.read | may.admin, by, (znode) => {
        const isAdmin = allows(znode.acl, may.admin, by.identities);
        const acl = znode.acl.map((entry) =>
          isAdmin || entry.scheme !== "digest" ? entry : { ...entry, id: `${entry.id?.split(":")[0]}:x` },
        );
        return [...aclFields(acl), ...statFields(znode)];
      });
    case "getAllChildrenNumber":
      return withZnode(request.path, may.read, by, (_, path) => {
        const prefix = path === "/" ? path : `${path}/`;
        const below = [...by.znodes.keys()].filter((other) => other !== path && other.startsWith(prefix));
        return [["count", "int", below.length]];
      });
    case "getEphemerals": {
      const own = [...by.znodes].filter(
        ([path, { owner }]) => owner === by.session && path.startsWith(request.path ?? ""),
      );
      return limited([["paths", "names", own.map(([path]) => path)]], by);
    }
    case "whoAmI":
      return [
        ["count", "int", by.identities.length],
        ...by.identities.flatMap(({ scheme, id }): Field[] => [
          ["scheme", "text", scheme],
          ["user", "text", id.split(":")[0] ?? ""],
        ]),
      ];
    case "addWatch":
      if (request.path === null || (request.type !== 0 && request.type !== 1)) return codes.marshalling;
      by.watches.addLasting(request.path, request.type === 0 ? "persistent" : "recursive");
      return [["result", "int", codes.ok]];
    case "checkWatches":
    case "removeWatches": {
      const { op, path, type } = request;
      if (path === null || type < 1 || type > 5) return codes.marshalling;
      return by.watches.check(path, type, op === "removeWatches", mayRead(path, by)) ? [] : codes.noWatcher;
    }
    case "setWatches":
    case "setWatches2":
      for (const event of by.watches.restore(request, by.znodes, by.config, (path) => mayRead(path, by)))
        by.notify(event);
      return [];
    case "sync":
      return [["path", "text", request.path]];
    default:
      return [];
  }
}

function mayRead(path: string, by: Reader): boolean {
  return withZnode(path, may.read, by, () => []) !== codes.noAuth;
}

function withZnode(
  path: Path,
  perms: number,
  by: Reader,
  use: (znode: ModelZnode, path: string) => Result,
): Result {
  if (path === null) return codes.marshalling;
  const znode = by.znodes.get(path);
  if (znode === undefined) return codes.noNode;
  if (!allows(znode.acl, perms, by.identities)) return codes.noAuth;
  return use(
    path === configPath ? { ...znode, data: new TextEncoder().encode(by.config.text) } : znode,
    path,
  );
}

function limited(fields: readonly Field[], by: Reader): Result {
  return sizeOf(fields) > by.responseBytesMax ? codes.marshalling : fields;
}

/** It sets its watch even if the znode does not exist. */
function exists({ path, watch }: PathRead, by: Reader): Result {
  if (path === null) return codes.marshalling;
  if (path.includes("\0")) return codes.badArguments;
  const result = withZnode(path, may.read, by, statFields);
  if (watch && result !== codes.noAuth) by.watches.add("data", path);
  return result;
}

function get({ op, path: requested, watch }: PathRead, by: Reader): Result {
  return withZnode(requested, may.read, by, (znode, path) => {
    const result: Result =
      op === "getData"
        ? [["data", "bytes", znode.data]]
        : limited([["children", "names", znode.children]], by);
    if (typeof result === "number") return result;
    if (watch) by.watches.add(op === "getData" ? "data" : "children", path);
    return op === "getChildren" ? result : [...result, ...statFields(znode)];
  });
}

/** It sets no watches, and the size limit applies to all results together. */
function multiRead(parts: readonly PathRead[], by: Reader): Result {
  if (parts.some(({ op }) => op !== "getData" && op !== "getChildren")) return codes.marshalling;
  const fields = parts.flatMap((part): Field[] => {
    const result = get({ ...part, watch: false }, { ...by, responseBytesMax: Number.POSITIVE_INFINITY });
    if (typeof result === "number") return [...multiHeader(-1, result), ["part result", "int", result]];
    return [...multiHeader(opcodes[part.op], codes.ok), ...result];
  });
  return sizeOf(fields) > by.responseBytesMax ? codes.marshalling : [...fields, ...multiEnd];
}
