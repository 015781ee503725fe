import { setTimeout as pause } from "node:timers/promises";
import { Command, InvalidArgumentError } from "commander";
import { Collector, type Sources } from "../../operate/inspect/collect/collector.ts";
import { overviewOf } from "../../operate/inspect/diagnose/overview.ts";
import { type Snapshot, serversOf } from "../../operate/inspect/snapshot.ts";
import { collectFor, verdictOf } from "../../operate/inspect/verdict.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { controlSequence } from "../../prod/platform/process/terminal.ts";
import { coloursFor } from "../command/colours.ts";
import { durationMs, type Finish, runActions } from "../command/commander.ts";
import { faultExitCode, faultReport } from "../command/fault.ts";
import { Interrupt } from "../command/interrupt.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { write } from "../log/log-output.ts";
import { overviewText, verdictText } from "./render.ts";
import { sourcesOf, withSourceOptions } from "./sources.ts";

interface Values {
  readonly safeToStop?: readonly string[];
  readonly watch?: boolean;
  readonly interval?: number;
  readonly json?: boolean;
}

const name = "quorumlog status";
/** How long the metadata session may take to close. */
const closeMsMax = 300;
const clearScreen = "\x1b[H\x1b[2J";
const healthCodes = { healthy: exitCodes.ok, degraded: exitCodes.degraded, unavailable: exitCodes.unhealthy };

const closing = `
A log node leads to its group, a metadata server to its ensemble, bookies and write proxies, and a name server to its
brokers and gRPC proxies. Give one address for each of these that you run. Without any, the command uses the
variables above, or else the usual ports of this machine. --hosts finds every service of "quorumlog serve all".

Exit codes: 0 healthy, or safe to stop; 10 a service is unavailable, 11 degraded, 12 not safe to stop, 1 no server has
that name, 64 usage, 69 no server can be reached, 78 bad configuration, 130 interrupted, 143 terminated.`;

function nameList(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text.split(",").map((one) => one.trim());
  if (names.every((one) => /^\S{1,300}$/.test(one))) return [...earlier, ...names];
  throw new InvalidArgumentError("Allowed: names or addresses of servers or machines, separated by commas.");
}

export function statusProgram(finish: Finish = () => undefined): Command {
  const program = new Command(name)
    .description("Show every server of a cluster, what is wrong, and what to do about it.")
    .option("--safe-to-stop <names>", "say whether these servers or machines may be stopped now", nameList)
    .option("-w, --watch", "repeat until Ctrl-C; with --safe-to-stop, until it is safe")
    .option("--interval <time>", "the pause between repetitions (default: 1s)", durationMs)
    .option("--json", "print JSON, one object per line; an error is the last line of standard error");
  return withSourceOptions(program, "2s")
    .addHelpText("after", closing)
    .action(async (_, values: Values, command: Command) => finish(await run(command, values)));
}

/** `quorumlog status`. @returns the exit code. */
export function statusCommand(args: readonly string[]): Promise<number> {
  return runActions(statusProgram, args);
}

async function run(command: Command, values: Values): Promise<number> {
  const interrupt = new Interrupt();
  // The command changes nothing, so there is nothing to finish.
  interrupt.onRequest(() => process.exit(interrupt.exitCode));
  let collector: Collector | undefined;
  let code: number;
  try {
    const sources = sourcesOf(command);
    collector = new Collector(sources);
    code = await (values.safeToStop === undefined ? show : judge)(collector, sources, values);
  } catch (error) {
    const fault = commandFaultOf(error);
    process.stderr.write(faultReport(name, fault, values.json === true));
    code = faultExitCode(fault);
  }
  await new Promise((resolve) => process.stdout.write("", resolve));
  // A connection to a paused server must not keep the process alive.
  setTimeout(() => process.exit(code), closeMsMax).unref();
  void collector?.close();
  interrupt.release();
  return code;
}

/** @throws CommandFault if the snapshot has no server. */
function requireServers(snapshot: Snapshot, { seeds }: Sources): void {
  if (serversOf(snapshot).length > 0) return;
  const lines = snapshot.gaps.map(({ text }) => text);
  const none = `no server runs at ${seeds.map(({ address }) => address).join(", ")}`;
  const advice = snapshot.gaps[0]?.advice ?? "Start one (quorumlog dev), or pass the address of a server.";
  throw new CommandFault("unavailable", [...(lines.length > 0 ? lines : [none]), advice].join("\n"), "later");
}

async function show(collector: Collector, sources: Sources, values: Values): Promise<number> {
  const { watch = false, json = false, interval = 1_000 } = values;
  for (; ; await pause(interval)) {
    const snapshot = await collector.collect();
    if (!watch) requireServers(snapshot, sources);
    const overview = overviewOf(snapshot);
    const time = new Date().toISOString();
    const text = overviewText(overview, coloursFor(process.stdout));
    if (json) await write(`${JSON.stringify({ time, ...overview })}\n`);
    else
      await write(
        watch
          ? `${process.stdout.isTTY ? controlSequence(process.stdout, clearScreen) : ""}${time}\n${text}\n\n`
          : `${text}\n`,
      );
    if (!watch) return healthCodes[overview.health];
  }
}

async function judge(collector: Collector, sources: Sources, values: Values): Promise<number> {
  const { watch = false, json = false, interval = 1_000, safeToStop: names = [] } = values;
  for (let shown = ""; ; await pause(interval)) {
    const snapshot = await withSlowNotice(
      () =>
        shown === "" ? "asking the servers, and reading the metadata of the ledgers if needed" : undefined,
      () => collectFor(collector, names),
      { afterMs: 3_000 },
    );
    if (!watch) requireServers(snapshot, sources);
    const verdict = verdictOf(snapshot, names);
    const text = json ? JSON.stringify(verdict) : verdictText(verdict, coloursFor(process.stdout));
    if (text !== shown) await write(`${text}\n`);
    shown = text;
    if (verdict.safe) return exitCodes.ok;
    // Waiting does not correct a mistyped name.
    if (verdict.unknown.length > 0 && snapshot.gaps.length === 0) return exitCodes.failed;
    if (!watch) return exitCodes.notSafe;
  }
}
