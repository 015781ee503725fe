import * as fc from "fast-check";
import type { ByteWriter } from "#core/base/bytes";
import { digestIdentity, openAcl } from "#core/metadata/acl";
import { createFlags, type OperationName, operations, permissions } from "#core/metadata/codes";
import { ustring } from "#core/metadata/jute";
import {
  type Acl,
  authPacket,
  createRequest,
  createTtlRequest,
  multiEnd,
  multiHeader,
  pathType,
  paths as pathVector,
  pathVersion,
  pathWatch,
  setAclRequest,
  setDataRequest,
  setWatches,
} from "#core/metadata/records";

/** Where a sequence is played: `~` in its paths is the znode that it has for itself. */
export interface Place {
  at(path: string | null): string | null;
  /** The zxid that the session saw last before its latest connection. */
  readonly seen: bigint;
}

export interface Request {
  readonly operation: OperationName;
  /** As people read it. */
  readonly text: string;
  put(w: ByteWriter, place: Place): void;
}

function request(operation: OperationName, text: string, put: Request["put"]): Request {
  return { operation, text: `${operation} ${text}`.trimEnd(), put };
}

const shown = (path: string | null): string =>
  path === null ? "null" : /^[~/\w]+$/.test(path) ? path : JSON.stringify(path);

/** Few, so that sequences meet the same nodes again; some as the server numbers them. */
const ordinary = [
  "~/a",
  "~/b",
  "~/a/b",
  "~/a/b/c",
  "~",
  "~/a0000000000",
  "~/a0000000001",
  "~/a/0000000000",
  "~/b/a",
];
const odd = [
  ...["a", "~/", "~/a/", "~//a", "~/./a", "~/a/..", "~/a/../b", "~/...", "~/none/a", "~/a b"],
  ...["~/a\0", "~/a\u0007", "~/\u007f", "~/\u00e4", "~/\ue000", "~/\ufff0", "~/\ufeff", "~/\u2028"],
];
/** These belong to all sequences, so nothing is made below them. */
const common = ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
const ownPath = fc.oneof(
  { weight: 24, arbitrary: fc.constantFrom(...ordinary) },
  { weight: 1, arbitrary: fc.constantFrom(...odd) },
);
const anyPath = fc.oneof(
  { weight: 24, arbitrary: ownPath },
  { weight: 1, arbitrary: fc.constantFrom(...common) },
);
/** Without a path some writes make 3.8.0 lose its thread. */
const readPath = fc.oneof({ weight: 60, arbitrary: anyPath }, { weight: 1, arbitrary: fc.constant(null) });

const version = fc.oneof(
  { weight: 4, arbitrary: fc.constant(-1) },
  { weight: 3, arbitrary: fc.constantFrom(0, 1, 2) },
  { weight: 1, arbitrary: fc.constantFrom(-2, 3, 2 ** 31 - 1, -(2 ** 31)) },
);

const data = fc.constantFrom("x", "yy", "", null);
const bytesOf = (text: string | null): Uint8Array | null =>
  text === null ? null : new TextEncoder().encode(text);

const users: readonly string[] = ["ann:1", "bob:2"];
const digests = users.map((user) => digestIdentity(new TextEncoder().encode(user)));
const entry = (perms: number, scheme: string | null, id: string | null): Acl => ({
  perms,
  id: { scheme, id },
});
const [ann, bob] = digests.map(({ id }) => id) as [string, string];
const { read, write, create, admin, all } = permissions;

const acls: Readonly<Record<string, readonly Acl[] | null>> = {
  "ann alone": [entry(all, "digest", ann)],
  "read by all, all by ann": [entry(read, "world", "anyone"), entry(all, "digest", ann)],
  "all but delete by all": [entry(all - permissions.delete, "world", "anyone")],
  "read by bob, admin by ann": [entry(read, "digest", bob), entry(admin, "digest", ann)],
  "its users": [entry(all, "auth", "")],
  "read by its users, write and create by all": [
    entry(read, "auth", null),
    entry(write | create, "world", "anyone"),
  ],
  "this machine": [entry(all, "ip", "127.0.0.1")],
  "this network": [entry(all, "ip", "127.0.0.0/8")],
  "another network": [entry(all, "ip", "10.0.0.0/8"), entry(read, "ip", "127.0.0.1/32")],
  "the same twice": [...openAcl, entry(read, "world", "anyone"), ...openAcl],
  "nothing for all": [entry(0, "world", "anyone")],
  "more than all": [entry(255, "world", "anyone")],
  "no entry": [],
  null: null,
  "unknown scheme": [entry(all, "sasl", "ann")],
  "no scheme": [entry(all, null, "ann")],
  "not anyone": [entry(all, "world", "ann")],
  "no hash": [entry(all, "digest", "ann")],
  "no address": [entry(all, "ip", "127.0.0.256")],
};
const restricted = fc.constantFrom(...Object.keys(acls));
const aclName = fc.oneof({ weight: 6, arbitrary: fc.constant("") }, { weight: 1, arbitrary: restricted });
const aclOf = (name: string): readonly Acl[] | null => (name === "" ? openAcl : (acls[name] ?? null));

