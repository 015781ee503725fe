import { expect } from "chai";
import { EntryLogScrubber } from "#core/ledger/bookie/store/scrubber";
import { type Region, regionsOf } from "#sim/models/ledger/faults/entry-log-layout";
import { SimDisk } from "#sim/world/disk";
import { BookieRig } from "./bookie-rig.ts";

const second = 1_000_000;
const recovery = { flag: "RECOVERY_ADD" };

/** Each log has four entries of ledger 1, and as many of the ledgers 2 to 4. */
function filled(logs = 1): BookieRig {
  const rig = new BookieRig();
  for (let entryId = 0; entryId < 4 * logs; entryId++) {
    for (const ledgerId of [1n, 2n, 3n, 4n]) rig.add(ledgerId, entryId);
    if (entryId % 4 === 3) rig.flush();
  }
  return rig;
}

function corrupt(rig: BookieRig, part: Region["part"], log = 0, row = 1): void {
  const file = rig.disk.tree.find(rig.store.entryLogs[log].path);
  const { to } = regionsOf(file).filter((one) => one.part === part)[part === "record" ? row : 0];
  file.flip(8 * to - 1);
}

function scrub(rig: BookieRig, bytesPerSecond = 1e9): EntryLogScrubber {
  const { clock, store } = rig;
  const limits = { interval: 1_000 * second, tick: second, bytesPerSecond };
  return new EntryLogScrubber({
    ...limits,
    clock,
    disk: new SimDisk(rig.disk),
    directory: "ledgers",
    logs: () => store.entryLogs,
  });
}

function resolve(rig: BookieRig): void {
  rig.store.corrupt.resolve(1n, rig.store.corrupt.all.get(1n));
}

const paths = (rig: BookieRig): string[] => rig.store.entryLogs.map(({ path }) => path);

