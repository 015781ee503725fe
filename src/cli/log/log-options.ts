import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { type NodeId, nodeId } from "../../core/base/brand.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { defaultGroup, defaultPeers } from "../../prod/platform/process/defaults.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { nodeListAllowed, parseNodes, parsePeers } from "../../prod/platform/process/peer-list.ts";
import {
  type AppendSource,
  type ClientValues,
  type SourceValues,
  sourceOf,
  type TlsRequest,
  tlsOf,
  withClientOptions,
  withSourceOptions,
  withTlsOptions,
} from "../command/client-options.ts";
import { runCommander, wholeNumber } from "../command/commander.ts";
import type { TailRequest } from "./log-tail.ts";

/** Options of every `log` command. */
export interface CommonOptions {
  readonly peers: string;
  readonly group: string;
  readonly timeoutMs: number;
  readonly json: boolean;
  readonly tls: TlsRequest | undefined;
}

export type LogRequest =
  | (CommonOptions & { readonly command: "append"; readonly source: AppendSource; readonly lines: boolean })
  | (CommonOptions & { readonly command: "get"; readonly index: number })
  | (CommonOptions & TailRequest & { readonly command: "tail" })
  | (CommonOptions & { readonly command: "load" })
  | (CommonOptions & { readonly command: "status" })
  | (CommonOptions & { readonly command: "transfer"; readonly to: string })
  | (CommonOptions & { readonly command: "trim"; readonly before: number; readonly yes: boolean })
  | (CommonOptions & {
      readonly command: "accept-loss";
      readonly last: number;
      readonly force: boolean;
      readonly yes: boolean;
    })
  | (CommonOptions & { readonly command: "members" })
  | (CommonOptions & { readonly command: "add"; readonly node: string; readonly address: string })
  | (CommonOptions & { readonly command: "remove"; readonly node: string })
  | (CommonOptions & { readonly command: "readonly"; readonly node: string; readonly readOnly: boolean });

/** Whether the command appends a stream of entries until its input ends. */
export function isStream(request: LogRequest): boolean {
  return request.command === "load" || (request.command === "append" && request.lines);
}

export const logCommands: readonly LogRequest["command"][] = [
  "append",
  "get",
  "tail",
  "load",
  "status",
  "transfer",
  "readonly",
  "trim",
  "accept-loss",
  "members",
  "add",
  "remove",
];

/** The parsed request, or an exit code after help or a usage error. */
export type ParsedLog = LogRequest | number;

const closing = `
The nodes are taken from --peers or --hosts, or from their variables. By default they are those on this machine.

Exit codes: 0 done, 1 refused or not found, 10 status shows a group without a leader or a majority, 64 usage, 66 the
entry to append cannot be read, 69 no node can be reached, 70 internal error, 74 the output cannot be written (an
append is not undone), 75 timeout or no majority (try again later), or the outcome of an append or transfer is
unknown, 78 bad configuration, 130 interrupted, 143 terminated.`;

/** @throws InvalidArgumentError. */
export const indexOf: (text: string) => number = wholeNumber(0);

function peersOf(text: string): string {
  if (parseNodes(text) !== undefined) return text;
  throw new InvalidArgumentError(`Allowed: ${nodeListAllowed}.`);
}

export function idOf(text: string): NodeId {
  try {
    return nodeId(text);
  } catch {
    throw new InvalidArgumentError("Allowed: the id of a node, such as n1.");
  }
}

/** `n3=host:port`, or the peer list syntax. */
function memberOf(text: string): PeerAddress {
  const [member, another] = parsePeers(text.replace("=", "-")) ?? [];
  if (member !== undefined && another === undefined) return member;
  throw new InvalidArgumentError("Allowed: a node's id and address, such as n3=host:40911.");
}

function groupOf(text: string): string {
  if (/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(text)) return text;
  throw new InvalidArgumentError("Allowed: the name of a group.");
}

interface Values extends ClientValues {
  readonly peers: string;
  readonly group: string;
}

/** A subcommand with the options that all of them share. */
function define(parent: Command, name: string, summary: string): Command {
  const command = parent
    .command(name)
    .description(summary)
    .addOption(
      new Option("--peers <list>", "the group's nodes, or the address of any of them")
        .default(defaultPeers)
        .env("QUORUMLOG_PEERS")
        .argParser(peersOf),
    )
    .addOption(
      new Option("--group <name>", "the Raft group")
        .default(defaultGroup)
        .env("QUORUMLOG_GROUP")
        .argParser(groupOf),
    );
  return withTlsOptions(withClientOptions(command));
}

/** Parses `quorumlog log ...`. Help goes to stdout, and usage errors to stderr. */
export function parseLog(args: readonly string[]): ParsedLog {
  let parsed: LogRequest | undefined;
  const program = logProgram((request) => {
    parsed = request;
  });
  return runCommander(program, args) ?? parsed ?? exitCodes.usage;
}

