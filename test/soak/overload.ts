import { UsageError } from "#prod/platform/process/usage-error";
import { withProcesses } from "./nodes/on-cluster.ts";
import { burstCells } from "./overload/burst-cells.ts";
import { Cell, type CellResult } from "./overload/cell.ts";
import { sizeCells } from "./overload/size-cells.ts";
import { transferCells } from "./overload/transfer-cells.ts";
import { patternOption, type Soak, type SoakResult } from "./support/soak.ts";

const plans = [...burstCells, ...transferCells, ...sizeCells];

export const soak: Soak = {
  summary:
    "Offers each service more than its link, disk or CPU can do: it keeps its throughput, serves a light client, and refuses the excess. Linux only.",
  usage: "[--only REGEX] [--dir DIR]",
  optionHelp: [
    '--only REGEX  the cells to run, by name (all; "3x, slow link" with --short)',
    "--dir DIR     parent of the data directories (the system's temporary directory)",
  ],
  async run(context) {
    const { values, short, progress } = context;
    const filter = patternOption(values, "only", short ? "3x, slow link" : "");
    const selected = plans.filter(({ name }) => filter.test(name));
    if (selected.length === 0)
      throw new UsageError(
        `--only matches nothing; the cells are: ${plans.map(({ name }) => name).join("; ")}`,
      );
    progress.begin("cells", selected.length);
    const results: CellResult[] = [];
    for (const plan of selected) {
      results.push(
        await withProcesses(context, "overload", (processes) =>
          new Cell(processes, plan.bottleneck).run(plan),
        ),
      );
      progress.step(results.length);
      await progress.yieldToEventLoop();
    }
    return report(results);
  },
};

function report(cells: readonly CellResult[]): SoakResult {
  return {
    title: "Overload, with slow links of 10 Mbit/s and 50 ms per round trip, and slow disks of 1.25 MB/s",
    columns: ["cell", "broken rules", "measurements"],
    rows: cells.map(({ name, brokenRules, notes }) => [
      name,
      brokenRules.join(" ") || "none",
      notes.join("; "),
    ]),
    notes: [],
    figures: { cells },
    failures: cells
      .filter(({ brokenRules }) => brokenRules.length > 0)
      .map(({ name, brokenRules, notes }) => ({
        what: `${name} breaks ${brokenRules.join(", ")}: ${notes.join("; ")}`,
        replay: `npm run soak -- overload --only "${name}"`,
      })),
  };
}
