import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { CommitLog } from "#core/commitlog/commit-log";
import { TaskHealth } from "#core/io/task-health";
import { Node } from "#core/node/node";
import { openGate } from "#core/node/read-throttle";
import { jsonOutcome, Refusal } from "#core/program/json-outcome";
import { Program } from "#core/program/program";
import { simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const group = groupId("g0");
const bytes = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));

/** Written for release 0.4, with members whose names a query might use. */
class Unnamed extends Program<number, number> {
  readonly sums = this.map<number>("sums");
  name = "sums";
  read = () => expect.fail("read is reachable");
  query = () => expect.fail("query is reachable");
  check = (input) => input;
  execute(step) {
    if (step < 0) throw new Refusal("negative");
    this.sums.set("all", (this.sums.get("all") ?? 0) + step);
    return this.sums.get("all");
  }
  answerQuery(input) {
    if (input === "refuse") throw new Refusal("no");
    if (input === "write") this.sums.set("all", 0);
    if (input === "map") return { sums: new Map([["all", 1]]) };
    if (input === "async") return Promise.reject(new Error("late"));
    return input === "large" ? "x".repeat(1 << 20) : this.sums.get("all");
  }
}

/** @param name "" for a program without a name, undefined for none. */
const programOf = (name?: string) =>
  name === undefined ? undefined : Object.assign(new Unnamed(), name && { programName: name });

function groupRunning(names: (string | undefined)[], keeping?) {
  const world = seededWorld(1);
  const running = [];
  const cluster = clusterOf(world, group, names.length, ({ node: self, address, peers }, ports) => {
    const at = peers.findIndex(({ node }) => node === self);
    const application = programOf(names[at]);
    const groups = [
      {
        group,
        peers,
        directory: group,
        forceBootstrap: false,
        application,
        comparesPrograms: !!application,
        keeping,
      },
    ];
    const tasks = new TaskHealth();
    const config = { self, processId: 0, listen: address, groups, readOnly: false, limits: simulatedLimits };
    const node = new Node(config, { ...ports, tasks });
    running[at] = { group: node.groups.get(group), tasks };
    return node;
  });
  const run = (seconds = 5) => world.scheduler.run(world.scheduler.now + seconds * 1_000_000);
  const call = (at: number, start) => {
    let result: unknown;
    start(running[at].group, (error, value) => (result = error ?? value));
    run(0.5);
    return result;
  };
  for (const node of cluster.nodes) cluster.start(node);
  run();
  return {
    call,
    states: () => running.map((one) => one.group.status().standing),
    reason: (at: number) => running[at].group.status().reason,
    reports: () => running.map(({ tasks }) => tasks.failing[0]?.message),
    query: (at: number, input: unknown, program = "") =>
      call(at, (one, done) =>
        one.query(
          { program, input: bytes(input) },
          0,
          (error, result) => done(error, result?.answer),
          openGate,
        ),
      ),
    append: (step: number) =>
      call(
        running.findIndex((one) => one.group.status().role === "leader"),
        (one, done) => one.append({ session: 0, firstSequence: 0, bodies: [bytes(step)] }, done),
      ).indexes[0],
    stop: (at: number) => cluster.crash(cluster.nodes[at], "kill"),
    wipe: (at: number) => cluster.wipe(cluster.nodes[at]),
    restart(at: number, name?: string) {
      names[at] = name;
      if (cluster.isUp(cluster.nodes[at])) this.stop(at);
      run(1);
      cluster.start(cluster.nodes[at]);
      run();
    },
  };
}

describe("the programs of a group's members", () => {
  it("fail a member that runs another program than the majority, or none, even if it leads @slow", () => {
    for (const odd of [0, 1, 2])
      for (const name of [undefined, "other"]) {
        const nodes = groupRunning([0, 1, 2].map((at) => (at === odd ? name : "sums")));
        expect(nodes.states()).to.deep.equal([0, 1, 2].map((at) => (at === odd ? "failed" : "member")));
        expect(nodes.reason(odd)).to.match(
          /belongs to the program sums, but this node runs (no|the) program/,
        );
        expect(nodes.query(odd, null)).to.have.property("code", "unavailable");
        nodes.append(3);
        expect(jsonOutcome(nodes.query((odd + 1) % 3, null, "sums"))).to.equal(3);
      }
  });

  it("are reported on every member while no name is recorded", () => {
    const nodes = groupRunning(["", "", undefined]);
    for (const report of nodes.reports()) expect(report).to.match(/runs no program/);
    nodes.restart(2, "");
    expect(nodes.reports()).to.deep.equal([undefined, undefined, undefined]);
  });

  it("can get a name in a rolling upgrade, which binds only once all have it", () => {
    const nodes = groupRunning(["", "", ""]);
    for (const at of [0, 1, 2]) {
      if (at === 2) expect(nodes.query(0, null, "sums").message).to.match(/has not recorded/);
      nodes.append(1);
      nodes.restart(at, "sums");
      expect(nodes.states()).to.deep.equal(["member", "member", "member"]);
    }
    expect(jsonOutcome(nodes.query(0, null, "sums"))).to.equal(3);
    nodes.restart(1, "");
    expect(nodes.states()).to.deep.equal(["member", "failed", "member"]);
  });

  it("are checked when a member installs a snapshot, and the right one then knows the refusals @slow", () => {
    const nodes = groupRunning(["sums", "sums", "sums"], {
      bytesMax: 2_000,
      snapshotBytes: 500,
      interval: 100_000,
    });
    nodes.stop(2);
    for (let n = 0; n < 80; n++) nodes.append(1);
    const indexes = [-1, 1, -1].map(nodes.append);
    nodes.wipe(2);
    nodes.restart(2, "other");
    expect(nodes.reason(2)).to.match(/belongs to the program sums/);
    nodes.restart(2, "sums");
    const refused = (index) =>
      nodes.call(2, (one, done) => one.get(index, true, one.withRefusals(done))).refused;
    expect(indexes.map(refused)).to.deep.equal([true, false, true]);
  });

  it("must match the writer of a snapshot in having a program", () => {
    const logOf = (name?: string) =>
      new CommitLog({ sessionsMax: 1, inFlightMax: 1 }, undefined, programOf(name));
    expect(() => logOf().restore(logOf("").snapshot())).to.throw("this node runs none");
    expect(() => logOf("").restore(logOf().snapshot())).to.throw("ran no program");
    logOf("sums").restore(logOf("").snapshot());
  });
});

describe("a query of a program", () => {
  it("reaches nothing unless the program has a name", () => {
    for (const name of [undefined, ""])
      expect(groupRunning([name]).query(0, null)).to.include({ code: "bad-configuration", retry: "never" });
  });

  it("fails alone, and changes nothing", () => {
    const nodes = groupRunning(["sums"]);
    nodes.append(2);
    expect(() => jsonOutcome(nodes.query(0, "refuse"))).to.throw(Refusal, "no");
    const codes = ["write", "async", "large", undefined].map((input) => nodes.query(0, input).code);
    expect(codes).to.deep.equal(["program-failed", "program-failed", "entry-too-large", "malformed-frame"]);
    expect(nodes.query(0, "map").message).to.include("is an instance of Map");
    expect(nodes.query(0, null, "other").code).to.equal("bad-configuration");
    expect(jsonOutcome(nodes.query(0, null))).to.equal(2);
  });
});