export function logProgram(take: (request: LogRequest) => void = () => undefined): Command {
  const program = new Command("quorumlog log")
    .description("Append to the log and read it.")
    .addHelpText("after", closing);

  withSourceOptions(
    define(program, "append", "Append an entry, or many with --lines. Returns once all are committed."),
    "entry",
  ).action((text: string | undefined, values: Values & SourceValues, command: Command) => {
    const source = sourceOf(text, values, command);
    take({ command: "append", source, lines: values.lines ?? false, ...common(values, command) });
  });
  define(program, "get", "Read one entry. Its raw bytes are written unless the output is a terminal.")
    .argument("[index]", "the entry's index", indexOf)
    .option("--index <n>", "the entry's index, as an option", indexOf)
    .action((given: number | undefined, values: Values & { index?: number }, command: Command) => {
      const index = given ?? values.index;
      if (index === undefined || (given !== undefined && values.index !== undefined))
        return command.error("error: specify the entry's index once, as an argument or with --index");
      take({ command: "get", index, ...common(values, command) });
    });
  define(program, "tail", "Read committed entries, starting at an index.")
    .option("--from <n>", "the first index (default: the first retained entry)", indexOf)
    .addOption(
      new Option("-n, --last <n>", "begin with the last n entries").argParser(indexOf).conflicts("from"),
    )
    .option("--count <n>", "stop after n entries", wholeNumber(1))
    .option("-f, --follow", "wait for new entries")
    .option("--outcomes", "include the commands that the log's program refused, and mark them")
    .addOption(new Option("--raw", "include refused commands without marking them").conflicts("outcomes"))
    .action((values: Values & Partial<TailRequest>, command: Command) => {
      const { from, last, count, follow = false, outcomes = false, raw = false } = values;
      take({ command: "tail", from, last, count, follow, outcomes, raw, ...common(values, command) });
    });
  define(
    program,
    "load",
    "Append the entries that `quorumlog dump --json` or `log tail --json` printed, from standard input.",
  ).action((values: Values, command: Command) => {
    take({ command: "load", ...common(values, command) });
  });
  define(program, "status", "Show the status of each node.").action((values: Values, command: Command) => {
    take({ command: "status", ...common(values, command) });
  });
  define(program, "transfer", "Transfer leadership to a node.")
    .requiredOption("--to <id>", "the next leader", idOf)
    .action((values: Values & { to: string }, command: Command) => {
      take({ command: "transfer", to: values.to, ...common(values, command) });
    });
  defineOperations(program, take);

  program
    .command("compare-commitlog")
    .description("Compare two copies of an Apache RocketMQ broker's commit log.")
    .arguments("<A> <B>");
  return program;
}

function common(values: Values, command: Command): CommonOptions {
  const { peers, group, timeout: timeoutMs, json = false } = values;
  return { peers, group, timeoutMs, json, tls: tlsOf(values, command) };
}

/** The administrative commands, other than `transfer`. */
function defineOperations(program: Command, take: (request: LogRequest) => void): void {
  define(program, "readonly", "Make a node read-only or writable, until it restarts.")
    .requiredOption("--node <id>", "the node's id", idOf)
    .addArgument(new Argument("<state>", "whether it is read-only").choices(["on", "off"]))
    .action((state: "on" | "off", values: Values & { node: string }, command: Command) => {
      take({
        command: "readonly",
        node: values.node,
        readOnly: state === "on",
        ...common(values, command),
      });
    });

  define(program, "trim", "Permanently delete entries, up to the latest snapshot before an index.")
    .requiredOption("--before <n>", "the first index to keep", indexOf)
    .option("-y, --yes", "do not ask for confirmation")
    .action((values: Values & { before: number; yes?: true }, command: Command) => {
      take({ command: "trim", before: values.before, yes: values.yes === true, ...common(values, command) });
    });

  define(program, "accept-loss", "Let the log begin after entries that no member has.")
    .addArgument(
      new Argument("<last>", "the last lost index, as `quorumlog status` shows it").argParser(indexOf),
    )
    .option("--force", "even if a member does not respond, or earlier entries still exist; all are deleted")
    .option("-y, --yes", "do not ask for confirmation")
    .action((last: number, values: Values & { force?: true; yes?: true }, command: Command) => {
      const { force = false, yes = false } = values;
      take({ command: "accept-loss", last, force, yes, ...common(values, command) });
    });

  define(program, "members", "Show the group's voters and learners.").action(
    (values: Values, command: Command) => take({ command: "members", ...common(values, command) }),
  );
  define(
    program,
    "add",
    "Add a node to the group; it becomes a voter once it has caught up. Start it with --join.",
  )
    .addArgument(new Argument("<id=host:port>", "the node and its address").argParser(memberOf))
    .action(({ node, address }: PeerAddress, values: Values, command: Command) =>
      take({ command: "add", node, address, ...common(values, command) }),
    );
  define(program, "remove", "Remove a node from the group.")
    .addArgument(new Argument("<id>", "the node's id").argParser(idOf))
    .action((node: string, values: Values, command: Command) =>
      take({ command: "remove", node, ...common(values, command) }),
    );
}
