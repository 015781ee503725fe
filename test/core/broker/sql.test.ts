import { expect } from "chai";
import * as fc from "fast-check";
import { parseSql } from "#core/broker/consume/sql/parser";
import { InvalidExpression } from "#core/broker/consume/sql/tokens";

const properties = new Map(
  Object.entries({ n: "5", price: "5.5", big: "9007199254740993", s: "it's", yes: "TRUE" }),
);
/** An expression is UNKNOWN if neither it nor its negation selects a message. */
const truthOf = (source: string): boolean | "neither" =>
  parseSql(source).matches(properties) ||
  (parseSql(`NOT (${source})`).matches(properties) ? false : "neither");

describe("an SQL92 filter", () => {
  it("evaluates as RocketMQ's does", () => {
    const cases = {
      true: `n = 5; n = '5'; n <> 6; n > -5 and n <= 5.0; n BETWEEN 5 AND 6; n NOT BETWEEN 6 AND 7; price > 5.25;
        big > 9007199254740992; big = 9007199254740993L; n < price; s = 'it''s'; s IN ('a', 'it''s'); s NOT IN ('a');
        s CONTAINS 't'; s STARTSWITH 'it'; s NOT ENDSWITH 'it'; yes = true; gone IS NULL; n IS NOT NULL;
        gone > 1 OR n = 5; n = 5 OR s > 1; n = 5 OR n = 6 AND n = 7; n /* five */ = 5; gone = missing`,
      false: `n = '05'; N IS NOT NULL; yes; gone > 1 AND n = 6; gone CONTAINS 'a'; gone NOT CONTAINS 'a'; n = gone;
        NOT n = 6; s = TRUE; s CONTAINS ''`,
      // From `price > 5` on, a conversion fails.
      neither: `gone = 1; gone <> 1; gone IN ('a'); gone BETWEEN 1 AND 2; gone > 1 AND n = 5; gone > 1 OR n = 6;
        -n < 0; NULL; price > 5; big > 5; s > 1 OR n = 5; s < n`,
    };
    for (const [truth, sources] of Object.entries(cases))
      for (const source of sources.split(";")) expect(String(truthOf(source)), source).to.equal(truth);
  });

  it("names the position and cause of an error", () => {
    const errors = {
      "n >>> AND": 'expected a property or a value but found ">", at position 4',
      "": "found the end",
      "s LIKE 'a%'": 'expected an operator or the end of the expression but found "LIKE"',
      "s = 'a": "unterminated string at position 5",
      "n != 5": "unexpected character !",
      "s > 'a'": "only numbers and properties",
      "n = NULL": "use IS NULL",
      "n IN (1)": "expected a string",
      "n BETWEEN 2 AND 1": "is empty",
      "n = 9223372036854775808": "out of range",
      "5 AND n = 5": "a value is used as a condition",
      ["(".repeat(30_000)]: "nested parentheses",
      ["-+".repeat(15_000)]: "operators",
      [`n IN (${"'',".repeat(10_000)}'')`]: "strings in lists",
    };
    for (const [source, error] of Object.entries(errors))
      expect(() => parseSql(source)).to.throw(InvalidExpression, error);
  });

  it("either refuses or evaluates any sequence of tokens", async () => {
    const tokens = "n s gone 5 1e9 'a' ( ) , = <> < - NOT AND OR IS NULL IN BETWEEN TRUE CONTAINS ' /*".split(
      " ",
    );
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...tokens), { maxLength: 7 }), (some) => {
        try {
          expect(parseSql(some.join(" ")).matches(properties)).to.be.a("boolean");
        } catch (error) {
          if (!(error instanceof InvalidExpression)) throw error;
        }
      }),
      { numRuns: 1_000 },
    );
  });
});
