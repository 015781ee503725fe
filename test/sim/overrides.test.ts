import { expect } from "chai";
import { faultAliases } from "#sim/nemesis/catalogue";
import { parseOverrides } from "#sim/overrides";

describe("overrides", () => {
  it("accept the alias of a nemesis fault as its name", () => {
    for (const [alias, name] of Object.entries(faultAliases))
      expect(parseOverrides({ [`nemesis.${alias}`]: "2s" })).to.deep.equal({
        [`nemesis.${name}`]: 2_000_000,
      });
  });
});
