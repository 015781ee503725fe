import { expect } from "chai";
import { describeCommands } from "#simulate/guest/databases/postgres/sql/commands";
import { findSteps } from "#simulate/guest/databases/postgres/sql/routines";

const twoSteps = "language plpgsql as $$ begin perform from t; update t set n = 1; end $$";

/** What the last statement runs, after the others have defined it. */
function stepsOf(sql: string): string[] {
  const routines = describeCommands(sql).map(({ routine }) => routine);
  const defined = routines.flatMap((routine) =>
    routine?.name === undefined ? [] : [[routine.name, routine]],
  );
  return findSteps(routines.at(-1), new Map(defined));
}

describe("the code that PostgreSQL runs without interleaving", () => {
  const trigger = `create function audit() returns trigger ${twoSteps};
    create trigger audited before update of n or delete on app."Orders" for each row execute function audit();`;

  it("includes every routine of a statement, so that accepting one hides no other", () => {
    const both = `create function a() returns void ${twoSteps}; create function b() returns void ${twoSteps};`;
    expect(stepsOf(`${both} select a(), b()`)).to.deep.equal(["a()", "b()"]);
  });

  for (const [statement, fires] of [
    ['update only app."Orders" set n = 1', true],
    ['with gone as (delete from "Orders" returning n) select n from gone', true],
    ['insert into "Orders" values (1) on conflict (id) do update set n = 2', true],
    ['merge into "Orders" using t on true when matched then delete', true],
    [`create function f() returns void language sql as 'delete from "Orders"'; select f()`, true],
    ['insert into "Orders" values (1)', false],
    ['select n from "Orders" for update', false],
    ["update t set n = 1", false],
    ['drop trigger if exists audited on "Orders"; delete from "Orders"', false],
  ])
    it(`${fires ? "includes" : "excludes"} a trigger for: ${statement}`, () => {
      expect(stepsOf(`${trigger} ${statement}`)).to.deep.equal(fires ? ["audit()"] : []);
    });

  it("excludes expressions that only spell FROM", () => {
    const body =
      "begin if a is distinct from b then x := extract(epoch from now()); end if; y := a is distinct from c; update t set n = x; end";
    expect(stepsOf(`do $$ ${body} $$`)).to.deep.equal([]);
  });
});
