import type { Reply } from "#bench/metadata/plain-client";
import type { ByteReader } from "#core/base/bytes";
import { errors, eventTypes, type OperationName, operations } from "#core/metadata/codes";
import { buffer, ustring } from "#core/metadata/jute";
import {
  aclVector,
  clientInfos,
  multiHeader,
  paths,
  type Stat,
  stat,
  type WatcherEvent,
} from "#core/metadata/records";

/** What two servers call differently though they mean the same. */
export interface Names {
  /** A path, with `~` for the znode of the sequence. */
  path(path: string | null): string;
  /** A zxid, counted from the sequence's beginning. */
  zxid(zxid: bigint): string;
  session(id: bigint): string;
}

const errorNames = new Map<number, string>(Object.entries(errors).map(([name, code]) => [code, name]));
const operationNames = new Map<number, string>(
  Object.entries(operations).map(([name, code]) => [code, name]),
);
const eventNames = new Map<number, string>(Object.entries(eventTypes).map(([name, type]) => [type, name]));

const errorName = (code: number): string => errorNames.get(code) ?? `error ${code}`;

export function eventText({ type, state, path }: WatcherEvent, names: Names): string {
  return `event ${eventNames.get(type) ?? type} ${names.path(path)}${state === 3 ? "" : ` state ${state}`}`;
}

type Show = (body: ByteReader, names: Names) => string;

const statText: Show = (body, names) => {
  const one: Stat = stat.get(body);
  const zxids = [one.czxid, one.mzxid, one.pzxid].map(names.zxid).join("/");
  const versions = [one.version, one.cversion, one.aversion].join("/");
  const owner = one.ephemeralOwner === 0n ? "" : ` of ${names.session(one.ephemeralOwner)}`;
  const times =
    one.ctime > 0n === one.mtime > 0n && one.ctime <= one.mtime ? "" : ` times ${one.ctime}/${one.mtime}`;
  return `zxids ${zxids} versions ${versions} bytes ${one.dataLength} children ${one.numChildren}${owner}${times}`;
};
const pathText: Show = (body, names) => names.path(ustring.get(body));
const dataText: Show = (body) => {
  const data = buffer.get(body);
  return data === null ? "null" : JSON.stringify(new TextDecoder().decode(data));
};
/** Names in no order that means anything. */
const namesText: Show = (body, names) =>
  `[${(paths.get(body) ?? ["null"]).map(names.path).sort().join(" ")}]`;
const aclText: Show = (body) => {
  const entries = (aclVector.get(body) ?? []).map(({ perms, id }) => `${perms} ${id.scheme} ${id.id}`);
  return `[${entries.sort().join(", ")}]`;
};
const nothing: Show = () => "";
const both =
  (...all: readonly Show[]): Show =>
  (body, names) =>
    all.map((show) => show(body, names)).join(" ");

const bodies: { readonly [Operation in OperationName]?: Show } = {
  create: pathText,
  create2: both(pathText, statText),
  createContainer: both(pathText, statText),
  createTTL: both(pathText, statText),
  exists: statText,
  getData: both(dataText, statText),
  setData: statText,
  getACL: both(aclText, statText),
  setACL: statText,
  getChildren: namesText,
  getChildren2: both(namesText, statText),
  getAllChildrenNumber: (body) => String(body.u32()),
  getEphemerals: namesText,
  sync: pathText,
  addWatch: (body) => String(body.u32()),
  whoAmI: (body) =>
    (clientInfos.get(body) ?? [])
      .map(({ authScheme, user }) => `${authScheme} ${user}`)
      .sort()
      .join(", "),
  multi: several,
  multiRead: several,
};

function several(body: ByteReader, names: Names): string {
  const parts: string[] = [];
  for (let header = multiHeader.get(body); !header.done; header = multiHeader.get(body)) {
    const operation = (operationNames.get(header.type) ?? String(header.type)) as OperationName;
    const shown =
      operation === "error" ? errorName(body.u32() | 0) : (bodies[operation] ?? nothing)(body, names);
    parts.push(`${operation} ${header.err === 0 ? "" : `${errorName(header.err)} `}${shown}`.trimEnd());
  }
  return `{ ${parts.join("; ")} }`;
}

export function replyText(operation: OperationName, reply: Reply | undefined, names: Names): string {
  if (reply === undefined) return "no answer";
  const { zxid, err, body } = reply;
  const head = `@${names.zxid(zxid)} ${errorName(err)}`;
  const shown = err === errors.ok ? (bodies[operation] ?? nothing)(body, names) : "";
  const rest = body.remaining === 0 ? "" : ` and ${body.remaining} bytes more`;
  return `${head} ${shown}${rest}`.trimEnd();
}
