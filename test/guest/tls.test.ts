import { expect } from "chai";
import { selfSigned } from "#prod/platform/tls/self-signed";
import { bothOutputs } from "./support/run.ts";

describe("simulated TLS @slow", () => {
  it("looks the same to clients and servers as real TLS", async () => {
    const { cert, key } = selfSigned();
    for (const seed of [1, 2, 3]) {
      const { real, simulated } = await bothOutputs("tls.cjs", { args: [cert, key], seed });
      expect(real).to.include("interruptedHandshake");
      expect(simulated).to.equal(real);
    }
  }).timeout(120_000);
});
