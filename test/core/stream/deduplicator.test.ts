import { expect } from "chai";
import * as fc from "fast-check";
import { Deduplicator } from "#core/stream/deduplicator";
import type { Dlsn } from "#core/stream/dlsn";
import { decodeTrailer, type EntryTrailer, encodeTrailer } from "#core/stream/entry-trailer";
import type { RecordOrigin } from "#core/stream/proxy-protocol";
import { WriterTable } from "#core/stream/writer-table";

const payload = new Uint8Array(0);
const decode = (bytes: Uint8Array, control = true) =>
  decodeTrailer([{ txid: 0n, position: 1, control, endOfStream: false, payload: bytes }]);
const emptyTable = (runsMax: number) =>
  new WriterTable({ horizon: { segment: 1, entryId: 0, slot: 0 }, writers: [] }, runsMax);
const origin = (writer: string, sequence: number, firstPending = 1) => ({
  writer,
  sequence,
  firstPending,
  session: "7/1:0:0",
});

describe("deduplication of stream records", () => {
  it("returns a stored record's position or admits that it cannot, also from the trailers alone", async () => {
    const entries = fc.array(fc.array(fc.constantFrom("a", "b", "c", "d"), { minLength: 1 }), {
      minLength: 1,
      maxLength: 50,
      size: "max",
    });
    await fc.assert(
      fc.property(entries, fc.constantFrom(2, 10, 1_000), (batches, runsMax) => {
        const clock = { wall: () => 0, monotonic: () => 0 };
        const live = new Deduplicator(clock, emptyTable(runsMax), 7n, 1);
        const stored: [RecordOrigin, Dlsn][] = [];
        const sequences = { a: 0, b: 0, c: 0, d: 0 };
        let table = emptyTable(runsMax);
        for (const [entryId, writers] of batches.entries()) {
          const records = writers.map((writer) => ({ payload, origin: origin(writer, ++sequences[writer]) }));
          for (const [slot, record] of records.entries())
            stored.push([record.origin, { segment: 1, entryId, slot }]);
          const { stamps, checkpoint } = decode(live.seal(1, entryId, records)) as EntryTrailer;
          expect(live.check(records[0].origin)).not.to.have.property("dlsn");
          live.markDurable(1, entryId);
          if (typeof checkpoint === "object") table = new WriterTable(checkpoint, runsMax);
          table.add(1, entryId, stamps, 0);
          expect(table.runCount).to.be.at.most(runsMax);
        }
        for (const owner of [live, new Deduplicator(clock, table, 7n, 2)])
          for (const [resent, dlsn] of stored) {
            const outcome = owner.check(resent);
            if (runsMax === 1_000 || "dlsn" in outcome) expect(outcome).to.deep.equal({ dlsn });
            else if ("fault" in outcome) expect(outcome.fault.code).to.equal("outcome-unknown");
            else expect(outcome.session).not.to.equal(resent.session);
          }
      }),
      { numRuns: 25 },
    );
  });

  it("keeps one run of a client that has its results, and none of an idle one", () => {
    let now = 0;
    const table = emptyTable(100);
    const owner = new Deduplicator({ wall: () => 0, monotonic: () => now }, table, 7n, 1);
    for (let n = 1; n <= 50; n++) owner.seal(1, n - 1, [{ payload, origin: origin("a", n, n) }]);
    expect(table.runCount).to.equal(1);
    now = 901_000_000;
    owner.seal(2, 0, [{ payload, origin: undefined }]);
    owner.markDurable(2, 0);
    expect(table.runCount).to.equal(0);
    expect(owner.check(origin("a", 50))).to.deep.equal({ session: "7/2:1:0" });
  });

  it("keeps its clients when the wall clock jumps, and after a takeover by an owner whose clock is ahead", () => {
    let wall = 0;
    const clock = { wall: () => wall, monotonic: () => 0 };
    const owner = new Deduplicator(clock, emptyTable(100), 7n, 1);
    owner.seal(1, 0, [{ payload, origin: origin("a", 1) }]);
    wall += 86_400_000_000;
    const { checkpoint } = decode(owner.seal(2, 0, [{ payload, origin: undefined }]));
    const successor = new Deduplicator(clock, new WriterTable(checkpoint, 100), 7n, 3);
    successor.seal(3, 0, [{ payload, origin: undefined }]);
    expect(successor.check(origin("a", 1))).to.deep.equal({ dlsn: { segment: 1, entryId: 0, slot: 0 } });
  });

  it("keeps the format of a trailer, and never takes a user's record for one", () => {
    const first = { segment: 2, entryId: 3, slot: 4 };
    const trailer = {
      stamps: [{ writer: "a", sequence: 300, count: 2, slot: 0, firstPending: 299 }],
      checkpoint: {
        horizon: first,
        writers: [{ writer: "b", usedAt: 9, runs: [{ sequence: 5, count: 1, first }] }],
      },
    };
    const bytes = encodeTrailer(trailer);
    expect(Buffer.from(bytes).toString("hex")).to.equal(
      "514c570100010161ac0202000102030401016209010501020304",
    );
    expect(decode(bytes)).to.deep.equal(trailer);
    expect(decode(bytes, false)).to.equal(undefined);
    for (let end = 4; end < bytes.length; end++)
      expect(() => decode(bytes.subarray(0, end)))
        .to.throw()
        .with.property("code", "malformed-frame");
  });
});
