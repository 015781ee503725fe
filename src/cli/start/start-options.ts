import { Command, InvalidArgumentError, Option } from "commander";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { configKeys } from "../../prod/servers/log/config-keys.ts";
import { runCommander } from "../command/commander.ts";

export interface StartRequest {
  /** Whether a configuration file, a flag or a variable selects a single node. */
  readonly single: boolean;
  /** The file for a single node; undefined for three nodes, or for one configured by flags only. */
  readonly config: string | undefined;
  readonly basePort: number;
  /** Configuration values from flags, by key. */
  readonly flags: { readonly [key: string]: string };
}

export const defaultBasePort = 40_911;
/** The offset of the HTTP ports from the nodes' ports. */
export const httpOffset = 1_000;
const nodes = 3;
const selfIdVariable = "QUORUMLOG_SELF_ID";
const basePortMax = 65_535 - httpOffset - nodes + 1;

const closing = `
Without --config, --self-id or QUORUMLOG_SELF_ID, this starts three nodes (n0, n1 and n2) as separate processes, with their data
under --data (default: data). Other settings are passed to each node (--readonly starts all three read-only), except
--peers and --http-port, which follow from --base-port, and --tls-cert and --tls-key, which apply to a single node.
Every setting can also be given in the configuration file or as a variable (QUORUMLOG_HTTP_PORT for --http-port). A
flag overrides a variable, and a variable overrides the file. docs/reference/configuration.md describes them.

Exit codes: 0 stopped gracefully, also by Ctrl-C or SIGTERM, 1 every node died, 64 usage, 69 a port or directory is in use, 70
internal error, 74 the output cannot be written, 78 bad configuration, or a data directory that is corrupt or cannot be created
or written, 130 and 143 killed by a second signal, 137 a single node took too long to stop.`;

function basePortOf(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (port >= 1 && port <= basePortMax) return port;
  throw new InvalidArgumentError(`Allowed: a whole number from 1 to ${basePortMax}.`);
}

export function startProgram(): Command {
  const program = new Command("quorumlog start")
    .description("Run three nodes on this machine, or one.")
    .option("--config <file>", "run one node from this properties file")
    .option(
      "--base-port <n>",
      "nodes on this port and the next two, HTTP 1000 above",
      basePortOf,
      defaultBasePort,
    )
    .addHelpText("after", closing);
  return withNodeOptions(program);
}

/** Adds a flag for each configuration key of a node. */
export function withNodeOptions(program: Command): Command {
  for (const { flag, doc, allowed, fallback } of configKeys) {
    const defaultText = fallback === undefined ? "" : `; default ${fallback}`;
    // A boolean flag may omit its value.
    const value = allowed === "true or false" ? "[value]" : "<value>";
    program.addOption(new Option(`--${flag} ${value}`, `${doc} (${allowed}${defaultText})`).preset("true"));
  }
  return program;
}

/** The configuration values that were given as flags, by key. */
export function nodeFlagsOf(program: Command): StartRequest["flags"] {
  const values = program.opts<Record<string, unknown>>();
  const flags: Record<string, string> = {};
  for (const { key, flag } of configKeys) {
    const value = values[camelCase(flag)];
    if (typeof value === "string") flags[key] = value;
  }
  return flags;
}

/** @returns the request, or an exit code after help or a usage error. */
export function parseStart(
  args: readonly string[],
  environment: { readonly [name: string]: string | undefined } = process.env,
): StartRequest | number {
  const program = startProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  if (program.args.length > 0) {
    process.stderr.write(`error: unexpected argument '${program.args[0]}'\n`);
    return exitCodes.usage;
  }
  const values = program.opts<{ config?: string; basePort: number }>();
  const flags = nodeFlagsOf(program);
  const one =
    values.config !== undefined
      ? "--config"
      : flags["dLegerSelfId"] !== undefined
        ? "--self-id"
        : environment[selfIdVariable] !== undefined
          ? `the variable ${selfIdVariable}`
          : undefined;
  const wrong = conflictingOption(one, program.getOptionValueSource("basePort") === "cli", flags);
  if (wrong !== undefined) {
    process.stderr.write(`error: ${wrong}\n(add --help for usage)\n`);
    return exitCodes.usage;
  }
  return { single: one !== undefined, config: values.config, basePort: values.basePort, flags };
}

/**
 * Rejects an option that belongs to the other mode, so that it is not ignored silently. Undefined if there is
 * none.
 */
function conflictingOption(
  one: string | undefined,
  basePortGiven: boolean,
  flags: StartRequest["flags"],
): string | undefined {
  if (one !== undefined) {
    if (!basePortGiven) return undefined;
    return `--base-port applies to three nodes, but ${one} starts one: set its port in --peers (key dLegerPeers), and its HTTP port with --http-port`;
  }
  if (flags["httpPort"] !== undefined)
    return `--http-port applies to a single node (--config or --self-id); for three nodes, --base-port N puts HTTP at N+${httpOffset} to N+${httpOffset + nodes - 1}`;
  const tls = ["tlsCert", "tlsKey"].find((key) => flags[key] !== undefined);
  if (tls !== undefined)
    return `--${tls === "tlsCert" ? "tls-cert" : "tls-key"} applies to a single node (--config or --self-id): each node has its own certificate`;
  if (flags["dLegerPeers"] !== undefined)
    return "--peers applies to a single node (--config or --self-id); three nodes are each other's peers, on the ports starting at --base-port";
  return undefined;
}

/** The property name that commander uses for an option. */
function camelCase(flag: string): string {
  return flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
}
