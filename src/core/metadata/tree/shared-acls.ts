import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { openAcl } from "../acl.ts";
import { type Acl, aclVector } from "../records.ts";
import { isSame, type Span } from "./path-bytes.ts";

interface Shared {
  readonly id: number;
  readonly key: string;
  readonly acl: readonly Acl[];
  /** As in a snapshot. */
  readonly encoded: Uint8Array;
  references: number;
}

/** Keeps one copy of each distinct ACL, for as long as a znode has it. Ids are positive. */
export class SharedAcls {
  private readonly byId: (Shared | undefined)[] = [undefined];
  private readonly freeIds: number[] = [];
  private readonly byKey = new Map<string, Shared>();
  /** Most changes keep the znode's ACL, which is then found without reading it. */
  private readonly byIdentity = new Map<readonly Acl[], Shared>();
  /** Neighbours in a snapshot usually have the same ACL. */
  private lastDecoded: Shared | undefined;

  get size(): number {
    return this.byKey.size;
  }

  get(id: number): readonly Acl[] {
    return (this.byId[id] as Shared).acl;
  }

  encoded(id: number): Uint8Array {
    return (this.byId[id] as Shared).encoded;
  }

  /** Adds a reference to an ACL. @returns its id. */
  acquire(acl: readonly Acl[]): number {
    const shared = this.byIdentity.get(acl) ?? this.share(acl);
    shared.references += 1;
    return shared.id;
  }

  /** `acquire` for an ACL in a snapshot. @throws LogError malformed-frame. */
  acquireEncoded(span: Span): number {
    const last = this.lastDecoded;
    if (last !== undefined && isSame(span, { bytes: last.encoded, start: 0, end: last.encoded.length }))
      return this.acquire(last.acl);
    const r = new ByteReader(span.bytes, span.start, span.end);
    const acl = aclVector.get(r) ?? openAcl;
    r.done();
    const id = this.acquire(acl);
    this.lastDecoded = this.byId[id];
    return id;
  }

  release(id: number): void {
    const shared = this.byId[id] as Shared;
    shared.references -= 1;
    if (shared.references > 0) return;
    this.byId[id] = undefined;
    this.freeIds.push(id);
    this.byKey.delete(shared.key);
    this.byIdentity.delete(shared.acl);
  }

  private share(acl: readonly Acl[]): Shared {
    const key = keyOf(acl);
    const known = this.byKey.get(key);
    if (known !== undefined) return known;
    const w = new ByteWriter(64);
    // Nearly all znodes have the open ACL, so it is encoded as null.
    aclVector.put(w, key === openKey ? null : acl);
    const id = this.freeIds.pop() ?? this.byId.length;
    const shared = { id, key, acl, encoded: w.finish().slice(), references: 0 };
    this.byId[id] = shared;
    this.byKey.set(key, shared);
    this.byIdentity.set(acl, shared);
    return shared;
  }
}

const openKey = "";

function keyOf(acl: readonly Acl[]): string {
  const [only, open] = [acl.length === 1 ? acl[0] : undefined, openAcl[0] as Acl];
  if (only?.perms === open.perms && only.id.scheme === open.id.scheme && only.id.id === open.id.id)
    return openKey;
  return JSON.stringify(acl.map(({ perms, id }) => [perms, id.scheme, id.id]));
}
