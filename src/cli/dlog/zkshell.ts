import * as readline from "node:readline";
import { LogError } from "../../core/base/errors.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { unguarded } from "../../prod/platform/process/terminal.ts";
import { CommandError, commandNames, helpText, runCommand, type Shell } from "./zk-commands.ts";
import { ZkSession } from "./zk-session.ts";
import { wordsOf } from "./zk-words.ts";

const connectMsMax = 10_000;
const usage = `Usage: dlog zkshell <host:port>[,<host:port>...] [command]

Without a command it reads commands interactively, one per line; \`help\` lists them.
`;

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const printError = (text: string): void => void process.stderr.write(`${text}\n`);

function watcherLine(state: string, type: string, path: string | null): string {
  return `\nWATCHER::\n\nWatchedEvent state:${state} type:${type} path:${path}`;
}

/** `dlog zkshell HOSTS`: ZooKeeper's shell. @returns the exit code; on a pipe, that of the last command. */
export async function zkshellCommand(args: readonly string[]): Promise<number> {
  // ZooKeeper's own shell takes the servers with `-server`.
  const [servers = "", ...command] = args[0] === "-server" ? args.slice(1) : args;
  if (servers === "" || servers.startsWith("-")) {
    const helpRequested = servers === "-h" || servers === "--help";
    (helpRequested ? process.stdout : process.stderr).write(usage);
    return helpRequested ? exitCodes.ok : exitCodes.usage;
  }
  try {
    commandAccess();
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    printError(`dlog zkshell: ${error.message}`);
    return exitCodes.configuration;
  }
  const isSingleCommand = command.length > 0;
  if (!isSingleCommand) {
    print(`Connecting to ${servers}`);
    print("Welcome to ZooKeeper!");
    print(`JLine support is ${process.stdin.isTTY ? "enabled" : "disabled"}`);
  }
  let connected: () => void = () => undefined;
  const ready = new Promise<void>((resolve) => {
    connected = resolve;
  });
  const session = new ZkSession(servers, (state) => {
    if (!isSingleCommand) print(watcherLine(state, "None", null));
    if (state === "SyncConnected") connected();
  });
  const shell: Shell = {
    session,
    print: print,
    watcher: (event) => print(watcherLine("SyncConnected", eventName(event.getName()), event.getPath())),
  };
  try {
    if (!(await connectsInTime(ready))) {
      // A user at a terminal can wait for a server to start, but a script would hang forever.
      const waits = !isSingleCommand && process.stdin.isTTY === true;
      printError(`no server responds ${waits ? "yet " : ""}at ${servers}`);
      if (!waits) return exitCodes.unavailable;
      await ready;
    }
    if (!isSingleCommand) return await repl(shell);
    return (await execute(shell, command)) ? exitCodes.ok : exitCodes.failed;
  } finally {
    await session.close();
  }
}

/** `NODE_DATA_CHANGED` → `NodeDataChanged` */
function eventName(name: string): string {
  return name
    .toLowerCase()
    .split("_")
    .map((word) => word.slice(0, 1).toUpperCase() + word.slice(1))
    .join("");
}

/** Whether a server responds before the timeout. */
async function connectsInTime(ready: Promise<void>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const silent = new Promise<boolean>((resolve) => {
    timer = setTimeout(resolve, connectMsMax, false);
  });
  const answered = await Promise.race([ready.then(() => true), silent]);
  clearTimeout(timer);
  return answered;
}

/** @returns whether the command succeeded. */
async function execute(shell: Shell, words: readonly string[]): Promise<boolean> {
  try {
    await runCommand(shell, words);
    return true;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    printError(error.message);
    return false;
  }
}

/** Reads commands to the end of the input, or to `quit`. */
async function repl(shell: Shell): Promise<number> {
  const terminal = process.stdin.isTTY === true;
  const history: string[] = [];
  const prompt = (): string =>
    terminal ? `[zk: ${hostsOf(shell)}(${shell.session.state}) ${history.length}] ` : "";
  const lines = readline.createInterface({
    input: process.stdin,
    output: terminal ? unguarded(process.stdout) : undefined,
    terminal,
    completer: (line: string) => [commandNames.filter((name) => name.startsWith(line)), line],
  });
  // The input can end while a command runs, and a prompt after that throws.
  let isOpen = true;
  lines.once("close", () => {
    isOpen = false;
  });
  lines.on("SIGINT", () => lines.close());
  lines.setPrompt(prompt());
  lines.prompt();
  let code: number = exitCodes.ok;
  for await (const line of lines) {
    const words = wordsOf(line);
    const [name] = words;
    if (name !== undefined) {
      history.push(line.trim());
      if (name === "quit") break;
      if (name === "help") print(helpText());
      else if (name === "history") print(history.map((one, at) => `${at} - ${one}`).join("\n"));
      else code = (await execute(shell, words)) ? exitCodes.ok : exitCodes.failed;
    }
    lines.setPrompt(prompt());
    if (isOpen) lines.prompt();
  }
  lines.close();
  return terminal ? exitCodes.ok : code;
}

function hostsOf({ session }: Shell): string {
  return session.servers;
}
