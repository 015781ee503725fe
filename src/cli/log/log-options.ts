import { Argument, Command, CommanderError, InvalidArgumentError, Option } from "commander";
import type { NodeId } from "../../core/base/brand.ts";
import { nodeId } from "../../core/base/brand.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { defaultGroup, defaultPeers } from "../../prod/base/defaults.ts";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { nodeListAllowed, parseNodes, parsePeers } from "../../prod/base/peer-list.ts";
import type { TailRequest } from "./log-tail.ts";

/** Options of every `log` command. */
export interface CommonOptions {
  readonly peers: string;
  readonly group: string;
  readonly timeoutMs: number;
  readonly json: boolean;
  readonly tls: TlsRequest | undefined;
}

/** The TLS files, and the flag or variable that set each. */
export interface TlsRequest {
  readonly files: { readonly ca: string; readonly cert?: string; readonly key?: string };
  readonly origins: { readonly [name in "ca" | "cert" | "key"]: string };
}

export type LogRequest =
  | (CommonOptions & { readonly command: "append"; readonly source: AppendSource; readonly lines: boolean })
  | (CommonOptions & { readonly command: "get"; readonly index: number })
  | (CommonOptions & TailRequest & { readonly command: "tail" })
  | (CommonOptions & { readonly command: "load" })
  | (CommonOptions & { readonly command: "status" })
  | (CommonOptions & { readonly command: "transfer"; readonly to: string })
  | (CommonOptions & { readonly command: "trim"; readonly before: number })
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
  "members",
  "add",
  "remove",
];

export type AppendSource =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "stdin" };

/** The parsed request, or an exit code after help or a usage error. */
export type ParsedLog = LogRequest | number;

const timeoutMsMax = 24 * 3_600_000;

const closing = `
The nodes are taken from --peers or the variable QUORUMLOG_PEERS. By default they are those of "npm start".

Exit codes: 0 done, 1 refused or not found, 10 status shows a group without a leader or a majority, 64 usage, 66 the
entry to append cannot be read, 69 no node can be reached, 70 internal error, 74 the output cannot be written (an
append is not undone), 75 timeout or no majority (try again later), or the outcome of an append or transfer is
unknown, 78 bad configuration, 130 interrupted, 143 terminated.`;

/** `500ms`, `10s`, `2m`; a bare number is in milliseconds. */
export function durationMs(text: string): number {
  const match = /^(\d{1,9})(ms|s|m)?$/.exec(text);
  const scale = { ms: 1, s: 1_000, m: 60_000 }[match?.[2] ?? "ms"] ?? 1;
  const value = Number(match?.[1]) * scale;
  if (value >= 1 && value <= timeoutMsMax) return value;
  throw new InvalidArgumentError(
    "Allowed: a time from 1ms to 24h, such as 500ms, 10s or 2m; a bare number is in milliseconds.",
  );
}

/** @throws InvalidArgumentError. */
export function indexOf(text: string): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value)) return value;
  throw new InvalidArgumentError("Allowed: a whole number from 0.");
}

function countOf(text: string): number {
  if (indexOf(text) > 0) return Number(text);
  throw new InvalidArgumentError("Allowed: a whole number from 1.");
}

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

interface Values {
  readonly peers: string;
  readonly group: string;
  readonly timeout: number;
  readonly json?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

interface AppendValues extends Values {
  readonly data?: string;
  readonly file?: string;
  readonly lines?: boolean;
}

/**
 * Deliberately not a node's variables (QUORUMLOG_TLS_CERT): a node's certificate is not a client certificate.
 */
const tlsOptions = [
  {
    name: "ca",
    option: "tlsCa",
    env: "QUORUMLOG_CLIENT_CA",
    doc: "use TLS, and trust the CAs in this PEM file",
  },
  {
    name: "cert",
    option: "tlsCert",
    env: "QUORUMLOG_CLIENT_CERT",
    doc: "this client's certificate, as a PEM file",
  },
  { name: "key", option: "tlsKey", env: "QUORUMLOG_CLIENT_KEY", doc: "its private key, as a PEM file" },
] as const;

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
    )
    .addOption(
      new Option("--timeout <time>", "give up after this long")
        .default(10_000, "10s")
        .env("QUORUMLOG_TIMEOUT")
        .argParser(durationMs),
    )
    .option("--json", "print JSON, one object per line; an error is the last line of standard error");
  for (const { name: part, env, doc } of tlsOptions)
    command.addOption(new Option(`--tls-${part} <file>`, doc).env(env));
  return command;
}

