import { exitCodes } from "../../prod/base/exit-codes.ts";
import { suggestion } from "../../prod/base/suggest.ts";
import { loadBookieSettings } from "../../prod/ledger/bookie-config.ts";
import type { DashOption } from "../command/options.ts";
import { describeDashOptions, readDashOptions } from "../command/options.ts";
import { printError, runAndReport } from "../command/report.ts";
import { UsageError } from "../command/usage-error.ts";
import { clusterCommands } from "./bk-cluster.ts";
import type { BkCommand, BkShell } from "./bk-command.ts";
import { ledgerCommands } from "./bk-ledgers.ts";
import { restoreCommands } from "./bk-restore.ts";

const commands: { readonly [name: string]: BkCommand } = {
  ...clusterCommands,
  ...ledgerCommands,
  ...restoreCommands,
};

/** These options precede the command. */
const shellOptions: readonly DashOption[] = [
  {
    short: "conf",
    long: "conf",
    value: "file",
    about: "a bookie's configuration file; BOOKIE_CONF by default",
  },
  {
    short: "ledgeridformat",
    long: "ledgeridformat",
    value: "long|hex|uuid",
    about: "the format of ledger ids",
  },
  { short: "entryformat", long: "entryformat", value: "string|hex", about: "how readledger shows entries" },
];

function commandOf(name: string): BkCommand | undefined {
  return Object.hasOwn(commands, name) ? commands[name] : undefined;
}

function help(name = ""): string {
  const command = commandOf(name);
  if (command !== undefined) {
    const { about, options } = command;
    const sentence = `${about.charAt(0).toUpperCase()}${about.slice(1)}.`;
    return `Usage: dlog bkshell ${name} [options]\n\n${sentence}\n\n${describeDashOptions(options)}\n`;
  }
  const width = Math.max(...Object.keys(commands).map((one) => one.length));
  const lines = Object.entries(commands).map(([one, { about }]) => `  ${one.padEnd(width)}  ${about}`);
  return [
    "Usage: BOOKIE_CONF=<configuration file> dlog bkshell [shell options] <command> [options]",
    `Commands:\n${lines.join("\n")}`,
    `Shell options:\n${describeDashOptions(shellOptions)}`,
    "Options of a command: dlog bkshell help <command>\n",
  ].join("\n\n");
}

/** @throws UsageError, LogError bad-configuration. */
function shellOf(args: readonly string[]): BkShell {
  const { options } = readDashOptions(shellOptions, args);
  const conf = options.get("conf") ?? process.env["BOOKIE_CONF"] ?? "";
  if (conf === "")
    throw new UsageError(
      "specify a bookie's configuration file: BOOKIE_CONF=FILE, or -conf FILE before the command",
    );
  const idFormat = options.get("ledgeridformat") ?? "long";
  const entryFormat = options.get("entryformat") ?? "string";
  if (idFormat !== "long" && idFormat !== "hex" && idFormat !== "uuid")
    throw new UsageError(`-ledgeridformat is ${idFormat}; allowed: long, hex or uuid`);
  if (entryFormat !== "string" && entryFormat !== "hex")
    throw new UsageError(`-entryformat is ${entryFormat}; allowed: string or hex`);
  return { settings: loadBookieSettings(conf), idFormat, entryFormat };
}

/** `dlog bkshell COMMAND`: BookKeeper's shell. @returns the exit code. */
export async function bkshellCommand(args: readonly string[]): Promise<number> {
  // Each shell option takes a value.
  let at = 0;
  while (shellOptions.some(({ long }) => `-${long}` === args[at] || `--${long}` === args[at])) at += 2;
  const [name = "", ...rest] = args.slice(at);
  if (["help", "--help", "-h"].includes(name) || rest.some((arg) => arg === "--help")) {
    process.stdout.write(help(commandOf(name) === undefined ? rest[0] : name));
    return exitCodes.ok;
  }
  const command = commandOf(name);
  if (command === undefined) {
    if (name === "") process.stderr.write(help());
    else
      printError(
        `dlog bkshell: unknown command ${name}.${suggestion(name, Object.keys(commands))}\n\n${help()}`,
      );
    return exitCodes.usage;
  }
  return await runAndReport(`dlog bkshell ${name}`, help(name), async () => {
    const read = readDashOptions(command.options, rest);
    if (read.rest.length > 0) throw new UsageError(`unexpected argument for ${name}: ${read.rest[0]}`);
    return await command.run(shellOf(args.slice(0, at)), read);
  });
}
