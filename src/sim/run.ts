import type { GroupId } from "../core/base/brand.ts";
import type { Micros } from "../core/base/units.ts";
import type { History } from "./engine/history.ts";
import type { RunOptions, RunResult, Scenario } from "./engine/scenario.ts";
import { Simulation } from "./engine/simulation.ts";
import type { FaultSettings } from "./faults/settings.ts";
import type { Cluster } from "./models/log/cluster.ts";
import { LogRun } from "./models/log/log-run.ts";
import type { World } from "./world/world.ts";

/** One simulation in progress. Call `advance` until it returns true, then call `result`. */
export class SimRun {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly duration: Micros;
  readonly settings: Readonly<FaultSettings>;
  readonly world: World<FaultSettings>;
  readonly cluster: Cluster;
  /** Called inside the turn that violates a property. */
  onViolation: (() => void) | undefined;
  private readonly run: Simulation;
  private readonly log: LogRun;

  /** @throws SettingError for an unknown or invalid override. */
  constructor(requested: Scenario, seed: number, options: RunOptions = {}) {
    this.run = new Simulation(requested, seed, options);
    this.run.onViolation = () => this.onViolation?.();
    this.scenario = this.run.scenario;
    this.seed = seed;
    this.duration = this.run.duration;
    this.settings = this.run.settings;
    this.world = this.run.world;
    this.log = new LogRun(this.run);
    this.cluster = this.log.cluster;
  }

  /** The group names, for the header of a trace file. */
  get groupNames(): readonly GroupId[] {
    return this.cluster.groups;
  }

  /** The client operations so far, one history per group. */
  get histories(): readonly History[] {
    return this.run.histories;
  }

  get over(): boolean {
    return this.run.over;
  }

  /** Simulated time so far. */
  get now(): Micros {
    return this.run.now;
  }

  /**
   * Executes at most `eventsMax` events. With `eventsMax` 1, it also returns after each call into the
   * workload, even if no event caused it.
   * @returns whether the run is over.
   */
  advance(eventsMax: number = Number.POSITIVE_INFINITY): boolean {
    return this.run.advance(eventsMax);
  }

  /** The result. Call it when the run is over. */
  result(): RunResult {
    const { log, cluster } = this;
    return {
      ...this.run.result(),
      elections: log.elections,
      nodes: cluster.nodes.length,
      machines: cluster.machines.length,
      roles: log.service.counts,
      situations: log.situations.counted,
      atEnd: log.nodesAtEnd(),
    };
  }
}
