import { expect } from "chai";
import * as fc from "fast-check";
import { Outcomes } from "#core/commitlog/outcomes";
import { readNotes, withNotes } from "#core/commitlog/program-notes";
import { Refusals } from "#core/commitlog/refusals";

const all = (chunks) => [...{ [Symbol.iterator]: () => chunks }];
const chunksOf = (refusals: Refusals) => withNotes(new Outcomes().snapshot(), { name: "a", refusals });

describe("Refusals", () => {
  it("keeps those of the retained entries in a snapshot, as of its start", async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.nat(20_000), { maxLength: 50 }), fc.nat(20_000), (indexes, first) => {
        const refusals = new Refusals();
        for (const index of indexes.sort((a, b) => a - b)) refusals.add(index);
        refusals.forgetBefore(first);
        const chunks = chunksOf(refusals);
        refusals.add(20_001);
        const notes = readNotes(all(chunks), 20_000);
        expect([notes.name, notes.refusals.knownFrom]).to.deep.equal(["a", first]);
        for (const index of [20_001, ...indexes.flatMap((one) => [one, one + 1])].filter(
          (one) => one >= first,
        ))
          expect(notes.refusals.has(index)).to.equal(indexes.includes(index));
      }),
    );
  });

  it("takes about a bit for each retained entry", () => {
    const refusals = new Refusals();
    const bytes = () => all(chunksOf(refusals)).reduce((sum, { length }) => sum + length, 0);
    for (let index = 0; index < 1_000_000; index += 3) refusals.add(index);
    expect(bytes()).to.be.within(125_000, 130_000);
    expect(readNotes(all(chunksOf(refusals)), 1_000_000).refusals.has(999_999)).to.equal(true);
    refusals.forgetBefore(999_999);
    expect(bytes()).to.be.below(1_000);
  });

  it("are unknown up to a snapshot of an earlier release, and invisible to its reader of outcomes", () => {
    const outcomes = new Outcomes();
    outcomes.keep(5, Uint8Array.of(7));
    expect(readNotes(all(outcomes.snapshot()), 9).refusals.knownFrom).to.equal(10);
    const chunks = all(withNotes(outcomes.snapshot(), { name: "a", refusals: new Refusals() }));
    expect(all(Outcomes.from(undefined, chunks).snapshot())).to.deep.equal(all(outcomes.snapshot()));
  });
});
