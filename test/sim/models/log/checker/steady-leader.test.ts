import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { millisecond, second } from "#core/base/units";
import type { Intake, RoleEvent, TraceEvent } from "#core/io/trace";
import { dataEntries, group, lastOf, nodeOf, noOp, Trace } from "./trace-builder.ts";

const first = noOp(emptyLogEnd, 1);
const at = (node: number) => ({ node: nodeOf(node), group });
const steppedDown: RoleEvent = {
  kind: "role",
  ...at(0),
  term: 1,
  role: "follower",
  leader: "",
  lastIndex: 0,
  reason: "check-quorum",
};

/** n0 has led n1 and n2 for ten seconds, and both responded a moment ago. */
function followed(): Trace {
  const trace = new Trace();
  for (const node of [0, 1, 2]) trace.recovered(node, emptyLogEnd, { term: 0, votedFor: "" });
  trace.elect(0, 1, [0, 1]).replicate([0, 1, 2], 1, first);
  for (const node of [1, 2]) trace.emit({ ...steppedDown, ...at(node), leader: nodeOf(0), reason: "leader" });
  return trace
    .wait(10 * second)
    .match(1, 1, 0)
    .match(2, 1, 0);
}

describe("keeps-leading", () => {
  it("fails when a leader with responsive followers steps down for lack of a quorum", () => {
    const { violation } = followed().emit(steppedDown);
    expect(violation).to.include({ checker: "keeps-leading", kind: "liveness" });
    expect(violation?.explanation).to.contain("n1, n2 followed it");
  });

  it("is satisfied when a majority stopped responding, or a fault separated them", () => {
    expect(
      followed()
        .wait(400 * millisecond)
        .emit(steppedDown).verdict,
    ).to.equal("none");
    for (const node of [1, 2]) {
      // One follower is enough for a quorum of three.
      expect(followed().fault(node, "pause").emit(steppedDown).verdict).to.equal("keeps-leading");
    }
    expect(followed().fault(1, "pause").fault(2, "crash", "kill").emit(steppedDown).verdict).to.equal("none");
    const reset = "n0>n1/peer-control#7";
    expect(followed().fault(0, "reset", reset).fault(2, "pause").emit(steppedDown).verdict).to.equal("none");
    expect(followed().fault(0, "slow-disk", "40").emit(steppedDown).verdict).to.equal("none");
    expect(
      followed().fault(0, "loss", "n0>n1/peer-control#7").fault(0, "loss", "n2>n0#8").emit(steppedDown)
        .verdict,
    ).to.equal("none");
  });
});

describe("needless-refusal", () => {
  const refuse: TraceEvent = { kind: "refuse", ...at(0), code: "disk-full", peer: "" };
  const intake = (node: number, value: Intake): TraceEvent => ({
    kind: "intake",
    ...at(node),
    intake: value,
    room: 0,
  });

  it("fails when a leader keeps refusing appends as disk-full although no disk is full", () => {
    const trace = followed().emit(refuse).wait(second).emit(refuse);
    expect(trace.verdict).to.equal("none");
    const { violation } = trace.wait(4 * second).emit(refuse);
    expect(violation).to.include({ checker: "needless-refusal", kind: "liveness" });
  });

  it("is satisfied while a node reports a full disk, soon after, and when appends succeed in between", () => {
    const full = followed()
      .emit(intake(1, "full"), refuse)
      .wait(5 * second)
      .emit(refuse);
    expect(full.emit(intake(1, "open")).wait(second).emit(refuse).verdict).to.equal("none");
    const taken = followed()
      .emit(refuse)
      .wait(second)
      .append(0, 1, dataEntries(lastOf(first), 1, [1]));
    expect(taken.wait(4_500 * millisecond).emit(refuse).verdict).to.equal("none");
    const ordered = followed()
      .emit(intake(0, "read-only"), refuse)
      .wait(6 * second)
      .emit(refuse);
    expect(ordered.verdict, "it speaks of another disk").to.equal("none");
  });
});

describe("no-needless-election", () => {
  const campaigns: RoleEvent = { ...steppedDown, ...at(1), role: "pre-candidate", reason: "timeout" };

  it("fails when a follower campaigns against a leader without any fault between them", () => {
    const { violation } = followed().emit(campaigns);
    expect(violation).to.include({ checker: "no-needless-election", kind: "liveness" });
    expect(violation?.message).to.contain("n1 campaigns in g0 although n0 leads");
  });

  it("is satisfied when a fault kept the leader from being heard, or it no longer leads", () => {
    expect(followed().fault(0, "pause").emit(campaigns).verdict).to.equal("none");
    expect(followed().fault(0, "crash", "kill").emit(campaigns).verdict).to.equal("none");
    expect(followed().fault(0, "stall", "n0>n1/peer-control#7 90000").emit(campaigns).verdict).to.equal(
      "none",
    );
    expect(followed().fault(1, "loss", "n0>n1/peer-control#7").emit(campaigns).verdict).to.equal("none");
    const other = followed().fault(0, "loss", "n0>n2/peer-control#7").emit(campaigns);
    expect(other.verdict, "that was meant for another").to.equal("no-needless-election");
  });
});

describe("fails-only-with-cause", () => {
  const gaveUp: TraceEvent = { kind: "standing", ...at(1), standing: "failed", reason: "it cannot be read" };
  const refused: TraceEvent = { kind: "disk", ...at(1), code: "io", operation: "read" };
  const read = "read g0/segment-0000000000";

  /** Reads fail every 100 ms for `lasting`, and then the node gives up. */
  function failing(lasting: number, trace = followed()): Trace {
    for (let passed = 0; passed < lasting; passed += 100 * millisecond)
      trace.wait(100 * millisecond).fault(1, "io-failed", read);
    return trace.emit(refused, gaveUp);
  }

  it("fails when reads failed only briefly, even if others had failed earlier", () => {
    expect(failing(second).violation).to.include({ checker: "fails-only-with-cause", kind: "liveness" });
    const before = followed();
    for (let n = 0; n < 3; n++) before.fault(1, "io-failed", read).wait(3 * second);
    expect(failing(second, before).verdict).to.equal("fails-only-with-cause");
  });

  it("is satisfied when reads failed for a long time, or a write failed", () => {
    expect(failing(6 * second).verdict).to.equal("none");
    const written = followed().fault(1, "io-failed", "sync g0/segment-0000000000");
    expect(failing(second, written).verdict).to.equal("none");
  });
});
