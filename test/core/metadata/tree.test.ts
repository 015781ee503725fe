import { deepStrictEqual } from "node:assert";
import * as fs from "node:fs";
import { expect } from "chai";
import * as fc from "fast-check";
import { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { parentOf } from "#core/metadata/path";
import { MetadataState } from "#core/metadata/state";
import { Tree } from "#core/metadata/tree";
import type { Znode } from "#core/metadata/znode";
import { projectRoot } from "../../support/sources.ts";

const blank = Tree.fresh().get("/") as Znode;
const aclOf = (user: number) =>
  user === 0 ? structuredClone(openAcl) : [{ perms: 1, id: { scheme: "digest", id: `u${user}:x` } }];

const path = fc
  .array(fc.constantFrom("a", "b", "é", "x".repeat(600)), { minLength: 1, maxLength: 3 })
  .map((names) => `/${names.join("/")}`);
const znode = fc
  .record({
    bytes: fc.constantFrom(-1, 0, 1, 100, 900, 40_000),
    user: fc.nat(2),
    mzxid: fc.maxSafeNat(),
    version: fc.integer(),
    owner: fc.constantFrom(0n, 0n, 7n, -(2n ** 63n)),
    ttl: fc.constantFrom(0, 2 ** 40 - 1),
  })
  .map(({ bytes, user, ...fields }): Znode => {
    const data = bytes < 0 ? null : new Uint8Array(bytes).fill(fields.version);
    return { ...blank, ...fields, data, acl: aclOf(user) };
  });
const changes = fc.array(fc.tuple(path, fc.option(znode, { freq: 3 })), { maxLength: 60, size: "max" });

function change(tree: Tree, model: Map<string, Znode>, [path, znode]: [string, Znode | null]): void {
  if (znode !== null) {
    tree.put(path, znode);
    model.set(path, znode);
  } else if (model.delete(path)) tree.remove(path);
}

function expectSame(tree: Tree, model: Map<string, Znode>): void {
  const all = [...model];
  deepStrictEqual(new Map(tree.entries()), model);
  const below = (parent: string): string[] =>
    [...model.keys()].filter((one) => one !== "/" && parentOf(one) === parent);
  const descendants = (parent: string): number =>
    below(parent).reduce((sum, one) => sum + 1 + descendants(one), 0);
  for (const [path, znode] of all) {
    deepStrictEqual(tree.view(path), { znode, children: below(path).length });
    expect([...tree.childrenOf(path)]).to.have.members(below(path).map((one) => one.split("/").at(-1)));
    expect(tree.descendantCount(path)).to.equal(descendants(path));
  }
  expect([...tree.ephemeralsOf(7n)]).to.have.members(
    all.filter(([, { owner }]) => owner === 7n).map(([path]) => path),
  );
  expect([...tree.expirable]).to.have.members(
    all.filter(([, { ttl, container }]) => ttl > 0 || container).map(([path]) => path),
  );
  expect(tree.bytes).to.equal(
    all.reduce((sum, [path, { data }]) => sum + path.length + (data?.length ?? 0), 0),
  );
  expect(tree.aclCount).to.equal(new Set(all.map(([, { acl }]) => JSON.stringify(acl))).size);
}

function filled(count: number): Tree {
  const tree = Tree.fresh();
  for (let n = 0; n < count; n++)
    tree.put(`/node-${n}`, { ...blank, data: new Uint8Array(100), acl: aclOf(n % 3), version: n });
  return tree;
}

describe("the tree in memory", () => {
  it("behaves like a map, with znodes added and removed in any order", async () => {
    await fc.assert(
      fc.property(changes, (all) => {
        const tree = Tree.fresh();
        const model = new Map(tree.entries());
        for (const one of all) change(tree, model, one);
        expectSame(tree, model);
      }),
    );
  });

  it("snapshots the moment at which the snapshot began, and restores it from chunks cut anywhere", async () => {
    await fc.assert(
      fc.property(changes, changes, fc.integer({ min: 50, max: 50_000 }), (before, during, cut) => {
        const [state, copy] = [new MetadataState(), new MetadataState()];
        const model = new Map(state.tree.entries());
        for (const one of before) change(state.tree, model, one);
        const [captured, chunks, restorer] = [new Map(model), state.snapshot(), copy.restorer()];
        for (let done = false; !done;) {
          for (const one of during.splice(0, 20)) change(state.tree, model, one);
          const { value = new Uint8Array(0) } = chunks.next();
          for (let at = 0; at < value.length; at += cut) restorer.add(value.subarray(at, at + cut));
          done = value.length === 0;
        }
        expectSame(copy.tree, new Map(Tree.fresh().entries()));
        restorer.install();
        expectSame(copy.tree, captured);
        expectSame(state.tree, model);
      }),
      { numRuns: 50 },
    );
  });

  it("restores a snapshot of release 54a7d8e, in which a child precedes its parent", () => {
    const state = new MetadataState();
    state.restore([
      new Uint8Array(fs.readFileSync(`${projectRoot}/test/golden/released-54a7d8e/metadata-snapshot.bin`)),
    ]);
    const times = { ctime: 1_700_000_000_004, mtime: 1_700_000_000_005 };
    const common = { ...blank, ...times, czxid: 1, mzxid: 2, pzxid: 3, version: 6, aversion: 7, created: 8 };
    const acl = [{ perms: 1, id: { scheme: "digest", id: "ann:hash" } }];
    const expected = new Map(Tree.fresh().entries())
      .set("/é", { ...common, data: Uint8Array.of(1, 2), acl, container: true })
      .set("/é/child", { ...common, data: null, owner: -5n })
      .set("/ttl", { ...common, ttl: 9_000 });
    expectSame(state.tree, expected);
    expect([state.zxid, state.index, state.sessions.get(-5n)?.timeoutMs]).to.deep.equal([10, 11, 4_000]);
  });

  it("allows another snapshot after one that was closed before its first chunk", () => {
    const state = new MetadataState();
    state.snapshot().return?.();
    expect(state.snapshot().next().done).to.equal(false);
  });

  it("packs a znode of 100 bytes into about 200, and reclaims the space of deleted ones", () => {
    const tree = filled(20_000);
    expect(tree.allocatedBytes).to.be.below(20_000 * 230);
    expect(tree.aclCount).to.equal(4);
    const held = tree.get("/node-1") as Znode;
    for (let n = 0; n < 20_000; n++) if (n % 10 !== 0) tree.remove(`/node-${n}`);
    expect(tree.allocatedBytes).to.be.below(2_000 * 300 + 2 * 262_144);
    for (let n = 0; n < 20_000; n++)
      expect(tree.get(`/node-${n}`)?.version).to.equal(n % 10 === 0 ? n : undefined);
    expect(held.data, "a view outlives its znode").to.deep.equal(new Uint8Array(100));
  });

  it("does not copy the data of a znode whose stat changes", () => {
    const tree = Tree.fresh();
    tree.put("/large", { ...blank, data: new Uint8Array(1_000_000) });
    const before = tree.get("/large") as Znode;
    tree.put("/large", { ...before, created: 1 });
    expect(tree.get("/large")?.data?.buffer).to.equal(before.data?.buffer);
    expect([before.created, tree.get("/large")?.created]).to.deep.equal([0, 1]);
  });

  it("stops listing children at the size limit", () => {
    const w = new ByteWriter();
    expect(filled(1_000).childrenOf("/").put(w, 100)).to.equal(false);
    expect(w.position).to.be.below(120);
  });
});
