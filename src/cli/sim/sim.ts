import { Command, CommanderError } from "commander";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { nodeCounts } from "../../sim/engine/scenario.ts";
import { Interrupt } from "../command/interrupt.ts";
import {
  defaultScenario,
  defaultShrinkRuns,
  parseSimArguments,
  type RawSimOptions,
  scenarioName,
} from "./sim-args.ts";
import { findSimulateOptions } from "./simulation.ts";

const exitUsage = 2;

/** `quorumlog sim`. @returns the exit code. */
export async function simCommand(args: readonly string[]): Promise<number> {
  let exitCode = 0;
  const command = simProgram().action(async (options: RawSimOptions) => {
    exitCode = await simulate(options);
  });
  try {
    await command.parseAsync(args, { from: "user" });
    return exitCode;
  } catch (error) {
    // Commander has already printed its error or the help text.
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : exitUsage;
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`quorumlog sim: ${error.message}\n`);
    return exitUsage;
  }
}

export function simProgram(): Command {
  return new Command("quorumlog sim")
    .description(
      "Runs the log on simulated machines and injects faults. Every run is reproducible from its seed.",
    )
    .exitOverride()
    .showSuggestionAfterError()
    .option("--scenario <name>", `scenario to run; --list shows all (default: ${defaultScenario})`)
    .option("--seed <n>", "run one seed and report on it (default: 1)")
    .option("--seeds <a..b>", "run a range of seeds and print a summary")
    .option("--jobs <n>", "processes for --seeds (default: 1)")
    .option("--nodes <n>", `number of nodes: ${nodeCounts.join(", ")}`)
    .option("--duration <time>", "how long to inject faults, such as 60s")
    .option("--override <name=value>", "change a setting, such as network.loss=0.1", collect)
    .option("--settings", "show the settings of the run")
    .option("--check-determinism", "run each seed twice and compare")
    .option("--strict", "fail if the runs test next to nothing (default)")
    .option("--no-strict", "only warn if they do")
    .option("--no-assertions", "turn off the nodes' own assertions")
    .option("--trace <file>", "write all events, one JSON object per line")
    .option("--decisions <file>", "write the run's random decisions")
    .option("--replay <file>", "replay the decisions from such a file")
    .option("--shrink", "shrink a failing run (default on a terminal)")
    .option("--shrink-runs <n>", `budget for shrinking, in full runs (default: ${defaultShrinkRuns})`)
    .option("--no-shrink", "do not shrink a failing run")
    .option("--report <file.html>", "write an HTML report of the run")
    .option("--coverage [folder]", "report what the seeds execute of src/core")
    .option("--json", "print one JSON object")
    .option("--list", "show the scenarios")
    .helpOption("-h, --help", "show this help")
    .addHelpText(
      "after",
      `
Exit codes: 0 passed, 1 safety violation, 2 usage error, 3 liveness violation,
4 not deterministic, 5 crash, 6 the runs tested too little, 74 output failed,
130 interrupted, 143 terminated.
Your own scenario: --scenario FILE.js, see docs/simulate/scenarios.md. The file
may also export the options of simulate(), to run ordinary Node.js services.`,
    );
}

function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value];
}

/** @throws UsageError when the options are wrong. @returns the exit code. */
async function simulate(options: RawSimOptions): Promise<number> {
  if (options.list === true) {
    const { listed, listTable } = await import("./catalogue.ts");
    process.stdout.write(options.json === true ? `${JSON.stringify(listed())}\n` : listTable());
    return 0;
  }
  const interrupt = new Interrupt();
  try {
    const scenario = scenarioName(options);
    const exported = await findSimulateOptions(scenario);
    if (exported !== undefined) {
      const { simulateModule } = await import("./simulate-command.ts");
      return (
        (await simulateModule({ scenario, options: exported }, options, interrupt)) ?? interrupt.exitCode
      );
    }
    if (options.coverage !== undefined) {
      const { measureCoverage } = await import("./coverage.ts");
      return (await measureCoverage(options, interrupt)) ?? interrupt.exitCode;
    }
    const args = await parseSimArguments(options);
    const run = args.many
      ? (await import("./sim-batch.ts")).simulateMany
      : (await import("./sim-single.ts")).simulateOne;
    return (await run(args, interrupt)) ?? interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}
