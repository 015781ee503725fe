/** Checks a part of a client's JSON. */
export type Shape<T> = (value: unknown) => value is T;
export type Shapes<T> = { readonly [name in keyof T]-?: Shape<T[name]> };

export const flag: Shape<boolean> = (value) => typeof value === "boolean";

/** Sums of a few of these are still finite, so a snapshot preserves them. */
export const number: Shape<number> = (value): value is number =>
  typeof value === "number" && Math.abs(value) <= Number.MAX_SAFE_INTEGER;

export const positive: Shape<number> = (value): value is number => number(value) && value > 0;
export const integer: Shape<number> = (value): value is number => Number.isSafeInteger(value);
export const count: Shape<number> = (value): value is number => integer(value) && value >= 0;

export function string(lengthMax: number): Shape<string> {
  return (value): value is string => typeof value === "string" && value.length <= lengthMax;
}

export function oneOf<const T extends string>(all: readonly T[]): Shape<T> {
  return (value): value is T => all.includes(value as T);
}

export function optional<T>(shape: Shape<T>): Shape<T | undefined> {
  return (value): value is T | undefined => value === undefined || shape(value);
}

export function list<T>(item: Shape<T>, lengthMax: number): Shape<readonly T[]> {
  return (value): value is readonly T[] =>
    Array.isArray(value) && value.length <= lengthMax && value.every(item);
}

export function pair<A, B>(first: Shape<A>, second: Shape<B>): Shape<readonly [A, B]> {
  return (value): value is readonly [A, B] =>
    Array.isArray(value) && value.length === 2 && first(value[0]) && second(value[1]);
}

/** An unknown field is an error: it may be a rule of a later version, which this one must not ignore. */
export function record<T>(fields: Shapes<T>): Shape<T> {
  const shapes = Object.entries<Shape<unknown>>(fields);
  const known = new Map(shapes.map(([name, shape]) => [name, { shape, isRequired: !shape(undefined) }]));
  const requiredCount = [...known.values()].filter(({ isRequired }) => isRequired).length;
  return (value): value is T => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
    let missing = requiredCount;
    for (const name in value) {
      const field = known.get(name);
      if (field === undefined || !field.shape((value as { readonly [name: string]: unknown })[name]))
        return false;
      if (field.isRequired) missing -= 1;
    }
    return missing === 0;
  };
}
