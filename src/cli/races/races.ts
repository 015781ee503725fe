/** `quorumlog races ENTRY --requests FILE`. */
import * as path from "node:path";
import type { Command } from "commander";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { hostsOf, type Survey, survey } from "../../simulate/first-test/probe.ts";
import type { Host } from "../../simulate/options.ts";
import { SelfTestError } from "../../simulate/pool.ts";
import { searchRaces } from "../../simulate/races/search.ts";
import { SimulationError } from "../../simulate/simulation-error.ts";
import { printable } from "../../simulate/text.ts";
import { OptionError } from "../../simulate/values.ts";
import { runCommander } from "../command/commander.ts";
import { errorJson } from "../command/error-json.ts";
import { Interrupt } from "../command/interrupt.ts";
import { printError } from "../command/report.ts";
import { assignments, obstacleItems, serviceOf } from "../sim/service-arguments.ts";
import { type Inputs, readInputs, selectionText } from "./races-inputs.ts";
import { type RacesOptions, racesProgram, repeatCommand } from "./races-options.ts";
import { workerHint, workersOf } from "./races-workers.ts";

const untestedExitCode = 2;
const standInsShownMax = 3;
/** Large services load for longer than the default allows. */
const watchdogSeconds = 60;

/** The service cannot be searched as it is configured. */
class StartError extends Error {}

/** @returns the exit code. */
export async function racesCommand(argv: readonly string[]): Promise<number> {
  const program = racesProgram();
  const code = runCommander(program, argv);
  if (code !== undefined) return code;
  const [interrupt, controller] = [new Interrupt(), new AbortController()];
  interrupt.onRequest(() => controller.abort());
  try {
    const exitCode = await search(program, argv, controller.signal);
    return interrupt.requested ? interrupt.exitCode : exitCode;
  } catch (error) {
    if (interrupt.requested) return interrupt.exitCode;
    const failure = failureOf(error);
    if (failure === undefined) throw error;
    const message = printable(hostMessage(error as Error));
    printError(`quorumlog races: ${message}`);
    if (program.opts<RacesOptions>().json === true)
      process.stderr.write(errorJson({ code: failure.code, retry: "never", message }));
    return failure.exitCode;
  } finally {
    interrupt.release();
  }
}

function failureOf(error: unknown): { readonly code: string; readonly exitCode: number } | undefined {
  if (error instanceof UsageError || error instanceof OptionError)
    return { code: "usage", exitCode: exitCodes.usage };
  if (error instanceof InputError) return { code: "unreadable-input", exitCode: exitCodes.noInput };
  const isExpected =
    error instanceof StartError ||
    error instanceof SelfTestError ||
    error instanceof SimulationError ||
    "syscall" in Object(error);
  return isExpected ? { code: "not-tested", exitCode: untestedExitCode } : undefined;
}

async function search(program: Command, argv: readonly string[], signal: AbortSignal): Promise<number> {
  const options = program.opts<RacesOptions>();
  const [entry = ""] = program.args;
  const { service, root } = serviceOf(program);
  const inputs = readInputs(options);
  const { client, setup, selection, headers, schema, handlers } = inputs;
  const workers = workersOf(options, service, root);
  if (selection !== undefined) printError(selectionText(selection));
  const hint = options.worker === undefined ? workerHint(root) : undefined;
  if (hint !== undefined) printError(printable(hint));
  printError(`Starting ${printable(entry)} in a simulation…`);
  const alias = assignments(options.alias);
  const assumesHttp = selection?.recording.origin.startsWith("https:") !== true;
  const found = await survey(service, {
    root,
    route: "/",
    signal,
    schema,
    handlers,
    workers,
    alias,
    assumesHttp,
  });
  const url = serviceUrl(found, options, inputs);
  const sharing = options.instances === 2 ? "--instances 2" : options.worker && "--worker";
  if (sharing !== undefined && found.databases.length === 0)
    throw new UsageError(
      `${sharing} needs a PostgreSQL or Redis server that both use, and none was detected.`,
    );
  const hosts = hostsOf(found, { handlers, workers });
  if (options.instances === 2)
    for (const name of ["app", ...Object.keys(workers)])
      hosts[name === "app" ? "app2" : `${name}-2`] = hosts[name] as Host;
  printError(printable(hostsText(found, url, inputs)));

  const asClient = (module: string | URL): object => ({ entry: module, cwd: ".", env: { BASE_URL: url } });
  const name = path.parse(entry).name;
  const { summary, text, isFailed } = await searchRaces(
    {
      hosts,
      alias: found.alias,
      ...(setup !== undefined && { setup: asClient(setup) }),
      client: asClient(client),
      data: { url, ...(selection && { recording: selection.recording, headers }) },
      ...{ root, name, signal, watchdogSeconds },
      ...{ ignore: options.ignore, accept: options.accept, only: options.only },
      ...(options.crashes === true && { crashes: true }),
      seed: options.seed,
      budgetSeconds: options.budget && options.budget / 1_000,
    },
    {
      file: path.join(root, "races.js"),
      stem: name,
      page: options.report,
      acceptOption: "--accept",
      reportsWhenAborted: true,
      command: (only) => repeatCommand(argv, only),
    },
  );
  process.stdout.write(`${options.json === true ? JSON.stringify(summary) : text}\n`);
  return isFailed ? exitCodes.failed : exitCodes.ok;
}

/** The origin at which the requests reach the service. */
function serviceUrl(
  { url, otherPorts, obstacles }: Survey,
  { port }: RacesOptions,
  { selection }: Inputs,
): string {
  if (url === undefined || url.startsWith("tcp:")) {
    // What the trial run found comes last, and is the most likely cause.
    const items = obstacleItems([...obstacles].reverse())
      .join("\n")
      .trimEnd();
    throw new StartError(
      `The service did not answer HTTP requests in the simulation. Possible causes:\n\n${items}`,
    );
  }
  const [, scheme, first] = /^(\w+):\/\/app:(\d+)/.exec(url) ?? [];
  const ports = [Number(first), ...otherPorts];
  if (port !== undefined && !ports.includes(port))
    throw new UsageError(
      `The service accepts connections on port ${ports.join(" and ")}, but not on --port ${port}. If it listens there on localhost only, make it listen on 0.0.0.0.`,
    );
  const recorded = selection && Number(new URL(selection.recording.origin).port);
  return `${scheme}://app:${port ?? ports.find((one) => one === recorded) ?? first}`;
}

function hostsText({ databases, standIns, alias }: Survey, url: string, { handlers }: Inputs): string {
  const outside = [...new Set([...Object.keys(handlers), ...standIns])];
  const more = outside.length > standInsShownMax ? ` and ${outside.length - standInsShownMax} more` : "";
  return [
    `The service is at ${url}`,
    ...databases.map(({ servers, env }) => `${servers[0]} is in ${Object.keys(env).join(", ")}`),
    ...Object.entries(alias).map(([name, other]) => `${other} replaces ${name}`),
    ...(outside.length === 0
      ? []
      : [`stand-ins answer for ${outside.slice(0, standInsShownMax).join(", ")}${more}`]),
  ]
    .join("; ")
    .concat(".");
}