const { persistent, ephemeral, persistentSequential, ephemeralSequential, container } = createFlags;
const modes = [
  persistent,
  persistent,
  persistent,
  ephemeral,
  persistentSequential,
  ephemeralSequential,
  container,
];
const modeNames = Object.entries(createFlags);
const modeOf = (flags: number): string => modeNames.find(([, one]) => one === flags)?.[0] ?? `flags ${flags}`;

const flagsOf = {
  create: fc.oneof(
    { weight: 20, arbitrary: fc.constantFrom(...modes) },
    { weight: 1, arbitrary: fc.constantFrom(7, -1) },
  ),
  createContainer: fc.constantFrom(container, container, persistent, persistentSequential),
};

const hidingAcls = [
  "ann alone",
  "read by bob, admin by ann",
  "its users",
  "read by its users, write and create by all",
  "nothing for all",
];

/** Whether a request may keep a client from reading a znode. */
export const hidesZnode = ({ text }: Request): boolean => hidingAcls.some((name) => text.includes(name));

const creates = fc
  .constantFrom("create", "create", "create", "create2", "createContainer")
  .chain((operation) =>
    fc.record({
      operation: fc.constant(operation),
      path: ownPath,
      data,
      acl: aclName,
      flags: flagsOf[operation === "createContainer" ? operation : "create"],
    }),
  )
  .map(({ operation, path, data: value, acl, flags }) =>
    request(
      operation as OperationName,
      `${shown(path)} ${modeOf(flags)} ${JSON.stringify(value)}${acl && `, ${acl}`}`,
      (w, { at }) => createRequest.put(w, { path: at(path), data: bytesOf(value), acl: aclOf(acl), flags }),
    ),
  );

const ttlCreates = fc
  .record({
    path: ownPath,
    flags: fc.constantFrom(5, 5, 6, 6, 0, 1),
    ttl: fc.constantFrom(3_600_000n, 3_600_000n, 2n ** 40n - 1n, 2n ** 40n, 0n, -1n),
  })
  // 3.8.0 does not survive the rest.
  .filter(({ flags, ttl }) => flags > 4 || ttl >= 0n)
  .map(({ path, flags, ttl }) =>
    request("createTTL", `${shown(path)} ${modeOf(flags)} for ${ttl} ms`, (w, { at }) =>
      createTtlRequest.put(w, { path: at(path), data: null, acl: openAcl, flags, ttl }),
    ),
  );

const versioned = (operation: "delete" | "check", path: fc.Arbitrary<string | null>): fc.Arbitrary<Request> =>
  fc
    .tuple(path, version)
    .map(([of, expected]) =>
      request(operation, `${shown(of)} version ${expected}`, (w, { at }) =>
        pathVersion.put(w, { path: at(of), version: expected }),
      ),
    );

const sets = fc
  .tuple(ownPath, data, version)
  .map(([path, value, expected]) =>
    request("setData", `${shown(path)} ${JSON.stringify(value)} version ${expected}`, (w, { at }) =>
      setDataRequest.put(w, { path: at(path), data: bytesOf(value), version: expected }),
    ),
  );

const aclSets = fc
  .tuple(ownPath, restricted, version)
  .map(([path, acl, expected]) =>
    request("setACL", `${shown(path)} ${acl} version ${expected}`, (w, { at }) =>
      setAclRequest.put(w, { path: at(path), acl: aclOf(acl), version: expected }),
    ),
  );

/**
 * In a multi, ZooKeeper 3.9 fails with an exception on a null ACL, and creates a container for createContainer
 * with any flags. We keep 3.8's behaviour, so that stored entries replay as before.
 */
const partCreates = creates
  .filter(({ text }) => !text.endsWith(", null"))
  .filter(
    ({ operation, text }) => operation !== "createContainer" || text.includes(` ${modeOf(container)} `),
  );

const part = fc.oneof(
  { weight: 6, arbitrary: partCreates },
  { weight: 4, arbitrary: sets },
  { weight: 3, arbitrary: versioned("delete", anyPath) },
  { weight: 2, arbitrary: versioned("check", anyPath) },
  { weight: 1, arbitrary: ttlCreates },
);

function several(operation: "multi" | "multiRead", parts: readonly Request[]): Request {
  return request(operation, `{ ${parts.map(({ text }) => text).join("; ")} }`, (w, place) => {
    for (const one of parts) {
      multiHeader.put(w, { type: operations[one.operation], done: false, err: -1 });
      one.put(w, place);
    }
    multiHeader.put(w, multiEnd);
  });
}

const multis = fc.array(part, { maxLength: 5 }).map((parts) => several("multi", parts));

const nodes = fc.constantFrom(
  "exists",
  "getData",
  "getChildren",
  "getChildren2",
) as fc.Arbitrary<OperationName>;

function reads(operation: fc.Arbitrary<OperationName>, watch: fc.Arbitrary<boolean>): fc.Arbitrary<Request> {
  return fc
    .tuple(operation, anyPath, watch)
    .map(([name, path, watches]) =>
      request(name, `${shown(path)}${watches ? ", and watch" : ""}`, (w, { at }) =>
        pathWatch.put(w, { path: at(path), watch: watches }),
      ),
    );
}

