import { expect } from "chai";
import { runTask } from "#core/base/task";
import { firstDlsn } from "#core/stream/dlsn";
import { StreamReader } from "#core/stream/stream-reader";
import { StreamWriter } from "#core/stream/stream-writer";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;

describe("a stream reader whose position was lost in a restore", () => {
  let rig: StreamRig;
  const writeSegment = (): void => {
    const writer: StreamWriter = rig.ask((done) => StreamWriter.open(rig.ports(), "s", smallSegments, done));
    rig.ask((done) => writer.append(new Uint8Array(7), undefined, done));
    rig.ask((done) => writer.close(done));
  };
  const read = (stream: string, from: object, follow = false) =>
    rig.run(new StreamReader(rig.ports(), stream, from, { follow }).next());
  beforeEach(() => {
    rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    writeSegment();
  });

  it("fails if it resumes in a segment that the stream lacks, and names the position to continue from", () => {
    for (const follow of [false, true])
      expect(() => read("s", { dlsn: { segment: 2, entryId: 0, slot: 1 }, resumes: true }, follow)).to.throw(
        "continue from 2:0:0",
      );
  });

  it("fails if it resumes after a record of another ledger, although the stream has grown past it", () => {
    writeSegment();
    writeSegment();
    const [{ dlsn, ledgerId }] = read("s", { dlsn: { segment: 2, entryId: 0, slot: 0 } });
    const from = { dlsn: { ...dlsn, slot: 1 }, resumes: true };
    for (const follow of [false, true]) {
      expect(read("s", { ...from, ledgerId }, follow)[0].dlsn.segment).to.equal(3);
      expect(() => read("s", { ...from, ledgerId: ledgerId + 100n }, follow)).to.throw(
        "lacks the reader's segment 2",
      );
    }
  });

  it("continues with the next segment after lost records of the last one", () => {
    writeSegment();
    const [{ dlsn }] = read("s", { dlsn: { segment: 1, entryId: 50, slot: 1 }, resumes: true });
    expect(dlsn).to.deep.equal({ segment: 2, entryId: 0, slot: 0 });
  });

  it("may start beyond the end only in a stream that was not restored", () => {
    const from = { dlsn: { segment: 5, entryId: 0, slot: 0 } };
    expect(read("s", from)).to.equal(undefined);
    rig.run(rig.ports().store.restore("restored", { lastSegment: 0, lastTxid: 0n }, []));
    expect(() => read("restored", from)).to.throw("continue from 1:0:0");
  });

  it("fails while it follows, once the metadata is restored to before its segment", () => {
    const backup = rig.ensemble.copy();
    writeSegment();
    const ports = rig.ports();
    const reader = new StreamReader(ports, "s", { dlsn: firstDlsn });
    for (const segment of [1, 2]) expect(rig.run(reader.next())[0].dlsn.segment).to.equal(segment);
    let failure: Error | undefined;
    runTask(reader.next(), (error) => {
      failure = error;
    });
    rig.pass(second);
    ports.metadata.moveTo(backup);
    rig.settle(() => failure !== undefined);
    expect(failure.message).to.contain("lacks the reader's segment 2");
  });
});
