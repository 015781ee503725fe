/** What the footprints of PostgreSQL and SQLite take from the text of a statement alone. */
import type { Footprint } from "./store.ts";

const shapeCharsMax = 2_000;
/** How many distinct statements a store remembers. */
export const cachedStatementsMax = 2_000;

/** The statement without its values. Lists of any length look alike. */
export function shapeOf(words: readonly string[]): string {
  const text = words.map((word) => (/^(e?'|\d|\$(?!$))/.test(word) ? "?" : word)).join(" ");
  const withoutLists = text.replaceAll("$ ?", "?").replace(/\?( , \?)+/g, "?");
  return withoutLists.replace(/\( \? \)( , \( \? \))+/g, "( ? )").slice(0, shapeCharsMax);
}

export function controlOf(shape: string): Footprint["control"] {
  if (/^(begin|start transaction)\b/.test(shape)) return "begin";
  if (/^(commit|end)\b/.test(shape)) return "commit";
  return /^(rollback|abort)\b(?!.* to )/.test(shape) ? "rollback" : undefined;
}
