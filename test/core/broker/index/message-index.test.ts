import { expect } from "chai";
import * as fc from "fast-check";
import { runTask } from "#core/base/task";
import { defaultCapacity } from "#core/broker/capacity";
import { isIncomplete, MessageIndex } from "#core/broker/index/message-index";
import { IndexScrubber } from "#core/broker/index/scrubber";
import { encodeMessage, joinProperties } from "#core/broker/protocol/message";
import { BrokerState } from "#core/broker/state/broker-state";
import { deleteTopicEntry, messageEntry, upgradeToFourEntry } from "#core/broker/state/entries";
import { calmSettings } from "#sim/faults/settings";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { World } from "#sim/world/world";
import "../../../support/seeds.ts";

const capacity = {
  ...defaultCapacity,
  indexBufferRecords: 5,
  indexFlushBytes: 600,
  indexPageBytes: 256,
  indexCachePages: 8,
};
const host = { ip: "127.0.0.1", port: 1 };

/** A broker's state with its index on a simulated disk. */
class Rig {
  readonly world = new World({ seed: 1, settings: calmSettings() });
  readonly process = this.world.process("n0");
  readonly disk = new DiskWorld(this.world.scheduler, this.process, this.world);
  readonly warnings: string[] = [];
  readonly limits: typeof capacity;
  next = 0;
  state: BrokerState;
  index: MessageIndex;

  constructor(limits = capacity) {
    this.limits = limits;
    this.world.begin(this.process);
    this.open(1);
    this.apply(upgradeToFourEntry);
  }

  open(owner: number): void {
    this.state = new BrokerState(0, this.limits);
    this.index = new MessageIndex(this.state);
    this.state.index.warn = (text) => this.warnings.push(text);
    this.finish((done) =>
      this.state.index.open({ disk: new SimDisk(this.disk), directory: "index", owner }, done),
    );
  }

  /** Takes a checkpoint and starts again from it. */
  restart(owner = 1): void {
    const chunks = [...{ [Symbol.iterator]: () => this.state.snapshot() }];
    this.finish((done) => this.state.index.flush(this.next - 1, done));
    this.finish((done) => this.state.index.close(done));
    this.open(owner);
    this.state.restore(chunks, this.next - 1);
  }

  step(): boolean {
    return this.world.scheduler.run(this.world.scheduler.now + 1e7, 1) === "slice";
  }

  finish(start: (done: () => void) => void): void {
    let isDone = false;
    start(() => {
      isDone = true;
    });
    while (!isDone) expect(this.step(), "the call completes").to.equal(true);
  }

  run(task) {
    let result = [];
    this.finish((done) =>
      runTask(task, (...args) => {
        result = args;
        done();
      }),
    );
    if (result[0] !== undefined) throw result[0];
    return result[1];
  }

  /** Lets the disk work a little, so that queries meet flushes and merges in every stage. */
  apply(body: Uint8Array, steps = 3): number {
    this.state.apply({ index: this.next, term: 1, body });
    for (let left = steps; left > 0; left--) this.step();
    return this.next++;
  }

  send(topic: string, queue: number, key = "k", storedAt = 1, due?: number): number {
    const properties = joinProperties([["KEYS", `${key} other`]]);
    const fields = { flag: 0, sysFlag: 0, bornAt: 0, bornHost: host, storeHost: host, reconsumed: 0 };
    const message = encodeMessage({ ...fields, topic, queue, properties, storedAt, body: new Uint8Array(1) });
    return this.apply(messageEntry(message, { queues: 2, due }));
  }

  offsets(topic: string, id: number, from = 0): number[] {
    const queue = this.state.queue(topic, id);
    const found: number[] = [];
    while (from + found.length < queue.end)
      for (const one of this.run(this.index.entries(queue, from + found.length, 9)))
        found.push(one.commitLogOffset);
    return found;
  }

