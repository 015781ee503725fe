import { expect } from "chai";
import { program, withPostgres } from "./support/postgres.ts";
import { isFull } from "./support/scale.js";

// test/databases has the tests that do not depend on the version of Node.js.
describe("PostgreSQL in a simulation", () => {
  const { run } = withPostgres();

  it("repeats a contended workload exactly", async function () {
    this.timeout(isFull ? 1_800_000 : 180_000);
    const { sometimes, warnings } = await run({
      client: program("contention.js"),
      faults: {
        crashNode: "1s",
        "process.downMax": "100ms",
        "postgres.resetAfterCommit": 0.02,
        "network.reset": 0.002,
      },
      seeds: isFull ? 100 : 2,
      checkDeterminism: true,
    });
    expect(warnings).to.deep.equal([]);
    expect(sometimes).to.have.keys("a notification arrives", "error 40P01", "error 40001", "error 55P03");
  });
});
