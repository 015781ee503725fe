import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import type { TraceEvent } from "#core/io/trace";
import { failureLines } from "#explain/story/failure";
import { assertedProperties, properties, propertyOf } from "#explain/story/properties";
import type { Moment } from "#explain/story/sentences";
import { allCheckers } from "#sim/models/log/checker/all";
import { sourcesUnder } from "../../support/sources.ts";

const group = groupId("g0");
const vote = (node: string, candidate: string, term: number): TraceEvent => ({
  kind: "vote",
  node: nodeId(node),
  group,
  term,
  candidate: nodeId(candidate),
});
const moments = (...events: readonly TraceEvent[]): Moment[] =>
  events.map((event, i) => ({ at: (i + 1) * 1_000_000, event }));

const byChecker = {
  checker: "vote-durability",
  message: "n1 voted twice in term 21 of g0: for n0 and for n1",
  explanation: "A vote binds for its term.",
  atMicros: 9_000_000,
};
const byAssertion = {
  checker: "assertion",
  message: "a vote is never changed within its term (§5.2)",
  explanation: "n1 asserted it at 9000000 us.",
  atMicros: 9_000_000,
};

describe("the report of a failure", () => {
  const events = moments(
    vote("n2", "n2", 20),
    vote("n0", "n0", 21),
    { kind: "fault", node: nodeId("n1"), fault: "crash", detail: "kill" },
    vote("n1", "n0", 21),
  );

  it("names the property, the term, the nodes and the events of that term alone", () => {
    const text = failureLines(byChecker, events).join("\n").replace(/\s+/g, " ");
    for (const part of [
      "A node votes for at most one candidate per term",
      "n1 voted twice in term 21",
      "at 9.000 s, nodes n1 and n0, group g0, term 21",
      "the checker vote-durability",
      "2.000 s n0 votes for itself in term 21 3.000 s n1 crashes 4.000 s n1 votes for n0 in term 21",
    ])
      expect(text).to.contain(part);
    expect(text).to.not.contain("term 20");
  });

  it("uses the same words for the property when an assertion found it, with the node's term", () => {
    expect(propertyOf(byAssertion)).to.equal(propertyOf(byChecker));
    const text = failureLines(byAssertion, events).join("\n").replace(/\s+/g, " ");
    expect(text).to.contain("node n1, group g0, term 21");
    expect(text).to.contain("n1 votes for n0 in term 21");
  });

  it("shows for an entry each node's first event that reaches it", () => {
    const commit = (node: string, index: number): TraceEvent => ({
      ...{ kind: "commit", node: nodeId(node), group, term: 1, index, leader: false },
    });
    const violation = { ...byChecker, checker: "committed-immutable", message: "n0 cut entry 5 of g0" };
    const text = failureLines(violation, moments(commit("n0", 4), commit("n0", 6), commit("n0", 7))).join(
      "\n",
    );
    expect(text).to.contain("up to entry 6 is committed");
    expect(text).to.not.match(/up to entry [47]/);
  });

  it("shows at most twenty events", () => {
    const many = moments(...Array.from({ length: 50 }, () => vote("n0", "n0", 21)));
    const lines = failureLines({ ...byChecker, atMicros: 60_000_000 }, many);
    expect(lines.filter((line) => line.includes("votes for itself"))).to.have.length(20);
  });
});

describe("the properties", () => {
  it("have a sentence for every checker that can fail", () => {
    const topology = { nodes: [nodeId("n0")], groups: [group] };
    const disks = { recordAt: () => undefined } as unknown as Parameters<typeof allCheckers>[2];
    // Those without a report check nothing: they only collect data for other checkers.
    const judges = allCheckers({ fail: () => {} }, topology, disks).all.filter(
      (checker) => "report" in checker,
    );
    expect(judges.length).to.be.greaterThan(25);
    const missing = judges.map(({ name }) => name).filter((name) => properties[name] === undefined);
    expect(missing).to.deep.equal([]);
  });

  it("refer only to assertions that exist in core", () => {
    const core = sourcesUnder("src/core", (name) => name.endsWith(".ts")).map(({ text }) => text);
    const gone = Object.keys(assertedProperties).filter(
      (property) => !core.some((text) => text.includes(`"${property}"`)),
    );
    expect(gone).to.deep.equal([]);
    for (const name of Object.values(assertedProperties)) expect(properties).to.have.property(name);
  });
});
