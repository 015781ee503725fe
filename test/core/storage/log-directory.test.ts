import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { DiskFault, isFull } from "#core/io/disk";
import { slotBytes } from "#core/storage/format/meta";
import { everyChoice } from "#soak/storage/every-choice";
import { identity, makeEntries, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

describe("a log's directory", () => {
  it("is created empty, and is found again", () => {
    const disk = new MemoryDisk();
    const first = new TestLog(disk);
    expect(first.recovered.identity).to.equal(undefined);
    expect(first.store.end).to.deep.equal(emptyLogEnd);
    first.disk.run();
    expect(disk.files()).to.deep.equal([
      "g0/identity",
      "g0/meta",
      "g0/segment-0000000000",
      "g0/segment-0000000001",
    ]);
    first.close();
    const second = new TestLog(disk.crashed(() => 0));
    expect(second.recovered.identity?.directoryId).to.equal("0123456789abcdef");
    expect(second.recovered).to.deep.include({
      tornBytes: 0,
      corruptIndexes: [],
      terms: [],
      end: emptyLogEnd,
    });
  });

  it("is rejected if it belongs to another group, node, cluster or list of voters, naming both", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk);
    const saved = { ...log.store.identity, cluster: "c1", stage: "active" as const };
    let reported = false;
    log.store.saveIdentity(saved, (error) => {
      reported = error === undefined;
    });
    disk.run();
    expect(reported).to.equal(true);
    log.close();
    const asked = [
      { options: { ...smallOptions, group: "g9" as never }, names: /group g0, not to group g9/ },
      { options: { ...smallOptions, node: "n9" as never }, names: /node n0, not to node n9/ },
      { options: { ...smallOptions, cluster: "c2" }, names: /cluster c1, not to cluster c2/ },
      {
        options: { ...smallOptions, voters: ["n0" as never] },
        names:
          /group with the voters n0, n1, n2, not to a group with the voters n0; .*configure exactly those/,
      },
    ];
    for (const { options, names } of asked) {
      expect(() => new TestLog(disk, options))
        .to.throw(LogError, names)
        .with.property("code", "wrong-directory");
    }
    expect(new TestLog(disk, { ...smallOptions, cluster: "c1" }).recovered.identity).to.deep.equal(saved);
  });

  it("is rejected if its identity, term and vote, or first segment is missing", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk);
    log.store.append(makeEntries(emptyLogEnd, 1, [10]));
    disk.run();
    for (const name of ["g0/identity", "g0/meta", "g0/segment-0000000000"]) {
      const robbed = disk.crashed(() => 0);
      robbed.erase(name);
      expect(() => new TestLog(robbed), name)
        .to.throw(LogError)
        .with.property("code", "damaged");
    }
    const rotted = disk.crashed(() => 0);
    rotted.flip("g0/identity", 30);
    expect(() => new TestLog(rotted))
      .to.throw(LogError)
      .with.property("code", "damaged");
  });

  it("is not opened, or fails immediately, when a write of the meta file fails while recovery truncates a torn tail", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk);
    log.store.append(makeEntries(emptyLogEnd, 1, [10, 700]));
    disk.run();
    const torn = disk.crashed(() => 0);
    torn.flip("g0/segment-0000000000", 4_096 + 64 + 400);
    let refused = 0;
    for (let nth = 0, failed = true; failed; nth++) {
      const copy = torn.crashed(() => 0);
      let writes = 0;
      copy.fault = ({ kind, path }) => {
        if (kind !== "write" || path !== "g0/meta") return undefined;
        writes += 1;
        return writes - 1 === nth ? new DiskFault("io", "a bad sector") : undefined;
      };
      let failures: readonly string[] = [];
      try {
        const again = new TestLog(copy);
        copy.run();
        failures = again.failures;
      } catch (error) {
        refused += 1;
        failures = [(error as Error).message];
      }
      failed = writes > nth;
      expect(failures, `write ${nth}`).to.have.lengthOf(failed ? 1 : 0);
      if (failed) expect(failures[0]).to.match(/a bad sector/);
    }
    expect(refused, "twice when the store is opened, for the cut, and for its second copy").to.equal(4);
  });

  it("replaces the identity atomically, and reports success once the new one is durable", () => {
    let runs = 0;
    for (let calls = 0, left = true; left; calls++) {
      runs += everyChoice((choose) => {
        const log = new TestLog(new MemoryDisk());
        log.disk.run();
        let reported = false;
        log.store.saveIdentity({ ...identity, cluster: "c1", stage: "adopted" }, () => {
          reported = true;
        });
        for (let n = 0; n < calls; n++) log.disk.step();
        left = log.disk.waiting > 0;
        const found = new TestLog(log.disk.crashed(choose)).recovered.identity;
        expect(found?.stage).to.be.oneOf(reported ? ["adopted"] : ["empty", "adopted"]);
      });
    }
    expect(runs).to.be.greaterThan(5);
  });

  it("is not written to once it is closed, although an identity was being saved", () => {
    for (let calls = 0; calls < 12; calls++) {
      const log = new TestLog(new MemoryDisk());
      log.disk.run();
      const save = (): void => log.store.saveIdentity({ ...identity, cluster: "c1", stage: "adopted" }, save);
      let inFlight: number | undefined;
      save();
      for (let n = 0; n < calls; n++) log.disk.step();
      log.store.close(() => {
        inFlight = log.disk.waiting;
      });
      while (inFlight === undefined && log.disk.waiting > 0) log.disk.step();
      expect(inFlight, `disk calls in flight, closed after ${calls}`).to.equal(0);
    }
  });

  it("keeps its identity while the disk is full, and saves the new one once there is space", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk);
    disk.run();
    const adopted = { ...identity, cluster: "c1", stage: "adopted" as const };
    const reported: (string | undefined)[] = [];
    const save = (): void => {
      log.store.saveIdentity(adopted, (error) =>
        reported.push(error === undefined ? undefined : String(isFull(error))),
      );
      disk.run();
    };
    disk.capacityBytes = disk.usedBytes;
    save();
    log.store.append(makeEntries(emptyLogEnd, 1, [10]));
    disk.run();
    expect({ told: reported, failures: log.failures, durable: log.store.durableIndex }).to.deep.equal({
      told: ["true"],
      failures: [],
      durable: 0,
    });
    expect(new TestLog(disk.crashed(() => 0)).recovered.identity?.stage).to.equal("empty");
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    save();
    expect(reported).to.deep.equal(["true", undefined]);
    expect(new TestLog(disk.crashed(() => 0)).recovered.identity?.stage).to.equal("adopted");
  });

  it("has two durable copies of the vote once it is opened, whatever a killed process left in the page cache, so either may be corrupted", () => {
    for (let calls = 0, left = true; left; calls++) {
      const log = new TestLog(new MemoryDisk());
      log.disk.run();
      for (const term of [1, 2]) {
        log.store.saveMeta({ term, votedFor: "", peers: [] });
        if (term === 1) log.disk.run();
      }
      for (let n = 0; n < calls; n++) log.disk.step();
      left = log.disk.waiting > 0;
      const next = new TestLog(log.disk.killed());
      for (const slot of [0, 1]) {
        const rotted = next.disk.crashed(() => 0);
        rotted.flip("g0/meta", slot * slotBytes + 8);
        expect(new TestLog(rotted).recovered.meta.term, `slot ${slot} after ${calls} calls`).to.equal(
          next.recovered.meta.term,
        );
      }
    }
  });
});
