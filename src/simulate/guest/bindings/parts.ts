import type { Guest } from "../guest.ts";
import { type Binding, realBinding } from "../internals.ts";

const copies = new Map<string, Binding>();

/** A shallow copy of a real binding, which Node's modules may modify. */
export function copyOf(name: string): Binding {
  let copy = copies.get(name);
  if (copy === undefined) {
    const real = realBinding(name);
    // Constants are not enumerable, and some bindings inherit their members.
    const keys = [...Reflect.ownKeys(real), ...Object.keys(Object.getPrototypeOf(real) ?? {})];
    copy = Object.fromEntries(keys.map((key) => [key, real[key]]));
    copies.set(name, copy);
  }
  return { ...copy };
}

export function pick(name: string, keys: readonly string[]): Binding {
  const real = realBinding(name);
  return Object.fromEntries(keys.map((key) => [key, real[key]]));
}

/** Real functions whose results are plain data, which must equal the guest's own arrays and objects. */
export function adopting({ realm }: Guest, name: string, keys: readonly string[]): Binding {
  const real = realBinding<Record<string, (...args: unknown[]) => unknown>>(name);
  return Object.fromEntries(
    keys.map((key) => [key, (...args: unknown[]) => realm.adopt(real[key]?.(...args))]),
  );
}

/** Functions that do nothing. */
export function ignoring(keys: readonly string[]): Binding {
  return Object.fromEntries(keys.map((key) => [key, () => undefined]));
}

/** A function that refuses a feature. It can also stand for a class. */
export function refusal(guest: Guest, feature: string): () => never {
  return function refused() {
    return guest.refuse(feature);
  };
}
