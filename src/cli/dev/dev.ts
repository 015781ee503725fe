import * as fs from "node:fs";
import * as path from "node:path";
import { Argument, Command } from "commander";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import {
  basePortMax,
  basePortMin,
  hostsText,
  hostsVariable,
  portCount,
  thisMachineOnly,
} from "../../prod/platform/process/hosts.ts";
import { commandFrom } from "../../prod/platform/process/invocation.ts";
import { exportCommand } from "../../prod/platform/process/platform.ts";
import type { StartServers } from "../../prod/servers/one-machine/local-server.ts";
import { isFree, local } from "../../prod/servers/one-machine/ports.ts";
import {
  devPortsFile,
  type ServiceName,
  serviceNames,
  withNeeded,
} from "../../prod/servers/one-machine/services.ts";
import {
  metadataAt,
  namespaceAt,
  peerList,
  startBrokers,
  startLog,
  startMetadata,
  startStreams,
} from "../../prod/servers/one-machine/stacks.ts";
import { tableText } from "../client/output.ts";
import { runCommander, wholeNumber } from "../command/commander.ts";
import { faultExitCode, faultReport } from "../command/fault.ts";
import { startConsole } from "./dev-console.ts";
import { type LocalServices, type RunningService, serviceOf } from "./local-services.ts";
import { type DevPorts, devPorts, portsOf } from "./ports.ts";
import { runLocal } from "./run-local.ts";

interface Values {
  readonly data?: string;
  readonly basePort?: number;
  readonly program?: string;
  readonly json?: boolean;
}

const name = "quorumlog dev";
const builtInServices: readonly ServiceName[] = ["events", "jobs"];
/** Loading its modules grows a server's young generation by up to 25 MiB, which a light load does not need. */
const nodeFlags = ["--max-semi-space-size=2"];

const closing = `
  log       three log nodes on ports 40911 to 40913, with HTTP on 41911 to 41913
  events    three log nodes for EventClient (40921 to 40923)
  jobs      three log nodes for BullMQ (40931 to 40933)
  metadata  a metadata server (2181), which is all that locks need
  streams   metadata, three bookies (3181 to 3183), a write proxy (4181, HTTP 5181) and a namespace
  brokers   a name server (9876), three brokers (30911, 30921, 30931; Raft on port + 1) and broker-proxy (8081)

Each server is a process that listens on 127.0.0.1. The other commands use these ports by default.
The web console is on port 8090; on any free port if that is in use, or with --base-port.

Exit codes: 0 stopped by Ctrl-C or SIGTERM, 1 every server died, 64 usage, 69 a port is in use or a server did not
start, 78 the data directory cannot be used.`;

export function devProgram(): Command {
  return new Command(name)
    .description("Run services on this machine, for development, until Ctrl-C.")
    .addArgument(new Argument("[services...]", "what to run (default: all)").choices(serviceNames))
    .option(
      "--data <directory>",
      "keep the data and logs here (default: a directory that is deleted on exit)",
    )
    .option(
      "--base-port <n>",
      `use this port and the next ${portCount - 1} instead of the usual ones`,
      wholeNumber(basePortMin, basePortMax),
    )
    .option(
      "--program <file>",
      'run a program on the log: "events", "jobs", or a module that exports its class',
    )
    .option("--json", 'print events as JSON, one per line: "ready", "exited", "stopping"')
    .addHelpText("after", closing);
}

/** `quorumlog dev`. Exits the process once everything has stopped. @returns the exit code if nothing was started. */
export async function devCommand(args: readonly string[]): Promise<number> {
  const program = devProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const { data, basePort: wanted, json = false, program: logProgram } = program.opts<Values>();
  // A log that runs a built-in program replaces the service of that name, so that clients find one store.
  const byDefault = serviceNames.filter((one) => one !== logProgram || !builtInServices.includes(one));
  const chosen = program.args.length === 0 ? byDefault : (program.args as ServiceName[]);
  const stacks = withNeeded(chosen.includes("brokers") ? [...chosen, "broker-proxy"] : chosen);
  if (logProgram !== undefined && !stacks.includes("log")) {
    process.stderr.write("error: --program applies to the service log, which is not among those to run\n");
    return exitCodes.usage;
  }
  const kept = data === undefined ? undefined : path.resolve(data);
  let basePort: number | undefined;
  try {
    basePort = kept === undefined ? wanted : basePortFor(kept, wanted);
    await checkPorts(devPorts(basePort), stacks);
  } catch (error) {
    if (!(error instanceof CommandFault)) throw error;
    process.stderr.write(faultReport(name, error, json));
    return error.code === "port-in-use" ? exitCodes.unavailable : faultExitCode(error);
  }
  const ports = devPorts(basePort);
  const print = (event: object, text: string): void =>
    void process.stdout.write(`${json ? JSON.stringify(event) : text}\n`);
  return await runLocal({
    name,
    directory: kept,
    nodeFlags,
    async start(services, directory) {
      fs.writeFileSync(
        path.join(directory, devPortsFile),
        `${JSON.stringify({ basePort: basePort ?? null })}\n`,
      );
      if (!json) process.stderr.write(`starting ${stacks.join(", ")} in ${directory}\n`);
      const running = await startStacks(services, directory, ports, stacks, logProgram);
      const url = await startConsole(ports, stacks, basePort);
      const environment = environmentOf(ports, stacks, basePort);
      const rows = running.map(({ role, address, pid }) => [role, address, pid]);
      const lifetime = kept === undefined ? " (deleted on exit; --data keeps it)" : "";
      const text = [
        tableText(["role", "address", "pid"], rows),
        `Console: ${url}`,
        `Data and logs: ${directory}${lifetime}`,
        `\nWhat to type next, in another terminal:`,
        ...nextSteps(stacks, basePort === undefined ? {} : environment).map((line) => `  ${line}`),
        "Ctrl-C stops everything.",
      ];
      print(
        { event: "ready", data: directory, console: url, services: running.map(shown), environment },
        text.join("\n"),
      );
    },
    onExit: (service, message) => print({ event: "exited", ...shown(service) }, message),
    onStop: () => print({ event: "stopping" }, "stopping"),
  });
}

