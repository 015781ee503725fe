import { scenarios } from "#scenarios/index";
import { suggestion } from "../../prod/platform/process/suggest.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { Scenario } from "../../sim/engine/scenario.ts";
import { prodScenarios } from "./prod-scenarios.ts";

/** @throws UsageError with a suggestion. */
export function findScenario(name: string): Scenario {
  const found = scenarios.find((scenario) => scenario.name === name);
  if (found !== undefined) return found;
  if (prodScenarios.some((scenario) => scenario.name === name))
    throw new UsageError(`the scenario ${name} runs only with \`quorumlog sim\``);
  const names = [...scenarios, ...prodScenarios].map((scenario) => scenario.name);
  throw new UsageError(`unknown scenario ${JSON.stringify(name)}.${suggestion(name, names)}`);
}

export function listed(): object {
  return {
    scenarios: scenarios.map(({ name, summary, nodes, duration, budget }) => ({
      name,
      summary,
      nodes,
      durationMs: duration / 1_000,
      budget,
    })),
    prodScenarios,
  };
}

/** A longer name gets a line of its own, so that the table fits into 80 columns. */
const nameWidth = 19;

export function listTable(): string {
  const all = [...scenarios, ...prodScenarios];
  const line = ({ name, summary }: (typeof all)[number]): string =>
    name.length > nameWidth
      ? `${name}\n${"".padEnd(nameWidth)}  ${summary}\n`
      : `${name.padEnd(nameWidth)}  ${summary}\n`;
  return all.map(line).join("");
}
