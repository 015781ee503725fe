import { assert } from "../base/assert.ts";
import { type ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { openAcl } from "./acl.ts";
import { permissions } from "./codes.ts";
import type { Acl } from "./records.ts";
import { Children } from "./tree/children.ts";
import { Hierarchy } from "./tree/hierarchy.ts";
import { decodePath, encodePath, isAbsolute, parentSpan, pathLength, type Span } from "./tree/path-bytes.ts";
import { noSlot, PathTable } from "./tree/path-table.ts";
import { Rows } from "./tree/rows.ts";
import { SharedAcls } from "./tree/shared-acls.ts";
import {
  areFieldsValid,
  dataBytesAt,
  fieldsAt,
  fieldsBytes,
  holdsData,
  isExpirableAt,
  ownerAt,
  readValue,
  valueBytes,
  writeData,
  writeFields,
} from "./tree/znode-value.ts";
import type { Znode, ZnodeView } from "./znode.ts";

const noNames: ReadonlySet<string> = new Set();

/** Znodes that exist from the start and cannot be deleted. */
export const reservedPaths: readonly string[] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

const reserved: Znode = {
  data: new Uint8Array(0),
  acl: openAcl,
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  aversion: 0,
  created: 0,
  owner: 0n,
  container: false,
  ttl: 0,
};

/** For each slot: the id of its ACL, and the number of the last snapshot that no longer needs it. */
const [aclColumn, capturedColumn] = [0, 1];
/** The ACL id of a slot that holds no znode. */
const absent = 0;

/** The znodes as of one moment, read one at a time while the tree changes. */
export interface TreeCapture {
  /** Writes a znode with a length prefix, for `Tree.putEncoded`. @returns false if none is left. */
  putNext(w: ByteWriter): boolean;
  close(): void;
}

/**
 * The znodes by path, with indexes of children and of each session's ephemerals. It enforces no rules;
 * `Transaction` does.
 *
 * Znodes are stored as bytes outside the JavaScript heap, so the garbage collector's pauses do not grow with
 * the tree. They may be added in any order: a missing parent has a placeholder while it has children.
 */
export class Tree {
  private readonly paths = new PathTable();
  private readonly hierarchy = new Hierarchy();
  private readonly slots = new Rows(2);
  private readonly acls = new SharedAcls();
  private readonly ephemerals = new Map<bigint, Set<string>>();
  /** Paths of containers and TTL znodes, which the sweep checks. */
  readonly expirable: Set<string> = new Set();
  private count = 0;
  private dataBytes = 0;
  private captures = 0;
  /** While a capture is open: the znodes that changed before it reached them, as they were. */
  private preserved: { readonly w: ByteWriter; readonly znodes: Uint8Array[] } | undefined;

  /** The tree of a new ensemble. */
  static fresh(): Tree {
    const tree = new Tree();
    for (const path of reservedPaths) tree.put(path, reserved);
    const readByAll: readonly Acl[] = [{ perms: permissions.read, id: { scheme: "world", id: "anyone" } }];
    tree.put("/zookeeper/config", { ...reserved, acl: readByAll, aversion: -1 });
    return tree;
  }

  get size(): number {
    return this.count;
  }

  get ephemeralCount(): number {
    let count = 0;
    for (const paths of this.ephemerals.values()) count += paths.size;
    return count;
  }

  /** Bytes of all paths and data, roughly. */
  get bytes(): number {
    return this.dataBytes;
  }

  /** The number of distinct ACLs. */
  get aclCount(): number {
    return this.acls.size;
  }

  /** The memory that holds paths, data and stats, including space that is not reclaimed yet. */
  get allocatedBytes(): number {
    return this.paths.allocatedBytes;
  }

  /** The data is a view of a larger block: do not modify it, and copy it to retain it. */
  get(path: string): Znode | undefined {
    const slot = this.paths.findText(path);
    return this.exists(slot) ? this.read(slot) : undefined;
  }

  /** The node and how many children it has. */
  view(path: string): ZnodeView | undefined {
    const slot = this.paths.findText(path);
    return this.exists(slot)
      ? { znode: this.read(slot), children: this.hierarchy.childCount(slot) }
      : undefined;
  }

  childrenOf(path: string): Children {
    return new Children(this.paths, this.hierarchy, path);
  }

  /** The number of znodes below a path, at any depth. */
  descendantCount(path: string): number {
    const slot = this.paths.findText(path);
    return slot === noSlot ? 0 : this.hierarchy.descendantCount(slot);
  }

  /** Paths of a session's ephemeral nodes. */
  ephemeralsOf(session: bigint): ReadonlySet<string> {
    return this.ephemerals.get(session) ?? noNames;
  }

  /** Sessions that have ephemeral nodes. */
  owners(): Iterable<bigint> {
    return this.ephemerals.keys();
  }

  put(path: string, znode: Znode): void {
    const { paths } = this;
    const acl = this.acls.acquire(znode.acl);
    const found = paths.findText(path);
    const existed = this.exists(found);
    if (existed) this.retire(found);
    const before = existed ? paths.pathOf(found) : undefined;
    const keepsData = before !== undefined && holdsData(before.bytes, before.end, znode.data);
    const slot = keepsData ? found : this.allocate(found, encodePath(path), znode.data?.length ?? 0);
    const { bytes, end } = paths.pathOf(slot);
    if (!keepsData) writeData(bytes, end, znode.data);
    writeFields(bytes, fieldsAt(bytes, end), znode);
    this.admit(slot, acl);
    if (!existed) this.link(slot);
  }

  /**
   * Adds a znode that a capture wrote.
   * @param r the znode, without its length prefix.
   * @throws LogError malformed-frame.
   */
  putEncoded(r: ByteReader): void {
    const { buffer: from } = r;
    const start = r.skip(r.u32());
    const key = { bytes: from, start, end: r.position };
    const dataBytes = Math.max(r.u32() | 0, 0);
    r.skip(dataBytes);
    const aclAt = r.skip(Math.max(r.remaining - fieldsBytes, 0));
    const fields = r.skip(fieldsBytes);
    const found = this.paths.find(key);
    if (!isAbsolute(key) || this.exists(found) || !areFieldsValid(from, fields))
      throw new LogError("malformed-frame", "a znode is invalid or repeated");
    const acl = this.acls.acquireEncoded({ bytes: from, start: aclAt, end: fields });
    const slot = this.allocate(found, key, dataBytes);
    const { bytes, end } = this.paths.pathOf(slot);
    bytes.set(from.subarray(key.end, aclAt), end);
    bytes.set(from.subarray(fields, fields + fieldsBytes), fieldsAt(bytes, end));
    this.admit(slot, acl);
    this.link(slot);
  }

  remove(path: string): void {
    const { hierarchy } = this;
    const slot = this.paths.findText(path);
    assert(this.exists(slot), "only an existing znode is removed");
    this.retire(slot);
    const parent = hierarchy.parentOf(slot);
    if (parent !== noSlot) hierarchy.unlink(slot);
    this.deleteIfUnused(slot);
    if (parent !== noSlot) this.deleteIfUnused(parent);
  }

  /**
   * Captures the tree without copying it: a znode is copied only if it changes before it is read. One capture
   * is open at a time.
   */
  capture(): TreeCapture {
    assert(this.preserved === undefined, "a tree is written out by one snapshot at a time");
    const preserved = { w: new ByteWriter(), znodes: [] as Uint8Array[] };
    this.preserved = preserved;
    this.captures += 1;
    let slot = noSlot;
    return {
      putNext: (w) => {
        assert(this.preserved === preserved, "a closed capture is not read");
        const changed = preserved.znodes.pop();
        if (changed !== undefined) w.raw(changed);
        else {
          while (slot < this.slots.length && !this.awaitsCapture(slot)) slot += 1;
          if (slot >= this.slots.length) return false;
          this.encode(w, slot);
        }
        return true;
      },
      close: () => {
        if (this.preserved === preserved) this.preserved = undefined;
      },
    };
  }

  /** Every znode, in no particular order. The tree must not change during the iteration. */
  *entries(): IterableIterator<[string, Znode]> {
    for (let slot = 1; slot < this.slots.length; slot++)
      if (this.exists(slot)) yield [decodePath(this.paths.pathOf(slot)), this.read(slot)];
  }

  private exists(slot: number): boolean {
    return slot !== noSlot && this.slots.get(slot, aclColumn) !== absent;
  }

  private read(slot: number): Znode {
    const { bytes, end } = this.paths.pathOf(slot);
    return readValue(bytes, end, this.acls.get(this.slots.get(slot, aclColumn)));
  }

  private awaitsCapture(slot: number): boolean {
    return this.exists(slot) && this.slots.get(slot, capturedColumn) !== this.captures;
  }

  /** The path, the data, the ACL and the fixed fields. */
  private encode(w: ByteWriter, slot: number): void {
    const { bytes, start, end } = this.paths.pathOf(slot);
    const fields = fieldsAt(bytes, end);
    const acl = this.acls.encoded(this.slots.get(slot, aclColumn));
    w.u32(4 + fields - start + acl.length + fieldsBytes).u32(end - start);
    w.raw(bytes, start, fields)
      .raw(acl)
      .raw(bytes, fields, fields + fieldsBytes);
    this.slots.set(slot, capturedColumn, this.captures);
  }

  /** Gives a path space for a new value. @param found its slot, if it has one. */
  private allocate(found: number, path: Span, dataBytes: number): number {
    if (found !== noSlot) {
      this.paths.replace(found, valueBytes(dataBytes));
      return found;
    }
    const slot = this.paths.add(path, valueBytes(dataBytes));
    this.hierarchy.reset(slot);
    while (this.slots.length <= slot) this.slots.add();
    return slot;
  }

  private link(slot: number): void {
    const parentPath = parentSpan(this.paths.pathOf(slot));
    if (parentPath === undefined) return;
    const parent = this.paths.find(parentPath);
    this.hierarchy.link(slot, parent === noSlot ? this.allocate(noSlot, parentPath, 0) : parent);
  }

  private deleteIfUnused(slot: number): void {
    if (!this.exists(slot) && this.hierarchy.childCount(slot) === 0) this.paths.delete(slot);
  }

  /** Makes the slot's value a znode. It is newer than any open capture. */
  private admit(slot: number, acl: number): void {
    this.slots.set(slot, aclColumn, acl);
    this.slots.set(slot, capturedColumn, this.captures);
    this.index(slot, 1);
  }

  /** The opposite of `admit`, before a znode is changed or removed. */
  private retire(slot: number): void {
    const { preserved } = this;
    if (preserved !== undefined && this.awaitsCapture(slot)) {
      this.encode(preserved.w, slot);
      preserved.znodes.push(preserved.w.finish());
    }
    this.index(slot, -1);
    this.acls.release(this.slots.get(slot, aclColumn));
    this.slots.set(slot, aclColumn, absent);
  }

  /** Adds a znode to the totals and indexes, or takes it out. */
  private index(slot: number, sign: 1 | -1): void {
    const path = this.paths.pathOf(slot);
    const { bytes, end } = path;
    this.count += sign;
    this.dataBytes += sign * (pathLength(path) + dataBytesAt(bytes, end));
    const fields = fieldsAt(bytes, end);
    const owner = ownerAt(bytes, fields);
    if (owner !== 0n) (sign > 0 ? addTo : takeFrom)(this.ephemerals, owner, decodePath(path));
    if (isExpirableAt(bytes, fields)) this.expirable[sign > 0 ? "add" : "delete"](decodePath(path));
  }
}

function addTo<K>(sets: Map<K, Set<string>>, key: K, value: string): void {
  const set = sets.get(key);
  if (set === undefined) sets.set(key, new Set([value]));
  else set.add(value);
}

function takeFrom<K>(sets: Map<K, Set<string>>, key: K, value: string): void {
  const set = sets.get(key);
  set?.delete(value);
  if (set?.size === 0) sets.delete(key);
}
