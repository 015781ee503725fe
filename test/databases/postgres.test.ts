import { expect } from "chai";
import { behaviours } from "../simulate/postgres/behaviours.js";
import { program, withPostgres } from "../simulate/support/postgres.ts";
import { isFull } from "../simulate/support/scale.js";

describe("PostgreSQL in a simulation @slow", function () {
  this.timeout(180_000);
  const { run } = withPostgres();

  for (const name of Object.keys(behaviours)) {
    const checkDeterminism = isFull || /random|lists|first waiter/.test(name);
    it(name, () =>
      run({ client: program("behaviours.js"), data: name, checkDeterminism, timeoutSeconds: 300 }),
    );
  }

  it("shows each anomaly at exactly the isolation levels that allow it", async () => {
    const { runs } = await run({ client: program("anomalies.js"), seeds: isFull ? 5 : 1 });
    for (const { value } of runs) {
      expect(value).to.deep.equal({
        "read uncommitted": ["lost update", "read skew", "write skew"],
        "read committed": ["lost update", "read skew", "write skew"],
        "repeatable read": ["write skew"],
        serializable: [],
      });
    }
  });
});
