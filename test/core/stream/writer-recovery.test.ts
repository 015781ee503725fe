import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { StreamWriter } from "#core/stream/stream-writer";
import { recoverWriters } from "#core/stream/writer-recovery";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const bookies = [0, 1, 2];

/** A stream with one record of a client, whose bookies have just been killed. */
function afterOutage() {
  const rig = new StreamRig();
  const ports = rig.ports();
  rig.run(ports.store.create("s"));
  const writer = rig.ask((done) => StreamWriter.open(ports, "s", smallSegments, done));
  const { createdIn } = rig.run(ports.store.read("s")).segments;
  const origin = { writer: "w", sequence: 1, firstPending: 1, session: `${createdIn}/1:0:0` };
  rig.ask((done) => writer.append(new Uint8Array(1), undefined, done, origin));
  rig.ask((done) => writer.close(done));
  const last = rig.run(ports.store.read("s")).all.at(-1);
  for (const n of bookies) rig.crashBookie(n, "kill");
  const successor = rig.ports();
  return { rig, clock: successor.clock, recover: () => rig.run(recoverWriters(successor, "s", last)) };
}

describe("the writer table of a stream's new owner", () => {
  it("survives a brief outage of the bookies", () => {
    const { rig, clock, recover } = afterOutage();
    clock.at(clock.monotonic() + 300 * millisecond, () => rig.startBookie(0));
    expect(recover().find("w", 1)).to.deep.equal({ segment: 1, entryId: 0, slot: 0 });
  });

  it("starts empty if they stay down, so that the stream accepts records", () => {
    const { clock, recover } = afterOutage();
    const start = clock.monotonic();
    expect(recover().horizon).to.deep.equal({ segment: 2, entryId: 0, slot: 0 });
    expect(clock.monotonic() - start).to.be.below(3 * second);
  });
});
