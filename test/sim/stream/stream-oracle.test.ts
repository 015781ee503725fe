import { expect } from "chai";
import type { Dlsn } from "#core/stream/dlsn";
import type { Segment } from "#core/stream/segment";
import type { ServiceWorld } from "#sim/service";
import { findSegmentError } from "#sim/stream/segment-oracle";
import type { SeenRecord } from "#sim/stream/stream-oracle";
import { StreamOracle } from "#sim/stream/stream-oracle";

const record = (text: string, dlsn: Dlsn, txid = 1n): SeenRecord => ({ text, txid, dlsn });
const at = (segment: number, entryId = 0, slot = 0): Dlsn => ({ segment, entryId, slot });

describe("the stream oracle", () => {
  /** @returns the checkers that found something. */
  const found = (tell: (truth: StreamOracle) => void): string[] => {
    const checkers: string[] = [];
    const fail: ServiceWorld["fail"] = ({ checker }) => void checkers.push(checker);
    const truth = new StreamOracle({ fail } as ServiceWorld, "s");
    tell(truth);
    truth.checkEnd([]);
    return checkers;
  };

  it("passes readers that all receive the acknowledged records in the same order", () => {
    const checkers = found((truth) => {
      truth.ack("a#0", at(1), undefined);
      truth.ack("a#1", at(2), at(1));
      truth.read(record("a#0", at(1)), undefined);
      truth.read(record("a#1", at(2)), at(1));
      truth.read(record("a#1", at(2)), at(1));
    });
    expect(checkers).to.deep.equal([]);
  });

  it("finds lost, duplicated, reordered and skipped records, and two owners", () => {
    const lost = found((truth) => truth.ack("a#0", at(1), undefined));
    const doubled = found((truth) => {
      truth.read(record("a#0", at(1)), undefined);
      truth.read(record("a#0", at(2)), at(1));
    });
    const swapped = found((truth) => {
      truth.read(record("a#1", at(1)), undefined);
      truth.read(record("a#0", at(2)), at(1));
    });
    const skipped = found((truth) => {
      truth.read(record("a#0", at(1)), undefined);
      truth.read(record("a#1", at(2)), at(1));
      truth.read(record("a#2", at(3)), at(1));
    });
    const owners = found((truth) => {
      truth.read(record("a#0", at(1)), undefined);
      truth.ack("a#0", at(1), at(2));
    });
    expect(lost).to.deep.equal(["acknowledged-is-there"]);
    expect(doubled).to.include("written-once");
    expect(swapped).to.deep.equal(["clients-keep-their-order"]);
    expect(skipped).to.deep.equal(["readers-agree"]);
    expect(owners).to.deep.equal(["one-owner-acknowledges"]);
  });

  it("finds records that were refused, and transaction ids that decrease", () => {
    const checkers = found((truth) => {
      truth.refuse("a#1");
      truth.read(record("a#0", at(1), 5n), undefined);
      truth.read(record("a#1", at(2), 4n), at(1));
    });
    expect(checkers).to.deep.equal(["txids-rise", "refused-is-not-there"]);
  });

  it("finds segments whose numbers or counts are wrong", () => {
    const segment = (sequence: number, records: number, startRecords: number): Segment => ({
      ledgerId: 1n,
      sequence,
      firstTxid: 1n,
      completed: { lastTxid: 1n, at: 0, lastEntryId: 0, lastSlot: records - 1, records },
      truncation: "active",
      minActive: { entryId: 0, slot: 0 },
      startRecords,
      region: 0,
    });
    const places = [at(1, 0, 0), at(1, 0, 1), at(2, 0, 0)];
    expect(findSegmentError([segment(1, 2, 0), segment(2, 1, 2)], places)).to.equal(undefined);
    expect(findSegmentError([segment(1, 2, 0), segment(3, 1, 2)], places)).to.contain(
      "found segment 3 where",
    );
    expect(findSegmentError([segment(1, 1, 0)], places)).to.contain("segment 1 has the metadata 1/0/0/0");
    expect(findSegmentError([segment(1, 2, 0), segment(2, 1, 1)], places)).to.contain(
      "segment 2 has the metadata",
    );
  });
});
