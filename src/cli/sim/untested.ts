import type { RunResult } from "../../sim/engine/scenario.ts";
import { faultNames, type NemesisFault } from "../../sim/faults/catalogue.ts";
import { parseOverrides } from "../../sim/faults/overrides.ts";
import { enabledFaults, hasFaults } from "./sim-settings.ts";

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
    if (enabledFaults(result).length > 0 && !hasFaults(result)) this.calm += 1;
  }

  /** A minority of the runs may test little by chance. */
  get isInsufficient(): boolean {
    return this.passed > 0 && (this.pending.size > 0 || 2 * Math.max(this.empty, this.calm) > this.passed);
  }

  /** Prints each finding to stderr. */
  warn(isStrict: boolean): void {
    if (this.passed === 0) return;
    const warnings = [...this.pending].map((name) =>
      this.applicable.has(name)
        ? `nemesis.${name} was never injected. Raise its rate or --duration, or use a scenario that has what it affects.`
        : `nemesis.${name} cannot apply to these machines, and was not injected. Change --nodes or --scenario.`,
    );
    if (this.empty > 0)
      warnings.push(
        `fewer than ${operationsMin} client operations succeeded in ${this.empty} of ${this.passed} passing runs. Use milder faults, or a longer --duration.`,
      );
    if (2 * this.calm > this.passed && this.pending.size === 0)
      warnings.push(
        `no fault occurred in ${this.calm} of ${this.passed} passing runs. Use a longer --duration.`,
      );
    const fails = isStrict && this.isInsufficient;
    for (const warning of warnings) process.stderr.write(`${fails ? "Untested" : "Warning"}: ${warning}\n`);
    if (fails) process.stderr.write("With --no-strict, this is only a warning.\n");
  }
}
