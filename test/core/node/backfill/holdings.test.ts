import { expect } from "chai";
import * as fc from "fast-check";
import { ByteReader } from "#core/base/bytes";
import { decodeHoldings, encodeHoldings, endangeredBy } from "#core/node/backfill/holdings";
import { readFrameHeader } from "#core/node/peers/peer-frame";
import { rangeAt, union } from "#core/storage/entry-range";

const endAt = (index: number) => ({ index, term: 1, chainCrc: index + 1, pos: 64 * (index + 1) });
const gapOf = (first: number, last: number) => ({ before: endAt(first - 1), after: endAt(last) });
const lastIndex = 20;
const holdings = fc.array(fc.tuple(fc.nat(lastIndex), fc.nat(lastIndex)), { maxLength: 2 }).map((gaps) => ({
  start: endAt(-1),
  lastIndex,
  gaps: union(gaps.map(([first, last]) => gapOf(first, last))),
}));

function sent(report) {
  const reader = new ByteReader(encodeHoldings("g0", report));
  readFrameHeader(reader);
  return decodeHoldings(reader);
}

describe("a member's holdings", () => {
  it("arrive unchanged", async () => {
    await fc.assert(fc.property(holdings, (report) => void expect(sent(report)).to.deep.equal(report)));
  });

  it("never claim an entry that the member lacks, however many gaps it has", () => {
    const gaps = Array.from({ length: 1_000 }, (_, n) => gapOf(2 * n, 2 * n));
    const received = sent({ start: endAt(-1), lastIndex: 2_000, gaps }).gaps;
    expect(received).to.have.length(256);
    expect(gaps.every(({ after }) => rangeAt(received, after.index))).to.equal(true);
  });

  it("forbid a removal exactly if it takes a copy of an entry that no majority of the others has", async () => {
    const voters = fc.array(holdings, { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(
        fc.option(holdings, { nil: undefined }),
        voters,
        fc.nat(5),
        (leaving, others, startIndex) => {
          const isEndangered = (index: number): boolean =>
            index > startIndex &&
            !rangeAt(leaving?.gaps ?? [], index) &&
            2 * others.filter(({ gaps }) => !rangeAt(gaps, index)).length <= others.length;
          const staying = new Map(others.map((report, n) => [`n${n}`, report]));
          expect(endangeredBy({ startIndex, leaving, staying, lost: [] }) !== undefined).to.equal(
            Array.from({ length: lastIndex + 1 }, (_, index) => index).some(isEndangered),
          );
        },
      ),
    );
  });
});
