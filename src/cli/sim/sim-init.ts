import * as fs from "node:fs";
import * as path from "node:path";
import { Command } from "commander";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { hostMessage } from "../../prod/base/host-error.ts";
import { quoted } from "../../prod/base/platform.ts";
import { type Survey, survey } from "../../simulate/first-test/probe.ts";
import { findEntry, scriptSettings } from "../../simulate/first-test/start-up.ts";
import { firstTest, projectRunner } from "../../simulate/first-test/template.ts";
import { packageRoot } from "../../simulate/mounts.ts";
import { SelfTestError } from "../../simulate/pool.ts";
import { printable, shortPath } from "../../simulate/text.ts";
import { matching, runCommander } from "../command/commander.ts";
import { Interrupt } from "../command/interrupt.ts";

export function simInitProgram(): Command {
  const variable = matching(/^[^=]+=/, "NAME=VALUE");
  return new Command("quorumlog sim-init")
    .description(
      "List what a Node.js service uses that is not simulated, with a remedy for each, and write a first test for it. " +
        "The service runs only in a simulation.",
    )
    .argument("<entry>", "the service's main module, or an installed package that has a command")
    .argument("[arguments...]", "its arguments, after --")
    .option(
      "--env <name=value>",
      "a variable of its environment; repeatable",
      (text, earlier: string[] = []) => [...earlier, variable(text)],
    )
    .option(
      "--exec-argv <option>",
      "an option of its node command, such as --exec-argv=--import=./setup.js; repeatable",
      (text, earlier: string[] = []) => [...earlier, text],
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
  const [entry = "", ...args] = program.args;
  const options = program.opts<{
    env?: string[];
    execArgv?: string[];
    path?: string;
    force?: boolean;
    out?: string;
    json?: boolean;
  }>();
  const main = findEntry(entry);
  if (main === undefined) {
    process.stderr.write(
      `quorumlog sim-init: ${entry} is not a file or an installed package with a command. Name the module that starts the service.\n`,
    );
    return exitCodes.usage;
  }
  const root = packageRoot(process.cwd()) ?? process.cwd();
  const runner = projectRunner(root);
  const file = path.resolve(options.out ?? `${path.parse(entry).name}.sim.test${runner.extension}`);
  const script = scriptSettings(main, root);
  const env = {
    ...script.env,
    ...Object.fromEntries(options.env?.map((text) => text.split(/=(.*)/s)) ?? []),
  };
  const [interrupt, controller] = [new Interrupt(), new AbortController()];
  interrupt.onRequest(() => controller.abort());
  try {
    process.stderr.write(`Starting ${entry} in a simulation…\n`);
    const found = await survey(
      { entry: main, cwd: ".", args, execArgv: options.execArgv ?? script.execArgv, env },
      { root, route: options.path, signal: controller.signal },
    );
    const isWritten = options.force === true || !fs.existsSync(file);
    if (isWritten) {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, firstTest(found, runner, file));
    }
    const [test, command] = [shortPath(file), `${runner.command} ${quoted(shortPath(file))}`];
    const closing = isWritten
      ? `Wrote ${test}. Run it with:\n  ${command}`
      : `Kept ${test}. Add --force to replace it.`;
    const text = options.json
      ? JSON.stringify({ ...found, test, isWritten, command })
      : printable(`${surveyText(found)}\n${closing}`);
    process.stdout.write(`${text}\n`);
    return found.obstacles.length === 0 ? exitCodes.ok : exitCodes.failed;
  } catch (error) {
    if (interrupt.requested) return interrupt.exitCode;
    if (!(error instanceof SelfTestError || "syscall" in Object(error))) throw error;
    process.stderr.write(`quorumlog sim-init: ${hostMessage(error as Error)}\n`);
    return exitCodes.failed;
  } finally {
    interrupt.release();
  }
}

function surveyText({ obstacles, databases, alias, standIns, url, otherPorts }: Survey): string {
  const items = [...new Set(obstacles.map(({ feature }) => feature))].map((name) => {
    const uses = obstacles.filter(({ feature }) => feature === name);
    return `- ${name} (${uses.map(({ place }) => place).join(", ")})\n  ${uses[0]?.remedy}\n`;
  });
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