describe("a corrupt entry log", () => {
  it("fails the read of a corrupt record, omits it from the list, and reports it once", () => {
    const rig = filled();
    corrupt(rig, "record");
    expect([0, 1, 1, 2].map((entryId) => rig.read(1n, entryId))).to.deep.equal(["1/0", "EIO", "EIO", "1/2"]);
    expect(rig.list(1n)).to.deep.equal([0, 2, 3]);
    expect(rig.found).to.have.length(1);
    expect(rig.found[0]).to.include({ part: "record", ledgerId: 1n, firstEntryId: 1, path: paths(rig)[0] });
    expect([...rig.store.corrupt.all]).to.deep.equal([[1n, { lastEntryId: 1 }]]);
  });

  it("fails the reads of all entries of a corrupt index, and lists the others", () => {
    const rig = filled(2);
    corrupt(rig, "index");
    expect(rig.list(1n)).to.deep.equal([4, 5, 6, 7]);
    expect([rig.read(1n, 0), rig.read(2n, 0), rig.read(1n, 8)]).to.deep.equal(["EIO", "2/0", "ENOENTRY"]);
    expect([...rig.store.corrupt.all]).to.deep.equal([[1n, { lastEntryId: 3 }]]);
  });

  for (const part of ["record", "index"] as const) {
    it(`serves the recovery add that replaces a corrupt ${part}, also after restarts`, () => {
      const rig = filled();
      corrupt(rig, part);
      expect(rig.read(1n, 1)).to.equal("EIO");
      rig.add(1n, 1, 0, recovery);
      for (const step of [
        () => 0,
        () => rig.restart("power"),
        () => rig.flush(),
        () => rig.restart("power"),
      ]) {
        step();
        expect(rig.read(1n, 1)).to.equal("1/1");
        expect(rig.list(1n)).to.include(1);
      }
    });

    it(`keeps a corrupt ${part} through compaction until it is resolved, and then drops it`, () => {
      const rig = filled(3);
      const before = paths(rig);
      corrupt(rig, part);
      for (const ledgerId of [2n, 3n, 4n]) rig.bookie.forget(ledgerId);
      rig.compact();
      expect(rig.found).to.have.length(1);
      expect(paths(rig).filter((path) => before.includes(path))).to.deep.equal(
        part === "index" ? [before[0]] : [],
      );
      expect(rig.read(1n, 1)).to.equal("EIO");
      rig.restart("power");
      expect([rig.read(1n, 1), rig.read(1n, 9)]).to.deep.equal(["EIO", "1/9"]);
      resolve(rig);
      rig.compact();
      rig.restart("power");
      rig.found.length = 0;
      scrub(rig);
      rig.pass(3 * second);
      expect(rig.found).to.deep.equal([]);
      expect([rig.read(1n, 1), rig.read(1n, 9)]).to.deep.equal(["ENOENTRY", "1/9"]);
    });
  }

  it("is not compacted while a record is unreadable, so the entry is never denied", () => {
    const rig = filled(3);
    const [{ file, path }] = rig.store.entryLogs;
    const { from, to } = regionsOf(rig.disk.tree.find(path)).filter(({ part }) => part === "record")[1];
    const read = file.read.bind(file);
    file.read = (offset, length, done) => {
      if (offset < to && offset + length > from) rig.disk.failNext = "read";
      read(offset, length, done);
    };
    for (const ledgerId of [2n, 3n, 4n]) rig.bookie.forget(ledgerId);
    rig.compact();
    expect(rig.found, "found by the compaction").to.have.length(1);
    expect(rig.found[0]).to.include({ ledgerId: 1n, firstEntryId: 1, isUnreadable: true });
    expect([0, 1, 2].map((entryId) => rig.read(1n, entryId))).to.deep.equal(["1/0", "EIO", "1/2"]);
    file.read = read;
    expect(rig.read(1n, 1)).to.equal("1/1");
  });

  it("does not deny an entry that is repaired and resolved during a slow read", () => {
    const rig = filled();
    corrupt(rig, "record");
    rig.read(1n, 1);
    for (const entryId of [0, 2]) rig.add(1n, entryId, -1, recovery);
    rig.flush();
    rig.disk.slowness = 1_000;
    const slow = rig.send({ type: "read", ledgerId: 1n, entryId: 1 });
    rig.disk.slowness = 1;
    rig.add(1n, 1, 0, recovery);
    resolve(rig);
    expect(slow.response).to.equal(undefined);
    rig.settle(() => slow.response !== undefined);
    expect(slow.response?.status).to.equal("EOK");
  });

  it("treats lasting read errors as corruption, and serves the entries again when they end", () => {
    const rig = filled();
    rig.disk.failNext = "read";
    expect(rig.read(2n, 1)).to.equal("2/1");
    expect(rig.found).to.deep.equal([]);
    rig.disk.readsFail = true;
    expect(rig.read(1n, 1)).to.equal("EIO");
    expect(rig.found[0]).to.include({ ledgerId: 1n, isUnreadable: true });
    rig.disk.readsFail = false;
    expect(rig.read(1n, 1)).to.equal("1/1");
    expect(rig.list(1n)).to.deep.equal([0, 1, 2, 3]);
  });
});

describe("the scrub", () => {
  it("finds corruption behind the read cache, and has a corrupt footer rewritten", () => {
    const rig = filled(3);
    for (let entryId = 0; entryId < 12; entryId++) rig.read(1n, entryId);
    for (const [log, part] of (["record", "index", "footer"] as const).entries()) corrupt(rig, part, log);
    const scrubber = scrub(rig);
    rig.pass(3 * second);
    expect(scrubber.passes).to.equal(1);
    expect(rig.found.map(({ part }) => part)).to.deep.equal(["record", "index", "footer"]);
    expect(rig.read(1n, 1)).to.equal("EIO");
    rig.compact();
    rig.restart("power");
    expect(rig.read(1n, 9)).to.equal("1/9");
  });

  it("keeps to its rate, and after a restart checks the corrupt logs and then resumes", () => {
    const rig = filled(12);
    for (const log of [0, 11]) corrupt(rig, "record", log);
    // Six reads per log, each of which counts as 16 KiB.
    const bytesPerSecond = 6 * 16_384;
    const first = scrub(rig, bytesPerSecond);
    rig.pass(9 * second);
    expect([first.passes, rig.found.length]).to.deep.equal([0, 1]);
    rig.restart("kill");
    const resumed = scrub(rig, bytesPerSecond);
    rig.pass(9 * second);
    expect(resumed.passes).to.equal(1);
    expect(rig.found.map((data) => data.firstEntryId)).to.deep.equal([1, 1, 45]);
  });
});
