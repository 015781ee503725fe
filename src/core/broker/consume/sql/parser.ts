import { InvalidExpression, type Token, tokensOf } from "./tokens.ts";
import {
  compare,
  connect,
  equals,
  longMax,
  ordered,
  type Result,
  unconvertible,
  type Value,
} from "./values.ts";

type Properties = ReadonlyMap<string, string>;

interface Expression {
  readonly kind: "condition" | "property" | "other";
  /** The value of a literal. */
  readonly literal?: Value;
  evaluate(properties: Properties): Result;
}

export interface SqlFilter {
  /** The number of operators, by which the cost of `matches` grows. */
  readonly operators: number;
  matches(properties: Properties): boolean;
}

const operatorsMax = 256;
const depthMax = 32;
const listedMax = 4_096;

const orders: { readonly [symbol: string]: (sign: number) => boolean } = {
  ">": (sign) => sign > 0,
  ">=": (sign) => sign >= 0,
  "<": (sign) => sign < 0,
  "<=": (sign) => sign <= 0,
};
const searches = { CONTAINS: "includes", STARTSWITH: "startsWith", ENDSWITH: "endsWith" } as const;
const words: { readonly [keyword: string]: Value } = { TRUE: true, FALSE: false, NULL: null };

/** A condition on the value of an operand. */
const about = (operand: Expression, test: (value: Value, properties: Properties) => Result): Expression => ({
  kind: "condition",
  evaluate: (properties) => {
    const value = operand.evaluate(properties);
    return value === unconvertible ? value : test(value, properties);
  },
});
const not = (operand: Expression): Expression => about(operand, (value) => (value === null ? null : !value));

function against(left: Value, right: Result, holds: (sign: number) => boolean): Result {
  return left === null ? null : right === unconvertible ? right : ordered(left, right, holds);
}

/**
 * Parses RocketMQ's subset of SQL92. From the loosest binding to the tightest: OR; AND; `=`, `<>` and
 * IS [NOT] NULL; the other comparisons; NOT and signs. So, unlike in SQL, `NOT a = 1` means `(NOT a) = 1`.
 * @throws InvalidExpression
 */
export const parseSql = (source: string): SqlFilter => new Parser(source).filter();

class Parser {
  private readonly tokens: Generator<Token, Token>;
  private token: Token;
  private operators = 0;
  private listed = 0;
  private depth = 0;

  constructor(source: string) {
    this.tokens = tokensOf(source);
    this.token = this.tokens.next().value;
  }

  filter(): SqlFilter {
    const { evaluate } = this.condition(this.or());
    if (this.token.kind !== "end") this.expected("an operator or the end of the expression");
    return { operators: this.operators, matches: (properties) => evaluate(properties) === true };
  }

  private fail(problem: string): never {
    throw new InvalidExpression(`${problem}, at position ${this.token.position}`);
  }

  private expected(what: string): never {
    const { kind, text } = this.token;
    this.fail(`expected ${what} but found ${kind === "end" ? "the end" : `"${text.slice(0, 40)}"`}`);
  }

  private advance(): string {
    const { text } = this.token;
    this.token = this.tokens.next().value;
    return text;
  }

  private accept<const T extends string>(...symbols: readonly T[]): T | undefined {
    const symbol =
      this.token.kind === "symbol" ? symbols.find((candidate) => candidate === this.token.text) : undefined;
    if (symbol !== undefined) this.advance();
    return symbol;
  }

  private operator<const T extends string>(...symbols: readonly T[]): T | undefined {
    const symbol = this.accept(...symbols);
    if (symbol !== undefined && ++this.operators > operatorsMax)
      this.fail(`more than ${operatorsMax} operators`);
    return symbol;
  }

  private require(symbol: string): void {
    if (this.accept(symbol) === undefined) this.expected(symbol);
  }

  private string(): string {
    return this.token.kind === "string" ? this.advance() : this.expected("a string");
  }

  /** A bare property is never true, because it is a string. */
  private condition(operand: Expression): Expression {
    if (operand.kind === "property") return about(operand, (value) => (value === null ? null : false));
    return operand.kind === "condition" ? operand : this.fail("a value is used as a condition");
  }

  private numeric(operand: Expression): Expression {
    if (operand.kind === "condition" || typeof operand.literal === "string")
      this.fail("only numbers and properties can be compared by size");
    return operand;
  }

  private or(): Expression {
    return this.chain("OR", () => this.chain("AND", () => this.equality()));
  }

