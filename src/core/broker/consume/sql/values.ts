/**
 * The values of SQL92 filters, with RocketMQ's conversions. A property is a string, and takes the type of the
 * value that it is compared with. Integers are `bigint`, and null is both a missing property and UNKNOWN.
 */
export type Value = string | bigint | number | boolean | null;

/** A property that cannot be converted. RocketMQ then rejects the message, whatever the rest of the expression. */
export const unconvertible: unique symbol = Symbol("unconvertible");
export type Result = Value | typeof unconvertible;

export const longMax: bigint = 2n ** 63n - 1n;
/** Bounds the cost of a comparison. */
const numberLengthMax = 128;
const intMax = 2n ** 31n - 1n;

function floatOf(text: string): number | undefined {
  if (text.length > numberLengthMax) return undefined;
  const trimmed = text.trim();
  if (/^[+-]?(?:NaN|Infinity)$/.test(trimmed)) return Number(trimmed);
  return /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?[df]?$/i.test(trimmed)
    ? Number.parseFloat(trimmed)
    : undefined;
}

/** Converts a string to the type of `other`. An integer has 32 bits unless `other` needs 64. */
function convert(text: string, other: bigint | number | boolean): Value | undefined {
  if (typeof other === "boolean") return text.length === 4 && text.toLowerCase() === "true";
  if (typeof other === "number") return floatOf(text);
  if (text.length > numberLengthMax || !/^[+-]?\d+$/.test(text)) return undefined;
  const [value, max] = [BigInt(text), other > intMax || other < -intMax ? longMax : intMax];
  return value <= max && value >= -max - 1n ? value : undefined;
}

/** As in Java, NaN is the largest number and -0.0 is below 0.0. */
function compareFloats(left: number, right: number): number {
  if (Object.is(left, right)) return 0;
  return left < right || Number.isNaN(right) || (left === right && Object.is(left, -0)) ? -1 : 1;
}

/** @returns the sign of `left - right`, or undefined if a string cannot be converted. */
export function compare(left: Value | undefined, right: Value | undefined): number | undefined {
  if (left === undefined || left === null || right === undefined || right === null) return undefined;
  if (typeof left === "string")
    return typeof right === "string"
      ? compare(floatOf(left), floatOf(right))
      : compare(convert(left, right), right);
  if (typeof right === "string")
    return typeof left === "boolean" ? undefined : compare(left, convert(right, left));
  if (typeof left === typeof right && typeof left !== "number")
    return left < right ? -1 : Number(left > right);
  if (typeof left === "boolean" || typeof right === "boolean") return -1;
  return compareFloats(Number(left), Number(right));
}

/** Unlike in standard SQL, two missing properties are equal, and a missing right operand is unequal. */
export function equals(left: Value, right: Value): Result {
  if (left === null) return right === null ? true : null;
  if (right === null) return false;
  if (typeof left === "string" && typeof right === "string") return left === right;
  const sign = compare(left, right);
  return sign === undefined ? unconvertible : sign === 0;
}

export function ordered(left: Value, right: Value, holds: (sign: number) => boolean): Result {
  if (left === null || right === null) return null;
  const sign = compare(left, right);
  return sign === undefined ? unconvertible : holds(sign);
}

/** AND if `decisive` is false, and OR if it is true. The right operand is evaluated only if it is needed. */
export function connect(decisive: boolean, left: Result, evaluateRight: () => Result): Result {
  if (left === decisive || left === unconvertible) return left;
  const right = evaluateRight();
  return right === !decisive ? left : right;
}
