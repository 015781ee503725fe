import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";
import { hasExited } from "../../prod/platform/process/platform.ts";
import { onStopSignal, stopExitCodes } from "../../prod/runtime/lifecycle/stop-signals.ts";
import { logFileVariable } from "../../prod/runtime/logging/log-file.ts";
import type { ServerMessage } from "../../prod/runtime/logging/server-message.ts";
import { PidFile, pidFileVariable } from "./pid-file.ts";
import { showUsage } from "./show-usage.ts";
import type { Command, CommandTable } from "./table.ts";

/**
 * A service that runs as a daemon. It sends `started` (`ServerMessage`) to its parent process once it is
 * serving.
 */
export interface DaemonService {
  readonly name: string;
  /** Its arguments and variables, for the help. */
  readonly about?: string;
  /** The variable that holds its port, which distinguishes instances on one machine, and the default port. */
  readonly port: { readonly variable: string; readonly fallback: string };
  /** The display name, when several instances start together; by default the name. */
  readonly title?: string;
  /** It is not an error if it is already running, as when several are started together. */
  readonly mayAlreadyRun?: boolean;
}

export interface DaemonSetup {
  readonly services: readonly DaemonService[];
  /** Run by Node.js with a service's name and its arguments. */
  readonly program: string;
  /** The default parent directory of pid and log files. */
  readonly home: string;
  readonly environment: { readonly [name: string]: string | undefined };
}

interface Daemon {
  readonly name: string;
  readonly title: string;
  readonly mayAlreadyRun: boolean;
  /** The variable that selects the instance. */
  readonly variable: string;
  readonly pidFile: PidFile;
  readonly log: string;
}

/** An error to report to the user. */
class DaemonFault extends Error {
  override readonly name = "DaemonFault";
}

const startSecondsMax = 300;
const stopSecondsMax = 30;
const pollMs = 50;
/** How much of a failed service's output is shown. */
const outputBytesMax = 8_192;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

const synopses = {
  start: "dlog-daemon.sh start <service> [arguments]",
  stop: "dlog-daemon.sh stop <service> [-force]",
};

/** The commands of `dlog-daemon.sh`. */
export function daemonTable(setup: DaemonSetup): CommandTable {
  const width = Math.max(...setup.services.map(({ name }) => name.length));
  const lines = setup.services.map(({ name, about = "" }) => `  ${name.padEnd(width)}  ${about}`.trimEnd());
  const services = `Services:\n${lines.join("\n")}`;
  const command = (action: Action, summary: string): Command => ({
    name: action,
    summary,
    // Exiting between the fork and the report would leave the user unaware of a running daemon.
    outlivesOutput: true,
    load: async () => async (args) => {
      const [name = "", ...rest] = args;
      if (name === "" || name.startsWith("-") || rest.includes("--help"))
        return showUsage(`Usage: ${synopses[action]}\n\n${services}\n`, args);
      return await runDaemonAction(action, name, rest, setup);
    },
  });
  return {
    name: "dlog-daemon.sh",
    usage: `${synopses.start}\n       ${synopses.stop}`,
    commands: [
      command("start", "start a service in the background, and wait until it is up"),
      command("stop", "stop a service; -force kills it if it does not stop in time"),
    ],
    closing: `${services}\n\nPid files are in DLOG_PID_DIR and logs in DLOG_LOG_DIR: by default pids and logs in ${setup.home}.`,
  };
}

type Action = keyof typeof synopses;

/** Starts or stops one service. @returns the exit code. */
export async function runDaemonAction(
  action: Action,
  name: string,
  rest: readonly string[],
  setup: DaemonSetup,
): Promise<number> {
  try {
    const daemon = daemonOf(name, setup);
    print(`doing ${action} ${daemon.title} ...`);
    if (action === "start") return await start(daemon, rest, setup);
    const unknown = rest.find((one) => one !== "-force");
    if (unknown !== undefined)
      throw new DaemonFault(`unexpected argument for stop: ${unknown}\nUsage: ${synopses.stop}`);
    await stop(daemon, rest.length > 0, secondsOf(setup, "DLOG_STOP_TIMEOUT", stopSecondsMax));
    return exitCodes.ok;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (!(error instanceof DaemonFault) && code === undefined) throw error;
    process.stderr.write(`${hostMessage(error as Error).trimEnd()}\n`);
    return exitCodes.failed;
  }
}

/** An empty variable counts as unset. */
function settingOf({ environment }: DaemonSetup, name: string, fallback: string): string {
  return environment[name]?.trim() || fallback;
}

function secondsOf(setup: DaemonSetup, variable: string, fallback: number): number {
  const text = settingOf(setup, variable, String(fallback));
  if (/^\d{1,5}$/.test(text)) return Number(text);
  throw new DaemonFault(`${variable} is ${JSON.stringify(text)}; allowed: a whole number of seconds`);
}

function daemonOf(name: string, setup: DaemonSetup): Daemon {
  const service = setup.services.find((one) => one.name === name);
  if (service === undefined) {
    const names = setup.services.map((one) => one.name).join(", ");
    throw new DaemonFault(`there is no service ${JSON.stringify(name)}; available: ${names}`);
  }
  const { variable, fallback } = service.port;
  const port = settingOf(setup, variable, fallback);
  if (!/^\d{1,5}$/.test(port))
    throw new DaemonFault(`${variable} is ${JSON.stringify(port)}; allowed: a port`);
  const directoryOf = (directory: string, usual: string): string =>
    path.resolve(settingOf(setup, directory, path.join(setup.home, usual)));
  return {
    name,
    title: service.title ?? name,
    mayAlreadyRun: service.mayAlreadyRun ?? false,
    variable,
    pidFile: new PidFile(path.join(directoryOf("DLOG_PID_DIR", "pids"), `dlog-${name}-${port}.pid`)),
    log: path.join(directoryOf("DLOG_LOG_DIR", "logs"), `dlog-${name}-${port}.log`),
  };
}

