import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import type { LogOnDisk } from "#sim/models/log/checker/disk/honest-sync";
import { dataEntries, group, lastOf, nodeOf, noOp, Trace } from "./trace-builder.ts";

const first = noOp(emptyLogEnd, 1);
const old = dataEntries(lastOf(first), 1, [1, 2, 3]);
const other = noOp(lastOf(first), 2);

/** n1 truncates the term 1 entries that only it has, and reports their replacement as synced. */
function cutAndSynced(disk: LogOnDisk, before: (trace: Trace) => void = () => undefined): Trace {
  const disks = {
    inspect: (): LogOnDisk => disk,
    hasTwoVoteCopies: () => true,
    isWhole: () => trace.disksWhole,
    clientSpace: () => undefined,
  };
  const trace: Trace = new Trace(3, false, disks);
  trace
    .elect(0, 1, [0, 1])
    .replicate([0, 1, 2], 1, first)
    .append(1, 1, old)
    .elect(2, 2, [0, 2])
    .append(2, 2, other);
  before(trace);
  return trace.hardState(1, 2, "").role(1, 2, "follower").truncate(1, 1).append(1, 2, other).sync(1, 1);
}

describe("honest-sync", () => {
  const held = { hasTruncatedData: false, record: { term: 2, settled: true } };

  it("passes when the disk holds what the node reports", () => {
    expect(cutAndSynced(held).violation).to.equal(undefined);
  });

  it("fails on an entry that is of another term on disk, unsynced, or missing", () => {
    const records = [{ term: 1, settled: true }, { term: 2, settled: false }, undefined];
    for (const record of records) {
      const { violation } = cutAndSynced({ hasTruncatedData: false, record });
      expect(violation?.checker).to.equal("honest-sync");
      expect(violation?.message).to.contain("n1 reports index 1 of g0 as synced");
    }
  });

  it("fails when truncated data remains", () => {
    const { violation } = cutAndSynced({ ...held, hasTruncatedData: true });
    expect(violation?.checker).to.equal("honest-sync");
    expect(violation?.message).to.contain("truncated data is still on its disk");
  });

  it("ignores a disk that was corrupted", () => {
    const harmed = (trace: Trace): void => {
      trace.emit({ kind: "fault", node: nodeOf(1), fault: "damage", detail: "g0 0..0 sector" });
    };
    expect(cutAndSynced({ hasTruncatedData: true, record: undefined }, harmed).violation).to.equal(undefined);
  });

  it("checks a corrupted disk again once the node is a member and no corruption remains", () => {
    const repaired =
      (whole: boolean) =>
      (trace: Trace): void => {
        trace.emit({ kind: "fault", node: nodeOf(1), fault: "damage", detail: "g0 0..0 sector" });
        trace.disksWhole = whole;
        trace.nodeState(1, "damaged").corruption(1, 0, 0, "mended").nodeState(1, "member");
      };
    expect(cutAndSynced({ hasTruncatedData: true, record: undefined }, repaired(false)).verdict).to.equal(
      "none",
    );
    expect(cutAndSynced({ hasTruncatedData: true, record: undefined }, repaired(true)).verdict).to.equal(
      "honest-sync",
    );
  });
});

describe("term and vote", () => {
  const nodes = [{ node: nodeOf(1), group, live: true, standing: "member" as const, commitIndex: -1 }];
  const judged = (twice: boolean, before: (trace: Trace) => void = () => undefined, found = true): Trace => {
    let stands = found;
    const disks = {
      inspect: (): LogOnDisk => ({ hasTruncatedData: false, record: undefined }),
      hasTwoVoteCopies: () => stands,
      isWhole: () => true,
    };
    const trace = new Trace(3, false, disks);
    trace.recovered(1, emptyLogEnd, { term: 0, votedFor: "" });
    stands = twice;
    before(trace);
    return trace.end({ nodes, histories: [] });
  };

  it("are stored twice on an idle node's disk, unless the simulator corrupted it", () => {
    expect(judged(true).violation).to.equal(undefined);
    expect(judged(false).violation).to.include({ checker: "honest-sync", kind: "safety" });
    expect(judged(true, undefined, false).verdict, "from the start on").to.equal("honest-sync");
    const harmed = (trace: Trace): unknown =>
      trace.emit({ kind: "fault", node: nodeOf(1), fault: "damage", detail: "g0 1..2 header" });
    expect(judged(false, harmed).violation).to.equal(undefined);
  });
});

describe("synced-files-have-names", () => {
  it("fails on a sync of an unlinked file", () => {
    const trace = new Trace().emit({
      kind: "fault",
      node: nodeOf(2),
      fault: "nameless-sync",
      detail: "g0/0000000001.seg",
    });
    expect(trace.verdict).to.equal("synced-files-have-names");
    expect(trace.violation?.message).to.contain("n2 synced a file that has been unlinked");
  });
});
