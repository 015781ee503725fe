import { expect } from "chai";
import { second } from "#core/base/units";
import type { TraceEvent } from "#core/io/trace";
import { Story } from "#explain/story/story";
import type { AppendOperation, History } from "#sim/engine/history";
import { passedRun } from "../../sim/support/run-result.ts";
import { fault, group, leads } from "./fixtures.ts";

const acked = (invokedAt: number, returnedAt: number): AppendOperation => ({
  kind: "append",
  client: 0,
  invokedAt: invokedAt * second,
  returnedAt: returnedAt * second,
  outcome: "ok",
  keys: [],
  indexes: [],
});

function linesOf(
  events: readonly (readonly [seconds: number, event: TraceEvent])[],
  operations: History["operations"] = [],
): string[] {
  const story = new Story();
  events.forEach(([at, event], sequence) => {
    story.listen({ at: at * second, sequence, event });
  });
  return story.lines(passedRun, [{ group, operations }]);
}

describe("the timeline of a run", () => {
  it("says nothing about appends if none is recorded", () => {
    const elections = Array.from({ length: 30 }, (_, at) => [2 * at, leads(`n${at % 3}`, at + 1)] as const);
    const unrecorded = linesOf(elections).join("\n");
    expect(unrecorded).to.match(/^ {2}leader +001122/m);
    expect(unrecorded).not.to.match(/append/i);
    const recorded = linesOf(elections, [acked(1, 1.01), acked(2, 2.01)]).join("\n");
    expect(recorded).to.match(/^ {2}appends +\++$/m);
    expect(recorded).to.include("Appends never stalled");
  });

  it("reports leaders, faults and append stalls, one line each", () => {
    const lines = linesOf(
      [
        [0.5, leads("n0", 1)],
        [10, fault("n0", "crash", "kill")],
        [10.5, leads("n1", 2)],
        [12, fault("n0", "restart")],
        [12, fault("n0", "late", "n0>n1#7")],
      ],
      [acked(1, 1.1), acked(9, 9.5), acked(9.9, 11)],
    );
    expect(lines).to.deep.equal([
      "   0.500 s  n0 leads, in term 1",
      "  10.000 s  n0, the leader, crashes",
      "  10.500 s  n1 leads, in term 2; appends stalled for 1.10 s",
      "  12.000 s  n0 restarts",
    ]);
  });

  it("omits campaigns that elected a leader", () => {
    const candidate: TraceEvent = { ...leads("n0", 1), role: "candidate" } as TraceEvent;
    expect(
      linesOf([
        [1, candidate],
        [2, leads("n0", 1)],
      ]),
    ).to.have.length(1);
  });

  it("describes the end of the faults once, without its individual events", () => {
    const lines = linesOf([
      [60, fault("", "missing", "n1 full, n2 down")],
      [60, fault("n1", "full-disk", "512")],
      [62, fault("n1", "free-disk")],
      [62, fault("", "healed")],
    ]);
    expect(lines).to.deep.equal([
      "  60.000 s  n1 has a full disk and n2 is down; all other faults end",
      "  62.000 s  all faults end; every node is up and must catch up",
    ]);
  });

  it("fits one 80-column screen however much happened, and names the causes of the longest stalls", () => {
    const events: [number, TraceEvent][] = [];
    const operations: AppendOperation[] = [acked(0.1, 0.2)];
    for (let i = 0; i < 55; i++) {
      const [now, next] = [`n${i % 3}`, `n${(i + 1) % 3}`];
      events.push([i + 0.1, leads(now, i + 1)], [i + 0.5, fault(now, "crash", "kill")]);
      events.push([i + 0.9, fault(now, "restart")], [i + 0.95, leads(next, i + 2)]);
      operations.push(acked(i + 0.45, i + 0.48), acked(i + 0.49, i + 0.96 + i / 1_000));
    }
    const lines = linesOf(events, operations);
    expect(lines.length).to.be.within(10, 32);
    expect(Math.max(...lines.map((line) => line.length))).to.be.below(80);
    const text = lines.join("\n");
    expect(text).to.match(/^ +leader +[012-]{55,60}$/m);
    expect(text).to.match(/^Appends stalled 55 times, /m);
    expect(text).to.match(/^ +54\.490 s +0\.52 s {2}n0 crashes; n1 leads$/m);
  });
});
