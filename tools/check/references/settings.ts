/** The references of a log node's keys and of the simulator's settings, from their tables. */
import { millisecond } from "#core/base/units";
import { configKeys } from "#prod/servers/log/config-keys";
import { formatKnob, knobPaths, knobs } from "#sim/faults/settings";
import { budgets } from "#sim/models/system/latency/budgets";
import { code, table } from "./markdown.ts";

export function configurationRegions(): Record<string, string> {
  const [node, limits]: [string[][], string[][]] = [[], []];
  for (const { key, flag, env, fallback, allowed, doc, limit } of configKeys) {
    const usual = fallback === undefined ? "" : code(fallback);
    if (limit === undefined) node.push([code(key), code(`--${flag}`), code(env), usual, allowed, doc]);
    else limits.push([code(key), usual, allowed.replace("a whole number from ", ""), doc]);
  }
  return {
    node: table(["key", "flag", "variable", "default", "allowed", "meaning"], node),
    limits: table(["key", "default", "allowed", "meaning"], limits),
  };
}

export function simulatorRegions(): Record<string, string> {
  const settings = knobPaths
    .filter((name) => /^(network|disk|clock|process|client)\./.test(name))
    .toSorted()
    .map((name) => [code(name), formatKnob(name, knobs[name].calm), knobs[name].about]);
  const latencies = [...budgets].map(([name, { roundTrips, syncs, delay }]) => [
    name,
    `${roundTrips}`,
    delay === undefined ? `${syncs}` : `${syncs}, and ${delay / millisecond} ms`,
  ]);
  return {
    settings: table(["setting", "default", "meaning"], settings),
    budgets: table(["operation", "round trips", "syncs"], latencies),
  };
}
