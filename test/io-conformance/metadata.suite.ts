import { expect } from "chai";
import type { Done } from "#core/base/task";
import {
  anyVersion,
  type Metadata,
  metadataBytesMax,
  type NodeKind,
  type WatchEvent,
} from "#core/io/metadata";
import { answered, type MakeMetadataWorld, type MetadataWorld, refused } from "./metadata-world.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (data: Uint8Array): string => new TextDecoder().decode(data);

/** What core may rely on, whichever implementation stores the metadata. */
export function metadataSuite(make: MakeMetadataWorld): void {
  let world: MetadataWorld;
  let client: Metadata;
  /** Each test has its own znode. */
  let base: string;
  let tests = 0;

  const create = (path: string, data = "", kind: NodeKind = "persistent"): Promise<string> =>
    answered(world, (done: Done<string>) => client.create(`${base}${path}`, bytes(data), kind, done));
  const get = (path: string): Promise<string> =>
    answered(world, (done: Done<{ data: Uint8Array }>) => client.get(`${base}${path}`, done)).then(
      ({ data }) => text(data),
    );
  const versionOf = (path: string): Promise<number | undefined> =>
    answered(world, (done: Done<{ version: number } | undefined>) =>
      client.exists(`${base}${path}`, done),
    ).then((stat) => stat?.version);

  before(async () => {
    world = await make();
    client = await world.open();
  });
  after(() => world?.dispose());
  beforeEach(async () => {
    tests += 1;
    base = "";
    await create(`/t${tests}`);
    base = `/t${tests}`;
  });

  it("stores data with a version that every write increments, and lists children in order", async () => {
    expect(await create("/b", "one")).to.equal(`${base}/b`);
    await create("/a");
    const stat = await answered(world, (done: Done<{ version: number; childrenCount: number }>) =>
      client.set(`${base}/b`, bytes("two"), 0, done),
    );
    expect(stat).to.include({ version: 1, childrenCount: 0 });
    expect(await get("/b")).to.equal("two");
    const names = await answered(world, (done: Done<readonly string[]>) => client.children(base, done));
    expect(names).to.deep.equal(["a", "b"]);
  });

  it("rejects invalid operations with a specific code", async () => {
    await create("/here");
    const refusal = async (call: (done: Done<never>) => void): Promise<string> =>
      (await refused(world, call)).code;
    const none = new Uint8Array(0);
    expect(await refusal((done) => client.create(`${base}/here`, none, "persistent", done))).to.equal(
      "node-exists",
    );
    expect(await refusal((done) => client.create(`${base}/no/child`, none, "persistent", done))).to.equal(
      "no-node",
    );
    expect(await refusal((done) => client.get(`${base}/no`, done as Done<never>))).to.equal("no-node");
    expect(await refusal((done) => client.set(`${base}/here`, none, 7, done as Done<never>))).to.equal(
      "bad-version",
    );
    expect(await refusal((done) => client.remove(base, anyVersion, done as Done<never>))).to.equal(
      "not-empty",
    );
    expect(await refusal((done) => client.create("no/slash", none, "persistent", done))).to.equal(
      "bad-arguments",
    );
    const large = new Uint8Array(metadataBytesMax + 1);
    expect(await refusal((done) => client.set(base, large, anyVersion, done as Done<never>))).to.equal(
      "too-large",
    );
    await create("/short", "", "ephemeral");
    expect(await refusal((done) => client.create(`${base}/short/x`, none, "persistent", done))).to.equal(
      "no-children-for-ephemerals",
    );
    expect(await versionOf("/no")).to.equal(undefined);
  });

  it("stores data of the maximum size", async () => {
    const large = new Uint8Array(world.dataBytesMax ?? metadataBytesMax).fill(7);
    await answered(world, (done) => client.set(base, large, anyVersion, done));
    const { data } = await answered(world, (done: Done<{ data: Uint8Array }>) => client.get(base, done));
    expect(data).to.deep.equal(large);
  });

  it("numbers sequential nodes in increasing order, and never reuses a number", async () => {
    const first = await create("/n-", "", "persistent-sequential");
    expect(first).to.match(/\/n-\d{10}$/);
    await answered(world, (done) => client.remove(first, anyVersion, done));
    const second = await create("/n-", "", "ephemeral-sequential");
    expect(second > first, `${second} behind ${first}`).to.equal(true);
  });

  it("applies a multi atomically, including conditions on version 0", async () => {
    await create("/a", "one");
    const results = await answered(world, (done: Done<readonly object[]>) =>
      client.multi(
        [
          { type: "check", path: `${base}/a`, version: 0 },
          { type: "create", path: `${base}/b`, data: bytes("x"), kind: "persistent" },
          { type: "set", path: `${base}/b`, data: bytes("y"), version: 0 },
          { type: "remove", path: `${base}/a`, version: 0 },
        ],
        done,
      ),
    );
    expect(results.map((one) => (one as { type: string }).type)).to.deep.equal([
      "check",
      "create",
      "set",
      "remove",
    ]);
    expect(results[1]).to.include({ path: `${base}/b` });
    expect([await versionOf("/a"), await versionOf("/b")]).to.deep.equal([undefined, 1]);
    // A condition on version 0 of a node that is at 1.
    const refusal = await refused(world, (done) =>
      client.multi(
        [
          { type: "create", path: `${base}/c`, data: bytes(""), kind: "persistent" },
          { type: "set", path: `${base}/b`, data: bytes("z"), version: 0 },
        ],
        done,
      ),
    );
    expect(refusal).to.deep.equal({ code: "bad-version", path: `${base}/b`, operation: 1 });
    expect([await versionOf("/c"), await get("/b")]).to.deep.equal([undefined, "y"]);
  });

  it("notifies a watch of one change, before this client can read it", async () => {
    const other = await world.open();
    const events: WatchEvent[] = [];
    await answered(world, (done) => client.exists(`${base}/w`, done, (event) => events.push(event)));
    await answered(world, (done) => client.children(base, done, (event) => events.push(event)));
    await answered(world, (done) => other.create(`${base}/w`, bytes("1"), "persistent", done));
    let seen: { data: string; events: number } | undefined;
    const read = (): void =>
      client.get(`${base}/w`, (error, node) => {
        if (error === undefined) seen = { data: text(node.data), events: events.length };
        else read();
      });
    read();
    await world.settle(() => seen !== undefined);
    expect(seen).to.deep.equal({ data: "1", events: 2 });
    expect(events).to.have.deep.members([
      { type: "created", path: `${base}/w` },
      { type: "children-changed", path: base },
    ]);
    await answered(world, (done) => other.set(`${base}/w`, bytes("2"), anyVersion, done));
    await answered(world, (done) => client.sync(base, done));
    expect(events).to.have.length(2);
    await answered(world, (done) => other.close(done));
  });

  it("sees after a sync what others wrote before it", async () => {
    const other = await world.open();
    for (let n = 0; n < 5; n++) {
      await answered(world, (done) => other.set(base, bytes(`${n}`), anyVersion, done));
      await answered(world, (done) => client.sync(base, done));
      expect(await get("")).to.equal(`${n}`);
    }
    await answered(world, (done) => other.close(done));
  });

  it("executes many concurrent calls in the order in which they were made", async () => {
    const versions: number[] = [];
    for (let n = 0; n < 50; n++)
      client.set(base, bytes(`${n}`), n, (error, stat) =>
        versions.push(error === undefined ? stat.version : -1),
      );
    await world.settle(() => versions.length === 50);
    expect(versions).to.deep.equal(Array.from({ length: 50 }, (_, n) => n + 1));
  });

  it("removes ephemeral nodes when their client closes or vanishes, not before", async () => {
    for (const how of ["closes", "vanishes"] as const) {
      const other = await world.open();
      await answered(world, (done) => other.create(`${base}/e`, bytes(""), "ephemeral", done));
      const stat = await answered(world, (done: Done<{ ephemeralOwner: bigint } | undefined>) =>
        client.exists(`${base}/e`, done),
      );
      expect(stat?.ephemeralOwner).to.not.equal(0n);
      let gone = false;
      await answered(world, (done) =>
        client.exists(`${base}/e`, done, ({ type }) => {
          gone = type === "deleted";
        }),
      );
      if (how === "closes") await answered(world, (done) => other.close(done));
      else world.vanish(other);
      await world.settle(() => gone, world.expiry);
      expect(await versionOf("/e")).to.equal(undefined);
    }
  });

  it("rejects calls on a closed client", async () => {
    const other = await world.open();
    await answered(world, (done) => other.close(done));
    expect((await refused(world, (done) => other.get("/", done))).code).to.equal("closed");
  });
}
