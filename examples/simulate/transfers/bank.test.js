import { test } from "node:test";
import { postgres, simulate } from "quorumlog/simulate";

test("moves money exactly once", () =>
  simulate({
    hosts: { bank: "./bank.js", db: postgres({ schema: "./schema.sql" }) },
    env: { DATABASE_URL: "postgres://bank:secret@db/bank" },
    faults: "mixed",
    seconds: 5,
    setup() {},
    async client(sim) {
      const history = sim.history();
      await sim.clients(2, async ({ id, client }) => {
        const body = JSON.stringify({ id, from: 1, to: 2 + client, amount: 5 });
        await history.add(id, (signal) => fetch("http://bank:8080/", { method: "POST", body, signal }));
        const [{ sum }] = await sim.query("db", "select sum(balance) from accounts");
        sim.always(sum === 3000, "the total stays the same", { sum });
      });
      const made = (await sim.query("db", "select id from transfers")).map(({ id }) => id);
      await history.checkNoLostWrites(made);
      history.checkAtMostOnce(made);
    },
  }));
