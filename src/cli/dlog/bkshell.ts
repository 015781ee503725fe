import { setCommandAccess } from "../../prod/clients/common/command-access.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { loadBookieSettings } from "../../prod/servers/bookie/bookie-config.ts";
import { dashCommands } from "../command/dash-command.ts";
import { type DashOption, describeDashOptions, readDashOptions } from "../command/options.ts";
import { dispatch } from "../command/table.ts";
import { clusterCommands } from "./bk-cluster.ts";
import type { BkCommand, BkShell } from "./bk-command.ts";
import { evacuationCommands } from "./bk-evacuate.ts";
import { healthCommands } from "./bk-health.ts";
import { ledgerCommands } from "./bk-ledgers.ts";
import { replicationCommands } from "./bk-replication.ts";
import { restoreCommands } from "./bk-restore.ts";
import { salvageCommand } from "./bk-salvage.ts";

const commands: { readonly [name: string]: BkCommand } = {
  ...clusterCommands,
  ...ledgerCommands,
  ...healthCommands,
  ...replicationCommands,
  ...evacuationCommands,
  ...restoreCommands,
  salvage: salvageCommand,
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
  const settings = loadBookieSettings(conf);
  // A file without credentials leaves them to the environment.
  if (settings.access.tls !== undefined || settings.access.login !== undefined)
    setCommandAccess(settings.access);
  return { settings, idFormat, entryFormat };
}

/** `dlog bkshell COMMAND`: BookKeeper's shell. @returns the exit code. */
export async function bkshellCommand(args: readonly string[]): Promise<number> {
  // Each shell option takes a value.
  let at = 0;
  while (shellOptions.some(({ long }) => `-${long}` === args[at] || `--${long}` === args[at])) at += 2;
  const name = "dlog bkshell";
  const table = {
    name,
    usage: `BOOKIE_CONF=<configuration file> ${name} [shell options] <command> [options]`,
    commands: dashCommands(name, commands, (command, read) => command.run(shellOf(args.slice(0, at)), read)),
    closing: `Shell options:\n${describeDashOptions(shellOptions)}`,
  };
  return await dispatch(table, args.slice(at));
}
