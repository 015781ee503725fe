import { expect } from "chai";
import { DiskFault } from "#core/io/disk";
import { BookieRig, entryOf } from "./bookie-rig.ts";

const second = 1_000_000;
const kibibyte = 1_024;
const text = "x".repeat(500);
const ledgerIds = [0n, 1n, 2n, 3n, 4n, 5n, 6n, 7n, 8n, 9n];

const volume = (kibibytes: number, ...directories: string[]) => ({
  directories,
  total: kibibytes * kibibyte,
  available: kibibytes * kibibyte,
});

/** Does what the bookie's timers do. */
function tick(rig: BookieRig, seconds = 1): void {
  for (let n = 0; n < seconds; n++) {
    rig.store.journal.checkDiskSpace();
    rig.store.checkSpace();
    rig.pass(second);
  }
}

/** Writes ten ledgers side by side. @returns the entries of each. */
function fill(rig: BookieRig, roundsMax = 1_000): number {
  tick(rig);
  let entryId = 0;
  for (; entryId < roundsMax && !rig.store.space.isExhausted; entryId++) {
    for (const ledgerId of ledgerIds)
      rig.add(ledgerId, entryId, -1, { body: entryOf(ledgerId, entryId, -1, text) });
    rig.pass(second / 10);
  }
  return entryId;
}

function expectWhole(rig: BookieRig, entries: number): void {
  rig.restart("power");
  for (let entryId = 0; entryId < entries; entryId++) expect(rig.read(9n, entryId)).to.equal(text);
}

describe("a bookie's disk space", () => {
  for (const deleted of [1, 4, 8])
    it(`is exhausted with room for compaction, and recovers once ${deleted} of 10 interleaved ledgers are deleted`, () => {
      const rig = new BookieRig(1, 16 * kibibyte);
      rig.disk.volumes = [volume(400, "ledgers")];
      const entries = fill(rig);
      tick(rig, 3);
      expect(rig.store).to.include({ isFull: false });
      expect(rig.store.space.isExhausted).to.equal(true);
      expect(rig.disk.freeBytesAt("ledgers")).to.be.within(32 * kibibyte, 64 * kibibyte);
      for (const ledgerId of ledgerIds.slice(0, deleted)) rig.bookie.forget(ledgerId);
      tick(rig, 2);
      expect(rig.store.space.isExhausted).to.equal(false);
      expectWhole(rig, entries);
    });

  it("is exhausted at the threshold of a disk on which that leaves more than the reserve", () => {
    const rig = new BookieRig(1, 16 * kibibyte);
    rig.disk.volumes = [{ ...volume(4_000, "ledgers"), available: 300 * kibibyte }];
    fill(rig);
    expect(rig.disk.freeBytesAt("ledgers") - rig.store.memoryBytes).to.be.within(
      190 * kibibyte,
      204 * kibibyte,
    );
  });

  it("keeps the logs of the previous checkpoint until that of a killed process is durable", () => {
    const rig = new BookieRig();
    for (const ledgerId of [0n, 1n]) {
      rig.add(ledgerId, 0);
      rig.flush();
    }
    const { entries, durable } = rig.disk.tree.directory("ledgers");
    rig.bookie.forget(0n);
    rig.store.checkpoint();
    rig.settle(() => entries.get("checkpoint") !== durable.get("checkpoint"));
    rig.restart("kill");
    expect(entries.has("entries-0000000000")).to.equal(false);
    // The removal reaches the disk, and no other unsynced change does.
    durable.delete("entries-0000000000");
    rig.restart("power");
    expect(rig.read(1n, 0)).to.equal("1/0");
  });

  it("frees whole logs when something else has taken the last byte", () => {
    const rig = new BookieRig(1, 16 * kibibyte);
    fill(rig, 40);
    rig.disk.volumes = [{ ...volume(400, "ledgers"), available: rig.disk.usedIn(["ledgers"]) }];
    tick(rig);
    expect(rig.store.space.isExhausted).to.equal(true);
    for (const ledgerId of ledgerIds) rig.bookie.forget(ledgerId);
    tick(rig, 2);
    expect(rig.store.space.isExhausted).to.equal(false);
  });

  it("compacts in the journal's preallocated space when something else has filled their disk", () => {
    const rig = new BookieRig(1, 16 * kibibyte);
    const entries = fill(rig, 80);
    rig.disk.fill(0);
    for (const ledgerId of ledgerIds.slice(0, 6)) rig.bookie.forget(ledgerId);
    tick(rig, 10);
    expect(rig.store.space.isExhausted).to.equal(false);
    expect(rig.store.journal.availableBytes).to.equal(Number.MAX_SAFE_INTEGER);
    expectWhole(rig, entries);
  });

  it("places logs by free space, and is exhausted only when all directories are", () => {
    const rig = new BookieRig(1, 16 * kibibyte, ["b", "c"]);
    const names = ["ledgers", "b", "c"];
    rig.disk.volumes = [volume(100, "ledgers"), volume(300, "b"), volume(200, "c")];
    fill(rig, 10);
    expect(new Set(rig.store.entryLogs.map(({ directory }) => directory))).to.deep.equal(new Set(["b"]));
    const entries = fill(rig);
    for (const name of names)
      expect(rig.disk.freeBytesAt(name), name).to.be.within(16 * kibibyte, 70 * kibibyte);
    expectWhole(rig, entries);
  });

  it("keeps taking entries when something else has filled the directory with the checkpoint", () => {
    const rig = new BookieRig(1, 16 * kibibyte, ["b"]);
    fill(rig, 5);
    rig.disk.volumes = [{ ...volume(400, "ledgers"), available: rig.disk.usedIn(["ledgers"]) }];
    expect(fill(rig, 30)).to.equal(30);
    expect(rig.store).to.include({ isFull: false });
    expect(rig.store.memoryBytes).to.be.below(24 * kibibyte);
    expectWhole(rig, 30);
  });

  it("keeps an entry log whose checkpoint was renamed before the directory's sync found the disk full", () => {
    const rig = new BookieRig(1, 1_024 * kibibyte);
    const failures: Error[] = [];
    rig.onFailure = (error) => void failures.push(error);
    rig.add(1n, 0);
    const { disk } = rig.store.checkpointFile;
    const rename = disk.rename.bind(disk);
    disk.rename = (from, to, done) => {
      if (to === "ledgers/checkpoint")
        disk.syncDirectory = (_, synced) => rig.clock.soon(() => synced(new DiskFault("full", "no space")));
      rename(from, to, done);
    };
    rig.flush();
    rig.restart("kill");
    expect(rig.read(1n, 0)).to.equal("1/0");
    expect(failures).to.have.length(1);
  });
});