/** @returns undefined for plaintext. */
function tlsOf(values: Values, command: Command): TlsRequest | undefined {
  const { tlsCa: ca, tlsCert: cert, tlsKey: key } = values;
  if (ca === undefined && cert === undefined && key === undefined) return undefined;
  if (ca === undefined)
    return command.error("error: --tls-cert and --tls-key require --tls-ca FILE (or QUORUMLOG_CLIENT_CA)");
  const origins = { ca: "", cert: "", key: "" };
  for (const { name, option, env } of tlsOptions)
    origins[name] = command.getOptionValueSource(option) === "env" ? `variable ${env}` : `flag --tls-${name}`;
  return {
    files: { ca, ...(cert === undefined ? {} : { cert }), ...(key === undefined ? {} : { key }) },
    origins,
  };
}

/** Parses `quorumlog log ...`. Help goes to stdout, and usage errors to stderr. */
export function parseLog(args: readonly string[]): ParsedLog {
  let parsed: LogRequest | undefined;
  const program = new Command("quorumlog log")
    .description("Append to the log and read it.")
    .addHelpText("after", closing);

  define(program, "append", "Append an entry, or many with --lines. Returns once all are committed.")
    .argument("[-]", "read the entry from standard input")
    .option("--data <text>", "the entry, as text")
    .option("--file <path>", "the entry, from a file")
    .option("--lines", "append each line as an entry, in batches; --timeout applies to each batch")
    .action((dash: string | undefined, values: AppendValues, command: Command) => {
      const source = sourceOf(dash, values, command);
      parsed = { command: "append", source, lines: values.lines ?? false, ...common(values, command) };
    });
  define(program, "get", "Read one entry. Its raw bytes are written unless the output is a terminal.")
    .requiredOption("--index <n>", "the entry's index", indexOf)
    .action((values: Values & { index: number }, command: Command) => {
      parsed = { command: "get", index: values.index, ...common(values, command) };
    });
  define(program, "tail", "Read the committed entries from an index on.")
    .option("--from <n>", "the first index (default: the first retained entry)", indexOf)
    .addOption(
      new Option("-n, --last <n>", "begin with the last n entries").argParser(indexOf).conflicts("from"),
    )
    .option("--count <n>", "stop after n entries", countOf)
    .option("-f, --follow", "wait for new entries")
    .action((values: Values & Partial<TailRequest>, command: Command) => {
      const { from, last, count, follow = false } = values;
      parsed = { command: "tail", from, last, count, follow, ...common(values, command) };
    });
  define(
    program,
    "load",
    "Append the entries that `quorumlog dump --json` or `log tail --json` printed, from standard input.",
  ).action((values: Values, command: Command) => {
    parsed = { command: "load", ...common(values, command) };
  });
  define(program, "status", "Show the status of each node.").action((values: Values, command: Command) => {
    parsed = { command: "status", ...common(values, command) };
  });
  define(program, "transfer", "Transfer leadership to a node.")
    .requiredOption("--to <id>", "the next leader", idOf)
    .action((values: Values & { to: string }, command: Command) => {
      parsed = { command: "transfer", to: values.to, ...common(values, command) };
    });
  defineOperations(program, (request) => {
    parsed = request;
  });

  program
    .command("compare-commitlog")
    .description("Compare two copies of the commit log of an old RocketMQ broker.")
    .arguments("<A> <B>");

  const code = runCommander(program, args);
  return code ?? parsed ?? exitCodes.usage;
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

  define(program, "trim", "Permanently delete the entries before an index, as far as a snapshot allows.")
    .requiredOption("--before <n>", "the first index to keep", indexOf)
    .action((values: Values & { before: number }, command: Command) => {
      take({ command: "trim", before: values.before, ...common(values, command) });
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

function sourceOf(
  dash: string | undefined,
  values: { data?: string; file?: string },
  command: Command,
): AppendSource {
  if (dash !== undefined && dash !== "-")
    command.error(`error: unexpected argument '${dash}'; pass text with --data`);
  const given: AppendSource[] = [];
  // Node.js has replaced invalid UTF-8 with U+FFFD, so we would store different bytes than the user gave.
  if (values.data?.includes("\ufffd"))
    command.error("error: --data contains invalid UTF-8 (or U+FFFD): pass binary data with - or --file");
  if (values.data !== undefined) given.push({ kind: "text", text: values.data });
  if (values.file !== undefined) given.push({ kind: "file", path: values.file });
  if (dash === "-") given.push({ kind: "stdin" });
  const [source, another] = given;
  if (source === undefined || another !== undefined)
    return command.error("error: specify exactly one of --data TEXT, --file PATH and - (standard input)");
  return source;
}

/** @returns an exit code after help or a usage error; undefined otherwise. */
export function runCommander(program: Command, args: readonly string[]): number | undefined {
  const strict = (command: Command): void => {
    command.exitOverride().showHelpAfterError("(add --help for usage)");
    for (const child of command.commands) strict(child);
  };
  strict(program);
  program.helpCommand(false);
  try {
    program.parse([...args], { from: "user" });
    return undefined;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? 0 : exitCodes.usage;
  }
}
