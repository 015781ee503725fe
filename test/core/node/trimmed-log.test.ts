import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import type { LogError } from "#core/base/errors";
import { runTask } from "#core/base/task";
import type { Group } from "#core/node/group";
import { group, TrimmedGroup } from "./trimmed-group.ts";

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

  describe("whose leader has corrupt snapshots", () => {
    function wipeFollowerAfter(corrupted: (leader: NodeId, other: NodeId) => NodeId[], corrupt = flipBit) {
      const trimmed = new TrimmedGroup(7, 3, () => keeping);
      const { cluster } = trimmed;
      trimmed.append(600);
      const leader = trimmed.groupOf(cluster.nodes[0]).leader as NodeId;
      const [wiped, other] = cluster.nodes.filter((node) => node !== leader);
      for (const node of corrupted(leader, other)) {
        const directory = cluster.diskOf(node).tree.directory(group);
        for (const name of trimmed.filesOf(node)) if (name.startsWith("snapshot-")) corrupt(directory, name);
      }
      cluster.crash(wiped, "power");
      cluster.diskOf(wiped).tree.wipe();
      cluster.start(wiped);
      trimmed.run(10);
      expect(trimmed.registersOf(wiped).state).to.deep.equal(trimmed.registersOf(other).state);
      return { trimmed, wiped, first: trimmed.groupOf(leader).history.firstIndex };
    }

    function flipBit({ entries }, name: string): void {
      entries.get(name).flip(8 * (entries.get(name).length - 1));
    }

    function remove({ entries, durable }, name: string): void {
      entries.delete(name);
      durable.delete(name);
    }

    for (const corrupt of [flipBit, remove])
      it(`still gives a wiped follower every retained entry (${corrupt.name})`, () => {
        const { trimmed, wiped, first } = wipeFollowerAfter((leader) => [leader], corrupt);
        expect(first).to.be.above(0);
        expect(trimmed.groupOf(wiped).history.startingPoints[0]).to.equal(first - 1);
      });

    it("makes a lagging follower wait for a member that is about to return with an intact one", () => {
      const trimmed = new TrimmedGroup(7, 3, () => keeping);
      const { cluster } = trimmed;
      const leader = trimmed.groupOf(cluster.nodes[0]).leader as NodeId;
      const [lagging, other] = cluster.nodes.filter((node) => node !== leader);
      cluster.crash(lagging, "kill");
      trimmed.append(300);
      const directory = cluster.diskOf(leader).tree.directory(group);
      for (const name of trimmed.filesOf(leader)) if (name.startsWith("snapshot-")) remove(directory, name);
      cluster.crash(other, "kill");
      cluster.start(lagging);
      trimmed.run(2);
      cluster.start(other);
      trimmed.run(5);
      const { firstIndex, startingPoints } = trimmed.groupOf(lagging).history;
      expect(firstIndex).to.be.above(0);
      expect(startingPoints[0]).to.equal(firstIndex - 1);
    });

    it("catches the follower up from a later snapshot if no member has an intact one", () => {
      const { trimmed, wiped, first } = wipeFollowerAfter((leader, other) => [leader, other]);
      expect(trimmed.groupOf(wiped).history.startingPoints[0]).to.be.at.least(first);
    });
  });

  it("replaces a missing snapshot at startup, also if the group is idle", () => {
    const trimmed = new TrimmedGroup(7, 3, () => keeping);
    const { cluster } = trimmed;
    trimmed.append(300);
    const follower = cluster.nodes.find((node) => trimmed.groupOf(node).leader !== node);
    const [base] = trimmed.filesOf(follower).filter((name) => name.startsWith("snapshot-"));
    cluster.shutDown(follower, () => undefined);
    trimmed.run(2);
    const { entries, durable } = cluster.diskOf(follower).tree.directory(group);
    entries.delete(base);
    durable.delete(base);
    cluster.start(follower);
    trimmed.run(2);
    expect(trimmed.filesOf(follower)).to.include(base);
  });

  it("replaces the snapshot that a replay of the retained entries finds corrupt", () => {
    const trimmed = new TrimmedGroup(7, 3, () => keeping);
    trimmed.append(600);
    const [node] = trimmed.cluster.nodes;
    const { history } = trimmed.groupOf(node);
    const base = history.firstIndex - 1;
    const { entries } = trimmed.cluster.diskOf(node).tree.directory(group);
    const file = entries.get(`snapshot-${String(base).padStart(16, "0")}`);
    file.flip(8 * (file.length - 1));
    const outcomes: string[] = [];
    for (let attempt = 0; attempt < 2; attempt++) {
      runTask(history.snapshotAt(base), (error) => outcomes.push(error?.code ?? "read"));
      trimmed.run(2);
    }
    expect(outcomes).to.deep.equal(["damaged", "read"]);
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

  it("deletes a snapshot that it kept for a peer's download, without a further trim", () => {
    const trimmed = new TrimmedGroup(7, 3, () => ({}));
    const leader = trimmed.groupOf(trimmed.cluster.nodes[0]).leader as NodeId;
    const snapshots = () => trimmed.filesOf(leader).filter((name) => name.startsWith("snapshot-"));
    const trim = (): void => {
      trimmed.append(5);
      trimmed.groupOf(leader).trim(1_000, (error) => expect(error).to.equal(undefined));
      trimmed.run(1);
    };
    trim();
    const [downloaded] = snapshots();
    const peer = trimmed.cluster.nodes.find((node) => node !== leader);
    const { sender } = trimmed.groupOf(leader).replica.snapshotTransfer;
    sender.onChunkRequest(peer, { index: Number(downloaded.split("-")[1]), offset: 0 });
    trim();
    expect(snapshots()).to.have.length(2);
    trimmed.run(6);
    expect(snapshots()).to.have.length(1).and.not.include(downloaded);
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
    const accepted = trimmed.append(200);
    expect(accepted, "appends are refused").to.be.below(150);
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
    expect(trim()).to.be.at.least(300 + accepted + 40);
    const states = cluster.nodes.map((node) => trimmed.groupOf(node).status().standing);
    expect(states, "a snapshot that was given up harms no node").to.deep.equal([
      "member",
      "member",
      "member",
    ]);
  });
});
