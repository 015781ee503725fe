function show(value: unknown): string {
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  const text = JSON.stringify(value, (_, one) => (one instanceof Uint8Array ? show(one) : one)) ?? "absent";
  return text.length > 120 ? `${text.slice(0, 120)}...` : text;
}

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

type Members = { readonly [name: string]: unknown };
const hasMembers = (value: unknown): value is Members => typeof value === "object" && value !== null;

/** @returns the rest of the path to the first difference, and its description. */
function find(actual: unknown, expected: unknown): string | undefined {
  if (actual === expected) return undefined;
  if (actual instanceof Uint8Array && expected instanceof Uint8Array)
    return areEqual(actual, expected) ? undefined : " has other bytes than expected";
  if (!hasMembers(actual) || !hasMembers(expected))
    return ` is ${show(actual)}, but should be ${show(expected)}`;
  for (const name of Object.keys(expected)) {
    const found = find(actual[name], expected[name]);
    if (found !== undefined) return `.${name}${found}`;
  }
  const extra = Object.keys(actual).find((name) => actual[name] !== undefined && !(name in expected));
  return extra === undefined ? undefined : `.${extra} is ${show(actual[extra])}, but should be absent`;
}

/** Describes the first difference between two values. A member that is undefined counts as absent. */
export function difference(name: string, actual: unknown, expected: unknown): string | undefined {
  const found = find(actual, expected);
  return found === undefined ? undefined : `${name}${found}`;
}
