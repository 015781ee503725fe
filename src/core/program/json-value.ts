import { jsonDepthMax } from "./json-limits.ts";

/** A stored value may wrap the deepest command. JSON.stringify and `copyOf` both have stack for this many levels. */
const valueDepthMax = jsonDepthMax + 500;
/** How much of a path a message shows. */
const shownStepsMax = 8;
const shownStepCharsMax = 100;
export const jsonValueRemedy = "Use only null, booleans, finite numbers, strings, arrays and plain objects";

type Fields = { [key: string]: unknown };

/** A value that JSON would not preserve. */
export class NotJson extends TypeError {
  /** The way to the value, innermost step first. */
  readonly steps: (string | number)[] = [];

  /** @param root what the caller calls the whole value. */
  describe(root: string): string {
    const path = this.steps
      .slice(-shownStepsMax)
      .reverse()
      .map((step) => (typeof step === "string" ? step.slice(0, shownStepCharsMax) : step))
      .map((step) =>
        typeof step === "string" && /^[a-z_$][\w$]*$/i.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`,
      );
    const rest = this.steps.length > shownStepsMax ? "..." : "";
    return `${root}${path.join("")}${rest} is ${this.message}, which JSON does not preserve. ${jsonValueRemedy}`;
  }
}

/**
 * Copies a value that consists of null, booleans, finite numbers, strings, arrays and plain objects. The copy is what
 * JSON.parse would return for its JSON: it shares no object, has no field that is undefined, and has 0 for -0.
 * @throws NotJson for any other value.
 */
export function jsonCopy<T>(value: T): T {
  return copyOf(value, 0, false) as T;
}

/**
 * The JSON of a value that `jsonCopy` accepts. An object may also define its own JSON with `toJSON`, as a Date does.
 * @throws NotJson.
 */
export function jsonText(value: unknown): string {
  return JSON.stringify(copyOf(value, 0, true));
}

function copyOf(given: unknown, depth: number, usesToJson: boolean): unknown {
  const value = usesToJson ? ownJsonOf(given) : given;
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") {
    if (Number.isFinite(value)) return value === 0 ? 0 : value;
    throw new NotJson(String(value));
  }
  if (typeof value !== "object") throw new NotJson(value === undefined ? "undefined" : `a ${typeof value}`);
  if (depth >= valueDepthMax) throw new NotJson(`circular, or nested more than ${valueDepthMax} levels deep`);
  let step: string | number | undefined;
  try {
    if (Array.isArray(value)) {
      if (Object.values(value).length > value.length) throw new NotJson("an array with named fields");
      const items: unknown[] = [];
      for (step = 0; step < value.length; step++) items.push(copyOf(value[step], depth + 1, usesToJson));
      return items;
    }
    checkPlain(value);
    const fields: Fields = {};
    for (step of Object.keys(value)) {
      const field = (value as Fields)[step];
      if (field !== undefined) defineField(fields, step, copyOf(field, depth + 1, usesToJson));
    }
    return fields;
  } catch (error) {
    if (error instanceof NotJson && step !== undefined) error.steps.push(step);
    throw error;
  }
}

function ownJsonOf(value: unknown): unknown {
  const toJson = (value as { readonly toJSON?: unknown } | null | undefined)?.toJSON;
  if (typeof toJson !== "function") return value;
  const json: unknown = toJson.call(value);
  if (json === null && tagOf(value) === "Date") throw new NotJson("an invalid Date");
  return json;
}

/** An instance of a class may have private fields and getters, and would come back without its methods. */
function checkPlain(value: object): void {
  const prototype: object | null = Object.getPrototypeOf(value);
  // Under Jest, the objects of a test have the `Object.prototype` of another realm.
  const isPlain =
    prototype === Object.prototype ||
    prototype === null ||
    (Object.getPrototypeOf(prototype) === null && Object.keys(prototype).length === 0);
  if (!isPlain) throw new NotJson(`an instance of ${classOf(value)}`);
  for (const symbol of Object.getOwnPropertySymbols(value))
    if (Object.prototype.propertyIsEnumerable.call(value, symbol))
      throw new NotJson("an object with a symbol as a key");
}

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function classOf(value: object): string {
  const tag = tagOf(value);
  return tag === "Object" ? value.constructor?.name || "a class" : tag;
}

/** JSON.parse can create a field called `__proto__`, and assigning to that would replace the prototype. */
export function defineField(fields: object, key: string | symbol, value: unknown): void {
  if (key === "__proto__")
    Object.defineProperty(fields, key, { value, writable: true, enumerable: true, configurable: true });
  else (fields as { [key: string | symbol]: unknown })[key] = value;
}

/**
 * A replacer for JSON.stringify, for results, which are not stored. Of the objects it accepts only arrays and those
 * whose content is their fields.
 * @throws NotJson for a Map, an iterator and the like.
 */
export function refuseOpaque(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") throw new NotJson("a bigint");
  if (typeof value !== "object" || value === null || Array.isArray(value) || tagOf(value) === "Object")
    return value;
  throw new NotJson(`an instance of ${tagOf(value)}`);
}
