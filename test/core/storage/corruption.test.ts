import { expect } from "chai";
import * as fc from "fast-check";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { everyChoice } from "#soak/storage/every-choice";
import { endOfAll, makeEntries, recordOf, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

import { makeLog, mendAll, options, recoverCorrupt, segmentsOf, usedBytes } from "./corrupt-log.ts";

describe("corruption", () => {
  const made = makeLog();

  /** Samples headers densely and bodies sparsely. */
  const stride = (offset: number): number => {
    if (offset < 100) return 7;
    if (offset < 4_096) return 997;
    return offset < 4_096 + 400 ? 1 : 23;
  };

  it("of any single byte is detected, never mistaken for a torn tail or valid data, and repaired from a peer @slow", () => {
    let corrupt = 0;
    let tried = 0;
    for (const name of segmentsOf(made.disk)) {
      const used = usedBytes(made.disk.content(name));
      for (let offset = 0; offset < used; offset += stride(offset)) {
        const disk = made.disk.crashed(() => 0);
        disk.flip(name, offset, 1 << (offset % 8));
        const log = recoverCorrupt(disk, made.all);
        tried += 1;
        if (log.recovered.corruptIndexes.length > 0) corrupt += 1;
        mendAll(log, made.all);
      }
    }
    expect(corrupt).to.be.greaterThan(tried / 2);
  });

  it("of a record's bytes is always reported, one record for one bad body", () => {
    const [first] = segmentsOf(made.disk);
    const content = Buffer.from(made.disk.content(first as string));
    for (const entry of made.all.slice(0, 3)) {
      const at = content.indexOf(Buffer.from(recordOf(entry), "hex"));
      for (let offset = at; offset < at + entry.size; offset++) {
        const disk = made.disk.crashed(() => 0);
        disk.flip(first as string, offset, 0x10);
        const { corruptIndexes } = recoverCorrupt(disk, made.all).recovered;
        expect(corruptIndexes).to.have.length(1);
        expect(corruptIndexes[0]?.first).to.equal(entry.index);
        if (offset >= at + 48) expect(corruptIndexes[0]?.last).to.equal(entry.index);
      }
    }
  });

  it("of any range, of whole files and of several places together is detected and repaired @slow", async () => {
    const names = segmentsOf(made.disk);
    const hurt = fc.record({
      segment: fc.nat(names.length - 2),
      from: fc.nat(8_191),
      length: fc.oneof(fc.nat(100), fc.nat(6_000)),
      how: fc.constantFrom("zero" as const, "noise" as const, "shorten" as const, "remove" as const),
    });
    await fc.assert(
      fc.property(fc.array(hurt, { minLength: 1, maxLength: 3 }), (hurts) => {
        const disk = made.disk.crashed(() => 0);
        const last = names[names.length - 2] as string;
        for (const { segment, from, length, how } of hurts) {
          const name = names[segment] as string;
          if (!disk.files().includes(name)) continue;
          const content = disk.content(name);
          if (name === last && (how === "shorten" || how === "remove")) continue;
          if (how === "remove") disk.erase(name);
          else if (how === "shorten") disk.putFile(name, content.slice(0, Math.min(from, content.length)));
          else {
            for (let at = from; at < Math.min(from + length, content.length); at++) {
              content[at] = how === "zero" ? 0 : (at * 131 + 7) & 255;
            }
            disk.putFile(name, content);
          }
        }
        const zerosLost = hurts.some(({ how }) => how === "shorten");
        mendAll(recoverCorrupt(disk, made.all, zerosLost), made.all);
      }),
      { numRuns: 150 },
    );
  });

  it("of the last record is distinguished from a torn tail wherever it ends in its segment, because the sync marker is elsewhere", () => {
    let corrupt = 0;
    for (let length = 2_700; length <= 2_960; length += 16) {
      const disk = new MemoryDisk();
      const log = new TestLog(disk, { ...options, batchBytesMax: 100 });
      const all = makeEntries(emptyLogEnd, 1, [952, length]);
      log.store.append(all);
      disk.run();
      log.store.markIdle();
      disk.run();
      const last = Buffer.from(recordOf(all[1] as Entry), "hex");
      const name = segmentsOf(disk).find((one) => Buffer.from(disk.content(one)).includes(last)) as string;
      disk.flip(name, Buffer.from(disk.content(name)).indexOf(last) + 60);
      if (name.endsWith("1")) corrupt += 1;
      expect(recoverCorrupt(disk, all).recovered.corruptIndexes).to.deep.equal([{ first: 1, last: 1 }]);
    }
    expect(corrupt, "some went to the next segment, some did not").to.be.within(1, 16);
  });

  it("that destroys the whole end of an idle log, sector by sector or entirely, is not a torn tail", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, [30]);
    log.store.append(all);
    disk.run();
    log.store.markIdle();
    disk.run();
    const [name] = segmentsOf(disk);
    for (const fill of [0, 0xa5]) {
      const hurt = disk.crashed(() => 0);
      const content = hurt.content(name as string);
      hurt.putFile(name as string, content.fill(fill, 4_096, 8_192));
      const again = recoverCorrupt(hurt, all);
      expect(again.recovered.corruptIndexes).to.deep.equal([{ first: 0, last: 0 }]);
      mendAll(again, all);
    }
  });

  it("after the last sync marker is a torn tail: valid records before it stay, and no bad one is accepted @slow", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, [100, 30, 200]);
    log.store.append(all);
    disk.run();
    const [name] = segmentsOf(disk);
    const used = usedBytes(disk.content(name as string));
    for (let offset = 4_096; offset < used; offset++) {
      const torn = disk.crashed(() => 0);
      torn.flip(name as string, offset, 0x40);
      const again = new TestLog(torn, options);
      const kept = again.readAll();
      expect(again.recovered.corruptIndexes).to.deep.equal([]);
      expect(kept.map(recordOf)).to.deep.equal(all.slice(0, kept.length).map(recordOf));
      if (kept.length < all.length) expect(again.recovered.tornBytes).to.be.greaterThan(0);
      // Truncated records stay truncated, even if their bytes reappear.
      const third = new TestLog(
        again.disk.crashed(() => 0),
        options,
      );
      expect(third.recovered).to.deep.include({ end: again.recovered.end, tornBytes: 0, corruptIndexes: [] });
    }
  });

  it("found while reading is reported, extends the corrupt range, and is repaired", () => {
    const disk = made.disk.crashed(() => 0);
    const log = new TestLog(disk, options);
    const [first] = segmentsOf(disk);
    disk.flip(first as string, 4_096 + 64 + 60);
    expect(() => log.read(0, 1))
      .to.throw(LogError)
      .with.property("code", "damaged");
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 0 }]);
    expect(log.corruptRanges).to.deep.equal([{ first: 0, last: 0 }]);
    expect(log.read(1, 1).entries.map(recordOf)).to.deep.equal([recordOf(made.all[1] as Entry)]);
    expect(() => log.read(0, 10_000)).to.throw(LogError);
    expect(log.corruptRanges).to.have.length(1);
    expect(log.repair(made.all.slice(0, 1))).to.equal(true);
    expect(log.readAll().map(recordOf)).to.deep.equal(made.all.map(recordOf));
  });

  it("of the last record, found while reading, is distinguished from the end of the log without a sync marker", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, [100, 30, 200]);
    log.store.append(all);
    disk.run();
    const [name] = segmentsOf(disk);
    // The last record's header. Nothing after it shows where the log continues, but the open log knows its
    // end.
    disk.flip(name as string, 4_096 + 64 + 148 + 78 + 5);
    expect(() => log.read(2, 1))
      .to.throw(LogError)
      .with.property("code", "damaged");
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 2, last: 2 }]);
    expect(log.repair(all.slice(2))).to.equal(true);
    expect(log.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
  });

  it("is not repaired by records that are incomplete or do not chain into their neighbours", () => {
    const disk = made.disk.crashed(() => 0);
    const [first] = segmentsOf(disk);
    disk.flip(first as string, 4_096 + 10);
    const log = recoverCorrupt(disk, made.all);
    const [range] = log.recovered.corruptIndexes;
    expect(range).to.deep.equal({ first: 0, last: 2 });
    expect(log.repair(makeEntries(emptyLogEnd, 1, [40, 60, 0], 9))).to.equal(false);
    expect(log.repair(made.all.slice(0, 2))).to.equal(false);
    expect(log.repair(made.all.slice(3, 6))).to.equal(false);
    expect(log.store.corruptIndexes()).to.deep.equal([range]);
    expect(log.repair(made.all.slice(0, 5))).to.equal(true);
    expect(log.store.corruptIndexes()).to.deep.equal([]);
  });

  it("is removed by a truncation at its start", () => {
    const [, second] = segmentsOf(made.disk);
    for (const from of [5, 6, 7]) {
      const disk = made.disk.crashed(() => 0);
      const content = disk.content(second as string);
      content.fill(0, 4_096, 4_096 + 2_000);
      disk.putFile(second as string, content);
      const log = recoverCorrupt(disk, made.all);
      const { first, last } = log.recovered.corruptIndexes[0] ?? { first: -1, last: -1 };
      const cut = first + from - 5;
      expect(cut).to.be.at.most(last);
      const kept = made.all.slice(0, cut);
      log.store.truncate(cut, endOfAll(kept, emptyLogEnd));
      const fresh = makeEntries(endOfAll(kept, emptyLogEnd), 9, [30, 700], 3);
      log.store.append(fresh);
      log.disk.run();
      expect(log.failures).to.deep.equal([]);
      expect(log.store.corruptIndexes()).to.deep.equal(cut === first ? [] : [{ first, last: cut - 1 }]);
      const again = recoverCorrupt(
        log.disk.crashed(() => 0),
        [...kept, ...fresh],
      );
      expect(again.recovered.corruptIndexes).to.deep.equal(log.store.corruptIndexes());
      mendAll(again, [...kept, ...fresh]);
    }
  });

  it("is truncated within a batch at any call, and the rest stays corrupt until it is repaired", () => {
    const all = makeEntries(emptyLogEnd, 1, [100, 150, 90, 60, 300]);
    let inside = 0;
    for (let calls = 0, left = true; left; calls++) {
      everyChoice((choose) => {
        const disk = new MemoryDisk();
        const log = new TestLog(disk, options);
        log.store.append(all);
        disk.run();
        log.store.markIdle();
        disk.run();
        const name = segmentsOf(disk)[0] as string;
        // The second record's header: the chain is lost from there on.
        disk.flip(name, 4_096 + 64 + 148 + 5);
        const hurt = new TestLog(
          disk.crashed(() => 0),
          options,
        );
        expect(hurt.recovered.corruptIndexes).to.deep.equal([{ first: 1, last: 4 }]);
        hurt.disk.run();
        const kept = all.slice(0, 3);
        hurt.store.truncate(3, endOfAll(kept, emptyLogEnd));
        for (let n = 0; n < calls; n++) hurt.disk.step();
        left = hurt.disk.waiting > 0;
        const again = new TestLog(hurt.disk.crashed(choose), options);
        const cut = again.recovered.end.index === 2;
        if (cut) inside += 1;
        if (!left) expect(cut).to.equal(true);
        expect(again.recovered.corruptIndexes).to.deep.equal([{ first: 1, last: cut ? 2 : 4 }]);
        const fresh = makeEntries(again.recovered.end, 2, [40], 5);
        again.store.append(fresh);
        // A later truncation overwrites the meta file's only truncation record.
        again.disk.run();
        again.store.truncate(fresh[0]?.index ?? 0);
        again.store.append(fresh);
        again.disk.run();
        const now = [...all.slice(0, cut ? 3 : 5), ...fresh];
        mendAll(
          recoverCorrupt(
            again.disk.crashed(() => 0),
            now,
          ),
          now,
        );
      });
    }
    expect(inside).to.be.greaterThan(1);
  });

  it("whose repair a crash interrupts is either still reported or fully repaired @slow", () => {
    const names = segmentsOf(made.disk);
    let whole = 0;
    for (let calls = 0; calls < 10; calls++) {
      for (let seed = 0; seed < 20; seed++) {
        const disk = made.disk.crashed(() => 0);
        const content = disk.content(names[1] as string);
        content.fill(0, 4_000, 6_500);
        disk.putFile(names[1] as string, content);
        const log = recoverCorrupt(disk, made.all);
        const [range] = log.recovered.corruptIndexes;
        disk.run();
        log.store.repair(made.all.slice(range?.first, (range?.last ?? 0) + 1), () => undefined);
        for (let n = 0; n < calls; n++) disk.step();
        let key = seed * 7_919;
        const crashed = disk.crashed((choices) => {
          key = (Math.imul(key, 1_103_515_245) + 12_345) & 0x7fffffff;
          return (key >>> 8) % choices;
        });
        const again = recoverCorrupt(crashed, made.all);
        if (again.recovered.corruptIndexes.length === 0) whole += 1;
        mendAll(again, made.all);
      }
    }
    expect(whole).to.be.greaterThan(0);
  });
});
