/** Checks for the values of options. Each takes the option's path, such as `hosts.a.env`, for its error. */
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";
import { deserialize, serialize } from "node:v8";
import { suggestion } from "../prod/platform/process/suggest.ts";

/** The options of a simulation are invalid. */
export class OptionError extends TypeError {
  override readonly name = "OptionError";
}

export type Fields = Readonly<Record<string, unknown>>;

export function invalid(option: string, expected: string, value: unknown): OptionError {
  const got = inspect(value, { depth: 0, maxArrayLength: 4, maxStringLength: 60, breakLength: 200 });
  return new OptionError(`${option} must be ${expected}, but is ${value === undefined ? "missing" : got}.`);
}

/** @param known the valid keys, if not every key is. */
export function fieldsOf(option: string, value: unknown, known?: readonly string[]): Fields {
  // `instanceof` would reject the objects of a runner that loads tests in a context of their own.
  if (Object.prototype.toString.call(value) !== "[object Object]") throw invalid(option, "an object", value);
  const fields = value as Fields;
  const unknown = Object.keys(fields).find((key) => known?.includes(key) === false);
  if (unknown === undefined) return fields;
  throw new OptionError(`Unknown key "${unknown}" in ${option}.${suggestion(unknown, known ?? [])}`);
}

export function listOf<T>(option: string, value: unknown, item: (option: string, value: unknown) => T): T[] {
  if (!Array.isArray(value)) throw invalid(option, "an array", value);
  return value.map((element, i) => item(`${option}[${i}]`, element));
}

export function checkedString(option: string, value: unknown): string {
  if (typeof value !== "string") throw invalid(option, "a string", value);
  return value;
}

export function flagOf(option: string, value: unknown): boolean {
  if (typeof value !== "boolean") throw invalid(option, "true or false", value);
  return value;
}

export function integerOf(option: string, value: unknown, min: number, max: number): number {
  if (Number.isInteger(value) && Number(value) >= min && Number(value) <= max) return Number(value);
  throw invalid(option, `a whole number from ${min} to ${max}`, value);
}

/** @returns microseconds, at least 1. */
export function secondsOf(option: string, value: unknown, max: number): number {
  if (typeof value === "number" && value >= 0 && value <= max) return Math.max(1, Math.round(value * 1e6));
  throw invalid(option, `a number of seconds from 0 to ${max}`, value);
}

export function pathOf(option: string, value: unknown): string {
  const text = value instanceof URL ? value.href : value;
  if (typeof text !== "string" || text === "" || (value instanceof URL && value.protocol !== "file:"))
    throw invalid(option, "a path or a file URL", text);
  return text.startsWith("file:") ? fileURLToPath(text) : text;
}

/** A copy, so that a `check` that changes the original cannot change later runs. */
export function cloneable(option: string, data: unknown): unknown {
  try {
    return deserialize(serialize(data));
  } catch (error) {
    throw new OptionError(
      `${option} must be plain data that can be copied into the simulation: ${(error as Error).message}`,
    );
  }
}
