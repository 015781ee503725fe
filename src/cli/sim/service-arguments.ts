/** How `sim-init` and `races` name a service, and report what keeps it from running. */
import type { Command } from "commander";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { Service } from "../../simulate/first-test/probe.ts";
import type { Obstacle } from "../../simulate/first-test/scan.ts";
import { findEntry, scriptSettings } from "../../simulate/first-test/start-up.ts";
import { packageRoot } from "../../simulate/mounts.ts";
import { matching } from "../command/commander.ts";

export interface ServiceOptions {
  readonly env?: readonly string[];
  readonly execArgv?: readonly string[];
}

/** A parser for an option that may be given several times. */
export function repeatable(
  parse: (text: string) => string = String,
): (text: string, earlier?: string[]) => string[] {
  return (text, earlier = []) => [...earlier, parse(text)];
}

/** Splits each `NAME=VALUE`. */
export function assignments(texts: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(texts.map((text) => text.split(/=(.*)/s)));
}

export function withServiceArguments(program: Command): Command {
  return program
    .argument("<entry>", "the service's main module, or an installed package that has a command")
    .argument("[arguments...]", "its arguments, after --")
    .option(
      "--env <name=value>",
      "a variable of its environment; repeatable",
      repeatable(matching(/^[^=]+=/, "NAME=VALUE")),
    )
    .option(
      "--exec-argv <option>",
      "an option of its node command, such as --exec-argv=--import=./setup.js; repeatable",
      repeatable(),
    );
}

/** @param program has parsed its command line. @throws UsageError */
export function serviceOf(program: Command): { readonly service: Service; readonly root: string } {
  const [name = "", ...args] = program.args;
  const options = program.opts<ServiceOptions>();
  const entry = findEntry(name);
  if (entry === undefined)
    throw new UsageError(
      `${name} is not a file or an installed package with a command. Name the module that starts the service.`,
    );
  const root = packageRoot(process.cwd()) ?? process.cwd();
  const script = scriptSettings(entry, root);
  const env = { ...script.env, ...assignments(options.env) };
  return { service: { entry, cwd: ".", args, execArgv: options.execArgv ?? script.execArgv, env }, root };
}

/** One item for each feature, with its places and its remedy. */
export function obstacleItems(obstacles: readonly Obstacle[]): string[] {
  return [...new Set(obstacles.map(({ feature }) => feature))].map((name) => {
    const uses = obstacles.filter(({ feature }) => feature === name);
    return `- ${name} (${uses.map(({ place }) => place).join(", ")})\n  ${uses[0]?.remedy}\n`;
  });
}
