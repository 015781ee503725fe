import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { calmSettings } from "#sim/faults/settings";
import { allow, inheritedNames, watchFiles } from "#sim/models/log/checker/files/file-rules";
import { KeepsReplicating } from "#sim/models/log/checker/wire/keeps-replicating";
import { ValidReadIndex } from "#sim/models/log/checker/wire/valid-read-index";
import { ValidReplication } from "#sim/models/log/checker/wire/valid-replication";
import { ValidVote } from "#sim/models/log/checker/wire/valid-vote";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { World } from "#sim/world/world";
import { dataEntries, group, nodes, Trace } from "./trace-builder.ts";

describe("the rules for files", () => {
  function watched(name: string) {
    const world = new World({ seed: 1, settings: calmSettings() });
    const process = world.process("n0");
    world.begin(process);
    const disk = new DiskWorld(world.scheduler, process, world);
    const port = new SimDisk(disk);
    const messages: string[] = [];
    disk.tree.make("d");
    watchFiles({ fail: ({ message }) => messages.push(message) }, disk, "d", [allow("remove", /^cache$/)]);
    const run = (call) => {
      const values = [];
      call((_, value) => values.push(value));
      world.scheduler.run(world.scheduler.now + 1_000_000);
      return values[0];
    };
    const file = run((done) => port.open(`d/${name}`, "new", done));
    run((done) => file.write(0, [Uint8Array.of(1, 2, 3)], done));
    return { disk, port, messages, run, file };
  }

  for (const isSynced of [false, true])
    it(`${isSynced ? "accept" : "reject"} a rename ${isSynced ? "after" : "before"} the sync`, () => {
      const { port, messages, run, file } = watched("a.new");
      if (isSynced) run((done) => file.sync(done));
      run((done) => port.rename("d/a.new", "d/a", done));
      expect(messages.join()).to.match(
        isSynced ? /^$/ : /^n0 renames d.a.new to d.a: expected 3 synced bytes, but its synced length is 0/,
      );
    });

  it("reject a removal or an overwrite that no rule allows", () => {
    for (const [name, verbs] of [
      ["cache", ["writes"]],
      ["data", ["writes", "removes"]],
    ]) {
      const { port, messages, run, file } = watched(name);
      run((done) => file.write(2, [Uint8Array.of(9)], done));
      run((done) => port.remove(`d/${name}`, done));
      expect(messages.map((message) => message.split(" ")[1])).to.deep.equal(verbs);
    }
  });

  it("see what a power loss would leave", () => {
    const { disk, port, run, file } = watched("a");
    run((done) => file.sync(done));
    run((done) => file.write(1, [Uint8Array.of(2, 9, 9)], done));
    const stored = disk.tree.find("d/a");
    expect([...stored.readDurable(0, 4)]).to.deep.equal([1, 2, 3]);
    expect([stored.isSynced(0, 2), stored.isSynced(0, 3)]).to.deep.equal([true, false]);
    const check = inheritedNames(disk, "d");
    expect(check().actual).to.equal("there was none");
    run((done) => port.syncDirectory("d", done));
    expect(check()).to.equal(undefined);
  });
});

