import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import type { LogError } from "#core/base/errors";
import type { Group } from "#core/node/group";
import { TrimmedGroup } from "./trimmed-group.ts";

const keeping = { bytesMax: 100_000, snapshotBytes: 20_000, interval: 100_000 };

function faultAt(group: Group, index: number): string {
  let reported = "";
  group.get(index, false, (error) => {
    reported = (error as LogError | undefined)?.code ?? "an entry";
  });
  return reported;
}

describe("a group that keeps only the latest part of its log", () => {
  it("deletes whole segments that a snapshot covers, and its nodes restart from that snapshot", () => {
    const trimmed = new TrimmedGroup(4, 3, () => keeping);
    const { nodes } = trimmed.cluster;
    const first = nodes[0] as (typeof nodes)[0];
    expect(trimmed.append(600)).to.equal(600);
    const state = trimmed.registersOf(first).state;
    for (const node of nodes) {
      const files = trimmed.filesOf(node);
      expect(files).to.not.include("segment-0000000000");
      expect(files.filter((name) => name.startsWith("segment-")).length).to.be.within(2, 6);
      expect(files.filter((name) => name.startsWith("snapshot-")).length).to.be.within(1, 10);
      expect(faultAt(trimmed.groupOf(node), 5)).to.equal("index-below-start");
    }
    for (const node of nodes) trimmed.cluster.crash(node, "power");
    for (const node of nodes) trimmed.cluster.start(node);
    trimmed.run(5);
    for (const node of nodes) {
      expect(trimmed.registersOf(node).state).to.deep.equal(state);
      expect(trimmed.registersOf(node).applied, "commands that the snapshot does not hold").to.be.below(200);
      expect(faultAt(trimmed.groupOf(node), 5)).to.equal("index-below-start");
    }
    expect(trimmed.append(50)).to.equal(50);
    expect(trimmed.registersOf(first).state).to.not.deep.equal(state);
  });

  it("catches up a node whose log ends before the group's log starts, and one that lost everything", () => {
    const trimmed = new TrimmedGroup(7, 3, () => keeping);
    const { cluster } = trimmed;
    const [one, other, away] = cluster.nodes;
    if (one === undefined || other === undefined || away === undefined) throw new Error("three nodes");
    trimmed.append(100);
    cluster.crash(away, "kill");
    trimmed.append(600);
    cluster.start(away);
    trimmed.run(5);
    expect(trimmed.registersOf(away).state).to.deep.equal(trimmed.registersOf(one).state);
    expect(faultAt(trimmed.groupOf(away), 50)).to.equal("index-below-start");
    cluster.crash(other, "power");
    cluster.diskOf(other).tree.wipe();
    cluster.start(other);
    trimmed.run(5);
    expect(trimmed.registersOf(other).state).to.deep.equal(trimmed.registersOf(one).state);
    expect(trimmed.append(20)).to.equal(20);
  });

  it("lets an operator trim a log that keeps everything, as far as a snapshot allows", () => {
    const trimmed = new TrimmedGroup(8, 3, () => undefined);
    const { cluster } = trimmed;
    const trim = (before: number): number => {
      let first = -1;
      const leader = cluster.nodes.find((node) => trimmed.groupOf(node).leader === node);
      if (leader === undefined) throw new Error("a leader");
      trimmed.groupOf(leader).trim(before, (error, reported) => {
        if (error === undefined) first = reported;
      });
      trimmed.run(2);
      return first;
    };
    trimmed.append(150);
    expect(trim(100), "the first snapshot is taken only now").to.equal(0);
    trimmed.append(150);
    const first = trim(250);
    expect(first).to.be.within(150, 170);
    for (const node of cluster.nodes) {
      expect(faultAt(trimmed.groupOf(node), first - 1)).to.equal("index-below-start");
    }
    expect(trim(first)).to.equal(first);
    // The log continues in the recycled files.
    trimmed.append(80);
    for (const node of cluster.nodes) expect(trimmed.filesOf(node)).to.not.include("segment-0000000000");
  });

  it("takes one snapshot for a trim, however often the request is sent", () => {
    const trimmed = new TrimmedGroup(8, 3, () => undefined);
    const { nodes } = trimmed.cluster;
    trimmed.append(20);
    const leader = trimmed.groupOf(nodes.find((node) => trimmed.groupOf(node).leader === node) as NodeId);
    const snapshots = (): number[] =>
      nodes.map((node) => trimmed.filesOf(node).filter((name) => name.startsWith("snapshot-")).length);
    const answers: unknown[] = [];
    const send = (before: number, times: number, secondsBetween: number): void => {
      for (let n = 0; n < times; n++) {
        leader.trim(before, (error, first) => answers.push(error ?? first));
        trimmed.run(secondsBetween);
      }
      trimmed.run(2);
    };
    send(10, 3, 1);
    expect(answers.splice(0)).to.deep.equal([0, 0, 0]);
    expect(snapshots()).to.deep.equal([1, 1, 1]);
    send(1_000, 1, 0);
    const [first] = answers.splice(0) as [number];
    send(1_000, 5, 0);
    // The entries that moved the start and requested the snapshot were appended once.
    expect(answers).to.deep.equal(Array(5).fill(first + 2));
  });

  it("accepts the retry of a trim that failed while a member was down", () => {
    const trimmed = new TrimmedGroup(8, 3, () => undefined);
    const { cluster } = trimmed;
    const away = cluster.nodes[2];
    // After a restart, the leader has not heard which formats the absent member supports.
    for (const node of cluster.nodes) cluster.crash(node, "kill");
    for (const node of cluster.nodes) if (node !== away) cluster.start(node);
    trimmed.run(5);
    const leader = cluster.nodes.find((node) => node !== away && trimmed.groupOf(node).leader === node);
    const answers = [];
    const trim = () => {
      trimmed.groupOf(leader).trim(1, (error) => answers.push(error?.code ?? "done"));
      trimmed.run(2);
    };
    trim();
    cluster.start(away);
    trimmed.run(5);
    trim();
    expect(answers).to.deep.equal(["unavailable", "done"]);
  });

  it("answers a trim that has nothing to delete while a snapshot is being written", () => {
    const trimmed = new TrimmedGroup(8, 3, () => undefined);
    const node = trimmed.cluster.nodes.find((one) => trimmed.groupOf(one).leader === one);
    const [leader, registers] = [trimmed.groupOf(node), trimmed.registersOf(node)];
    const answers = [];
    const trim = (before) => leader.trim(before, (error, first) => answers.push([before, error ?? first]));
    trimmed.append(20);
    registers.snapshot = function* () {
      trim(0);
      for (let n = 0; n < 200; n++) yield new Uint8Array(1_000);
      answers.push("written");
    };
    trim(10);
    trimmed.run(5);
    expect(answers).to.deep.equal([[0, 0], "written", [10, 0]]);
  });

  it("does not report the log's start from a leader that is cut off, which may be outdated", () => {
    const trimmed = new TrimmedGroup(8, 3, () => undefined);
    const { cluster } = trimmed;
    const leader = cluster.nodes.find((node) => trimmed.groupOf(node).leader === node);
    const answers = [];
    const trim = () => trimmed.groupOf(leader).trim(0, (error, first) => answers.push(error?.code ?? first));
    trim();
    trimmed.run(2);
    cluster.cut(
      cluster.nodes.filter((node) => node !== leader),
      [leader],
    );
    trim();
    trimmed.run(5);
    expect(answers).to.deep.equal([0, "not-leader"]);
  });

  it("is trimmed even on a full disk, as long as the reserve has space for the snapshot", () => {
    const trimmed = new TrimmedGroup(9, 3, () => undefined);
    const { cluster } = trimmed;
    const trim = (): number | string | undefined => {
      let reported: number | string | undefined = "not-leader";
      // A leader without disk space transfers leadership to a node that has some.
      for (let tries = 0; tries < 3 && reported === "not-leader"; tries++) {
        reported = undefined;
        const leader = cluster.nodes.find((node) => trimmed.groupOf(node).leader === node);
        if (leader === undefined) throw new Error("a leader");
        trimmed.groupOf(leader).trim(100_000, (error, first) => {
          reported = error === undefined ? first : (error as LogError).code;
        });
        trimmed.run(3);
      }
      return reported;
    };
    trimmed.append(300);
    const fill = (room: number): void => {
      for (const node of cluster.nodes) cluster.diskOf(node).fill(room);
    };
    fill(0);
    expect(trimmed.append(200), "appends are refused").to.be.below(150);
    expect(trim()).to.be.above(300);
    trimmed.run(5);
    expect(trimmed.append(20), "there is room again").to.equal(20);
    // Other users of the disk take whatever space the reserve releases.
    fill(-10_000_000);
    trimmed.run(10);
    expect(trim()).to.equal("disk-full");
    // Files that released some of their space are intact.
    for (const node of cluster.nodes) cluster.crash(node, "power");
    for (const node of cluster.nodes) cluster.start(node);
    trimmed.run(5);
    fill(Number.POSITIVE_INFINITY);
    trimmed.run(5);
    expect(trimmed.append(20)).to.equal(20);
    expect(trim()).to.be.above(370);
    const standings = cluster.nodes.map((node) => trimmed.groupOf(node).status().standing);
    expect(standings, "a snapshot that was given up harms no node").to.deep.equal([
      "member",
      "member",
      "member",
    ]);
  });

  it("keeps everything until every member has reported that it supports trimmed logs", () => {
    let configured = false;
    const trimmed = new TrimmedGroup(5, 3, () => (configured ? keeping : undefined));
    configured = true;
    const { cluster } = trimmed;
    const others = cluster.nodes.slice(0, 2);
    const last = cluster.nodes.filter((node) => !others.includes(node));
    for (const node of cluster.nodes) cluster.crash(node, "kill");
    for (const node of others) cluster.start(node);
    trimmed.run(5);
    expect(trimmed.append(300)).to.equal(300);
    const firstGone = (): boolean[] =>
      others.map((node) => !trimmed.filesOf(node).includes("segment-0000000000"));
    expect(firstGone()).to.deep.equal([false, false]);
    for (const node of last) cluster.start(node);
    trimmed.run(5);
    trimmed.append(200);
    expect(firstGone()).to.deep.equal([true, true]);
  });
});
