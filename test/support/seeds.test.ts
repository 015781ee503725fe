import { expect } from "chai";
import * as fc from "fast-check";

describe("property tests", () => {
  it("get the seed of the run", () => {
    expect(fc.readConfigureGlobal().seed).to.equal(Number(process.env["PROPERTY_SEED"] ?? 1));
  });
});
