import * as fs from "node:fs";
import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { isFull } from "./support/scale.js";
import { bugs } from "./support/simulations.js";

describe("a service with one bug", () => {
  const seeds = isFull ? 200 : 5;
  for (const [name, [message, options]] of Object.entries(bugs)) {
    it(`fails within 50 seeds: ${name}`, async () => {
      const error = await simulate({ ...options, seeds: 50, shrink: false, regressions: false }).catch(
        (thrown) => thrown,
      );
      expect(error.thrown?.message, error.stack).to.match(message);
      fs.rmSync(error.page);
    });

    it(`passes ${seeds} seeds once it is fixed: ${name}`, async () => {
      const { runs } = await simulate({ ...options, seeds, env: { FIXED: "1" } });
      expect(runs).to.have.length(seeds);
    });
  }
});

describe("a host that restarts again and again", () => {
  const restarts = isFull ? 1_000 : 100;
  // The heap starts above 20 MiB, and each start that stayed in it would add 1.5 MiB.
  const heapMiB = 120;

  it(`needs less than ${heapMiB} MiB of heap for ${restarts} restarts, and never runs while it is down`, async () => {
    const { runs } = await simulate({
      hosts: { a: "./services/ticking.js" },
      seed: 1,
      heapMiB,
      data: restarts,
      async client(sim) {
        const turnsWithin = async (ms) => {
          Buffer.prototype.turns = 0;
          await sim.sleep(ms);
          return Buffer.prototype.turns;
        };
        const active = { up: 0, down: 0 };
        for (let n = 0; n < sim.data; n++) {
          await (await fetch("http://a/")).text();
          if (await turnsWithin(2)) active.up += 1;
          await sim.crash("a");
          if (await turnsWithin(20)) active.down += 1;
          await sim.restart("a");
        }
        return active;
      },
    });
    expect(runs[0].value).to.deep.equal({ up: restarts, down: 0 });
  });

  it("is not kept in memory by a timer that is far from due", () =>
    simulate({
      hosts: { a: "../guest/programs/echo.cjs" },
      seed: 1,
      heapMiB,
      async client(sim) {
        for (let n = 0; n < 100; n++) await sim.restart("a");
      },
    }));
});
