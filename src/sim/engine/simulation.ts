import { AssertionError, assertions } from "../../core/base/assert.ts";
import { pageSizes } from "../../core/base/page-size.ts";
import { type Micros, millisecond } from "../../core/base/units.ts";
import { faultNames, isServiceFault, kindOf, type NemesisFault } from "../faults/catalogue.ts";
import { machineFaults } from "../faults/machine/all.ts";
import { parseOverrides } from "../faults/overrides.ts";
import { type FaultStarts, startFaults } from "../faults/plan.ts";
import { drawSettings, type FaultSettings, healSettings, knobPaths } from "../faults/settings.ts";
import { SeededRandom } from "../world/random.ts";
import { World } from "../world/world.ts";
import type { Report } from "./checker.ts";
import { scenarioOf, settingsOf } from "./effective.ts";
import type { History } from "./history.ts";
import type { Nemesis } from "./nemesis.ts";
import type { Phase, RunningService } from "./running-service.ts";
import type { RunOptions, RunResult, RunViolation, Scenario, Verdict } from "./scenario.ts";

/** How often the phases after the faults check whether they are complete. */
const pollEvery: Micros = 20 * millisecond;

/** The part of a result that does not depend on what is simulated. */
export type SimulationResult = Omit<
  RunResult,
  "elections" | "nodes" | "roles" | "machines" | "situations" | "atEnd"
>;

/**
 * One run of any services: the faults, the phases after them, and the verdict. Create the services in its world
 * and call `begin`. Then call `advance` until it returns true, and call `result`.
 */
export class Simulation {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly options: RunOptions;
  readonly duration: Micros;
  readonly settings: Readonly<FaultSettings>;
  readonly random: SeededRandom;
  readonly world: World<FaultSettings>;
  /** The first violation ends the run. */
  readonly report: Report = {
    fail: (violation) => {
      if (this.options.ignoresViolation?.(violation)) return;
      this.end(violation.kind === "liveness" ? "liveness" : "safety", violation);
    },
  };
  /** Called inside the turn that violates a property. */
  onViolation: (() => void) | undefined;
  private readonly injections: Partial<Record<NemesisFault, number>> = {};
  private services: readonly RunningService[] = [];
  /** Infinity while the faults are deferred. */
  private faultsEnd: Micros;
  /** Set by `begin` if the faults are deferred. */
  private startDeferredFaults: (() => void) | undefined;
  /** What follows the faults. Set by `begin`. */
  private phases: Phase | undefined;
  /** When the phases continue next. It does not depend on how the run is sliced. */
  private pollAt: Micros;
  /** Undefined until the run is over. It never changes afterwards. */
  private verdict: Verdict | undefined;
  private violation: RunViolation | undefined;

  /** @throws SettingError for an unknown or invalid override. */
  constructor(requested: Scenario, seed: number, options: RunOptions = {}) {
    this.scenario = scenarioOf(requested, seed, options.nodes);
    this.seed = seed;
    this.options = options;
    this.duration = options.duration ?? this.scenario.duration;
    this.faultsEnd = this.duration;
    this.pollAt = this.duration;
    this.random = new SeededRandom(seed);
    const overrides = parseOverrides(options.overrides ?? {});
    const drawn = options.settings ?? settingsOf(this.scenario, this.random);
    this.settings = drawSettings(drawn, this.random, overrides);
    const { decisions } = options;
    this.world = new World({
      seed,
      settings: { ...this.settings },
      recording: decisions !== undefined,
      replay: decisions === "record" ? undefined : decisions,
      faultKinds: options.faultKinds,
    });
  }

  /** The client operations so far, one history per group. */
  get histories(): readonly History[] {
    return this.services.flatMap(({ histories }) => histories);
  }

  get over(): boolean {
    return this.verdict !== undefined;
  }

  /** Simulated time so far. */
  get now(): Micros {
    return this.world.scheduler.now;
  }

  /** When the faults end. Infinity until deferred faults have begun. */
  get faultsEndAt(): Micros {
    return this.faultsEnd;
  }

  /** Call it before `begin`. No fault then occurs until `beginFaults` is called, and `duration` counts from then. */
  deferFaults(): void {
    this.faultsEnd = Number.POSITIVE_INFINITY;
    this.pollAt = 0;
    healSettings(this.world.settings);
  }

  beginFaults(): void {
    this.faultsEnd = this.now + this.duration;
    for (const path of knobPaths) this.world.settings[path] = this.settings[path];
    this.startDeferredFaults?.();
  }

  /**
   * Starts the machines, the clients and the faults.
   * @param modelFaults the faults that the services add to those of machines.
   */
  begin(nemesis: Nemesis, services: readonly RunningService[], modelFaults: FaultStarts = {}): void {
    const { scenario, injections } = this;
    this.services = services;
    this.phases = this.afterFaults(nemesis);
    if (this.options.listener !== undefined) this.world.trace.listen(this.options.listener);
    const start = (): void => {
      nemesis.duration = this.faultsEnd;
      startFaults(
        nemesis,
        { ...machineFaults, ...modelFaults },
        scenario.disturbances ?? {},
        (name) => {
          injections[name] = (injections[name] ?? 0) + 1;
        },
        scenario.restrictFault,
      );
      scenario.nemesis?.(nemesis);
    };
    this.guard(() => {
      for (const node of nemesis.machines) nemesis.cluster.start(node);
      for (const service of services) service.start(nemesis);
      if (Number.isFinite(this.faultsEnd)) start();
      else this.startDeferredFaults = start;
    });
  }