/**
 * Returns once the service is serving, or reports that it is waiting for others. @throws DaemonFault if it
 * fails to start.
 */
async function start(daemon: Daemon, args: readonly string[], setup: DaemonSetup): Promise<number> {
  const { name, title, pidFile, log } = daemon;
  const secondsMax = secondsOf(setup, "DLOG_START_TIMEOUT", startSecondsMax);
  const alreadyRunning = (pid: number): DaemonFault =>
    new DaemonFault(`${title} running as process ${pid}.  Stop it first.`);
  const before = pidFile.running();
  if (before !== undefined && daemon.mayAlreadyRun) {
    print(`${title} is already running as process ${before}`);
    return exitCodes.ok;
  }
  if (before !== undefined) throw alreadyRunning(before);
  for (const file of [pidFile.path, log]) fs.mkdirSync(path.dirname(file), { recursive: true });
  print(`starting ${title}, logging to ${log}`);
  const output = fs.openSync(log, "a");
  const from = fs.fstatSync(output).size;
  const child = spawn(process.execPath, [setup.program, name, ...args], {
    detached: true,
    stdio: ["ignore", output, output, "ipc"],
    env: { ...setup.environment, [pidFileVariable]: pidFile.path, [logFileVariable]: log },
  });
  fs.closeSync(output);
  const other = child.pid === undefined ? undefined : pidFile.claim(child.pid);
  if (other !== undefined) {
    child.kill("SIGKILL");
    throw alreadyRunning(other);
  }
  const end = await outcome(child, title, secondsMax);
  if (end === "started") {
    child.disconnect();
    child.unref();
    return exitCodes.ok;
  }
  pidFile.remove();
  if (typeof end === "number") return end;
  throw new DaemonFault(`${title} ${end}\n${outputSince(log, from)}`);
}

/**
 * @returns "started", or why it did not start, or an exit code if the user interrupted. In the last two cases
 * the process has exited.
 */
async function outcome(
  child: ChildProcess,
  title: string,
  secondsMax: number,
): Promise<"started" | string | number> {
  const ended = new Promise<string>((resolve) => {
    child.once("error", (error) => resolve(`cannot be run: ${error.message}`));
    child.once("exit", (code, signal) =>
      resolve(`did not start: it exited with ${signal ?? `exit code ${code}`}`),
    );
  });
  const started = new Promise<"started">((resolve) => {
    child.on("message", (message: ServerMessage) => {
      if (message.type !== "started") return;
      if (message.waits !== undefined) print(`${title} is running, but not serving yet: ${message.waits}`);
      resolve("started");
    });
  });
  const interrupted = new Promise<number>((resolve) => {
    onStopSignal((signal) => resolve(stopExitCodes[signal]));
  });
  const timer = new AbortController();
  const tooLong = pause(secondsMax * 1_000, `did not respond within ${secondsMax} s`, timer);
  const end = await Promise.race([started, ended, interrupted, tooLong]);
  tooLong.catch(() => undefined);
  timer.abort();
  if (end === "started" || child.exitCode !== null || child.signalCode !== null) return end;
  child.kill("SIGKILL");
  await ended;
  return end;
}

/** The service's plain output, or its last log lines if there is none. */
function outputSince(log: string, from: number): string {
  const bytes = fs.readFileSync(log).subarray(from).subarray(-outputBytesMax);
  const lines = bytes.toString().trimEnd().split("\n");
  const plain = lines.filter((line) => !line.startsWith("{"));
  return (plain.length > 0 ? plain : lines.slice(-3)).join("\n");
}

/** Lists the running instances of the same service by their port variable; empty if there are none. */
function othersOf({ name, pidFile, variable, title }: Daemon): string {
  const directory = path.dirname(pidFile.path);
  if (title !== name || !fs.existsSync(directory)) return "";
  const running = fs.readdirSync(directory).flatMap((file) => {
    const port = file.startsWith(`dlog-${name}-`) ? /-(\d+)\.pid$/.exec(file)?.[1] : undefined;
    const isRunning = port !== undefined && new PidFile(path.join(directory, file)).running() !== undefined;
    return isRunning ? [`${variable}=${port}`] : [];
  });
  return running.length === 0 ? "" : `; others are running: ${running.sort().join(", ")}`;
}

/** @throws DaemonFault if it does not stop. */
async function stop(daemon: Daemon, force: boolean, secondsMax: number): Promise<void> {
  const { title, pidFile } = daemon;
  const pid = pidFile.running();
  if (pid === undefined) {
    pidFile.remove();
    return print(`no ${title} to stop${othersOf(daemon)}`);
  }
  print(`stopping ${title}`);
  process.kill(pid, "SIGTERM");
  print("Shutdown is in progress... Please wait...");
  const until = performance.now() + secondsMax * 1_000;
  while (!hasExited(pid)) {
    if (performance.now() >= until) {
      const text = `${title} (process ${pid}) has not stopped within ${secondsMax} s`;
      if (!force) throw new DaemonFault(`${text}: "stop ${daemon.name} -force" kills it`);
      print(`${text}: killing it`);
      process.kill(pid, "SIGKILL");
      while (!hasExited(pid)) await pause(pollMs);
      break;
    }
    await pause(pollMs);
  }
  pidFile.remove();
  print("Shutdown completed.");
}
