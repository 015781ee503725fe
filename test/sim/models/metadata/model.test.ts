import { expect } from "chai";
import { MetadataState } from "#core/metadata/state";
import type { Znode } from "#core/metadata/znode";
import { everyone } from "#sim/models/metadata/model/acls";
import { difference, encode, type Field, sizeOf } from "#sim/models/metadata/model/fields";
import type { Update } from "#sim/models/metadata/model/requests";
import { initialState } from "#sim/models/metadata/model/state";
import { ModelWatches } from "#sim/models/metadata/model/watches";
import { ModelTransaction } from "#sim/models/metadata/model/writes";
import { initialZnodes } from "#sim/models/metadata/model/znodes";
import { stateDifference } from "#sim/models/metadata/monitor/state-difference";

describe("the model of a metadata server", () => {
  it("names the first field in which a frame differs, and accepts children in any order", () => {
    const fields = (version: number, ...names: string[]): Field[] => [
      ["children", "names", names],
      ["version", "int", version],
    ];
    const frame = encode(fields(1, "a", "é"));
    expect(sizeOf(fields(1, "a", "é"))).to.equal(frame.length);
    expect(difference(frame, fields(1, "é", "a"))).to.equal(undefined);
    expect(difference(frame, fields(2, "a", "é"))).to.equal("version is 1, expected 2");
    expect(difference(frame.subarray(0, -1), fields(1, "a", "é"))).to.equal("the frame ends within version");
  });

  it("undoes the changes and the events of a failed multi", () => {
    const by = { session: 1n, identities: [{ scheme: "ip", id: "10.0.0.1" }], timeMs: 0, hasTtl: false };
    const create: Update = { op: "create", path: "/a", data: null, acl: everyone, flags: 0, ttl: 0 };
    const transaction = new ModelTransaction(initialZnodes, 1);
    transaction.run({ op: "multi", parts: [create, create] }, by);
    expect(transaction.znodes).to.deep.equal(initialZnodes);
    expect(transaction.triggers).to.deep.equal([]);
    transaction.run(create, by);
    expect(transaction.triggers.map(({ type }) => type)).to.deep.equal(["created", "childrenChanged"]);
  });

  it("fires a one-time watch once, and a recursive watch for descendants but not for child lists", () => {
    const watches = new ModelWatches();
    watches.add("data", "/b");
    watches.addLasting("/a", "recursive");
    const fires = (path: string): boolean => watches.fire({ type: "dataChanged", path, acl: everyone });
    expect(["/b", "/b", "/a/x/y", "/a/x/y", "/ab"].map(fires)).to.deep.equal([
      true,
      false,
      true,
      true,
      false,
    ]);
    expect(watches.fire({ type: "childrenChanged", path: "/a", acl: everyone })).to.equal(false);
  });

  it("equals a new server's state, and names a znode that differs", () => {
    const state = new MetadataState();
    expect(stateDifference(state, initialState)).to.equal(undefined);
    state.tree.put("/zookeeper", { ...(state.tree.get("/zookeeper") as Znode), mtime: 7 });
    expect(stateDifference(state, initialState)).to.deep.equal({
      about: ["znode /zookeeper"],
      text: "mtime is 7, expected 0",
    });
  });
});
