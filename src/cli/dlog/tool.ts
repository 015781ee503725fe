import { exitCodes } from "../../prod/base/exit-codes.ts";
import { suggestion } from "../../prod/base/suggest.ts";
import { describeDashOptions, readDashOptions } from "../command/options.ts";
import { printError, runAndReport } from "../command/report.ts";
import { UsageError } from "../command/usage-error.ts";
import type { ToolCommand } from "./tool-command.ts";
import { recordCommands } from "./tool-records.ts";
import { showCommand } from "./tool-show.ts";
import { streamCommands } from "./tool-streams.ts";

const commands: { readonly [name: string]: ToolCommand } = {
  ...streamCommands,
  show: showCommand,
  ...recordCommands,
};

function commandOf(name: string): ToolCommand | undefined {
  return Object.hasOwn(commands, name) ? commands[name] : undefined;
}

function help(name = ""): string {
  const command = commandOf(name);
  if (command !== undefined) {
    const { about, rest, options } = command;
    const usage = ["dlog tool", name, "[options]", rest].filter((word) => word !== undefined).join(" ");
    return `Usage: ${usage}\n\n${about.charAt(0).toUpperCase()}${about.slice(1)}.\n\n${describeDashOptions(options)}\n`;
  }
  const width = Math.max(...Object.keys(commands).map((one) => one.length));
  const lines = Object.entries(commands).map(([one, { about }]) => `  ${one.padEnd(width)}  ${about}`);
  return `Usage: dlog tool <command> [options]\n\n${lines.join("\n")}\n\nOptions: dlog tool help <command>\n`;
}

/** `dlog tool COMMAND`: manages streams. @returns the exit code. */
export async function toolCommand([name = "", ...args]: readonly string[]): Promise<number> {
  if (["help", "--help", "-h"].includes(name)) {
    process.stdout.write(help(args[0]));
    return exitCodes.ok;
  }
  const command = commandOf(name);
  if (command === undefined) {
    if (name === "") process.stderr.write(help());
    else
      printError(
        `dlog tool: unknown command ${name}.${suggestion(name, Object.keys(commands))}\n\n${help()}`,
      );
    return exitCodes.usage;
  }
  if (args.some((arg) => arg === "--help" || arg === "-h")) {
    process.stdout.write(help(name));
    return exitCodes.ok;
  }
  return await runAndReport(`dlog tool ${name}`, help(name), async () => {
    const read = readDashOptions(command.options, args);
    if (command.rest === undefined && read.rest.length > 0)
      throw new UsageError(`unexpected argument for ${name}: ${read.rest[0]}`);
    return await command.run(read);
  });
}
