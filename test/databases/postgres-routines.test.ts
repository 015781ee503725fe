import { expect } from "chai";
import { rewrite } from "#simulate/guest/databases/postgres/sql/rewrite";

const twoSteps = "begin perform from t; update t set n = 1; end";

/** The names that the code in a query reports when it runs. */
function reportsOf(sql: string): string[] {
  return Array.from(rewrite(sql).sql.matchAll(/quorumlog_runs\('+(.*?)'+\)/g), ([, name]) => name);
}

describe("the code that PostgreSQL runs without interleaving", () => {
  for (const [sql, ...names] of [
    [`create or replace procedure app."Pay"(language text) as '${twoSteps}' language plpgsql`, "Pay()"],
    ["create function f() returns void language 'sql' as $$ select from t; delete from t $$", "f()"],
    [`do language plpgsql $$ declare n int; ${twoSteps} $$`, "a DO block"],
    ["do $$ begin for i in 1..2 loop delete from t; end loop; end $$", "a DO block"],
    [`do $$ begin create function f() returns void as '${twoSteps}' language plpgsql; end $$`, "f()"],
    ["create function f() returns void language sql as 'update t set n = 1'"],
    ["create function f() returns int stable language sql as 'select n from t; select n from t'"],
    [
      "do $$ begin if a is distinct from b then x := extract(epoch from now()); end if; y := a is distinct from c; update t set n = x; end $$",
    ],
  ])
    it(`reports ${names[0] ?? "nothing"}, also if it is defined again from its stored text: ${sql}`, () => {
      expect(reportsOf(sql)).to.deep.equal(names);
      expect(reportsOf(rewrite(sql).sql)).to.deep.equal(names);
    });
});
