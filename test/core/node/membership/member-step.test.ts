import { expect } from "chai";
import * as fc from "fast-check";
import { nodeId } from "#core/base/brand";
import { majority } from "#core/base/quorum";
import {
  changedMembers,
  type MemberContact,
  type MembersView,
  nextMembers,
  whyNoVote,
} from "#core/node/membership/member-step";
import type { Member } from "#core/raft/members";

const self = nodeId("n0");

interface One {
  readonly voted: boolean;
  readonly replaced: boolean;
  readonly live: boolean;
  readonly caughtUp: boolean;
  readonly rival: boolean;
}

const anyOne: fc.Arbitrary<One> = fc.record({
  voted: fc.boolean(),
  replaced: fc.boolean(),
  live: fc.boolean(),
  caughtUp: fc.boolean(),
  rival: fc.boolean(),
});

/** n0 leads. For each other member, the input sets its state and which directory responds. */
function viewOf(others: readonly One[]): MembersView {
  const contacts = new Map<Member["node"], MemberContact>();
  const members = others.map(({ voted, replaced, live, caughtUp, rival }, i): Member => {
    const node = nodeId(`n${i + 1}`);
    const directory = replaced ? `new ${i}` : `old ${i}`;
    contacts.set(node, { directory, live, caughtUp, duplicate: rival ? "another" : undefined });
    return { node, address: `h${i + 1}:1`, directory: voted ? `old ${i}` : "" };
  });
  return { self, members: [{ node: self, address: "h0:1", directory: "own" }, ...members], contacts };
}

const votesOf = (members: readonly Member[]): string[] =>
  members.flatMap(({ node, directory }) => (directory === "" ? [] : [`${node} ${directory}`]));

function isServed(view: MembersView, members: readonly Member[]): boolean {
  const voters = members.filter(({ directory }) => directory !== "");
  const live = voters.filter(({ node, directory }) => {
    const answer = view.contacts.get(node);
    return node === self || (answer?.live === true && answer.directory === directory);
  });
  return live.length >= majority(voters.length);
}

describe("a leader's membership proposals", () => {
  const anyView = fc.array(anyOne, { maxLength: 6 }).map(viewOf);

  it("change one vote at a time, for a live, caught-up directory without a rival, if a majority responds before and after", async () => {
    await fc.assert(
      fc.property(anyView, (view) => {
        const next = nextMembers(view);
        if (next === undefined) return;
        const [before, after] = [votesOf(view.members), votesOf(next)];
        const moved = [
          ...before.filter((vote) => !after.includes(vote)),
          ...after.filter((vote) => !before.includes(vote)),
        ];
        expect(moved).to.have.length(1);
        const answer = view.contacts.get(nodeId(moved[0]?.split(" ")[0] ?? ""));
        expect(answer).to.include({ live: true, caughtUp: true, duplicate: undefined });
        expect(isServed(view, view.members) && isServed(view, next)).to.equal(true);
      }),
    );
  });

  it("grant a vote before they revoke another", () => {
    const lost = { voted: true, replaced: true, live: true, caughtUp: true, rival: false };
    const whole = { ...lost, replaced: false };
    const next = nextMembers(viewOf([lost, { ...lost, voted: false }, whole, whole]));
    expect(next?.map(({ directory }) => directory)).to.deep.equal([
      "own",
      "old 0",
      "new 1",
      "old 2",
      "old 3",
    ]);
  });

  it("terminate with every eligible member a voter, and explain why the others are not", async () => {
    await fc.assert(
      fc.property(anyView, (view) => {
        let { members } = view;
        for (let steps = 0; ; steps++) {
          const next = nextMembers({ ...view, members });
          if (next === undefined) break;
          expect(steps).to.be.lessThan(2 * members.length);
          members = next;
        }
        for (const member of members) {
          const answer = view.contacts.get(member.node);
          const fit = answer?.live === true && answer.caughtUp && answer.duplicate === undefined;
          const settled = { ...view, members };
          if (fit && isServed(view, view.members)) expect(answer.directory).to.equal(member.directory);
          const isServing = member.node === view.self || answer?.live === true;
          if (!isServing || (answer !== undefined && answer.directory !== member.directory))
            expect(whyNoVote(settled, member)).to.not.equal("");
        }
      }),
    );
  });

  it("add a node at the given address, move an existing one, and remove no node that a majority needs", () => {
    const whole = { voted: true, replaced: false, live: true, caughtUp: true, rival: false };
    const view = viewOf([whole, { ...whole, live: false }]);
    const [n1, n2, n3] = ["n1", "n2", "n3"].map(nodeId) as [Member["node"], Member["node"], Member["node"]];
    const added = changedMembers(view, { kind: "add", node: n3, address: "h3:1" });
    expect(added.at(-1)).to.deep.equal({ node: n3, address: "h3:1", directory: "" });
    for (const address of ["constructor", "h3:0", "h3:65536", ":1", "h 3:1", "h3\r\n:1"])
      expect(() => changedMembers(view, { kind: "add", node: n3, address })).to.throw("is not host:port");
    const moved = changedMembers(view, { kind: "add", node: n1, address: "h9:1" });
    expect(moved[1]).to.deep.equal({ node: n1, address: "h9:1", directory: "old 0" });
    expect(() => changedMembers(view, { kind: "add", node: n3, address: "h1:1" })).to.throw(
      "n1 already has the address h1:1",
    );
    expect(changedMembers(view, { kind: "remove", node: n3 })).to.equal(view.members);
    expect(changedMembers(view, { kind: "remove", node: n2 })).to.have.length(2);
    expect(() => changedMembers(view, { kind: "remove", node: n1 })).to.throw("without n1, no majority");
    const alone = { ...view, members: view.members.filter(({ node }) => node === view.self) };
    const last = { kind: "remove", node: view.self } as const;
    expect(() => changedMembers(alone, last)).to.throw(`${view.self} is the last member`);
    const joined = changedMembers(alone, { kind: "add", node: n3, address: "h3:1" });
    expect(() => changedMembers({ ...alone, members: joined }, last)).to.throw("is the only voter");
  });
});

describe("a voter that is configured as an observer", () => {
  it("is demoted exactly if the voters of its file have their votes, and a majority of them responds", async () => {
    const outcomes = new Set<boolean>();
    const others = fc.array(fc.record({ voted: fc.boolean(), live: fc.boolean() }), { maxLength: 4 });
    await fc.assert(
      fc.property(others, (states) => {
        const view = viewOf([{ voted: true, live: true }, ...states]);
        const configuredVoters = view.members.map(({ node }) => node).filter((node) => node !== "n1");
        Object.assign(view.contacts.get("n1"), { isObserver: true, configuredVoters });
        const demoted = view.members.with(1, { ...view.members[1], directory: "" });
        const isSafe = states.every(({ voted }) => voted) && isServed(view, demoted);
        outcomes.add(isSafe);
        expect(nextMembers(view)).to.deep.equal(isSafe ? demoted : undefined);
      }),
    );
    expect(outcomes.size).to.equal(2);
  });
});
