/** Parsing and editing of JavaScript source text. */
import type * as Acorn from "acorn";
import { realModule } from "../internals.ts";

/** Replaces a range of the text. An empty range inserts. */
export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** Applies edits that do not overlap. Lines are preserved, and columns unless a replacement is too long. */
export function applyEdits(source: string, edits: readonly Edit[]): string {
  let result = "";
  let position = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
    const blank = source.slice(start, end).replace(/.+/g, (line) => " ".repeat(line.length));
    const firstLineLength = blank.length - blank.replace(/^ +/, "").length;
    result += source.slice(position, start) + text + blank.slice(Math.min(text.length, firstLineLength));
    position = end;
  }
  return result + source.slice(position);
}

/** The line of an offset, counted from 1. */
export function lineAt(source: string, offset: number): number {
  return source.slice(0, offset).split("\n").length;
}

/** A prefix for generated names that does not occur in `source`. */
export function unusedPrefix(source: string): string {
  let prefix = "$q";
  for (let suffix = 0; source.includes(prefix); suffix++) prefix = `$q${suffix}`;
  return prefix;
}

/** Turns a parser's error, whose message ends with `(line:column)`, into one that also names the file. */
export function locatedSyntaxError(error: unknown, filename: string): unknown {
  const found = error instanceof SyntaxError ? /^(.*) \((\d+:)(\d+)\)$/s.exec(error.message) : null;
  if (found === null) return error;
  return new SyntaxError(`${found[1]} (${filename}:${found[2]}${Number(found[3]) + 1})`);
}

let acorn: typeof Acorn | undefined;

/** @throws SyntaxError that names the file, line and column. */
export function parse(
  source: string,
  filename: string,
  sourceType: "module" | "commonjs" | "script",
): Acorn.Program {
  acorn ??= realModule<typeof Acorn>("acorn");
  try {
    return acorn.parse(source, { ecmaVersion: "latest", sourceType });
  } catch (error) {
    throw locatedSyntaxError(error, filename);
  }
}
