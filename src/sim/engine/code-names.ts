/** @returns a function that names a protocol's code for a report: `noNode (-101)`. */
export function codeNames(codes: Readonly<Record<string, number>>): (code: number) => string {
  const names = new Map(Object.entries(codes).map(([name, code]) => [code, `${name} (${code})`]));
  return (code) => names.get(code) ?? String(code);
}
