import { expect } from "chai";
import { encodeEntries } from "#core/base/entry";
import { LogMap, recordsOf } from "#sim/models/log/log-map";
import { group, TrimmedGroup } from "../trimmed-group.ts";

/** A trimmed group with a snapshot in the middle of its retained entries, which are `first` to `last`. */
class Retaining extends TrimmedGroup {
  first = 0;
  last = 0;

  constructor(beforeRetained: (self: Retaining) => void = () => undefined, size = 3) {
    super(7, size, () => ({}));
    this.append(150);
    this.call(this.leader, "trim", 1_000_000);
    this.first = this.call(this.leader, "trim", 1_000_000).value;
    this.append(20);
    beforeRetained(this);
    this.append(40);
    // No snapshot precedes this index, so the trim takes one and deletes nothing.
    expect(this.call(this.leader, "trim", this.first + 1).value).to.equal(this.first);
    this.last = this.groupOf(this.leader).status().commitIndex;
    this.append(5);
  }

  get leader() {
    return this.cluster.nodes.find((node) => this.cluster.isUp(node) && this.groupOf(node).leader === node);
  }

  get followers() {
    return this.cluster.nodes.filter((node) => node !== this.leader);
  }

  call(node, method: string, ...parameters) {
    let result: { error?: Error; value?: unknown } | undefined;
    this.groupOf(node)[method](...parameters, (error, value) => {
      result = { error, value };
    });
    for (let waits = 0; result === undefined && waits < 500; waits++) this.run(0.01);
    return result;
  }

  /** The retained entries that a node returns, from the first on, or else the error. */
  readable(node): number | string {
    for (let from = this.first; from <= this.last;) {
      const request = { from, entriesMax: 7, bytesMax: 100_000, wait: 0, linearizable: false };
      const { error, value } = this.call(node, "tail", request);
      if (error !== undefined) return `${error.code} at ${from}`;
      from = value.next;
    }
    return "all";
  }

  filesLike(node, prefix: string) {
    const { entries } = this.cluster.diskOf(node).tree.directory(group);
    return [...entries].filter(([name]) => name.startsWith(prefix)).sort(([a], [b]) => (a < b ? -1 : 1));
  }

  corruptBase(node): void {
    const [[, file]] = this.filesLike(node, "snapshot-");
    file.flip(8 * (file.length - 1));
  }

  corruptRecord(node, index: number): void {
    for (const frame of LogMap.of(this.cluster.diskOf(node).tree, group).frames)
      for (const record of recordsOf(frame)) if (record.index === index) frame.file.flip(8 * (record.to - 1));
  }

  /** @param fetches whether the new process receives the entries that it asks for. */
  restart(node, { wipe = false, fetches = true, seconds = 8 } = {}): void {
    if (this.cluster.isUp(node)) this.cluster.crash(node, "power");
    if (wipe) this.cluster.diskOf(node).tree.wipe();
    this.cluster.start(node);
    while (!this.cluster.hasStarted(node)) this.run(0.001);
    if (!fetches) this.groupOf(node).replica.gaps.backfill.received = () => undefined;
    this.run(seconds);
  }

  /** Gives a node a new disk, on which it starts from the later snapshot. */
  replaceDisk(node, fetches = true): void {
    this.restart(node, { wipe: true, fetches, seconds: 12 });
  }

  gapsOf(node) {
    const { missing, lost } = this.groupOf(node).status();
    return { missing, lost };
  }

  get gap() {
    return [{ first: this.first, last: this.last }];
  }
}

const complete = { missing: [], lost: [] };

function withoutBases(): Retaining {
  const trimmed = new Retaining();
  for (const node of trimmed.cluster.nodes) trimmed.corruptBase(node);
  return trimmed;
}

