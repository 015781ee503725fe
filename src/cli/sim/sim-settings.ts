import type { RunResult } from "../../sim/engine/scenario.ts";
import { faultNames, isApplicable, type NemesisFault } from "../../sim/faults/catalogue.ts";
import { formatKnob, isNemesisKnob, knobPaths, knobs } from "../../sim/faults/settings.ts";
import { colours } from "./colours.ts";

/** The nemesis faults that were enabled in a run. */
export function enabledFaults({ settings, nodes, machines }: RunResult): readonly NemesisFault[] {
  return faultNames.filter((name) => settings[`nemesis.${name}`] > 0 && isApplicable(name, nodes, machines));
}

/** Whether any fault was injected. */
export function hasFaults({ disturbances, faults }: RunResult): boolean {
  return Object.keys({ ...disturbances, ...faults }).length > 0;
}

export const noFaultLine = "      No fault was injected.";

/**
 * What `--settings` adds to the report of a run: every effective setting, and how often each fault was
 * injected.
 */
export function settingsLines(result: RunResult): string[] {
  // List only the nemesis faults that are enabled.
  const inEffect = knobPaths.filter((path) => !isNemesisKnob(path) || result.settings[path] !== 0);
  const width = Math.max(...inEffect.map((path) => path.length));
  const lines = inEffect.map((path) => {
    const value = result.settings[path];
    const line = `  ${path.padEnd(width)} ${formatKnob(path, value).padEnd(9)} ${knobs[path].about}`;
    return value === knobs[path].calm ? colours.dim(line) : line;
  });
  const idle = enabledFaults(result).filter((name) => result.disturbances[name] === undefined);
  return [
    "Settings in effect:",
    ...lines,
    "",
    `Faults injected: ${faultsText(result.faults)}`,
    // Some faults wait for a trigger that does not occur in every run.
    ...(idle.length === 0 ? [] : [`Never injected: ${idle.join(", ")}`]),
  ];
}

/** `crash 8, cut 9`, with the names that `--json` uses. */
export function faultsText(faults: Readonly<Record<string, number>>): string {
  const parts = Object.entries(faults).map(([kind, count]) => `${kind} ${count}`);
  return parts.length === 0 ? "none" : parts.join(", ");
}
