import { expect } from "chai";
import { bothOutputs, passed, printed, run } from "./support/run.ts";

describe("keys, signatures and ciphertexts in a simulated process @slow", () => {
  it("are valid, never repeat, and depend only on the seed", async () => {
    const lines = (text: string) => text.split("\n").filter((line) => /^\S+$/.test(line));
    const simulate = async (seed: number) => lines(printed(passed(await run({ client: "keys.cjs", seed }))));
    const { real, simulated } = await bothOutputs("keys.cjs");
    expect(await simulate(1)).to.deep.equal(lines(simulated));
    expect(new Set([...lines(simulated), ...(await simulate(2))]).size).to.equal(2 * lines(real).length);
  });
});