  private chain(symbol: "AND" | "OR", operand: () => Expression): Expression {
    let left = operand();
    while (this.operator(symbol) !== undefined) {
      const [first, second] = [this.condition(left), this.condition(operand())];
      left = about(first, (value, all) => connect(symbol === "OR", value, () => second.evaluate(all)));
    }
    return left;
  }

  private equality(): Expression {
    for (let left = this.comparison(); ;) {
      const symbol = this.operator("=", "<>", "IS");
      if (symbol === undefined) return left;
      const isNegated = symbol === "IS" ? this.accept("NOT") !== undefined : symbol === "<>";
      if (symbol === "IS") this.require("NULL");
      left = symbol === "IS" ? about(left, (value) => value === null) : this.equal(left, this.comparison());
      if (isNegated) left = not(left);
    }
  }

  private equal(left: Expression, right: Expression): Expression {
    if (left.literal === null || right.literal === null) this.fail("use IS NULL to compare with NULL");
    if (typeof left.literal === "boolean" && right.literal !== undefined && right.kind !== "condition")
      this.fail("TRUE or FALSE is compared with another type");
    return about(left, (value, properties) => {
      const other = right.evaluate(properties);
      return other === unconvertible ? other : equals(value, other);
    });
  }

  private comparison(): Expression {
    for (let left = this.unary(); ;) {
      const holds = orders[this.operator(">", ">=", "<", "<=") ?? ""];
      if (holds !== undefined) {
        const right = this.numeric(this.unary());
        left = about(this.numeric(left), (value, all) => against(value, right.evaluate(all), holds));
        continue;
      }
      const isNegated = this.accept("NOT") !== undefined;
      const symbol = this.operator("BETWEEN", "IN", "CONTAINS", "STARTSWITH", "ENDSWITH");
      if (symbol === undefined)
        return isNegated ? this.expected("BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH") : left;
      if (symbol === "BETWEEN") left = this.between(this.numeric(left), isNegated);
      else if (symbol === "IN") left = this.list(left, isNegated);
      else {
        const part = this.string();
        left = about(
          left,
          (value) => typeof value === "string" && part !== "" && value[searches[symbol]](part) !== isNegated,
        );
      }
    }
  }

  private between(operand: Expression, isNegated: boolean): Expression {
    const low = this.numeric(this.unary());
    this.require("AND");
    const high = this.numeric(this.unary());
    if (!isNegated && compare(high.literal, low.literal) === -1) this.fail("the range of BETWEEN is empty");
    const inRange = about(operand, (value, all) =>
      connect(
        false,
        against(value, low.evaluate(all), (sign) => sign >= 0),
        () => against(value, high.evaluate(all), (sign) => sign <= 0),
      ),
    );
    return isNegated ? not(inRange) : inRange;
  }

  private list(operand: Expression, isNegated: boolean): Expression {
    if (operand.kind !== "property") this.fail("IN must follow a property");
    const members = new Set<Value>();
    this.require("(");
    do {
      if (++this.listed > listedMax) this.fail(`more than ${listedMax} strings in lists`);
      members.add(this.string());
    } while (this.accept(",") !== undefined);
    this.require(")");
    return about(operand, (value) => (value === null ? null : members.has(value) !== isNegated));
  }

  private unary(): Expression {
    const symbol = this.operator("+", "-", "NOT");
    if (symbol === undefined) return this.primary();
    const operand = this.unary();
    if (symbol !== "-") return symbol === "+" ? operand : not(this.condition(operand));
    const negate = (value: Value) => (typeof value === "bigint" || typeof value === "number" ? -value : null);
    return { ...about(operand, negate), kind: "other" };
  }

  private primary(): Expression {
    if (this.accept("(") !== undefined) {
      if (++this.depth > depthMax) this.fail(`more than ${depthMax} nested parentheses`);
      const inner = this.or();
      this.require(")");
      this.depth -= 1;
      return inner;
    }
    if (this.token.kind === "name") {
      const name = this.advance();
      return { kind: "property", evaluate: (properties) => properties.get(name) ?? null };
    }
    const literal = this.literal();
    const kind = literal === null || typeof literal === "boolean" ? "condition" : "other";
    this.advance();
    return { kind, literal, evaluate: () => literal };
  }

  private literal(): Value {
    const { kind, text } = this.token;
    if (kind === "string") return text;
    if (kind === "symbol" || kind === "end") {
      const word = words[text];
      return word === undefined ? this.expected("a property or a value") : word;
    }
    const number = kind === "integer" && text.length <= 20 ? BigInt(text.replace(/l$/i, "")) : Number(text);
    const isValid = kind === "integer" ? number <= longMax : Number.isFinite(number);
    return isValid ? number : this.fail("a number is out of range");
  }
}