function shown({ role, address, pid, log }: RunningService): object {
  return { role, address, pid, log };
}

/** The base port that a data directory was created with, or else the wanted one. @throws CommandFault */
function basePortFor(directory: string, wanted: number | undefined): number | undefined {
  const file = path.join(directory, devPortsFile);
  if (!fs.existsSync(file)) return wanted;
  let stored: unknown;
  try {
    stored = (JSON.parse(fs.readFileSync(file, "utf8")) as { basePort?: unknown }).basePort;
  } catch {
    // Reported below.
  }
  const isPort = Number.isInteger(stored) && Number(stored) >= basePortMin && Number(stored) <= basePortMax;
  if (stored !== null && !isPort)
    throw new CommandFault("bad-configuration", `${file} is unreadable or corrupt; use another --data`);
  const basePort = isPort ? Number(stored) : undefined;
  if (wanted === undefined || wanted === basePort) return basePort;
  const created = basePort === undefined ? "the usual ports" : `--base-port ${basePort}`;
  throw new CommandFault(
    "bad-configuration",
    `${directory} was created with ${created}, and its data refers to them\nOmit --base-port, or use another --data.`,
  );
}

/** @throws CommandFault that names every busy port. */
async function checkPorts(ports: DevPorts, stacks: readonly ServiceName[]): Promise<void> {
  const busy: string[] = [];
  for (const stack of stacks) {
    const taken: number[] = [];
    for (const port of portsOf(ports, stack)) if (!(await isFree(port))) taken.push(port);
    if (taken.length > 0) busy.push(`${taken.join(", ")} (${stack})`);
  }
  if (busy.length === 0) return;
  const advice = "Stop the program that uses them, or choose other ports, as in --base-port 20000.";
  throw new CommandFault("port-in-use", `these ports are in use: ${busy.join("; ")}\n${advice}`, "later");
}

async function startStacks(
  services: LocalServices,
  directory: string,
  ports: DevPorts,
  stacks: readonly ServiceName[],
  logProgram: string | undefined,
): Promise<readonly RunningService[]> {
  // `streams` starts the metadata server itself, and `brokers` the gRPC proxy.
  const starters: { readonly [stack in ServiceName]?: (start: StartServers) => Promise<void> } = {
    log: (start) => startLog(start, directory, ports.log),
    events: (start) => startLog(start, directory, ports.events, "events"),
    jobs: (start) => startLog(start, directory, ports.jobs, "jobs"),
    ...(!stacks.includes("streams") && {
      metadata: (start) => startMetadata(start, directory, ports.streams.metadata),
    }),
    streams: (start) => startStreams(start, directory, ports.streams),
    brokers: (start) => startBrokers(start, directory, ports.brokers),
  };
  const started = stacks.map(async (stack) => {
    const running: RunningService[] = [];
    await starters[stack]?.(
      async (some) =>
        void running.push(
          ...(await services.start(
            some.map((one) => serviceOf(one, directory, stack === "log" ? logProgram : undefined)),
          )),
        ),
    );
    return running;
  });
  return (await Promise.all(started)).flat();
}

/** The variables that point the other commands at these services. */
function environmentOf(
  ports: DevPorts,
  stacks: readonly ServiceName[],
  basePort: number | undefined,
): { readonly [name: string]: string } {
  const { metadata } = ports.streams;
  const variables: { readonly [stack in ServiceName]?: { readonly [name: string]: string } } = {
    log: { QUORUMLOG_PEERS: peerList(ports.log.map(([port]) => port)) },
    metadata: { QUORUMLOG_METADATA: metadataAt(metadata) },
    streams: { QUORUMLOG_NAMESPACE: namespaceAt(metadata) },
    brokers: { NAMESRV_ADDR: local(ports.brokers.nameServer) },
  };
  return {
    [hostsVariable]: hostsText([{ ...thisMachineOnly, basePort }]),
    ...Object.fromEntries(stacks.flatMap((stack) => Object.entries(variables[stack] ?? {}))),
  };
}

function nextSteps(stacks: readonly ServiceName[], variables: { readonly [name: string]: string }): string[] {
  const steps: { readonly [stack in ServiceName]?: readonly string[] } = {
    log: ["log append hello", "log tail"],
    streams: [
      "stream create orders",
      "stream append orders hello",
      "stream tail orders",
      "ledger create hello",
    ],
    brokers: ["topic create events", "topic send events hello", "topic tail events"],
  };
  const command = commandFrom(process.cwd());
  return [
    ...Object.entries(variables).map(([variable, value]) => exportCommand(variable, value)),
    `${command} status`,
    ...stacks.flatMap((stack) => (steps[stack] ?? []).map((step) => `${command} ${step}`)),
  ];
}