describe("a member that started from a snapshot after the group's first entry @slow", () => {
  it("fetches the retained entries, so that every disk can be replaced in turn", () => {
    const trimmed = withoutBases();
    for (const node of trimmed.cluster.nodes) {
      trimmed.replaceDisk(node);
      expect(trimmed.filesLike(node, "backfill-")).to.have.length.above(0);
      expect(trimmed.gapsOf(node)).to.deep.equal(complete);
    }
    for (const node of trimmed.cluster.nodes) trimmed.restart(node, { fetches: false, seconds: 2 });
    for (const node of trimmed.cluster.nodes) expect(trimmed.readable(node)).to.equal("all");

    trimmed.call(trimmed.leader, "trim", 1_000_000);
    trimmed.run(2);
    for (const node of trimmed.cluster.nodes) expect(trimmed.filesLike(node, "backfill-")).to.deep.equal([]);
  });

  it("reports its gap, still acknowledges, and does not count as a copy for a removal", () => {
    const trimmed = withoutBases();
    const [incomplete, other] = trimmed.followers;
    trimmed.replaceDisk(incomplete, false);
    expect(trimmed.gapsOf(incomplete)).to.deep.equal({ missing: trimmed.gap, lost: [] });
    expect(trimmed.readable(incomplete)).to.equal(`unavailable at ${trimmed.first}`);
    const remove = (node) => trimmed.call(trimmed.leader, "members", { kind: "remove", node });
    expect(remove(other).error).to.include({ code: "no-quorum", retry: "never" });
    expect(remove(other).error.message).to.include(`${incomplete} cannot provide`);
    const accepted = trimmed.call(trimmed.leader, "acceptLoss", { last: trimmed.last, force: true });
    expect(accepted.error.message).to.include("no entry is lost");

    trimmed.cluster.crash(other, "kill");
    expect(trimmed.append(3)).to.equal(3);
    trimmed.restart(other, { seconds: 3 });
    expect(remove(incomplete).error).to.equal(undefined);
  });

  it("rejects copies that do not lead to its own log, such as a peer's uncommitted entries", () => {
    const trimmed = withoutBases();
    const [node] = trimmed.followers;
    trimmed.replaceDisk(node, false);
    const { backfill } = trimmed.groupOf(node).replica.gaps;
    let responses = 0;
    backfill.received = (from, { before, entries }) => {
      responses += 1;
      const contents = entries.map(() => ({
        kind: "data",
        body: new Uint8Array(9),
        session: 0,
        sequence: 0,
      }));
      const others = encodeEntries(before, before.term, contents);
      Object.getPrototypeOf(backfill).received.call(backfill, from, { before, entries: others });
    };
    trimmed.run(8);
    expect(responses).to.be.above(2);
    expect(trimmed.gapsOf(node).missing).to.deep.equal(trimmed.gap);
  });

  it("finds a corrupt copy without a read, and fetches only what it has lost", () => {
    const trimmed = withoutBases();
    const [node] = trimmed.followers;
    trimmed.replaceDisk(node);
    const files = trimmed.filesLike(node, "backfill-");
    const [[name, file]] = files;
    file.flip(8 * (file.length - 1));
    trimmed.run(4);
    const added = trimmed
      .filesLike(node, "backfill-")
      .filter(([one]) => !files.some(([known]) => known === one));
    const last = name.split("-")[2];
    expect(added.map(([one]) => one)).to.deep.equal([`backfill-${last}-${last}`]);
    expect(trimmed.readable(node)).to.equal("all");
  });

  it("keeps the retained entries of the log that the snapshot replaces", () => {
    let [lagging, kept] = ["", 0];
    const trimmed = new Retaining((self) => {
      [lagging] = self.followers;
      kept = self.groupOf(lagging).status().commitIndex;
      self.cluster.crash(lagging, "kill");
    });
    const { last, leader: holder } = trimmed;
    const incomplete = trimmed.followers.find((node) => node !== lagging);
    // A wiped node could not vote while the lagging one is down, so this replaces the log as an installation would.
    const { replica } = trimmed.groupOf(incomplete);
    trimmed.corruptBase(holder);
    trimmed.corruptBase(incomplete);
    replica.gaps.backfill.received = () => undefined;
    trimmed.cluster.crash(holder, "kill");
    replica.compactor.takeSnapshot(replica.commitLog.appliedIndex);
    trimmed.run(1);
    const end = replica.commitLog.appliedEnd;
    replica.opened.store.replace(end);
    trimmed.run(1);
    trimmed.restart(incomplete, { seconds: 1 });

    trimmed.restart(lagging, { seconds: 12 });
    for (const node of [lagging, incomplete])
      expect(trimmed.gapsOf(node)).to.deep.equal({
        missing: [{ first: kept + 1, last: end.index }],
        lost: [],
      });
    trimmed.restart(holder);
    expect(last).to.be.below(end.index);
    for (const node of trimmed.cluster.nodes) expect(trimmed.readable(node)).to.equal("all");
  });
});

