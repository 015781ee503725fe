import { expect } from "chai";
import { rehearse } from "./support/rehearsal.ts";

describe("metadata servers that crash, stall and lose each other", function () {
  this.timeout(120_000);
  for (let seed = 1; seed <= 2; seed++)
    it(`keep what they answered, in order, and each session for its lease: seed ${seed} @slow`, () => {
      const { faults, sets } = rehearse(seed, 3);
      expect(faults).to.deep.equal([]);
      expect(sets).to.be.above(100);
    });
});
