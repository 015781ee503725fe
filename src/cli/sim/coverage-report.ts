import type { Coverage } from "./file-coverage.ts";

interface Share {
  readonly executed: number;
  readonly of: number;
}

export interface FolderCoverage {
  readonly folder: string;
  readonly lines: Share;
  /** There is no total, because V8 does not list the functions inside code that was never executed. */
  readonly functionsCalled: number;
}

export interface Unexecuted {
  readonly file: string;
  /** Runs of consecutive lines of code: `12`, `40-44`. */
  readonly lines: readonly string[];
  readonly functions: readonly string[];
}

/** The totals of each folder of `src/core`. */
export function byFolder(coverage: Coverage): FolderCoverage[] {
  const folderOf = (file: string): string => file.split("/")[0] ?? "";
  return [...new Set([...coverage.keys()].map(folderOf))].sort().map((folder) => {
    const files = [...coverage].filter(([file]) => folderOf(file) === folder).map(([, coverage]) => coverage);
    const lines = files.flatMap((coverage) => [...coverage.lines.values()]);
    const functionsCalled = files
      .flatMap((coverage) => [...coverage.functions.values()])
      .filter(Boolean).length;
    return { folder, lines: { executed: lines.filter(Boolean).length, of: lines.length }, functionsCalled };
  });
}

/** What was not executed, in the files whose path starts with `prefix`. */
export function unexecuted(coverage: Coverage, prefix: string): Unexecuted[] {
  return [...coverage]
    .filter(([file]) => file.replace(/\.js$/, ".ts").startsWith(prefix))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([file, { lines, functions }]) => ({
      file: `${file.endsWith(".js") ? "dist" : "src"}/core/${file}`,
      lines: runsOf(lines),
      functions: [...functions].flatMap(([key, wasCalled]) => (wasCalled ? [] : key.replace(/:\d+$/, ""))),
    }))
    .filter(({ lines, functions }) => lines.length + functions.length > 0);
}

function runsOf(lines: ReadonlyMap<number, boolean>): string[] {
  const runs: number[][] = [[]];
  for (const [line, wasExecuted] of [...lines].sort(([a], [b]) => a - b)) {
    if (wasExecuted) runs.push([]);
    else runs.at(-1)?.push(line);
  }
  return runs.flatMap((run) => (run.length > 1 ? `${run[0]}-${run.at(-1)}` : run.map(String)));
}

export function coverageTable(folders: readonly FolderCoverage[]): string[] {
  const row = (name: string, ...cells: readonly string[]): string =>
    name.padEnd(12) + cells.map((cell) => cell.padStart(17)).join("");
  // Round down, so that a figure never claims more than was executed.
  const percent = ({ executed, of }: Share): string =>
    `${(Math.floor((1_000 * executed) / Math.max(1, of)) / 10).toFixed(1)} %`;
  return [
    row("src/core", "lines of code", "executed", "functions called"),
    ...folders.map(({ folder, lines, functionsCalled }) =>
      row(folder, `${lines.of}`, percent(lines), `${functionsCalled}`),
    ),
  ];
}

export function unexecutedText({ file, lines, functions }: Unexecuted): string {
  return `${file}: ${lines.join(", ")}${functions.length === 0 ? "" : ` (never called: ${functions.join(", ")})`}`;
}
