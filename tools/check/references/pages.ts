/** Keeps the generated regions of the reference pages current. */
import * as fs from "node:fs";
import * as path from "node:path";
import { commandRegions } from "./commands.ts";
import { errorRegions } from "./errors.ts";
import { fillRegions } from "./markdown.ts";
import { metricRegions } from "./metrics.ts";
import { configurationRegions, simulatorRegions } from "./settings.ts";

/**
 * @param mode `write` updates the pages, and `check` reports those that are out of date.
 * @returns a message for each problem.
 */
export async function guardReferences(root: string, mode: "write" | "check"): Promise<string[]> {
  const read = (file: string): string => fs.readFileSync(path.join(root, file), "utf8");
  const pages = {
    "docs/reference/commands.md": await commandRegions(),
    "docs/reference/configuration.md": configurationRegions(),
    "docs/reference/errors.md": errorRegions(read),
    "docs/reference/metrics.md": metricRegions(),
    "docs/reference/simulator.md": simulatorRegions(),
  };
  const problems: string[] = [];
  for (const [file, regions] of Object.entries(pages)) {
    const page = fillRegions(read(file), regions);
    if (mode === "write") fs.writeFileSync(path.join(root, file), page);
    else if (page !== read(file)) problems.push(`${file} is out of date. Run \`npm run api\`.`);
  }
  return problems;
}
