import type { RunResult } from "../../sim/engine/scenario.ts";
import { faultNames, type NemesisFault } from "../../sim/faults/catalogue.ts";
import { parseOverrides } from "../../sim/faults/overrides.ts";
import { enabledFaults } from "./sim-settings.ts";

const operationsMin = 3;

/** Notices when runs pass without testing what was asked: a requested fault never occurs, no fault occurs at all, or hardly an operation succeeds. */
export class Untested {
  /** The faults that `--override` enables, and that no run has injected so far. */
  private readonly pending: Set<NemesisFault>;
  private readonly applicable = new Set<NemesisFault>();
  private passed = 0;
  private empty = 0;
  private calm = 0;

  constructor(overrides: Readonly<Record<string, string>>) {
    const settings = parseOverrides(overrides);
    this.pending = new Set(faultNames.filter((name) => (settings[`nemesis.${name}`] ?? 0) > 0));
  }

  add(result: RunResult): void {
    for (const name of enabledFaults(result)) this.applicable.add(name);
    for (const name of this.pending) if (result.disturbances[name] !== undefined) this.pending.delete(name);
    if (result.verdict !== "pass") return;
    this.passed += 1;
    if (result.acked < operationsMin) this.empty += 1;
    const faults = Object.keys({ ...result.disturbances, ...result.faults });
    if (enabledFaults(result).length > 0 && faults.length === 0) this.calm += 1;
  }

  /** Prints a warning for each finding to stderr. @returns whether there was any. */
  warn(): boolean {
    if (this.passed === 0) return false;
    const warnings = [...this.pending].map((name) =>
      this.applicable.has(name)
        ? `nemesis.${name} was never injected. Raise its rate or --duration, or use a scenario that has what it affects.`
        : `nemesis.${name} cannot apply to these machines, and was not injected. Change --nodes or --scenario.`,
    );
    if (this.empty > 0)
      warnings.push(
        `fewer than ${operationsMin} client operations succeeded in ${this.empty} of ${this.passed} passing runs. Use milder faults, or a longer --duration.`,
      );
    if (2 * this.calm > this.passed && warnings.length === 0)
      warnings.push(
        `no fault occurred in ${this.calm} of ${this.passed} passing runs. Use a longer --duration.`,
      );
    for (const warning of warnings) process.stderr.write(`Warning: ${warning}\n`);
    return warnings.length > 0;
  }
}
