import type { RunResult } from "../../sim/engine/scenario.ts";
import { faultNames, type NemesisFault } from "../../sim/faults/catalogue.ts";
import { parseOverrides } from "../../sim/faults/overrides.ts";
import { enabledFaults } from "./sim-settings.ts";

/** Notices when runs pass without testing what was asked: a requested fault never occurs, or no operation succeeds. */
export class Untested {
  /** The faults that `--override` enables, and that no run has injected so far. */
  private readonly pending: Set<NemesisFault>;
  private readonly applicable = new Set<NemesisFault>();
  private passed = 0;
  private empty = 0;

  constructor(overrides: Readonly<Record<string, string>>) {
    const settings = parseOverrides(overrides);
    this.pending = new Set(faultNames.filter((name) => (settings[`nemesis.${name}`] ?? 0) > 0));
  }

  add(result: RunResult): void {
    for (const name of enabledFaults(result)) this.applicable.add(name);
    for (const name of this.pending) if (result.disturbances[name] !== undefined) this.pending.delete(name);
    if (result.verdict !== "pass") return;
    this.passed += 1;
    if (result.acked === 0) this.empty += 1;
  }

  /** Prints a warning for each finding to stderr. */
  warn(): void {
    if (this.passed === 0) return;
    const warnings = [...this.pending].map((name) =>
      this.applicable.has(name)
        ? `nemesis.${name} was never injected. Raise its rate or --duration, or use a scenario that has what it affects.`
        : `nemesis.${name} cannot apply to these machines, and was not injected. Change --nodes or --scenario.`,
    );
    if (this.empty > 0)
      warnings.push(
        `no client operation succeeded in ${this.empty} of ${this.passed} passing runs. Use milder faults, or a longer --duration.`,
      );
    for (const warning of warnings) process.stderr.write(`Warning: ${warning}\n`);
  }
}
