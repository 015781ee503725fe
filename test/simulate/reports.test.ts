import { expect } from "chai";
import { postgres, redis } from "quorumlog/simulate";
import { classicBug } from "./support/classic-bugs.ts";
import { withPackages } from "./support/installed.ts";
import { needsPostgres } from "./support/postgres.ts";

const reportOf = (options) =>
  withPackages(options).then(
    () => "the simulation passed",
    ({ message }) => message,
  );

describe("the report of a service with databases", function () {
  this.timeout(180_000);
  needsPostgres();

  it("finds an id at the end of a long value, and the write that replaced the value", async () => {
    const report = await reportOf({
      hosts: {
        db: postgres({ schema: "create table carts as select 1 as id, '' as items" }),
        cache: redis(),
      },
      client: "long-values.js",
    });
    expect(report).to.match(/update carts .*\(contains item7\)\n.*SET cart .*\(contains item7\)/);
    expect(report).to.match(/update carts .*\(overwrites it without item7\)/);
    expect(report).to.match(/SET cart .*\(overwrites it without item7\)/);
  });

  it("keeps the table of a statement with thousands of characters of columns", async () => {
    const report = await reportOf({
      hosts: { db: postgres({ schema: "create table articles (slug text)" }) },
      async client(sim) {
        const columns = Array.from({ length: 300 }, (_, n) => `slug as "column${n}"`);
        await sim.query("db", `select ${columns.join(", ")} from articles where slug = $1`, ["news"]);
        sim.always(false, "stop");
      },
    });
    expect(report).to.include(`select slug as "column0", … from articles where slug = $1 ['news']`);
  });

  it("names the connection of a stalled reply, and the lock that expired meanwhile", async () => {
    const report = await reportOf({
      ...classicBug("stock", false),
      faults: { stallRequest: "1s" },
      seconds: 10,
      seeds: 10,
    });
    expect(report).to.match(/! app stalls a request until .* to app#\d+ are delayed/);
    expect(report).to.match(
      /cache expires the key lock:stock.*! app#\d+ continues the stalled request, with/s,
    );
  });
});
