import * as fc from "fast-check";

type Path = readonly string[];
export interface Mutation {
  readonly path: Path;
  /** The name of one of `oddValues`. */
  readonly to: string;
}

/** Replacement values for a field. */
export const oddValues: { readonly [name: string]: unknown } = {
  missing: undefined,
  null: null,
  empty: "",
  word: "x",
  true: true,
  list: [null],
  object: { toString: null },
  zero: 0,
  negative: -7,
  fraction: 1.5,
  large: 2 ** 31 - 1,
  unsafe: 2 ** 63,
  huge: 1e300,
  long: "x".repeat(70_000),
  wide: "订".repeat(12_000),
  separators: "a@b\u0000\u0001\u0002",
  ...Object.fromEntries(["constructor", "__proto__"].map((name) => [`named ${name}`, name])),
};
/** These rename the field and keep its value. */
const oddKeys = ["key constructor", "key __proto__"];

const isContainer = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !(value instanceof Uint8Array);

function pathsOf(value: unknown, path: Path = []): Path[] {
  if (!isContainer(value)) return [];
  return Object.entries(value).flatMap(([key, one]) => [[...path, key], ...pathsOf(one, [...path, key])]);
}

/** Every change of one field, at any depth. */
export const mutationsOf = (request: unknown): Mutation[] =>
  pathsOf(request).flatMap((path) => [...Object.keys(oddValues), ...oddKeys].map((to) => ({ path, to })));

export function mutated<T>(value: T, { path: [key, ...rest], to }: Mutation): T {
  if (key === undefined) return oddValues[to] as T;
  if (!isContainer(value)) return value;
  const entries = Object.entries(value).map(([name, one]) => {
    if (name !== key) return [name, one];
    if (rest.length === 0 && oddKeys.includes(to)) return [to.slice("key ".length), one];
    return [name, mutated(one, { path: rest, to })];
  });
  return (Array.isArray(value) ? entries.map(([, one]) => one) : Object.fromEntries(entries)) as T;
}

/** Sequences of requests, each with up to three changes. */
export function mutatedSequences<Kind, T>(
  valid: readonly (readonly [Kind, T])[],
): fc.Arbitrary<(readonly [Kind, T])[]> {
  const one = valid.map(([kind, request]) =>
    fc
      .array(fc.constantFrom(...mutationsOf(request)), { maxLength: 3 })
      .map((changes) => [kind, changes.reduce(mutated, request)] as const),
  );
  return fc.array(fc.oneof(...one), { minLength: 1, maxLength: 12 });
}
