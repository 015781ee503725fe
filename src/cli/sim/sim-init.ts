import * as fs from "node:fs";
import * as path from "node:path";
import { Command } from "commander";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";
import { commandFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { type Survey, survey } from "../../simulate/first-test/probe.ts";
import { firstTest, projectRunner } from "../../simulate/first-test/template.ts";
import { SelfTestError } from "../../simulate/pool.ts";
import { printable, shortPath } from "../../simulate/text.ts";
import { matching, runCommander } from "../command/commander.ts";
import { Interrupt } from "../command/interrupt.ts";
import { obstacleItems, serviceOf, withServiceArguments } from "./service-arguments.ts";

export function simInitProgram(): Command {
  return withServiceArguments(new Command("quorumlog sim-init"))
    .description(
      "List what a Node.js service uses that is not simulated, with a remedy for each, and write a first test for it. " +
        "The service runs only in a simulation.",
    )
    .option(
      "--path <path>",
      "a route that answers GET (default: one is looked for)",
      matching(/^\/[^\s"\\]*$/, "a path such as /health"),
    )
    .option("--force", "replace the test if it exists")
    .option("--out <file>", "the test to write (default: NAME.sim.test.js or .mjs)")
    .option("--json", "print the result as JSON");
}

/** `quorumlog sim-init ENTRY`. @returns the exit code. */
export async function simInitCommand(argv: readonly string[]): Promise<number> {
  const program = simInitProgram();
  const code = runCommander(program, argv);
  if (code !== undefined) return code;
  const [entry = ""] = program.args;
  const options = program.opts<{ path?: string; force?: boolean; out?: string; json?: boolean }>();
  const [interrupt, controller] = [new Interrupt(), new AbortController()];
  interrupt.onRequest(() => controller.abort());
  try {
    const { service, root } = serviceOf(program);
    const runner = projectRunner(root);
    const file = path.resolve(options.out ?? `${path.parse(entry).name}.sim.test${runner.extension}`);
    process.stderr.write(`Starting ${entry} in a simulation…\n`);
    const found = await survey(service, { root, route: options.path, signal: controller.signal });
    const isWritten = options.force === true || !fs.existsSync(file);
    if (isWritten) {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, firstTest(found, runner, file));
    }
    const [test, command] = [shortPath(file), `${runner.command} ${quoted(shortPath(file))}`];
    const closing = isWritten
      ? `Wrote ${test}. Run it with:\n  ${command}`
      : `Kept ${test}. Add --force to replace it.`;
    const races = `${commandFrom(process.cwd())} races ${quoted(entry)} --requests FILE`;
    const offer = found.url?.startsWith("http")
      ? `\nTo find races without writing a test, export a session from your browser as a HAR file, and run this with the same variables and arguments:\n  ${races}`
      : "";
    const text = options.json
      ? JSON.stringify({ ...found, test, isWritten, command })
      : printable(`${surveyText(found)}\n${closing}${offer}`);
    process.stdout.write(`${text}\n`);
    return found.obstacles.length === 0 ? exitCodes.ok : exitCodes.failed;
  } catch (error) {
    if (interrupt.requested) return interrupt.exitCode;
    if (!(error instanceof UsageError || error instanceof SelfTestError || "syscall" in Object(error)))
      throw error;
    process.stderr.write(`quorumlog sim-init: ${hostMessage(error as Error)}\n`);
    return error instanceof UsageError ? exitCodes.usage : exitCodes.failed;
  } finally {
    interrupt.release();
  }
}

function surveyText({ obstacles, databases, alias, standIns, url, otherPorts }: Survey): string {
  const items = obstacleItems(obstacles);
  return [
    items.length === 0
      ? "Found nothing that is unsupported."
      : "Unsupported, or in the way of a test. Code that a test never runs does no harm.\n",
    ...items,
    url === undefined
      ? "The service was not reached, so the test's address is a guess. Apply the remedies, and run this again with --force."
      : `The service is at ${url}`,
    ...(otherPorts.length === 0 ? [] : [`It also listens on ${otherPorts.join(", ")}.`]),
    ...databases.map(
      ({ host, servers, env }) =>
        `The test runs ${servers[0]} on the host ${host}, and sets ${Object.keys(env).join(", ")}.`,
    ),
    ...Object.entries(alias).map(
      ([addon, twin]) => `The test loads ${twin} instead of the native addon ${addon}.`,
    ),
    ...(standIns.length === 0 ? [] : [`The test has stand-ins for ${standIns.join(", ")}.`]),
  ].join("\n");
}