describe("the rules for Raft messages", () => {
  function memberAs(role: string) {
    const member = new Trace().checkers.model.group(group).member(nodes[0]);
    member.append(dataEntries(emptyLogEnd, 2, [1, 2]));
    Object.assign(member, { role, term: 2, commitIndex: 1 });
    const actuals: string[] = [];
    return { member, actuals, fail: (_action, _expected, actual) => actuals.push(actual) };
  }

  it("allow a vote only for a process that has asked with an up-to-date log", () => {
    const { member, actuals, fail } = memberAs("follower");
    const rule = new ValidVote(member, () => 0, fail);
    rule.receiving({ type: "request-vote", term: 3, lastIndex: 1, lastTerm: 2 }, "n1");
    rule.receiving({ type: "request-vote", term: 3, lastIndex: 9, lastTerm: 1 }, "n2");
    for (const peer of ["n1", "n1+0", "n2"])
      rule.sending({ type: "request-vote-result", term: 3, granted: true }, peer);
    expect(actuals).to.deep.equal(["none has arrived", "the candidate's ends at index 9 of term 1"]);
  });

  it("allow a refused pre-vote only for a reason", () => {
    function isAccepted({ listIndex = 0, lastIndex = 1, hasVoted = false, veto = false, leader = "" }) {
      const { member, actuals, fail } = memberAs("follower");
      Object.assign(member, { state: "member", leader });
      member.group.lists.in = () => [{ index: listIndex }];
      const rule = new ValidVote(member, () => 0, fail);
      if (hasVoted) rule.receiving({ type: "request-vote", term: 2, lastIndex: 1, lastTerm: 2 }, "n2");
      rule.receiving({ type: "pre-vote", term: 3, lastIndex, lastTerm: 2 }, "n1");
      rule.sending({ type: "pre-vote-result", term: 2, granted: false, veto }, "n1");
      return actuals.length === 0;
    }
    expect(isAccepted({})).to.equal(false);
    for (const reason of [
      { listIndex: -1 },
      { lastIndex: 0 },
      { hasVoted: true },
      { veto: true },
      { leader: "n2" },
    ])
      expect(isAccepted(reason), JSON.stringify(reason)).to.equal(true);
  });

  it("limit a heartbeat's commit index to what its receiver has acknowledged in this term", () => {
    const { member, actuals, fail } = memberAs("leader");
    const rule = new ValidReplication(member, fail);
    for (const term of [1, 2]) {
      rule.receiving({ type: "heartbeat-result", term, round: 1, matchIndex: 1 }, "n1");
      rule.sending({ type: "heartbeat", term: 2, round: 2, commitIndex: 1 }, "n1");
      expect(actuals).to.deep.equal(["it states 1"]);
    }
  });

  it("require entries for a follower that responds and lags, unless the leader cannot send them", () => {
    function failsWith({
      matchIndex = 0,
      ended = false,
      pendingCount = 0,
      freeBytes = Infinity,
      retries = false,
    }) {
      const { member, actuals, fail } = memberAs("leader");
      const disk = { pendingCount, failedReadCount: 0, freeBytesAt: () => freeBytes };
      let now = 0;
      const rule = new KeepsReplicating(member, { disk }, () => now, fail);
      rule.receiving({ type: "welcome" }, "n1", { service: "peer-bulk", ended });
      for (let round = 1; round <= 100; round++) {
        now += 75_000;
        rule.receiving({ type: "heartbeat-result", term: 2, round, matchIndex }, "n1");
        if (retries && round % 70 === 0) rule.sending({ type: "append-entries" }, "n1");
      }
      return actuals.length > 0;
    }
    expect(failsWith({})).to.equal(true);
    for (const excuse of [
      { matchIndex: 1 },
      { ended: true },
      { pendingCount: 1 },
      { freeBytes: 0 },
      { retries: true },
    ])
      expect(failsWith(excuse), JSON.stringify(excuse)).to.equal(false);
  });

  it("confirm a read only by a round that began after it", () => {
    const { member, actuals, fail } = memberAs("leader");
    const rule = new ValidReadIndex(member, new Set(), fail);
    rule.sending({ type: "heartbeat", term: 2, round: 1 }, "n2");
    rule.receiving({ type: "read-index", term: 2, request: 7 }, "n1");
    for (const round of [1, 2]) {
      rule.receiving({ type: "heartbeat-result", term: 2, round }, "n2");
      rule.sending({ type: "read-index-result", term: 2, request: 7, index: 1 }, "n1");
      expect(actuals).to.deep.equal(["only these have: n0"]);
    }
  });

  it("reject a read request whose id was used before a restart", () => {
    const { member, actuals, fail } = memberAs("follower");
    const firstRequests = new Set<number>();
    const start = (...requests: number[]) => {
      const rule = new ValidReadIndex(member, firstRequests, fail);
      for (const request of requests) rule.sending({ type: "read-index", term: 2, request }, "n1");
    };
    start(7, 7, 8);
    start(90);
    expect(actuals).to.deep.equal([]);
    start(7);
    expect(actuals).to.deep.equal(["it used that id before its restart"]);
  });
});
