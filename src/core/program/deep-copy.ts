import { defineField } from "./json-value.ts";

type Fields = { [key: string | symbol]: unknown };

/**
 * Copies plain objects and arrays at any depth, and also Map, Set and Uint8Array. Cycles and shared references
 * are preserved. Functions and instances of other classes are shared with the original, because their private state
 * cannot be copied.
 */
export function deepCopy<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  const copies = new Map<object, object>();
  const copyOf = (original: unknown): unknown => {
    if (typeof original !== "object" || original === null) return original;
    const known = copies.get(original);
    if (known !== undefined) return known;
    const copy = shellOf(original);
    if (copy !== original) copies.set(original, copy);
    return copy;
  };
  const root = copyOf(value);
  // The iterator also visits entries added meanwhile, so depth costs no stack.
  for (const [original, copy] of copies) fill(copy, original, copyOf);
  return root as T;
}

/** A copy without its members, or the original if it cannot be copied. */
function shellOf(original: object): object {
  const prototype: unknown = Object.getPrototypeOf(original);
  if (prototype === Object.prototype) return {};
  if (prototype === Array.prototype) return [];
  if (prototype === null) return Object.create(null) as object;
  if (prototype === Map.prototype) return new Map();
  if (prototype === Set.prototype) return new Set();
  // Unlike the `slice` of Node.js's subclass, this one copies.
  return original instanceof Uint8Array ? Uint8Array.prototype.slice.call(original) : original;
}

function fill(copy: object, original: object, copyOf: (member: unknown) => unknown): void {
  if (Array.isArray(copy)) for (const item of original as unknown[]) copy.push(copyOf(item));
  else if (copy instanceof Map)
    for (const [key, item] of original as Map<unknown, unknown>) copy.set(copyOf(key), copyOf(item));
  else if (copy instanceof Set) for (const item of original as Set<unknown>) copy.add(copyOf(item));
  else if (!(copy instanceof Uint8Array))
    for (const key of [...Object.keys(original), ...Object.getOwnPropertySymbols(original)])
      defineField(copy, key, copyOf((original as Fields)[key]));
}
