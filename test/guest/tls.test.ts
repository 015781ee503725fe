import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { selfSigned } from "#prod/platform/tls/self-signed";
import { Authority } from "../prod/support/authority.ts";
import { bothOutputs, passed, printed, run } from "./support/run.ts";

describe("simulated TLS @slow", () => {
  it("looks the same to clients and servers as real TLS", async () => {
    const { cert, key } = selfSigned();
    for (const seed of [1, 2, 3]) {
      const { real, simulated } = await bothOutputs("tls.cjs", { args: [cert, key], seed });
      expect(real).to.include("interruptedHandshake");
      expect(simulated).to.equal(real);
    }
  }).timeout(120_000);

  it("lets a host trust the same issuers as real TLS", async () => {
    const root = new Authority("root");
    const intermediate = new Authority("intermediate", {}, root);
    const [direct, indirect] = [root, intermediate]
      .map((ca) => ca.node("a"))
      .map(({ certificate, key }) => ({ cert: certificate, key }));
    const { cert, key } = selfSigned();
    const cas = {
      root: root.certificate,
      intermediate: intermediate.certificate,
      foreign: new Authority().certificate,
    };
    const args = [JSON.stringify({ ...cas, direct, indirect, selfSigned: { cert, key } })];
    const entry = fileURLToPath(new URL("programs/tls-issuers.cjs", import.meta.url));
    const real = execFileSync(process.execPath, [entry, ...args], { encoding: "utf8" });
    const outcome = passed(
      await run({ hosts: { a: { entry, args: [...args, "60000"] } }, client: (sim) => sim.sleep(5000) }),
    );
    expect(real).to.include('forgottenCa "UNABLE_TO_VERIFY_LEAF_SIGNATURE"').and.include("defaultCa [true");
    expect(printed(outcome, "a")).to.equal(real);
  }).timeout(120_000);
});
