import type { RunResult, RunViolation, Scenario, Verdict } from "../../sim/engine/scenario.ts";
import { type Situation, situations } from "../../sim/engine/situations.ts";
import { faultDescriptions, type NemesisFault } from "../../sim/faults/catalogue.ts";
import { Counts } from "./sim-counts.ts";
import { Medians } from "./sim-medians.ts";
import { mostSerious, rate } from "./sim-report.ts";
import { enabledFaults, hasFaults } from "./sim-settings.ts";

/** Coverage is enforced from this many seeds on. Fewer may miss something by chance. */
export const coverageSeedsMin = 500;

export interface Failed {
  readonly seed: number;
  readonly verdict: Verdict;
  readonly violation: RunViolation | null;
}

/** The aggregated results of many seeds. */
export class Summary {
  seeds = 0;
  passed = 0;
  acked = 0;
  elections = 0;
  events = 0;
  simulatedMicros = 0;
  hadFaults = false;
  readonly faults: Map<string, number> = new Map();
  readonly failed: Failed[] = [];
  readonly medians: Medians = new Medians();
  readonly situations: Counts<Situation> = new Counts(
    "Rare situations (count, share of the runs)",
    situations,
  );
  readonly nemesisFaults: Counts<NemesisFault> = new Counts(
    "Nemesis faults (injections, share of the runs in which they were enabled)",
    faultDescriptions,
  );
  private readonly scenario: Scenario;

  constructor(scenario: Scenario) {
    this.scenario = scenario;
  }

  add(result: RunResult): void {
    this.situations.add(result.situations, this.scenario.reaches ?? []);
    this.nemesisFaults.add(result.disturbances, enabledFaults(result));
    this.medians.add(result);
    this.seeds += 1;
    this.hadFaults ||= hasFaults(result);
    this.acked += result.acked;
    this.elections += result.elections;
    this.events += result.events;
    this.simulatedMicros += result.simulatedMicros;
    for (const [kind, count] of Object.entries(result.faults)) {
      this.faults.set(kind, (this.faults.get(kind) ?? 0) + count);
    }
    if (result.verdict === "pass") this.passed += 1;
    else {
      const { seed, verdict, violation } = result;
      this.failed.push({ seed, verdict, violation: violation ?? null });
      this.failed.sort((a, b) => a.seed - b.seed);
    }
  }

  get verdict(): Verdict {
    return mostSerious(this.failed.map(({ verdict }) => verdict));
  }

  /** Rare situations that were never reached and faults that were never injected, given enough seeds. */
  get missed(): readonly string[] {
    return this.seeds < coverageSeedsMin ? [] : [...this.situations.missing, ...this.nemesisFaults.missing];
  }

  /** The medians that are below the floor, given enough seeds. */
  get belowFloor(): readonly string[] {
    const { floor } = this.scenario;
    return this.seeds < coverageSeedsMin || floor === undefined ? [] : this.medians.below(floor);
  }

  /** Whether a rare situation was never reached, or the median run is below the floor. */
  get hasLowCoverage(): boolean {
    return this.missed.length > 0 || this.belowFloor.length > 0;
  }

  get faultCounts(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.faults].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  json(wallMs: number): object {
    return {
      scenario: this.scenario.name,
      seeds: this.seeds,
      passed: this.passed,
      acked: this.acked,
      elections: this.elections,
      simulatedMs: this.simulatedMicros / 1_000,
      wallMs: Math.round(wallMs * 10) / 10,
      events: this.events,
      eventsPerSecond: rate(this.events, wallMs),
      faults: this.faultCounts,
      situations: this.situations.json,
      disturbances: this.nemesisFaults.json,
      missed: this.missed,
      medians: this.medians.json,
      belowFloor: this.belowFloor,
      failed: this.failed,
    };
  }
}
