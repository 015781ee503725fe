import { expect } from "chai";
import { combine, javaScriptOf } from "#mutants/combine";

const original = `const limit = 3;
const double = (n) => n * 2;
const adder = (a) => (b) => a + b;
const pair = (n) => ({ n });
class Base { constructor(n) { this.n = n; } }
class Counter extends Base {
  constructor(n) { super(n); }
  sum() {
    let sum = 0;
    const limit = this.n;
    for (let i = 0; i < limit; i++) {
      if (i === 1) continue;
      sum += double(i);
    }
    return sum;
  }
}
const result = () => { return [new Counter(5).sum(), adder(1)(2), pair(1).n, limit].join(); };`;

const edits: readonly (readonly [find: string, replace: string])[] = [
  ["n * 2", "n * 3"],
  ["a + b", "a - b"],
  ["(b) => a + b", "() => a"],
  ["({ n })", "({ n: 7 })"],
  ["super(n)", "super(n + 1)"],
  ["continue", "break"],
  ["if (i === 1) continue;", ""],
  ["i < limit", "i <= limit"],
  ["const limit = this.n;", ""],
  ["    }\n    return sum;", "      return sum; }"],
];

function resultOf(code: string, active = -1): string {
  const body = `${code.replace(/^import .*?;/, "")}; return result();`;
  return new Function("$isActive", body)((number: number) => number === active);
}

describe("a module combined with its mutants", () => {
  it("behaves as the edited module when one switch is on, and as the original when none is", () => {
    const variants = edits.map(([find, replace], number) => ({
      number,
      code: original.replace(find, replace),
    }));
    const { code, switched } = combine(original, variants);
    expect(switched).to.have.members(variants.map(({ number }) => number));
    expect(resultOf(code)).to.equal(resultOf(original));
    for (const variant of variants) {
      expect(resultOf(variant.code), variant.code).to.not.equal(resultOf(original));
      expect(resultOf(code, variant.number), variant.code).to.equal(resultOf(variant.code));
    }
  });

  it("has no switch for an edit outside any block, or across two functions", () => {
    const constant = original.replace("limit = 3", "limit = 4");
    const two = original.replace("n * 2", "n * 3").replace("a + b", "a - b");
    const variants = [constant, two].map((code, number) => ({ number, code }));
    expect(combine(original, variants).switched).to.deep.equal([]);
  });

  it("imports compiled files", () => {
    expect(javaScriptOf('import { a } from "../a.ts";\nconst b: string = "./b.ts";')).to.equal(
      'import { a } from "../a.js";\nconst b = "./b.ts";',
    );
  });
});
