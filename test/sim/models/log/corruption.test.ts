import { expect } from "chai";
import { required } from "#core/base/assert";
import { groupId, nodeId } from "#core/base/brand";
import { directorySeed, encodeBatchHeader } from "#core/storage/format/batch";
import { batchHeaderBytes, positionOf } from "#core/storage/format/format";
import { decodeIdentity, identityName } from "#core/storage/format/identity";
import type { FaultControls } from "#sim/faults/fault-controls";
import { type CorruptionKind, corruptionKinds } from "#sim/faults/fault-controls";
import { corruptAfterShutdown } from "#sim/models/log/faults/corrupt-after-shutdown";
import { type FrameOnDisk, LogMap, recordsOf } from "#sim/models/log/log-map";
import { SimRun } from "#sim/run";
import { runSeed } from "#sim/run-seed";
import { calm, inFlight, second } from "../../support/calm.ts";

const n0 = nodeId("n0");
const n1 = nodeId("n1");

describe("injected corruption of a log on disk", () => {
  it("maps a node's log from its bytes: contiguous frames, all but the last proven synced", () => {
    const run = inFlight(1);
    const group = run.groupNames[0];
    if (group === undefined) throw new Error("a run has a group");
    const read = (): LogMap => required(LogMap.of(run.cluster.diskOf(n0).tree, group), "the node has a log");
    let map = read();
    // A briefly idle log also proves that its last frame was synced.
    for (; map.frames.every((frame) => map.isProven(frame)); map = read()) run.advance(10);
    let next = 0;
    for (const frame of map.frames) {
      expect(frame.header.previous.index).to.equal(next - 1);
      const records = recordsOf(frame);
      expect(records.map(({ index }) => index - next)).to.deep.equal([...records.keys()]);
      next += frame.header.count;
    }
    expect(next).to.be.greaterThan(100);
    const unproven = map.frames.filter((frame) => !map.isProven(frame));
    expect(unproven.length).to.be.within(1, 2);
    expect(map.frames.slice(-unproven.length)).to.deep.equal(unproven);
  });

  for (const kind of corruptionKinds) {
    it(`of kind ${kind} stays within the budget, and is repaired unless the data is not needed @slow`, () => {
      const run = inFlight(2);
      const decay = required(run.cluster.decayOf(n0), "n0 votes");
      const harms = (node: typeof n0, count: number): number => {
        let done = 0;
        for (let value = 1; value <= count; value++)
          if (decay.harm(node, kind, Math.imul(value, 0x9e3779b1) >>> 0)) done += 1;
        return done;
      };
      if (kind === "slot") {
        expect(harms(n0, 20), "a running node's slots may be about to change").to.equal(0);
        return;
      }
      expect(harms(n0, 20)).to.be.greaterThan(5);
      if (matters(kind)) {
        expect(decay.isWhole(n0)).to.equal(false);
        expect(harms(n1, 20), "one of three is all that may be harmed at a time").to.equal(0);
      }
      run.cluster.crash(n0, "kill");
      run.cluster.start(n0);
      while (!run.over && run.now < 16 * second) run.advance(500);
      expect(run.over).to.equal(false);
      expect(decay.isWhole(n0), "mended by its peers").to.equal(true);
      expect(harms(n1, 20)).to.be.greaterThan(5);
    });
  }

  it("of the last batch of a cleanly closed log is repaired, because its sync marker covers it", () => {
    const run = inFlight(3);
    const { cluster } = run;
    let stopped = false;
    cluster.shutDown(n1, () => {
      stopped = true;
    });
    while (!stopped && !run.over) run.advance(50);
    expect(cluster.decayOf(n1)?.harm(n1, "tail", 7)).to.equal(true);
    expect(cluster.isWhole(n1)).to.equal(false);
    cluster.start(n1);
    while (!run.over && run.now < 16 * second) run.advance(500);
    expect(run.over).to.equal(false);
    expect(cluster.isWhole(n1)).to.equal(true);
  });

  it("that a truncation erased before a crash still counts as missing, although no corrupt byte remains", () => {
    const run = inFlight(2);
    const { cluster } = run;
    expect(cluster.decayOf(n0)?.harm(n0, "header", 6)).to.equal(true);
    cluster.crash(n0, "kill");
    const files = cluster.diskOf(n0).tree.files();
    const file = files.find((one) => one.corruptPositions().length > 0);
    if (file === undefined) throw new Error("something has rotted");
    for (const at of file.corruptPositions()) file.write(at - (at % 64), [new Uint8Array(64)], 1);
    file.onProcessExit();
    file.onSyncStarted();
    file.syncDone(0, true);
    expect(file.corruptPositions()).to.deep.equal([]);
    expect(cluster.isWhole(n0)).to.equal(false);
  });

  it("spares copies that are waiting for their header, where it would be undetectable", () => {
    const run = inFlight(2);
    const { cluster } = run;
    expect(cluster.decayOf(n0)?.harm(n0, "header", 6)).to.equal(true);
    cluster.crash(n0, "kill");
    cluster.start(n0);
    const behindGap = (map: LogMap): FrameOnDisk | undefined =>
      map.frames.find(({ header }, at) => {
        const before = map.frames[at - 1]?.header;
        return header.previous.index > (before === undefined ? -1 : before.previous.index + before.count);
      });
    let harmable = true;
    while (harmable && !run.over && run.now < 16 * second) {
      run.advance(1);
      const map = LogMap.of(cluster.diskOf(n0).tree, groupId("g0"));
      const frame = map && behindGap(map);
      if (map === undefined || frame === undefined) continue;
      const { segment, offset } = frame;
      harmable = map.provenWithin(segment, offset - 64, offset + 64) !== undefined;
      expect(map.provenWithin(segment, offset, offset + 64), "the batch behind alone").to.deep.equal([frame]);
    }
    expect(harmable).to.equal(false);
  });

  it("of closed logs is injected repeatedly, and nothing is lost @slow", () => {
    const nemesis = (world: FaultControls): void =>
      corruptAfterShutdown(world, { min: second, max: 3 * second });
    const { faults, verdict } = runSeed({ ...calm, nemesis }, 4);
    expect(verdict).to.equal("pass");
    expect(faults["orderly-stop"]).to.be.greaterThan(10);
    expect(faults["damage"]).to.be.greaterThan(10);
  });

  for (const knob of ["disk.staleRead", "disk.misdirectedRead"] as const) {
    it(`of a read (${knob}) affects only that read, stays within the budget, and is traced`, () => {
      const reported: string[] = [];
      const run = new SimRun(calm, 4, {
        overrides: { "disk.staleRead": "0.0000001" },
        listener: ({ event }) => {
          if (event.kind === "fault" && event.fault === "damage")
            reported.push(`${event.node} ${event.detail}`);
        },
      });
      while (run.now < 4 * second) run.advance(500);
      const readBack = (node: typeof n0): boolean => {
        const disk = run.cluster.diskOf(node);
        const file = disk.tree.find("g0/segment-0000000000");
        if (file === undefined) throw new Error("the node has a segment");
        // The segment's header and its unused end hold no records.
        const length = file.read(0, file.length).findLastIndex((byte) => byte !== 0) - 4_096;
        const truth = file.read(4_096, length).slice();
        const given = disk.readBack(file, 4_096, length);
        expect(file.read(4_096, length), "the disk itself is as it was").to.deep.equal(truth);
        return given.every((byte, at) => byte === truth[at]);
      };
      expect(readBack(n0)).to.equal(true);
      run.world.settings[knob] = 1;
      expect(readBack(n0)).to.equal(false);
      expect(readBack(n1), "one of three is all that may be harmed at a time").to.equal(true);
      run.world.settings[knob] = 0;
      expect(readBack(n0), "the next one is right").to.equal(true);
      expect(reported.length).to.be.within(1, 4);
      const what = knob === "disk.staleRead" ? "stale read" : "misdirected read";
      for (const line of reported) expect(line).to.match(new RegExp(`^n0 g0 \\d+\\.\\.\\d+ ${what}$`));
    });
  }

  it("by a misdirected write never restores a header that a truncation replaced, which would look valid", () => {
    const run = inFlight(4);
    const decay = required(run.cluster.decayOf(n0), "n0 votes");
    const disk = run.cluster.diskOf(n0);
    const map = LogMap.of(disk.tree, groupId("g0"));
    const frame = map?.frames.findLast((one) => map.isProven(one) && one.header.count > 1);
    const identity = disk.tree.find(`g0/${identityName}`)?.read(0, 65_536);
    if (frame === undefined || identity === undefined) throw new Error("the node has a log");
    const { file, offset, header, segment } = frame;
    const content = file.read(offset, batchHeaderBytes).slice();
    const headerOf = (count: number): Uint8Array => {
      const seed = directorySeed(decodeIdentity(identity).directoryId);
      return encodeBatchHeader({ ...header, count }, seed, positionOf(segment, offset));
    };
    run.world.settings["disk.misdirectedWrite"] = 1;
    const isLost = (before: Uint8Array): boolean => {
      decay.written(disk, { n: 1, at: run.now, file, offset, before, content });
      decay.restarts(n0);
      return !decay.isWhole(n0);
    };
    expect(headerOf(header.count)).to.deep.equal(content);
    expect(isLost(headerOf(header.count + 1))).to.equal(false);
    expect(isLost(new Uint8Array(batchHeaderBytes))).to.equal(true);
  });

  it("that is temporary affects every read until it ends, and leaves the disk's contents unchanged", () => {
    const reported: string[] = [];
    const run = new SimRun(calm, 4, {
      listener: ({ event }) => {
        if (event.kind === "fault" && event.fault === "damage") reported.push(event.detail);
      },
    });
    while (run.now < 4 * second) run.advance(500);
    const decay = required(run.cluster.decayOf(n0), "n0 votes");
    const disk = run.cluster.diskOf(n0);
    const misread = (): number => {
      let differ = 0;
      for (const file of disk.tree.files()) {
        const truth = file.read(0, file.length).slice();
        if (disk.readBack(file, 0, file.length).some((byte, at) => byte !== truth[at])) differ += 1;
      }
      return differ;
    };
    expect(misread()).to.equal(0);
    expect(decay.hide(n0, "header", 5, 2 * second)).to.equal(true);
    expect(decay.hide(n1, "header", 5, 2 * second), "one of three is all that may be harmed").to.equal(false);
    expect([misread(), misread()]).to.deep.equal([1, 1]);
    for (const line of reported) expect(line).to.match(/misdirected read$/);
    expect(reported).to.have.length(2);
    while (run.now < 6.1 * second) run.advance(500);
    expect(misread()).to.equal(0);
    expect(decay.hide(n0, "body", 7, 2 * second)).to.equal(true);
    expect(misread()).to.equal(1);
    for (const file of disk.tree.files()) decay.overwritten(file, 0, file.length);
    expect(misread(), "written over, be it by the same bytes, nothing is hidden any more").to.equal(0);
  });
});

function matters(kind: CorruptionKind): boolean {
  return kind !== "idle";
}
