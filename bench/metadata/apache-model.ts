import * as fc from "fast-check";
import { ByteWriter, concatBytes } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import { adler32 } from "#core/metadata/import/adler32";
import { buffer, long, ustring } from "#core/metadata/jute";
import { parentOf } from "#core/metadata/path";
import { type Acl, aclVector, paths } from "#core/metadata/records";
import type { Znode } from "#core/metadata/znode";

const kinds = ["persistent", "persistent", "ephemeral", "container", "ttl"] as const;
const names = ["/a", "/a/b", "/a/b/c", "/a/é", "/d", "/d/e"];
const sessionIds = [0x0100_0000_0000_0001n, -0x0100_0000_0000_0000n + 0x1234_5678_9abc_0000n];

interface Write {
  readonly op: "create" | "delete" | "setData" | "setACL";
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly user: number;
  readonly kind: (typeof kinds)[number];
}

/** A session's writes, which are a multi if there are several. With none, the session closes. */
export interface ModelRequest {
  readonly session: bigint;
  readonly writes: readonly Write[];
}

const write: fc.Arbitrary<Write> = fc.record({
  op: fc.constantFrom("create", "create", "create", "delete", "delete", "setData", "setACL"),
  path: fc.constantFrom(...names),
  data: fc.option(fc.uint8Array({ maxLength: 12 })),
  user: fc.nat(20),
  kind: fc.constantFrom(...kinds),
});

export const modelRequest: fc.Arbitrary<ModelRequest> = fc.record({
  session: fc.constantFrom(...sessionIds),
  writes: fc.oneof(
    { weight: 6, arbitrary: fc.tuple(write) },
    { weight: 2, arbitrary: fc.array(write, { maxLength: 3 }) },
  ),
});

/** A model of a server of Apache ZooKeeper that writes its file formats, for tests of the import. */
export class ApacheModel {
  znodes: Map<string, Znode> = new Map([["/", newZnode(0)]]);
  readonly sessions: Set<bigint> = new Set();
  /** The log's records. Record n has zxid n + 1. */
  readonly records: Uint8Array[] = [];

  get zxid(): number {
    return this.records.length;
  }

  /** Logs one transaction. A session's first request only opens it. */
  run({ session, writes }: ModelRequest): void {
    const zxid = this.zxid + 1;
    const w = new ByteWriter(256);
    long.put(w, session);
    w.u32(0).u64(zxid).u64(timeOf(zxid));
    const [only] = writes;
    if (!this.sessions.has(session)) {
      this.sessions.add(session);
      w.u32(-10).u32(30_000);
    } else if (only === undefined) {
      const owned = [...this.znodes].filter(([, { owner }]) => owner === session).map(([path]) => path);
      for (const path of owned) this.delete(path, zxid);
      this.sessions.delete(session);
      paths.put(w.u32(operations.closeSession), owned);
    } else if (writes.length === 1) {
      const { type, record } = this.write(only, session, zxid);
      w.u32(type).raw(record);
    } else {
      const before = new Map(this.znodes);
      const parts = writes.map((part) => this.write(part, session, zxid));
      if (parts.some(({ type }) => type === operations.error)) this.znodes = before;
      w.u32(operations.multi).u32(parts.length);
      for (const { type, record } of parts) w.u32(type).bytes(record);
    }
    const body = w.finish();
    this.records.push(w.u32(0).u32(adler32(body)).bytes(body).u8(0x42).finish());
  }

