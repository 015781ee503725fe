import * as fs from "node:fs";
import * as path from "node:path";
import { digest } from "./contents.ts";
import type { Counts, Detection } from "./step.ts";
import type { Input, ParseMemo } from "./tree.ts";

/** More than one, so that undoing an edit or returning to a branch repeats nothing. */
const passesKept = 3;

export interface Pass extends Counts {
  readonly context: string;
  readonly fingerprints: Readonly<Record<Input, string>>;
  /** For a mutant: what it cost, and the files of the checker that found it. */
  readonly detection?: Detection | undefined;
}

/** What earlier checks have found. Each result is written when it is known, so an interrupt loses nothing. */
export class Cache {
  private readonly directory: string;
  private readonly parsedName: string;
  private readonly parsedBefore: Readonly<Record<string, unknown>>;
  private readonly parsedNow: Record<string, unknown> = {};

  /** @param parserVersion changes when a text may parse to another result. */
  constructor(directory: string, parserVersion: string) {
    this.directory = directory;
    fs.mkdirSync(directory, { recursive: true });
    this.parsedName = `parsed ${parserVersion}`;
    this.parsedBefore = this.read(this.parsedName, {}) ?? {};
  }

  readonly memo: ParseMemo = (key, compute) => {
    this.parsedNow[key] ??= this.parsedBefore[key] ?? compute();
    return this.parsedNow[key] as ReturnType<typeof compute>;
  };

  saveMemo(): void {
    // A small run uses few entries, so the others are dropped only when they are the great majority.
    const isStale = Object.keys(this.parsedBefore).length > 10 * Object.keys(this.parsedNow).length;
    this.write(this.parsedName, { ...(isStale ? {} : this.parsedBefore), ...this.parsedNow });
  }

  /** @returns the newest first. Empty if the last run failed, and undefined if the step has never run. */
  passes(step: string): readonly Pass[] | undefined {
    const passes = this.read<unknown>(`step ${step}`, []);
    if (passes === undefined) return undefined;
    return Array.isArray(passes)
      ? passes.filter((pass) => pass?.fingerprints && Array.isArray(pass.skipped))
      : [];
  }

  addPass(step: string, pass: Pass): void {
    this.write(`step ${step}`, [pass, ...(this.passes(step) ?? [])].slice(0, passesKept));
  }

  addFailure(step: string): void {
    this.write(`step ${step}`, []);
  }

  /** The base commit of the first check. It stays, so that committing a change does not hide it. */
  get base(): string | undefined {
    return this.read("base", undefined);
  }

  set base(commit: string) {
    this.write("base", commit);
  }

  read<Value>(name: string, ifCorrupt: Value): Value | undefined {
    if (!fs.existsSync(this.file(name))) return undefined;
    try {
      return JSON.parse(fs.readFileSync(this.file(name), "utf8"));
    } catch (error) {
      if (error instanceof SyntaxError) return ifCorrupt;
      throw error;
    }
  }

  /** A torn write is not valid JSON, so its step runs again. */
  write(name: string, value: unknown): void {
    fs.writeFileSync(this.file(name), JSON.stringify(value));
  }

  private file(name: string): string {
    return path.join(this.directory, `${name.replace(/\W+/g, "-").slice(-60)}-${digest(name)}.json`);
  }
}
