import type { RunOptions, Scenario } from "#sim/engine/scenario";
import { atLeast, type Measurement, type Row, shareOf } from "./measurement.ts";
import { Seeds } from "./seeds.ts";

const eventsPerAckMax = 25;
const ackedPerSecondMin = 10_000;

/** Multiplier for the scenario's append rate. */
const heavyTimes = 10;

/** Variant of (c), in its own process, with a higher append rate so that fewer events are idle traffic. */
export class Heavy implements Measurement {
  readonly letter = "c";
  private readonly name: string;
  private readonly seeds: Seeds;

  constructor(scenario: Scenario, seeds: number, options: RunOptions) {
    const { name, workload } = scenario;
    const appendsPerSecond = heavyTimes * workload.appendsPerSecond;
    this.name = name;
    this.seeds = new Seeds({ ...scenario, workload: { ...workload, appendsPerSecond } }, seeds, options);
  }

  round(): void {
    this.seeds.round();
  }

  rows(): Row[] {
    const { acked, seconds, ms } = this.seeds;
    const what = `${this.name} at ${heavyTimes} times its load, ${ms.length} seeds: acknowledged appends`;
    return [{ letter: "c", what, value: acked / seconds, unit: "per wall second" }];
  }
}

/** (c) A scenario as it is normally simulated, with the trace hash, codecs and all checkers. */
export class Checked implements Measurement {
  readonly letter = "c";
  private readonly name: string;
  private readonly seeds: Seeds;

  constructor(scenario: Scenario, seeds: number, options: RunOptions) {
    this.name = scenario.name;
    this.seeds = new Seeds(scenario, seeds, options);
  }

  round(): void {
    this.seeds.round();
  }

  rows(bare: number | undefined): Row[] {
    const { events, acked, seconds, ms } = this.seeds;
    const perSecond = events / seconds;
    const perAck = events / Math.max(1, acked);
    const ackedPerSecond = acked / seconds;
    const share = bare === undefined ? {} : atLeast(perSecond, bare / 5, "a fifth of (a); target 300,000");
    const what = `${this.name}: ${ms.length} seeds, all checkers`;
    return [
      { letter: "c", what, value: perSecond, unit: "events/s", ...shareOf(perSecond, bare), ...share },
      {
        letter: "c",
        what: "events per acknowledged append",
        value: perAck,
        unit: "events",
        goal: { text: `at most ${eventsPerAckMax}`, met: perAck <= eventsPerAckMax },
      },
      {
        letter: "c",
        what: "acknowledged appends",
        value: ackedPerSecond,
        unit: "per wall second",
        ...atLeast(ackedPerSecond, ackedPerSecondMin, "10,000"),
      },
    ];
  }
}
