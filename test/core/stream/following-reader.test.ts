import { expect } from "chai";
import { runTask } from "#core/base/task";
import { firstDlsn } from "#core/stream/dlsn";
import { StreamReader } from "#core/stream/stream-reader";
import { StreamWriter } from "#core/stream/stream-writer";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;

describe("a stream reader that follows, and starts while two bookies are down", () => {
  let rig: StreamRig;
  let reader: StreamReader;
  let outcome: { error: Error | undefined; sizes: number[] | undefined } | undefined;

  beforeEach(() => {
    rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const writer: StreamWriter = rig.ask((done) => StreamWriter.open(rig.ports(), "s", smallSegments, done));
    rig.ask((done) => writer.append(new Uint8Array(7), undefined, done));
    rig.pass(second);
    for (const bookie of [0, 1]) rig.crashBookie(bookie, "kill");
    reader = new StreamReader(rig.ports(), "s", { dlsn: firstDlsn });
    outcome = undefined;
    runTask(reader.next(), (error, records) => {
      outcome = { error, sizes: records?.map(({ payload }) => payload.length) };
    });
    rig.pass(20 * second);
    expect(outcome).to.equal(undefined);
  });

  it("delivers the records once they are back", () => {
    for (const bookie of [0, 1]) rig.startBookie(bookie);
    rig.settle(() => outcome !== undefined);
    expect(outcome).to.deep.equal({ error: undefined, sizes: [7] });
  });

  it("can be closed meanwhile", () => {
    reader.close();
    rig.settle(() => outcome !== undefined);
    expect(outcome).to.deep.equal({ error: undefined, sizes: undefined });
  });
});
