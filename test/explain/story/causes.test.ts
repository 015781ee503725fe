import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import type { TraceEvent } from "#core/io/trace";
import { causesOf } from "#explain/story/causes";
import { faultSummary } from "#explain/story/fault-summary";
import { RunTimeline } from "#explain/story/run-timeline";
import { fault, group, leads } from "./fixtures.ts";

type Event = readonly [seconds: number, event: TraceEvent];

function causes(from: number, to: number, ...events: readonly Event[]): string {
  const course = new RunTimeline();
  const moments = events.map(([at, event]) => ({ at: at * second, event }));
  for (const { at, event } of moments) course.listen(at, event);
  const text = causesOf({ group, from: from * second, to: to * second }, moments, { course, nodes: 3 });
  return text.replaceAll("\u00a0", " ");
}

describe("the causes of an append stall", () => {
  it("lists the leaders and the most serious fault of each", () => {
    const text = causes(
      10,
      14,
      [1, leads("n0", 1)],
      [10, fault("n0", "crash", "power")],
      [11, leads("n1", 2)],
      [11.5, fault("n1", "slow-disk", "14")],
      [11.6, fault("n0", "restart")],
      [12, fault("n1", "pause")],
      [13, leads("n2", 3)],
    );
    expect(text).to.equal("n0 loses power; n1 leads and is paused; n2 leads");
  });

  it("includes what began earlier and was still in progress", () => {
    const handsOver: TraceEvent = {
      ...{ kind: "transfer", node: nodeId("n0"), group, term: 1, to: nodeId("n1"), change: "begun" },
    };
    expect(causes(10, 11, [1, leads("n0", 1)], [9, handsOver])).to.equal("n0 transfers leadership to n1");
    const failed: TraceEvent = { ...handsOver, change: "failed" };
    const over: readonly Event[] = [
      [9, handsOver],
      [9.5, failed],
    ];
    expect(causes(10, 11, [1, leads("n0", 1)], ...over)).to.equal("n0 leads throughout");
  });

  it("omits other nodes' faults, and reports when too few nodes were up", () => {
    const one: readonly Event[] = [
      [1, leads("n0", 1)],
      [10, fault("n1", "crash", "kill")],
    ];
    expect(causes(10, 14, ...one)).to.equal("n0 leads throughout");
    const two: readonly Event[] = [...one, [11, fault("n2", "crash", "kill")], [13, fault("n2", "restart")]];
    expect(causes(10, 14, ...two)).to.equal("too few nodes are up for 2.00 s");
  });

  it("reports no shortage of nodes in a service scenario, which has no group size", () => {
    const course = new RunTimeline();
    course.listen(second, leads("n0", 1));
    const stall = { group, from: 10 * second, to: 14 * second };
    expect(causesOf(stall, [], { course, nodes: 0 })).to.equal("n0 leads throughout");
  });
});

describe("the fault summary", () => {
  it("counts links that are partitioned or delayed at the same moment once", () => {
    const events = [
      fault("", "cut", "n0>n1,n2"),
      fault("", "cut", "n1,n2>n0"),
      fault("n0", "crash", "kill"),
      fault("n1", "crash", "kill"),
      fault("n1", "restart"),
    ];
    expect(faultSummary(events.map((event) => ({ at: 5, event })))).to.equal("2 crashes, 1 partition");
  });
});