const multiReads = fc
  .array(reads(fc.constantFrom("getData", "getChildren"), fc.boolean()), { maxLength: 3 })
  .map((parts) => several("multiRead", parts));

const pathReads = fc
  .tuple(fc.constantFrom<OperationName>("getACL", "getAllChildrenNumber", "getEphemerals", "sync"), readPath)
  .map(([operation, path]) => request(operation, shown(path), (w, { at }) => ustring.put(w, at(path))));

const plain = fc
  .constantFrom<OperationName>("ping", "whoAmI")
  .map((operation) => request(operation, "", () => undefined));

const pathTyped = (
  operation: OperationName,
  path: fc.Arbitrary<string | null>,
  typeOf: (path: string | null) => fc.Arbitrary<number>,
): fc.Arbitrary<Request> =>
  path
    .chain((of) => fc.tuple(fc.constant(of), typeOf(of)))
    .map(([of, type]) =>
      request(operation, `${shown(of)} type ${type}`, (w, { at }) => pathType.put(w, { path: at(of), type })),
    );

/** Of the watches that stay, those at these paths are recursive. */
const recursiveAt: readonly (string | null)[] = ["~", "~/a/b"];
const isRecursive = (path: string | null): boolean => recursiveAt.includes(path);

const addWatches = pathTyped("addWatch", anyPath, (path) =>
  fc.oneof(
    { weight: 9, arbitrary: fc.constant(isRecursive(path) ? 1 : 0) },
    { weight: 1, arbitrary: fc.constantFrom(2, -1) },
  ),
);
const removeWatches = pathTyped("removeWatches", anyPath, () => fc.constantFrom(1, 2, 3, 3, 4, 5, 0));

const watchPaths = fc.array(fc.constantFrom(...ordinary), { maxLength: 3 });

function restoring(
  operation: "setWatches" | "setWatches2",
  lists: Readonly<Record<string, readonly string[]>>,
): Request {
  const text = Object.entries(lists).map(([kind, paths]) => `${kind} [${paths.join(" ")}]`);
  return request(operation, text.join(" "), (w, { at, seen }) => {
    const put = (kind: string): (string | null)[] => (lists[kind] ?? []).map(at);
    setWatches.put(w, {
      relativeZxid: seen,
      dataWatches: put("data"),
      existWatches: put("exist"),
      childWatches: put("child"),
    });
    if (operation === "setWatches2")
      for (const kind of ["lasting", "recursive"]) pathVector.put(w, put(kind));
  });
}

export const restoringNothing: Request = restoring("setWatches", {});

/**
 * What one client may send at any time, and the watches that it sets again when it is back. Its watches either fire once or
 * stay: 3.8.0 forgets one kind when a client sets the other at the same node.
 * A check stands in a multi only: alone, ZooKeeper refuses it.
 */
export interface Manner {
  readonly requests: fc.Arbitrary<Request>;
  readonly restored: fc.Arbitrary<Request>;
}

function mannerOf(
  watchReads: fc.Arbitrary<Request>,
  watches: fc.Arbitrary<Request>,
  restored: Manner["restored"],
): Manner {
  return {
    requests: fc.oneof(
      { weight: 12, arbitrary: creates },
      { weight: 1, arbitrary: ttlCreates },
      { weight: 5, arbitrary: versioned("delete", anyPath) },
      { weight: 6, arbitrary: sets },
      { weight: 2, arbitrary: aclSets },
      { weight: 6, arbitrary: multis },
      { weight: 12, arbitrary: watchReads },
      { weight: 1, arbitrary: multiReads },
      { weight: 4, arbitrary: pathReads },
      { weight: 4, arbitrary: watches },
      { weight: 1, arbitrary: plain },
    ),
    restored,
  };
}

export const watchingOnce: Manner = mannerOf(
  reads(nodes, fc.boolean()),
  removeWatches,
  fc
    .tuple(
      fc.constantFrom("setWatches", "setWatches2"),
      fc.record({ data: watchPaths, exist: watchPaths, child: watchPaths }),
    )
    .map(([operation, lists]) => restoring(operation, lists)),
);

export const watchingOn: Manner = mannerOf(
  reads(nodes, fc.constant(false)),
  fc.oneof({ weight: 3, arbitrary: addWatches }, { weight: 1, arbitrary: removeWatches }),
  watchPaths.map((paths) =>
    restoring("setWatches2", {
      lasting: paths.filter((path) => !isRecursive(path)),
      recursive: paths.filter(isRecursive),
    }),
  ),
);

export const auths: fc.Arbitrary<Request> = fc
  .constantFrom(...users, ...users, ...users, "carl", "", "unknown scheme")
  .map((user) =>
    request("auth", user, (w) =>
      authPacket.put(w, {
        type: 0,
        scheme: user === "unknown scheme" ? "none" : "digest",
        auth: bytesOf(user),
      }),
    ),
  );
