import { UsageError } from "#prod/platform/process/usage-error";
import type { Progress } from "./progress.ts";

/** Values of a soak's options as `parseArgs` gives them. */
export type SoakValues = Readonly<Record<string, string | boolean | undefined>>;

/** What a soak is given. */
export interface SoakContext {
  readonly values: SoakValues;
  /** Whether to do a repeatable run of a few seconds. */
  readonly short: boolean;
  readonly progress: Progress;
  /** Calls `listener` when the user asks to stop. */
  onStop(listener: () => void): void;
}

/** A failed check. */
export interface SoakFailure {
  readonly what: string;
  /** The command that reproduces it. */
  readonly replay: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

/** The result of a soak test. */
export interface SoakResult {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly (string | number)[])[];
  /** Sentences below the table. */
  readonly notes: readonly string[];
  /** For `--json`. */
  readonly figures: Readonly<Record<string, unknown>>;
  /** Any makes the soak fail. */
  readonly failures: readonly SoakFailure[];
}

/**
 * A module in `bench/soak` exports this as `soak`. To add one, create `bench/soak/NAME.ts`, which is
 * discovered automatically. A long loop should call `context.progress.step(done)` often, and await
 * `context.progress.yieldToEventLoop()` when that returns true.
 */
export interface Soak {
  /** One sentence on what it verifies. */
  readonly summary: string;
  /** Declares its options, such as `[--seed N] [--no-apache]`, except `--short`, `--json` and `--help`. */
  readonly usage: string;
  /** One `--help` line per option: its meaning, default and range. */
  readonly optionHelp?: readonly string[];
  run(context: SoakContext): Promise<SoakResult>;
}

/** @throws UsageError if the option is given and is not an integer of at least `least`. */
export function integerOption(values: SoakValues, name: string, fallback: number, least = 0): number {
  const text = values[name];
  if (text === undefined) return fallback;
  const value = typeof text === "string" && /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (!(value >= least))
    throw new UsageError(`--${name} is ${text}; expected an integer of at least ${least}`);
  return value;
}

/** @throws UsageError if the option is not a regular expression. */
export function patternOption(values: SoakValues, name: string, fallback: string): RegExp {
  try {
    return new RegExp(String(values[name] ?? fallback));
  } catch (error) {
    throw new UsageError(`--${name}: ${(error as Error).message}`);
  }
}

/** @throws UsageError if the option is given and matches no name. */
export function selectByName<T extends { readonly name: string }>(
  values: SoakValues,
  option: string,
  all: readonly T[],
): readonly T[] {
  const name = values[option];
  if (name === undefined) return all;
  const found = all.filter((item) => item.name === name);
  if (found.length > 0) return found;
  throw new UsageError(
    `--${option} is ${JSON.stringify(name)}; expected one of: ${all.map((item) => item.name).join(", ")}`,
  );
}
