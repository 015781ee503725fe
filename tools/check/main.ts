/** The command lines of `npm run check` and `npm run hunt`, which npm starts in the root of the project. */
import { randomInt } from "node:crypto";
import * as os from "node:os";
import { Command, Option } from "commander";
import { type Finish, matching, runActions, wholeNumber } from "#cli/command/commander";
import { Interrupt } from "#cli/command/interrupt";
import { exitCodes } from "#prod/platform/process/exit-codes";
import { UsageError } from "#prod/platform/process/usage-error";
import { Check } from "./check.ts";
import { jobsMax } from "./schedule.ts";

// Tests run npm themselves, and must not depend on how this command was started.
for (const name of ["npm_config_loglevel", "npm_lifecycle_event", "npm_lifecycle_script"])
  delete process.env[name];

const interrupt = new Interrupt();
const stopped = new AbortController();
interrupt.onRequest(() => stopped.abort());
const common = { root: process.cwd(), signal: stopped.signal };

function define(finish: Finish): Command {
  const program = new Command("npm run");
  const command = (name: string): Command =>
    program
      .command(name)
      .usage("-- [options] [filter...]")
      .argument(
        "[filter...]",
        "only this group (such as quick or scenario), or the steps whose name contains this",
      )
      .option(
        "--jobs <n>",
        "parallel steps",
        wholeNumber(1, jobsMax),
        Math.min(jobsMax, os.availableParallelism()),
      );
  command("check")
    .description("Runs what a change can affect, and remembers what has passed.")
    .option("--all", "every suite except the long tests with third-party software")
    .option("--release", "also those tests, `test:backends` and soak tests; --base is the previous release")
    .option("--list", "print what would run and why")
    .addOption(new Option("--json", "print that list as JSON").implies({ list: true }))
    .option("--force", "run steps even if they have passed or are not affected")
    .option("--base <commit>", "the commit that is known to pass (default: origin/main)")
    .addOption(
      new Option(
        "--same-traces <commit>",
        "prove a refactoring by comparing the traces of all scenarios with those of this commit",
      ).conflicts(["all", "release", "base"]),
    )
    .action(async (filters, options) => {
      if (options.release && options.base === undefined)
        throw new UsageError(
          "--release needs --base, because it runs the mutants of what has changed since. Give the commit of the previous release.",
        );
      const level = options.release ? "release" : options.all ? "all" : "change";
      const check = new Check({ ...options, ...common, filters, level });
      finish(options.list ? check.list(options.json === true) : await check.run());
    });
  command("hunt")
    .description(
      "Runs fresh seeds of all scenarios and property tests, and prints how to replay each failure.",
    )
    .option(
      "--minutes <n>",
      "start no run after this time; 0 only repeats earlier failures",
      matching(/^\d+(\.\d+)?$/, "a number"),
      "10",
    )
    .option("--seed <n>", "the first seed (default: random)", wholeNumber(1, 1e9))
    .action(async (filters, { minutes, jobs, seed = randomInt(1_000, 1e9) }) => {
      const { hunt } = await import("./hunt.ts");
      finish(await hunt({ ...common, filters, jobs, seed, minutes: Number(minutes) }));
    });
  return program;
}

try {
  const exitCode = await runActions(define, process.argv.slice(2));
  process.exitCode = interrupt.requested ? interrupt.exitCode : exitCode;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  // An interrupt also stops the child processes, so their failure means nothing.
  if (!interrupt.requested) console.error(`error: ${error.message}`);
  process.exitCode = interrupt.requested ? interrupt.exitCode : exitCodes.usage;
} finally {
  interrupt.release();
}
