import { expect } from "chai";
import { bothOutputs } from "./support/run.ts";

// The simulated file system is that of Linux.
(process.platform === "linux" ? describe : describe.skip)("node:fs in a simulated process", () => {
  it("gives the results and errors of the real one for a random sequence of calls @slow", async () => {
    const { real, simulated } = await bothOutputs("files-random.cjs", { args: ["1", "1500"] });
    expect(real.split("\n")).to.have.length(1_501);
    expect(simulated).to.equal(real);
  });

  it("creates temporary files as the real one does @slow", async () => {
    const { real, simulated } = await bothOutputs("mkstemp.cjs");
    expect(real).to.include("ENOENT");
    expect(simulated).to.equal(real);
  });

  it("matches the real one for handles, streams, directories, copies and devices @slow", async () => {
    const { real, simulated } = await bothOutputs("files-api.cjs");
    expect(real).to.include('async context: "kept"');
    expect(simulated).to.equal(real);
  });
});
