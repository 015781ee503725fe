import { expect } from "chai";
import { describeCommands } from "#simulate/guest/databases/postgres/sql/commands";
import { rewrite } from "#simulate/guest/databases/postgres/sql/rewrite";

describe("rewriting SQL for a simulated PostgreSQL", () => {
  it("leaves data, names, comments and incomplete text alone", () => {
    const unchanged = [
      `select 'current_date', E'\\' current_date', $a$ $$ current_date $a$, "current_date", t.current_date`,
      "select 1 as localtime /* /* */ current_date */ -- current_date",
      "update jobs set lock_timeout = 5, state = 'now' where data->>'today' <> 'now' and data->'now' = 'now'::text",
      "do $$ begin update jobs set lock_timeout = 5; raise notice 'current_date'; end $$",
      "copy (select substring(a from 'b') from t) to stdout",
      "explain (analyze false) select * from t tablesample system (5) repeatable (1)",
      `insert into t values ('${"it''s ".repeat(300_000)}')`,
      "do $$ current_date",
      "do $$ begin revoke grant option for execute on function f from r; create trigger g after insert on t execute function f(); end $$",
      "do $$ begin select case when a then commit else rollback end from t; commit := 1; end $$",
      "do '",
      "/*",
    ];
    for (const sql of unchanged) expect(rewrite(sql).sql).to.equal(sql);
  });

  it("finds the clock in nested code", () => {
    expect(rewrite("do 'begin perform ''a'', CURRENT_DATE; end'").sql).to.equal(
      `do 'begin perform ''a'',  "current_date"(); end'`,
    );
  });

  it("does not split the body of a function or a rule", () => {
    const sql = `create function f() returns int begin atomic select case when true then 1 end; select 2; end;
      create rule r as on insert to t do (select 1; select 2);; commit`;
    expect(describeCommands(sql).map(({ role }) => role)).to.deep.equal(["changes", "changes", "commits"]);
  });

  it("refuses statements that reach outside the simulation", () => {
    expect(() => rewrite("select 1; COPY t TO PROGRAM 'true'")).to.throw("COPY with a file or a program");
    expect(() => rewrite("explain (format json, analyze) table t")).to.throw("EXPLAIN ANALYZE");
    expect(() => rewrite("alter system set work_mem = 64")).to.throw("ALTER SYSTEM");
  });
});