describe("retained entries that no member has @slow", () => {
  function lostEverywhere(): Retaining {
    const trimmed = withoutBases();
    for (const node of trimmed.cluster.nodes) trimmed.replaceDisk(node, false);
    return trimmed;
  }

  it("fail reads at once, also while a member is down, and block no removal", () => {
    const trimmed = lostEverywhere();
    const [down, up] = trimmed.followers;
    trimmed.cluster.crash(down, "kill");
    trimmed.restart(up);
    expect(trimmed.gapsOf(up)).to.deep.equal({ missing: trimmed.gap, lost: trimmed.gap });
    expect(trimmed.call(up, "get", trimmed.first, false).error).to.include({
      code: "damaged",
      retry: "never",
    });
    expect(trimmed.call(trimmed.leader, "members", { kind: "remove", node: down }).error).to.equal(undefined);
  });

  it("leave the log once the operator accepts their loss, which needs a report from every member", () => {
    const trimmed = lostEverywhere();
    const { last } = trimmed;
    const accept = (index: number, force = false) =>
      trimmed.call(trimmed.leader, "acceptLoss", { last: index, force });
    for (const index of [last - 1, last + 1])
      expect(accept(index, true).error.message).to.include(`to ${last}`);
    const [down] = trimmed.followers;
    trimmed.cluster.crash(down, "kill");
    expect(accept(last).error.message).to.include(`${down} may still have the entries`);
    trimmed.restart(down);
    expect([accept(last).value, accept(last).value]).to.deep.equal([last + 1, last + 1]);
    trimmed.run(2);
    for (const node of trimmed.cluster.nodes) {
      expect(trimmed.gapsOf(node)).to.deep.equal(complete);
      expect(trimmed.filesLike(node, "lost-")).to.deep.equal([]);
      expect(trimmed.call(node, "get", last, false).error.code).to.equal("index-below-start");
    }
  });
});

describe("corruption within the retained entries @slow", () => {
  it("is repaired although the first peer that responds lacks the entry", () => {
    const trimmed = withoutBases();
    const { leader } = trimmed;
    const [incomplete, corrupt] = trimmed.followers;
    const index = trimmed.first + 10;
    trimmed.replaceDisk(incomplete, false);
    trimmed.cluster.crash(corrupt, "kill");
    trimmed.corruptRecord(corrupt, index);
    trimmed.cluster.crash(leader, "kill");
    trimmed.restart(corrupt);
    expect(trimmed.groupOf(corrupt).status().standing).to.equal("member");
    expect(trimmed.gapsOf(corrupt)).to.deep.equal({ missing: [{ first: index, last: index }], lost: [] });
    trimmed.restart(leader);
    expect(trimmed.gapsOf(corrupt)).to.deep.equal(complete);
    expect(trimmed.readable(corrupt)).to.equal("all");
  });

  for (const size of [3, 1])
    it(`on all ${size} members is a loss of that entry alone`, () => {
      const trimmed = new Retaining(undefined, size);
      const { nodes } = trimmed.cluster;
      const index = trimmed.first + 10;
      for (const node of nodes) trimmed.cluster.crash(node, "kill");
      for (const node of nodes) trimmed.corruptRecord(node, index);
      for (const node of nodes) trimmed.restart(node, { seconds: 0 });
      trimmed.run(8);
      const span = [{ first: index, last: index }];
      for (const node of nodes) expect(trimmed.gapsOf(node)).to.deep.equal({ missing: span, lost: span });
      expect(trimmed.append(3)).to.equal(3);
      const codes = [-1, 0, 1].map(
        (offset) => trimmed.call(nodes[0], "get", index + offset, false).error?.code,
      );
      expect(codes).to.deep.equal([undefined, "damaged", undefined]);
      const { error } = trimmed.call(trimmed.leader, "acceptLoss", { last: index, force: false });
      expect(error.message).to.include(`also deletes entries ${trimmed.first} to ${index - 1}`);
    });

  it("of every base snapshot is reported", () => {
    const trimmed = new Retaining();
    const lacksBase = () => trimmed.cluster.nodes.map((node) => trimmed.groupOf(node).status().lacksBase);
    expect(lacksBase()).to.deep.equal([false, false, false]);
    for (const node of trimmed.cluster.nodes) trimmed.corruptBase(node);
    trimmed.run(4);
    expect(lacksBase()).to.deep.equal([true, true, true]);
  });

  it("of a base snapshot is found and repaired in the background", () => {
    const trimmed = new Retaining();
    const [node] = trimmed.followers;
    trimmed.corruptBase(node);
    trimmed.run(4);
    const [[name, file]] = trimmed.filesLike(node, "snapshot-");
    expect([Number(name.split("-")[1]), file.corruptPositions()]).to.deep.equal([trimmed.first - 1, []]);
  });
});
