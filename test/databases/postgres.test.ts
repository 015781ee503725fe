import { expect } from "chai";
import { behaviours } from "../simulate/postgres/behaviours.js";
import { program, withPostgres } from "../simulate/support/postgres.ts";
import { isFull } from "../simulate/support/scale.js";

/** Some behaviours use a DO block or a second database on purpose. */
const accept = ["a DO block", "db database"];

describe("PostgreSQL in a simulation @slow", function () {
  this.timeout(180_000);
  const { run } = withPostgres();

  for (const name of Object.keys(behaviours)) {
    const checkDeterminism = isFull || /random|lists|first waiter/.test(name);
    it(name, () =>
      run({ client: program("behaviours.js"), data: name, checkDeterminism, timeoutSeconds: 300, accept }),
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
