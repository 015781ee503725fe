import { expect } from "chai";
import { bothOutputs } from "./support/run.ts";

describe("a simulated process prints the same as a real one", () => {
  for (const program of [
    "event-loop.cjs",
    "library.cjs",
    "sockets.cjs",
    "vm.cjs",
    "messages.cjs",
    "watch.cjs",
    "machine.cjs",
  ])
    it(`${program} @slow`, async () => {
      const { real, simulated } = await bothOutputs(program, { args: ["an argument"] });
      expect(real.split("\n").length).to.be.above(10);
      expect(simulated).to.equal(real);
    });
});
