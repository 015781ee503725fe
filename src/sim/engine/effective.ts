import { checkedPath } from "../faults/overrides.ts";
import { drawIntervals, type NemesisPlan } from "../faults/plan.ts";
import { drawRegimes } from "../faults/regimes.ts";
import { drawSettings, type FaultSettings } from "../faults/settings.ts";
import type { SeededRandom } from "../world/random.ts";
import type { Scenario, WorkloadOptions } from "./scenario.ts";

/** If a scenario has `services`, every fourth seed runs one of them. */
const serviceEvery = 4;

/**
 * Returns what a seed simulates: the scenario itself, or one of its `services` under the scenario's name. If
 * the caller specifies a node count, it is always the scenario itself.
 */
export function scenarioOf(scenario: Scenario, seed: number, nodes = 0): Scenario {
  const { name, services = [] } = scenario;
  const service = services[Math.floor(seed / serviceEvery) % Math.max(1, services.length)];
  if (service === undefined || nodes > 0 || seed % serviceEvery !== 0) return scenario;
  return { ...service, name, disturbances: withRandomRates(service.disturbances ?? {}) };
}

/** Enables each fault in about half of the runs, at a random interval around its configured one. */
function withRandomRates(plan: NemesisPlan): NemesisPlan {
  const drawn = Object.entries(plan).map(([name, pace]) => {
    if (!("min" in pace)) return [name, pace];
    const { min, max, ...rest } = pace;
    return [name, { ...rest, about: Math.floor((min + max) / 2) }];
  });
  return Object.fromEntries(drawn);
}

/**
 * The settings that a seed picks for a scenario: fault probabilities, nemesis intervals and workload
 * intervals.
 * @throws SettingError if the scenario names an unknown fault.
 */
export function settingsOf(scenario: Scenario, random: SeededRandom): FaultSettings {
  const { faults, disturbances = {}, workload } = scenario;
  // A misspelled fault would never be injected, and the run would pass.
  for (const path of Object.keys(faults ?? {})) checkedPath(path);
  for (const name of Object.keys(disturbances)) checkedPath(`nemesis.${name}`);
  const load = {
    "load.sessionSpan": workload.sessionSpan ?? 0,
    "load.transferEvery": workload.transferEvery ?? 0,
  };
  return drawSettings(
    {
      ...faults,
      ...load,
      ...drawIntervals(disturbances, random),
      ...drawRegimes(scenario, random),
    },
    random,
    {},
  );
}

/**
 * Tailing clients per group when a failed node may be left running. With several, one is likely to be
 * connected to that node.
 */
const watchers = 3;

/** The workload of a run with these settings. */
export function loadOf({ workload }: Scenario, settings: Readonly<FaultSettings>): WorkloadOptions {
  return {
    ...workload,
    clients: settings["load.clients"] || workload.clients,
    payloadBytesMax: settings["load.entryBytesMax"] || workload.payloadBytesMax,
    sessionSpan: settings["load.sessionSpan"],
    transferEvery: settings["load.transferEvery"],
    watchers: settings["operator.away"] === 0 ? 0 : watchers,
  };
}
