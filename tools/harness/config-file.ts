import * as fs from "node:fs";

/** Writes a file of `key=value` lines. @returns its path. */
export function writeConfig(
  file: string,
  keys: { readonly [key: string]: string | number | boolean },
): string {
  const lines = Object.entries(keys).map(([key, value]) => `${key}=${value}\n`);
  fs.writeFileSync(file, lines.join(""));
  return file;
}
