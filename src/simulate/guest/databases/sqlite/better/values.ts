/** How better-sqlite3 converts values and binds parameters. The messages are those of its addon. */
import { codes, fitsInt64, type SqlValue, viewBytes } from "../c-api.ts";
import type { Statement } from "../statement.ts";

const tooMany = "Too many parameter values were provided";
const tooBig = "The bound string, buffer, or bigint is too big";

export function fromSql(value: SqlValue, usesBigInts: boolean): unknown {
  if (typeof value === "bigint") return usesBigInts ? value : Number(value);
  return value instanceof Uint8Array ? Buffer.from(value.buffer) : value;
}

function toSql(value: unknown): SqlValue | undefined {
  if (value === null || value === undefined) return null;
  if (typeof value === "number" || typeof value === "string") return value;
  if (typeof value === "bigint") return fitsInt64(value) ? value : undefined;
  return ArrayBuffer.isView(value) ? viewBytes(value) : undefined;
}

/** @param origin begins the error message. */
export function resultToSql(value: unknown, origin: string): SqlValue {
  const converted = toSql(value);
  if (converted !== undefined) return converted;
  throw typeof value === "bigint"
    ? new RangeError(`${origin} a bigint that was too big`)
    : new TypeError(`${origin} an invalid value`);
}

/** The argument of a method such as `pluck`, which defaults to true. */
export function toggle(args: readonly unknown[]): boolean {
  const isOn = args.length === 0 || args[0];
  if (typeof isOn !== "boolean") throw new TypeError("Expected first argument to be a boolean");
  return isOn;
}

function bindValue(statement: Statement, index: number | undefined, value: unknown): void {
  const converted = toSql(value);
  if (converted === undefined)
    throw typeof value === "bigint"
      ? new RangeError(tooBig)
      : new TypeError("SQLite3 can only bind numbers, strings, bigints, buffers, and null");
  if (index === undefined) throw new RangeError(tooMany);
  if (statement.bind(index, converted) !== codes.ok) throw new RangeError(tooBig);
}

function bindNamed(statement: Statement, values: object): void {
  for (const [index, name] of statement.parameterNames.entries()) {
    const key = name?.slice(1);
    if (key === undefined) continue;
    if (!Object.hasOwn(values, key)) throw new RangeError(`Missing named parameter "${key}"`);
    bindValue(statement, index, Reflect.get(values, key));
  }
}

export function bindArguments(statement: Statement, args: readonly unknown[]): void {
  const unbound = statement.parameterNames.flatMap((name, index) => (name === null ? [index] : [])).reverse();
  const hasNames = unbound.length < statement.parameterNames.length;
  let areNamesBound = false;
  for (const argument of args) {
    const isObject = Object(argument) === argument && !ArrayBuffer.isView(argument);
    if (Array.isArray(argument)) for (const value of argument) bindValue(statement, unbound.pop(), value);
    else if (isObject && Object.getPrototypeOf(Object.getPrototypeOf(argument) ?? argument) === null) {
      if (areNamesBound) throw new TypeError("You cannot specify named parameters in two different objects");
      bindNamed(statement, argument as object);
      areNamesBound = true;
    } else if (isObject && hasNames)
      throw new TypeError("Named parameters can only be passed within plain objects");
    else bindValue(statement, unbound.pop(), argument);
  }
  if (hasNames && !areNamesBound) throw new TypeError("Missing named parameters");
  if (unbound.length > 0) throw new RangeError("Too few parameter values were provided");
}