  /**
   * Executes at most `eventsMax` events. With `eventsMax` 1, it also returns after each call into the
   * workload, even if no event caused it.
   * @returns whether the run is over.
   */
  advance(eventsMax: number = Number.POSITIVE_INFINITY): boolean {
    const { scheduler } = this.world;
    const last = scheduler.events + eventsMax;
    while (!this.over && scheduler.events < last) {
      const stop = this.guard(() => scheduler.run(this.pollAt, last - scheduler.events));
      // The determinism check stops the second run at the first difference.
      if (stop === "stopped") return true;
      if (stop === "stuck") {
        this.end("liveness", {
          checker: "liveness",
          message: "time has stopped advancing: too many events at one instant",
          explanation: `A process keeps scheduling events at ${this.now} us.`,
        });
      } else if (stop !== undefined && stop !== "slice" && !this.over) {
        this.guard(() => this.poll());
        if (eventsMax === 1) return this.over;
      }
    }
    return this.over;
  }

  /** The result. Call it when the run is over. */
  result(): SimulationResult {
    const { world, violation, injections } = this;
    for (const name of faultNames.filter(isServiceFault)) {
      const count = world.faults.get(kindOf(name));
      if (count !== undefined) injections[name] = count;
    }
    return {
      scenario: this.scenario.name,
      seed: this.seed,
      verdict: this.verdict ?? "pass",
      simulatedMicros: this.now,
      events: world.scheduler.events,
      acked: this.services.reduce((sum, { acked }) => sum + acked, 0),
      faults: Object.fromEntries([...world.faults].sort(([a], [b]) => (a < b ? -1 : 1))),
      traceHash: world.hash.digest(),
      settings: this.settings,
      disturbances: { ...injections },
      ...(this.options.decisions !== undefined && { decisions: world.decisions.made }),
      ...(violation && { violation }),
    };
  }

  private poll(): void {
    const deadline = this.phases?.next().value;
    this.pollAt = Math.min(deadline ?? this.now, this.now + pollEvery);
  }

  private *afterFaults(nemesis: Nemesis): Phase {
    while (this.now < this.faultsEnd) yield this.faultsEnd;
    nemesis.end();
    healSettings(this.world.settings);
    nemesis.cluster.heal();
    for (const deadline of this.finalPhases()) {
      yield deadline;
      for (const service of this.services) service.poll?.();
      if (this.over) return;
    }
  }

  private *finalPhases(): Phase {
    const { services } = this;
    if (services.every(({ recover }) => recover === undefined)) this.world.trace.fault("", "healed", "");
    for (const service of services) yield* service.recover?.() ?? [];
    for (const service of services) service.finish();
    for (const service of services) yield* service.readBack?.() ?? [];
    yield* this.quiesce();
    const end = { nodes: services.flatMap((one) => one.nodesAtEnd?.() ?? []), histories: this.histories };
    for (const service of services) if (!this.over) service.checkEnd(end);
    if (!this.over) this.close("pass");
  }

  private *quiesce(): Phase {
    const { services } = this;
    const deadline = this.now + Math.max(...services.map(({ restWithin }) => restWithin));
    let waiting: string | undefined;
    do {
      yield deadline;
      waiting = services.map((service) => service.waitingFor?.()).find((work) => work !== undefined);
      if (waiting === undefined && services.every((service) => service.isSettled?.() ?? true)) return;
    } while (this.now < deadline);
    if (waiting === undefined) return;
    const message = "the service did not quiesce after all faults ended";
    this.report.fail({ checker: "service-quiesces", kind: "liveness", message, explanation: waiting });
  }

  private end(
    verdict: Verdict,
    { checker, message, explanation, about }: Omit<RunViolation, "atMicros">,
  ): void {
    if (this.over) return;
    this.onViolation?.();
    // Services identify their servers by address. Any other text may be a user's own.
    const named = (text: string): string => (about && text ? this.world.network.withNames(text) : text);
    this.violation = {
      checker,
      message: named(message),
      explanation: named(explanation),
      ...(about && { about: about.map(named) }),
      atMicros: this.now,
    };
    this.close(verdict);
  }

  private close(verdict: Verdict): void {
    this.verdict = verdict;
    this.world.trace.close();
    this.world.scheduler.stop();
  }

  /** Runs a part of the simulation. An exception counts as a crash of the process whose turn it was. */
  private guard<T>(part: () => T): T | undefined {
    const before = assertions.enabled;
    const pageSizeMax = pageSizes.max;
    assertions.enabled = this.options.assertions ?? true;
    pageSizes.max = this.settings["process.pageSizeMax"] || pageSizeMax;
    try {
      return part();
    } catch (error) {
      const where = this.world.scheduler.current?.host?.id ?? "the simulator";
      this.end("crash", thrown(error, where, this.now));
      return undefined;
    } finally {
      assertions.enabled = before;
      pageSizes.max = pageSizeMax;
    }
  }
}

/** Converts an exception into a violation. @param where the process whose turn it was. */
function thrown(error: unknown, where: string, at: Micros): Omit<RunViolation, "atMicros"> {
  if (error instanceof AssertionError) {
    return {
      checker: "assertion",
      message: error.invariant,
      explanation: `The assertion failed on ${where} at ${at} us.`,
    };
  }
  const { name, message, stack = "" } = error instanceof Error ? error : new Error(String(error));
  const frames = stack.slice(Math.max(0, stack.indexOf("\n    at ")));
  return {
    checker: "exception",
    message: `${name}: ${message}`,
    explanation: `${where} threw it at ${at} us.${frames}`,
  };
}
