import type { Stat } from "node-zookeeper-client";
import { errors } from "../../core/metadata/codes.ts";
import type { Watcher, ZkError, ZkSession } from "./zk-session.ts";
import { type Arguments, argumentsOf } from "./zk-words.ts";

/** A command failed. The message is for the user. */
export class CommandError extends Error {
  override readonly name = "Refused";
}

export interface Shell {
  readonly session: ZkSession;
  /** Prints a line of output. */
  print(text: string): void;
  /** Called when a watch set with `-w` fires. */
  readonly watcher: Watcher;
}

interface Command {
  /** `name [-o] argument [argument]` */
  readonly usage: string;
  run(shell: Shell, args: Arguments): Promise<void>;
}

const anyVersion = -1;

/** Formats a time as Java does. */
function dateOf(millis: Buffer): string {
  const date = new Date(Number(millis.readBigInt64BE()));
  const part = (options: Intl.DateTimeFormatOptions): string =>
    new Intl.DateTimeFormat("en-US", { hour12: false, ...options }).format(date);
  const zone = part({ timeZoneName: "short" }).split(", ").at(-1) ?? "";
  const time = date.toTimeString().slice(0, 8);
  const day = String(date.getDate()).padStart(2, "0");
  return `${part({ weekday: "short" })} ${part({ month: "short" })} ${day} ${time} ${zone} ${date.getFullYear()}`;
}

const hex = (long: Buffer): string => `0x${long.readBigUInt64BE().toString(16)}`;

export function statLines(stat: Stat): string[] {
  return [
    `cZxid = ${hex(stat.czxid)}`,
    `ctime = ${dateOf(stat.ctime)}`,
    `mZxid = ${hex(stat.mzxid)}`,
    `mtime = ${dateOf(stat.mtime)}`,
    `pZxid = ${hex(stat.pzxid)}`,
    `cversion = ${stat.cversion}`,
    `dataVersion = ${stat.version}`,
    `aclVersion = ${stat.aversion}`,
    `ephemeralOwner = ${hex(stat.ephemeralOwner)}`,
    `dataLength = ${stat.dataLength}`,
    `numChildren = ${stat.numChildren}`,
  ];
}

const watcherOf = ({ watcher }: Shell, { options }: Arguments): Watcher | undefined =>
  options.has("w") ? watcher : undefined;

function versionOf({ options }: Arguments): number {
  const text = options.get("v") ?? String(anyVersion);
  const version = Number(text);
  if (!Number.isInteger(version))
    throw new CommandError(`${JSON.stringify(text)} is not a version: specify a whole number`);
  return version;
}

async function subtree(session: ZkSession, path: string): Promise<string[]> {
  const { names } = await session.children(path);
  const found: string[] = [path];
  for (const name of names) found.push(...(await subtree(session, `${path === "/" ? "" : path}/${name}`)));
  return found;
}

const commands: readonly Command[] = [
  {
    usage: "create [-s] [-e] path [data]",
    async run({ session, print }, { options, rest: [path = "", data = ""] }) {
      const kind = { sequential: options.has("s"), ephemeral: options.has("e") };
      print(`Created ${await session.create(path, Buffer.from(data), kind)}`);
    },
  },
  {
    usage: "delete [-v version] path",
    async run({ session }, args) {
      await session.remove(args.rest[0] ?? "", versionOf(args));
    },
  },
  {
    usage: "deleteall path",
    async run({ session }, { rest: [path = ""] }) {
      if (path === "/") throw new CommandError("the root cannot be deleted");
      for (const one of (await subtree(session, path)).reverse()) await session.remove(one, anyVersion);
    },
  },
  {
    usage: "get [-s] [-w] path",
    async run(shell, args) {
      const { data, stat } = await shell.session.get(args.rest[0] ?? "", watcherOf(shell, args));
      shell.print(data.toString());
      if (args.options.has("s")) shell.print(statLines(stat).join("\n"));
    },
  },
  {
    usage: "ls [-s] [-w] [-R] path",
    async run(shell, args) {
      const [path = ""] = args.rest;
      if (args.options.has("R")) return shell.print((await subtree(shell.session, path)).join("\n"));
      const { names, stat } = await shell.session.children(path, watcherOf(shell, args));
      shell.print(`[${names.join(", ")}]`);
      if (args.options.has("s")) shell.print(statLines(stat).join("\n"));
    },
  },
  {
    usage: "set [-s] [-v version] path data",
    async run({ session, print }, args) {
      const [path = "", data = ""] = args.rest;
      const stat = await session.set(path, Buffer.from(data), versionOf(args));
      if (args.options.has("s")) print(statLines(stat).join("\n"));
    },
  },
  {
    usage: "stat [-w] path",
    async run(shell, args) {
      const [path = ""] = args.rest;
      const stat = await shell.session.stat(path, watcherOf(shell, args));
      if (stat === null) throw new CommandError(`Node does not exist: ${path}`);
      shell.print(statLines(stat).join("\n"));
    },
  },
  {
    usage: "sync path",
    async run({ session, print }) {
      await session.sync();
      print("Sync is OK");
    },
  },
];

export const commandNames: readonly string[] = commands.map(({ usage }) => usage.split(" ")[0] ?? "");

export function helpText(): string {
  const more = ["help", "history", "quit"];
  return [...commands.map(({ usage }) => usage), ...more]
    .sort()
    .map((usage) => `\t${usage}`)
    .join("\n");
}

const refusals = new Map<number, (path: string) => string>([
  [errors.noNode, (path) => `Node does not exist: ${path}`],
  [errors.nodeExists, (path) => `Node already exists: ${path}`],
  [errors.notEmpty, (path) => `Node not empty: ${path}`],
  [errors.badVersion, (path) => `version No is not valid : ${path}`],
  [errors.noAuth, (path) => `Insufficient permission : ${path}`],
  [errors.noChildrenForEphemerals, (path) => `Ephemerals cannot have children: ${path}`],
  [errors.badArguments, (path) => `Arguments are not valid : ${path}`],
]);
/** The library's code for a lost connection. */
const connectionLoss = -4;

/** @throws CommandError with a message for the user. */
export async function runCommand(shell: Shell, [name = "", ...words]: readonly string[]): Promise<void> {
  const command = commands.find(({ usage }) => usage.startsWith(`${name} `));
  if (command === undefined) throw new CommandError(`Command not found: ${name}; \`help\` lists all`);
  const args = argumentsOf(command.usage, words);
  if (args === undefined) throw new CommandError(command.usage);
  const [path = ""] = args.rest;
  if (!path.startsWith("/")) throw new CommandError("Path must start with / character");
  try {
    await command.run(shell, args);
  } catch (error) {
    if (error instanceof CommandError) throw error;
    const { code } = error as ZkError;
    if (code === connectionLoss)
      throw new CommandError("the connection was lost: a write may have taken effect");
    const format = refusals.get(code ?? 0);
    // The library validates paths with assertions, whose messages describe the problem.
    throw new CommandError(format === undefined ? (error as Error).message : format(path));
  }
}