  private write(request: Write, session: bigint, zxid: number): { type: number; record: Uint8Array } {
    const { op, path, data, user, kind } = request;
    const [znode, parent] = [this.znodes.get(path), this.znodes.get(parentOf(path))];
    const acl: readonly Acl[] = user < 10 ? openAcl : [{ perms: 1, id: { scheme: "sasl", id: `${user}` } }];
    const w = new ByteWriter(64);
    ustring.put(w, path);
    let type: number = operations[op];
    if (op === "create" && znode === undefined && parent?.owner === 0n) {
      const created = parent.created + 1;
      const lifetime = {
        owner: kind === "ephemeral" ? session : 0n,
        container: kind === "container",
        ttl: kind === "ttl" ? 5_000 : 0,
      };
      this.znodes.set(parentOf(path), { ...parent, created, pzxid: zxid });
      this.znodes.set(path, { ...newZnode(zxid), data, acl, ...lifetime });
      buffer.put(w, data);
      aclVector.put(w, acl);
      if (kind === "container") type = operations.createContainer;
      else if (kind === "ttl") type = operations.createTTL;
      else w.u8(kind === "ephemeral" ? 1 : 0);
      w.u32(created);
      if (kind === "ttl") w.u64(lifetime.ttl);
    } else if (op === "delete" && znode !== undefined && this.childrenOf(path).length === 0)
      this.delete(path, zxid);
    else if (op === "setData" && znode !== undefined) {
      this.znodes.set(path, { ...znode, data, version: znode.version + 1, mzxid: zxid, mtime: timeOf(zxid) });
      buffer.put(w, data);
      w.u32(znode.version + 1);
    } else if (op === "setACL" && znode !== undefined) {
      this.znodes.set(path, { ...znode, acl, aversion: znode.aversion + 1 });
      aclVector.put(w, acl);
      w.u32(znode.aversion + 1);
    } else return { type: operations.error, record: new ByteWriter(4).u32(-101).finish() };
    return { type, record: w.finish() };
  }

  private delete(path: string, zxid: number): void {
    this.znodes.delete(path);
    this.znodes.set(parentOf(path), { ...(this.znodes.get(parentOf(path)) as Znode), pzxid: zxid });
  }

  private childrenOf(parent: string): string[] {
    return [...this.znodes.keys()].filter((path) => path !== "/" && parentOf(path) === parent);
  }

  /** A log file with the zxids from `first` to `last`, without its preallocated zeros. */
  log(first = 1, last: number = this.zxid): Uint8Array {
    return concatBytes([header("ZKLG").finish(), ...this.records.slice(first - 1, last)]);
  }

  /** A snapshot file. @param between is called before each znode is read, and may run requests. */
  snapshot(between: () => void = () => undefined): Uint8Array {
    const w = header("ZKSN").u32(this.sessions.size);
    for (const session of this.sessions) {
      long.put(w, session);
      w.u32(30_000);
    }
    const acls = new Set([...this.znodes.values()].map(({ acl }) => acl));
    w.u32(acls.size);
    for (const acl of acls) aclVector.put(w.u64(aclIdOf(acl)), acl);
    for (const unvisited = ["/"]; unvisited.length > 0;) {
      between();
      const path = unvisited.pop() as string;
      const znode = this.znodes.get(path);
      if (znode === undefined) continue;
      putZnode(w, path, znode);
      unvisited.push(...this.childrenOf(path));
    }
    const body = w.text("/").finish();
    return w.raw(body).u32(0).u32(adler32(body)).text("/").finish();
  }
}

const timeOf = (zxid: number): number => (zxid === 0 ? 0 : 1_700_000_000_000 + zxid);
const aclIdOf = (acl: readonly Acl[]): number => (acl === openAcl ? 1 : Number(acl[0]?.id.id));

function newZnode(zxid: number): Znode {
  const stat = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: timeOf(zxid), mtime: timeOf(zxid) };
  const counters = { version: 0, aversion: 0, created: 0 };
  return { data: null, acl: openAcl, ...stat, ...counters, owner: 0n, container: false, ttl: 0 };
}

function header(magic: string): ByteWriter {
  return new ByteWriter(1_024).raw(new TextEncoder().encode(magic)).u32(2).u64(0);
}

function putZnode(w: ByteWriter, path: string, znode: Znode): void {
  buffer.put(w.text(path === "/" ? "" : path), znode.data);
  w.u64(aclIdOf(znode.acl)).u64(znode.czxid).u64(znode.mzxid).u64(znode.ctime).u64(znode.mtime);
  w.u32(znode.version).u32(znode.created).u32(znode.aversion);
  if (znode.container) w.u32(0x8000_0000).u32(0);
  else if (znode.ttl > 0) w.u32(0xff00_0000).u32(znode.ttl);
  else long.put(w, znode.owner);
  w.u64(znode.pzxid);
}
