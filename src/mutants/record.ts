import * as fs from "node:fs";
import { UsageError } from "../prod/base/usage-error.ts";
import type { Detection, TrialRun } from "./trial.ts";

/** The run in which a mutant was found. */
interface Found {
  readonly scenario: string;
  readonly seed: number;
  /** The number of runs of the search, up to and including that one. */
  readonly runs: number;
  readonly checker: string;
  /** Whether it is found only with core's assertions on. */
  readonly assertions?: true;
}

/** The file that records, for each mutant, the run that found it. */
export class FoundRecord {
  private readonly file: string;
  private readonly found: Map<string, Found>;

  /** A missing file is an empty record. @throws UsageError if the file is not a record. */
  constructor(file: string) {
    this.file = file;
    this.found = fs.existsSync(file) ? read(file) : new Map();
  }

  runOf(name: string): TrialRun | undefined {
    const found = this.found.get(name);
    return found && { scenario: found.scenario, seed: found.seed, assertions: found.assertions === true };
  }

  /** Replaces the file at once, so that an interrupted command loses nothing. */
  update(name: string, { run, runs, checker }: Detection): void {
    const { scenario, seed, assertions } = run;
    // If the recorded run found it again, there was no search, and the length of the last one is kept.
    const before = this.found.get(name);
    const isSame = before?.scenario === scenario && before.seed === seed;
    const after = { scenario, seed, runs: isSame ? before.runs : runs, checker };
    this.found.set(name, assertions ? { ...after, assertions } : after);
    const lines = [...this.found]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, found]) => `  "${key}": ${JSON.stringify(found).replace(/":|,(?=")/g, "$& ")}`);
    fs.writeFileSync(`${this.file}.new`, `{\n${lines.join(",\n")}\n}\n`);
    fs.renameSync(`${this.file}.new`, this.file);
  }
}

function read(file: string): Map<string, Found> {
  let entries: [string, Found | null][];
  try {
    entries = Object.entries(JSON.parse(fs.readFileSync(file, "utf8")));
  } catch (error) {
    throw new UsageError(`--record ${file}: cannot read it as a JSON object: ${(error as Error).message}`);
  }
  for (const [name, found] of entries)
    if (typeof found?.scenario !== "string" || !Number.isSafeInteger(found.seed))
      throw new UsageError(`--record ${file}: "${name}" needs a "scenario" and a "seed"`);
  return new Map(entries as [string, Found][]);
}
