import { expect } from "chai";
import { shortDlsnText } from "#core/stream/dlsn";
import { StreamReader } from "#core/stream/stream-reader";
import { removeExpired, truncateStream } from "#core/stream/stream-removal";
import { takeOver } from "#core/stream/takeover";
import { StreamRig } from "./stream-rig.ts";

const second = 1_000_000;
const forEver = { span: undefined, truncatedOnly: false };

/** A stream whose writers have died. Each segment is given as for `writeAsApache`. */
function written(...segments: string[]) {
  const rig = new StreamRig();
  const ports = rig.ports();
  rig.run(ports.store.create("s"));
  for (const entries of segments) rig.writeAsApache(ports, "s", entries);
  const recover = () => rig.run(takeOver(ports, "s", rig.run(ports.store.read("s"))));
  const next = (reader: StreamReader): string => {
    try {
      const [record] = rig.run(reader.next()) ?? [];
      return record === undefined ? "no more" : shortDlsnText(record.dlsn);
    } catch (error) {
      return error.code;
    }
  };
  const resumed = (entryId: number, slot: number, follow = true): string => {
    const from = { dlsn: { segment: 1, entryId, slot: slot + 1 }, resumes: true };
    return next(new StreamReader(rig.ports(), "s", from, { follow }));
  };
  const truncate = (segment: number) => rig.run(truncateStream(ports, "s", { segment, entryId: 0, slot: 0 }));
  const sweep = () => rig.run(removeExpired(ports, "s", forEver, () => 0));
  return { rig, ports, recover, next, resumed, truncate, sweep };
}

describe("a reader whose position is in a deleted segment of Apache's writer", () => {
  for (const segments of [["r rr c"], ["r rrc c c"], ["r rr c", "c", "c c"]])
    it(`fails only if it has missed a record of ${JSON.stringify(segments)}`, () => {
      const { recover, resumed, truncate, sweep } = written(...segments, "r");
      const retained = segments.length + 1;
      recover();
      for (const step of [() => truncate(retained), sweep]) {
        step();
        for (const follow of [true, false])
          expect([resumed(0, 0, follow), resumed(1, 0, follow), resumed(1, 1, follow)]).to.deep.equal([
            "records-deleted",
            "records-deleted",
            `${retained}:0:0`,
          ]);
      }
    });

  it("fails if a later deleted segment had a record", () => {
    const { recover, resumed, truncate, sweep } = written("r c", "r c", "c", "r");
    recover();
    for (const step of [() => truncate(4), sweep]) {
      step();
      expect(resumed(0, 0)).to.equal("records-deleted");
    }
  });

  it("reaches the end of the stream if only its marker followed", () => {
    const { recover, resumed, truncate, sweep } = written("rr e c");
    recover();
    for (const step of [() => truncate(2), sweep]) {
      step();
      expect([resumed(0, 0), resumed(0, 1), resumed(0, 1, false)]).to.deep.equal([
        "records-deleted",
        "end-of-stream",
        "no more",
      ]);
    }
  });

  for (const follow of [true, false])
    it(`continues if the segment is deleted before it reads the control records, with follow: ${follow}`, () => {
      const { rig, recover, next, truncate, sweep } = written("r c c c c c", "r");
      recover();
      const ports = rig.ports();
      const limits = { ...ports.ledgers.limits, readAheadEntriesMax: 1 };
      const ledgers = Object.create(ports.ledgers, { limits: { value: limits } });
      const reader = new StreamReader({ ...ports, ledgers }, "s", "start", { follow });
      expect(next(reader)).to.equal("1:0:0");
      truncate(2);
      sweep();
      // The bookies free the disk space of deleted ledgers.
      rig.pass(60 * second);
      expect(next(reader)).to.equal("2:0:0");
    });

  it("fails if the ledger could not be read before it was deleted", () => {
    const { rig, ports, recover, resumed, truncate, sweep } = written("r c", "r");
    recover();
    truncate(2);
    for (const n of [0, 1, 2]) rig.crashBookie(n, "kill");
    sweep();
    expect(rig.run(ports.store.read("s")).all).to.have.length(1);
    expect(resumed(0, 0)).to.equal("records-deleted");
  });
});
