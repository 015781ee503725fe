import { expect } from "chai";
import type { TraceEvent } from "#core/io/trace";
import { sentencesOf } from "#explain/story/sentences";
import { fault } from "./fixtures.ts";

function reported(...events: readonly TraceEvent[]): string[] {
  return sentencesOf(
    events.map((event) => ({ at: 1, event })),
    false,
  ).map(({ text }) => text);
}

describe("fault descriptions", () => {
  it("merge equal simultaneous faults into one sentence", () => {
    expect(
      reported(
        fault("n0", "clog-control", "n1>n4 until 51000000"),
        fault("n2", "crash", "power"),
        fault("n0", "clog-control", "n5>n4 until 51000000"),
        fault("n0", "clog-control", "n2>n4 until 51000000"),
        fault("n0", "crash", "power"),
      ),
    ).to.deep.equal([
      "votes, heartbeats and responses from n1, n2 and n5 to n4 are delayed until 51.0 s",
      "n0 and n2 lose power",
    ]);
  });

  it("keep faults separate that differ in time or kind", () => {
    expect(
      reported(
        fault("n0", "clog", "n0>n1 until 1500000"),
        fault("n0", "clog", "n0>n2 until 2500000"),
        fault("n0", "clog-bulk", "n0>n2 until 2500000"),
      ),
    ).to.deep.equal([
      "links from n0 to n1 are delayed until 1.5 s",
      "links from n0 to n2 are delayed until 2.5 s",
      "entries from n0 to n2 are delayed until 2.5 s",
    ]);
  });

  it("name the isolated side of a two-way partition, and the direction of a one-way partition", () => {
    expect(reported(fault("", "cut", "n0,n1>n2"), fault("", "cut", "n2>n0,n1"))).to.deep.equal([
      "n2 is partitioned from n0 and n1",
    ]);
    expect(reported(fault("", "cut", "n0>n1,n2"))).to.deep.equal(["traffic is blocked from n0 to n1 and n2"]);
    expect(reported(fault("", "heal", "n0>n2,n1>n2"), fault("", "heal", "n2>n0,n2>n1"))).to.deep.equal([
      "the partition heals between n2 and n0 and n1",
    ]);
  });

  it("name all nodes once when every link among them is delayed", () => {
    const ways = ["n0>n1", "n0>n2", "n1>n0", "n1>n2", "n2>n0", "n2>n1"];
    expect(reported(...ways.map((way) => fault("n0", "clog", `${way} until 9000000`)))).to.deep.equal([
      "links among n0, n1 and n2 are delayed until 9.0 s",
    ]);
  });
});
