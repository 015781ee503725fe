/** The ids that a failure names. Its report follows them through the timeline. */
import { isMap, isProxy, isSet } from "node:util/types";

const keysMax = 4;
const keyCharsMax = 200;
const valuesMax = 200;
/** An element of a list, or a property named like an id. Other numbers are usually amounts. */
const idProperty = /^\d+$|^(id|key)s?$|_(id|key)s?$|[a-z](Id|ID|Key)s?$/;

/** The strings in `details` and the numbers that look like ids, then the ids in `text`. It runs no getter. */
export function namedKeys(text: string, details?: unknown): string[] {
  const keys: string[] = [];
  const values: [value: unknown, isId: boolean][] = [[details, true]];
  for (const [value, isId] of values) {
    if (typeof value === "string") keys.push(...(/\s/.test(value) ? idsIn(value) : [value]));
    else if (isId && (typeof value === "number" || typeof value === "bigint")) keys.push(String(value));
    else if (typeof value === "object" && value !== null && !isProxy(value))
      for (const [name, member] of membersOf(value).slice(0, valuesMax - values.length))
        values.push([member, idProperty.test(name)]);
  }
  const usable = [...keys, ...idsIn(text)].filter((key) => key !== "" && key.length <= keyCharsMax);
  return [...new Set(usable)].slice(0, keysMax);
}

/** Matches the key as a whole word. A number is not matched as a placeholder or as part of a decimal. */
export function keyPattern(key: string): RegExp {
  const escaped = RegExp.escape(key);
  return new RegExp(/^\d+$/.test(key) ? `(?<![\\w$.-])${key}(?![\\w-]|\\.\\d)` : `(?<!\\w)${escaped}(?!\\w)`);
}

function membersOf(value: object): [name: string, member: unknown][] {
  if (isSet(value)) return [...Set.prototype.values.call(value)].map((member, i) => [`${i}`, member]);
  if (isMap(value)) return [...Map.prototype.entries.call(value)].map((pair, i) => [`${i}`, pair]);
  if (ArrayBuffer.isView(value)) return [];
  return Object.keys(value).map((name) => [name, Object.getOwnPropertyDescriptor(value, name)?.value]);
}

/** The words that have both a letter and a digit. */
function idsIn(text: string): string[] {
  return (text.match(/\w+(?:[-:]\w+)*/g) ?? []).filter((word) => /\d/.test(word) && /[a-z]/i.test(word));
}
