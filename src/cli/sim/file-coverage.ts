import * as fs from "node:fs";
import type { Profiler } from "node:inspector";
import { SourceMap } from "node:module";

/** What was executed of one source file. Comments, types, imports and lines of brackets are not counted. */
export interface FileCoverage {
  /** Whether each line of code was executed, by line number. */
  readonly lines: Map<number, boolean>;
  /** Whether each named function was called, by `name:line`. */
  readonly functions: Map<string, boolean>;
}

/** By path, relative to `src/core`. An installed package has no sources, so it names the compiled files. */
export type Coverage = Map<string, FileCoverage>;

const codePattern = /^(?!import |export \{|\s*(\/\/|\/\*|\*))(\W*)\w/;

export const hasSourceMap = (path: string): boolean => fs.existsSync(`${path}.map`);

/** Maps V8's block counts for the compiled file at `path` to the lines of its source, or without a map to its own. */
export function coverageOf(path: string, { functions }: Profiler.ScriptCoverage): FileCoverage {
  const text = fs.readFileSync(path, "utf8");
  const map = hasSourceMap(path)
    ? new SourceMap(JSON.parse(fs.readFileSync(`${path}.map`, "utf8")))
    : undefined;
  const executed = new Uint8Array(text.length);
  // Inner ranges override the ranges that contain them.
  const ranges = functions.flatMap((covered) => covered.ranges);
  ranges.sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset);
  for (const { startOffset, endOffset, count } of ranges)
    executed.fill(Math.min(count, 1), startOffset, endOffset);
  const sourceLine = (line: number, column: number): number => {
    if (map === undefined) return line + 1;
    const entry = map.findEntry(line, column);
    return "originalLine" in entry ? entry.originalLine + 1 : 0;
  };
  const found: FileCoverage = { lines: new Map(), functions: new Map() };
  const starts: number[] = [];
  let start = 0;
  for (const [line, code] of text.split("\n").entries()) {
    const column = codePattern.exec(code)?.[2]?.length;
    if (column !== undefined) mark(found.lines, sourceLine(line, column), executed[start + column] === 1);
    starts.push(start);
    start += code.length + 1;
  }
  for (const { functionName, ranges: [whole] = [] } of functions) {
    if (whole === undefined || !/^\w/.test(functionName)) continue;
    const line = starts.findLastIndex((start) => start <= whole.startOffset);
    const at = sourceLine(line, whole.startOffset - (starts[line] ?? 0));
    mark(found.functions, `${functionName}:${at}`, whole.count > 0);
  }
  return found;
}

/** Adds what another process executed. */
export function mergeInto(all: Coverage, more: Coverage): void {
  for (const [file, { lines, functions }] of more) {
    const known = all.get(file) ?? { lines: new Map(), functions: new Map() };
    for (const [line, wasExecuted] of lines) mark(known.lines, line, wasExecuted);
    for (const [name, wasExecuted] of functions) mark(known.functions, name, wasExecuted);
    all.set(file, known);
  }
}

function mark<Key>(marks: Map<Key, boolean>, key: Key, wasExecuted: boolean): void {
  marks.set(key, wasExecuted || marks.get(key) === true);
}