  withKey(topic: string, key: string): number[] {
    return this.run(
      this.index.withKey({ topic, key, times: { from: 0, to: 1e9 }, before: this.next, countMax: 1e9 }),
    );
  }
}

describe("the index of a killed broker", () => {
  it("syncs the names of its files before it uses them", () => {
    const rig = new Rig();
    const { entries, durable } = rig.disk.tree.directory("index");
    const finished = () => [...entries.keys()].filter((name) => !name.endsWith(".new"));
    rig.state.index.flush(rig.next - 1, () => undefined);
    while (finished().length === 0) expect(rig.step()).to.equal(true);
    expect(durable.size).to.equal(0);
    rig.disk.onProcessExit("kill");
    rig.world.begin(rig.process);
    rig.open(1);
    expect([...durable.keys()]).to.deep.equal(finished());
  });
});

describe("the message index", () => {
  it("answers as a list of all messages does, through flushes, merges, restarts and deleted topics @slow", async () => {
    const step = fc.record({
      what: fc.integer({ min: 0, max: 59 }),
      topic: fc.constantFrom("a", "b"),
      queue: fc.nat({ max: 1 }),
      key: fc.constantFrom("x", "y", "键"),
      time: fc.nat({ max: 500 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 150, maxLength: 400 }), (steps) => {
        const rig = new Rig();
        const sent = [];
        for (const { what, topic, queue, key, time } of steps) {
          const queued = sent.filter((one) => one.topic === topic && one.queue === queue && !one.isDeleted);
          if (what === 0) rig.restart();
          else if (what === 1 && queue === 0) {
            rig.apply(deleteTopicEntry(topic));
            for (const one of sent) one.isDeleted ||= one.topic === topic;
          } else if (what < 6) {
            const from = time % (queued.length + 1);
            expect(rig.offsets(topic, queue, from)).to.deep.equal(queued.slice(from).map(({ at }) => at));
            const found = rig.run(rig.index.firstWith(rig.state.queue(topic, queue), "storedAt", time));
            expect(found?.offset ?? -1).to.equal(queued.findIndex((one) => one.time >= time));
            const keyed = sent.filter((one) => one.topic === topic && one.key === key);
            expect(rig.withKey(topic, key)).to.deep.equal(keyed.map(({ at }) => at).reverse());
          } else sent.push({ topic, queue, key, time, at: rig.send(topic, queue, key, time) });
        }
        expect(rig.warnings).to.deep.equal([]);
      }),
      { numRuns: 8 },
    );
  });

  it("completes a flush, and keeps its file, although one of its runs expires meanwhile", () => {
    const rig = new Rig();
    const { index } = rig.state;
    const expired = rig.send("t", 0);
    index.live.seal();
    const kept = rig.send("t", 0);
    rig.finish((done) => {
      index.flush(kept, done);
      index.expire(expired + 1);
    });
    expect(index.files.map(({ from, to }) => [from, to])).to.deep.equal([[0, kept]]);
    expect(rig.withKey("t", "k")).to.include(kept);
  });

  it("writes the other runs if one expires during a long flush, which is then cancelled", () => {
    const rig = new Rig({ ...capacity, indexBufferRecords: 10_000, indexFlushBytes: 1e9 });
    const { index } = rig.state;
    for (let sent = 0; sent < 1_000; sent++) rig.send("t", 0);
    index.live.seal();
    const kept = rig.send("t", 0);
    rig.finish((done) => {
      index.flush(kept, done);
      index.expire(kept);
    });
    expect(index.files.map(({ from, to }) => [from, to])).to.deep.equal([[kept, kept]]);
  });

  it("keeps a logarithmic number of files, and a snapshot of constant size", () => {
    const rig = new Rig();
    const sizes = [100, 1_900].map((count) => {
      for (let n = 0; n < count; n++) rig.send("t", 0);
      while (rig.step());
      return Buffer.concat([...{ [Symbol.iterator]: () => rig.state.snapshot() }]).length;
    });
    expect(sizes[1] - sizes[0]).to.be.below(5);
    expect(rig.disk.tree.list("index")).to.have.length(rig.state.index.files.length).and.length.below(25);
    rig.state.index.expire(rig.next);
    while (rig.step());
    expect(rig.disk.tree.list("index")).to.deep.equal([]);
  });

  it("returns the right entries or reports a gap, whichever byte of a file is corrupt", async () => {
    await fc.assert(
      fc.property(fc.nat(), (position) => {
        const rig = new Rig();
        const sent = Array.from({ length: 12 }, () => rig.send("t", 0));
        rig.restart();
        const files = rig.disk.tree.files();
        const file = files[position % files.length];
        file.flip(position % (8 * file.length));
        rig.restart();
        try {
          expect(rig.offsets("t", 0)).to.deep.equal(sent);
          const found = rig.withKey("t", "k");
          expect(found).to.deep.equal(
            sent.toReversed().slice(0, rig.warnings.length > 0 ? found.length : 12),
          );
        } catch (error) {
          if (!isIncomplete(error)) throw error;
          expect(rig.warnings.join()).to.match(/Rebuilding index\/.* from the log: .*corrupt/);
          expect(rig.state.index.gaps({ from: 0, to: rig.next - 1 })).to.have.length(1);
        }
      }),
      { numRuns: 60 },
    );
  });

  it("finds a corrupt page that no query reads", () => {
    const rig = new Rig();
    for (let n = 0; n < 30; n++) rig.send("t", 0);
    rig.restart();
    const scrubber = new IndexScrubber();
    const scrub = (): number => {
      for (let seconds = 0; seconds < 80; seconds++) {
        scrubber.step(rig.state.index.files);
        while (rig.step());
      }
      return rig.state.index.corruptRuns;
    };
    expect(scrub()).to.equal(0);
    rig.disk.tree.files().at(-1).flip(100);
    expect(scrub()).to.equal(1);
  });

  it("discards the files of another log", () => {
    const rig = new Rig();
    rig.send("t", 0);
    rig.restart(2);
    expect(() => rig.offsets("t", 0)).to.throw("being rebuilt");
    expect(rig.disk.tree.list("index")).to.deep.equal([]);
  });

  it("lists delayed messages despite a gap before the first retained entry, and reports a gap after it", () => {
    const rig = new Rig();
    const missing = rig.send("t", 0);
    // Like a broker that caught up by snapshot, it has the state but no index of the earlier entries.
    rig.restart(2);
    const delayed = [2_000, 1_000].map((due) => rig.send("t", 0, "k", 1, due));
    const span = { from: 0, to: rig.next - 1 };
    expect(rig.state.index.gaps(span)).to.deep.equal([{ from: 0, to: missing }]);
    const waiting = (from: number, retainedFrom: number): number[] => {
      const found: number[] = [];
      rig.run(rig.index.waiting({ ...span, from, retainedFrom }, () => (one) => found.push(one.message) > 0));
      return found;
    };
    expect(waiting(0, missing + 1)).to.deep.equal(delayed.toReversed());
    expect(waiting(missing + 1, 0), "the gap is before the span").to.deep.equal(delayed.toReversed());
    expect(() => waiting(0, missing)).to.throw("being rebuilt");
  });

  it("serves from memory on a full disk, bounds that memory, and writes again once there is space", () => {
    const rig = new Rig();
    rig.disk.fill(0);
    const sent = Array.from({ length: 20 }, () => rig.send("t", 0));
    expect(rig.offsets("t", 0)).to.deep.equal(sent);
    for (let n = 0; n < 200; n++) rig.send("t", 0);
    expect(rig.state.index.runs.reduce((sum, { bytes }) => sum + bytes, 0)).to.be.at.most(8 * 600);
    expect(rig.warnings).to.have.length(1);
    rig.disk.fill(Number.POSITIVE_INFINITY);
    rig.restart();
    expect(rig.offsets("t", 0, 215)).to.have.length(5);
  });
});
