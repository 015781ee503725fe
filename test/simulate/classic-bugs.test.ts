import { expect } from "chai";
import { SimulationError, simulate } from "quorumlog/simulate";
import { classicBug, classicBugs } from "./support/classic-bugs.ts";
import { needsPostgres } from "./support/postgres.ts";
import { isFull } from "./support/scale.js";

describe("the preset of faults", function () {
  this.timeout(isFull ? 1_800_000 : 300_000);
  needsPostgres();

  for (const [name, { bug }] of Object.entries(classicBugs))
    it(`finds ${bug}, and passes the fixed service`, async () => {
      const error = await simulate({ ...classicBug(name, false), seeds: 10, shrink: false }).catch(
        (thrown) => thrown,
      );
      expect(error).to.be.instanceOf(SimulationError);
      expect(error.kind, error.message).to.be.oneOf(["assertion", "history"]);
      await simulate({
        ...classicBug(name, true),
        ...(isFull ? { seeds: 50 } : { seed: error.seed, strict: false }),
      });
    });
});
