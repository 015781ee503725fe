/** Starts a service in a simulation without faults, to learn what a first test needs. */

import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { parseOptions } from "../config.ts";
import type { Client, Host, HostOptions, StandInOptions } from "../options.ts";
import { isHostName } from "../programs.ts";
import { shortPath, userFrames } from "../text.ts";
import { runTrial, type Trial } from "../trial.ts";
import { OptionError } from "../values.ts";
import { chooseDatabases, type DatabaseChoice } from "./databases.ts";
import { type Obstacle, scanSources } from "./scan.ts";
import { configuredHosts, configuredVariables } from "./start-up.ts";

export interface Service extends HostOptions {
  readonly entry: string;
}

export interface Survey {
  readonly service: Service;
  readonly obstacles: readonly Obstacle[];
  readonly databases: readonly DatabaseChoice[];
  /** The option of that name. */
  readonly alias: Readonly<Record<string, string>>;
  /** Outside hosts that the service names or calls. */
  readonly standIns: readonly string[];
  /** Where other hosts can reach the service. Its scheme is `tcp` if no HTTP request was answered. */
  readonly url: string | undefined;
  /** Whether that URL answers only requests that accept HTML. */
  readonly needsHtml: boolean;
  readonly otherPorts: readonly number[];
}

/** The status of another protocol than HTTP is 0. */
type Answer = readonly [url: string, status: number, accept?: string];

const standInsMax = 20;
const pathsMax = 20;

const awaitStart: Client<void, unknown> = (sim) => sim.sleep(15_000);

const tryUrls: Client<Answer[], { urls: string[]; ports: number[] }> = async (sim) => {
  await sim.sleep(15_000);
  const answers: Answer[] = [];
  // A single-page application serves its page only to browsers.
  for (const accept of ["*/*", "text/html"]) {
    for (const url of sim.data.urls) {
      const options = { headers: { accept }, signal: AbortSignal.timeout(1_000) };
      const response = await fetch(url, options).catch(() => undefined);
      if (response !== undefined) answers.push([url, response.status, accept]);
      if (response?.ok) return answers;
    }
  }
  if (answers.length > 0) return answers;
  for (const port of sim.data.ports) {
    const socket = process.getBuiltinModule("net").connect(port, "app");
    socket
      .on("error", () => undefined)
      .once("data", () => answers.push([`tcp://app:${port}`, 0]))
      .write("hello\r\n");
    await sim.sleep(1_000);
  }
  return answers;
};

export interface SurveyOptions {
  readonly root: string;
  /** The path to request, instead of those that are usual or in the code. */
  readonly route: string | undefined;
  readonly signal: AbortSignal;
  /** Whether to assume that a single port serves plain HTTP, which saves a start of the service. */
  readonly assumesHttp?: boolean;
  /** The files of PostgreSQL's schema, instead of those in a usual place. */
  readonly schema?: readonly string[] | undefined;
  /** Added to the aliases that are found. */
  readonly alias?: Readonly<Record<string, string>>;
  /** Further programs by host name. They get the variables of the service, and need not listen on a port. */
  readonly workers?: Readonly<Record<string, Service>>;
  /** Stand-ins by host name. The others answer with an empty object. */
  readonly handlers?: Readonly<Record<string, StandInOptions>>;
}

/** The option `hosts`, for a service and what it was found to need. */
export function hostsOf(
  { service, databases, standIns }: Pick<Survey, "service" | "databases" | "standIns">,
  { handlers, workers = {} }: Pick<SurveyOptions, "handlers" | "workers">,
): Record<string, Host> {
  const pointers = Object.assign({}, ...databases.map(({ env }) => env));
  return {
    app: service,
    ...Object.fromEntries(
      Object.entries(workers).map(([name, worker]) => [
        name,
        { ...worker, env: { ...service.env, ...worker.env, ...pointers } },
      ]),
    ),
    ...Object.fromEntries(
      databases.map(({ host, builtIn, options }) => [host, { builtIn, options } as Host]),
    ),
    ...Object.fromEntries(standIns.map((name) => [name, () => ({})])),
    ...handlers,
  };
}

export async function survey(given: Service, settings: SurveyOptions): Promise<Survey> {
  const { root, route, signal, schema, workers = {} } = settings;
  const scan = scanSources(
    given.entry,
    root,
    Object.values(workers).map(({ entry }) => entry),
  );
  const { hostNames, paths } = scan;
  const alias = { ...scan.alias, ...settings.alias };
  const programs = [...Object.values(workers), given];
  const variables = Object.assign({}, ...programs.map((program) => configuredVariables(program, root)));
  let databases = chooseDatabases(scan, variables, { root, schema });
  // An installed application often imports Redis for an optional cache, which a variable would have to enable.
  if (
    given.entry.split(path.sep).includes("node_modules") &&
    databases.some(({ isConfigured }) => isConfigured)
  )
    databases = databases.filter(({ builtIn, isConfigured }) => isConfigured || builtIn !== "redis");
  const provided = databases.flatMap(({ servers }) => servers);
  const obstacles = scan.obstacles.filter(
    ({ feature }) => !provided.some((server) => feature.startsWith(`a ${server} server`)),
  );
  for (const name of programs.flatMap((program) => configuredHosts(program, root))) hostNames.add(name);
  const standIns = (): string[] =>
    [...hostNames].filter((name) => name.includes(".") && isHostName(name)).slice(-standInsMax);
  const run = async (app: Service, client: unknown, data?: unknown): Promise<Trial> => {
    const hosts = hostsOf({ service: app, databases, standIns: standIns() }, settings);
    const options = { hosts, alias, client, data, root, signal, timeoutSeconds: 3_600, watchdogSeconds: 60 };
    const trial = await runTrial(await parseOptions(options, path.join(root, "probe.js")), { seed: 1 });
    const known = standIns().length;
    for (const name of trial.outcome?.unknownNames ?? []) hostNames.add(name);
    return standIns().length > known ? run(app, client, data) : trial;
  };

  let service: Service = { ...given, env: Object.assign({}, given.env, ...databases.map(({ env }) => env)) };
  let trial: Trial;
  try {
    trial = await run(service, awaitStart);
  } catch (error) {
    if (!(error instanceof OptionError) || databases.length === 0) throw error;
    obstacles.push({ feature: "a database cannot start", place: "in a trial run", remedy: error.message });
    return {
      service,
      obstacles,
      databases,
      alias,
      standIns: standIns(),
      url: undefined,
      needsHtml: false,
      otherPorts: [],
    };
  }
  if (schema === undefined && createsSchemaItself(trial)) {
    databases = databases.map((database) => ({ ...database, options: {} }));
    trial = await run(service, awaitStart);
  }
  if (trial.problem === undefined && reachablePorts(trial).length === 0) {
    const exposed = { ...given, env: { HOST: "0.0.0.0", PORT: "8080", ...service.env } };
    const again = await run(exposed, awaitStart);
    if (reachablePorts(again).length > 0) [service, trial] = [exposed, again];
  }
  const ports = reachablePorts(trial);
  const candidates =
    route !== undefined ? [route] : [...new Set(["/", "/health", "/healthz", ...paths])].slice(0, pathsMax);
  const urls = ["http", "https"].flatMap((scheme) =>
    ports.flatMap((port) => candidates.map((end) => `${scheme}://app:${port}${end}`)),
  );
  const isAssumed = settings.assumesHttp === true && ports.length === 1;
  if (trial.problem === undefined && urls.length > 0 && !isAssumed)
    trial = await run(service, tryUrls, { urls, ports });
  const answers = trial.outcome?.returned?.value as Answer[] | undefined;
  const answer = answers?.find(([, status]) => status < 300) ?? answers?.[0];
  const url = answer?.[0] ?? (answers === undefined ? urls[0] : `tcp://app:${ports[0]}`);
  const found = obstaclesInRun(trial, isAssumed ? [url ?? "", 200] : answer).filter(
    ({ feature }) => !obstacles.some((known) => isSameFeature(known.feature, feature)),
  );
  const otherPorts = ports.filter((port) => !`${url}/`.includes(`//app:${port}/`));
  const needsHtml = answer?.[2] === "text/html";
  return {
    service,
    obstacles: [...obstacles, ...found],
    databases,
    alias,
    standIns: standIns(),
    url,
    needsHtml,
    otherPorts,
  };
}

/** The codes are PostgreSQL's for a table, a schema, a function or another object that already exists. */
function createsSchemaItself({ outcome }: Trial): boolean {
  return (outcome?.timeline ?? []).some(
    (event) => event.kind === "statement" && /^ERROR 42(P07|P06|723|710)/.test(event.end?.result ?? ""),
  );
}

/** A scan names the package of an addon, and a run names its file. */
function isSameFeature(scanned: string, refused: string): boolean {
  return (
    scanned === refused || refused.includes(`/node_modules/${scanned.replace("the native addon in ", "")}`)
  );
}

function reachablePorts({ outcome }: Trial): readonly number[] {
  return outcome?.fixedPorts.get("app") ?? [];
}

function obstaclesInRun(trial: Trial, answer: Answer | undefined): Obstacle[] {
  const { problem, outcome } = trial;
  const events = outcome?.timeline.filter(({ host }) => host === "app") ?? [];
  const texts = (kind: string): string[] =>
    events.flatMap((event) => (event.kind === kind && "text" in event ? [event.text] : []));
  const obstacles: Obstacle[] = [];
  const add = (feature: string, remedy: string, place = "in a trial run"): void =>
    void obstacles.push({ feature, place, remedy });
  for (const note of new Set(texts("note").filter((text) => /^cannot (connect|resolve)/.test(text))))
    add(`app ${note}`, "Add that server to `hosts`, and give its name to the service in `env`.");
  if (problem !== undefined) {
    const place = /([^\s(]+:\d+):\d+\)?( \{)?$/.exec(userFrames(problem.detail)[0] ?? "")?.[1];
    const output = texts("log")
      .slice(-5)
      .map((line) => `\n  | ${line}`)
      .join("");
    add(
      problem.feature ?? problem.message,
      problem.hint ??
        `Pass the variables that it needs with --env or --exec-argv=--env-file=FILE, and its arguments after --.${output}`,
      place && shortPath(place.startsWith("file:") ? fileURLToPath(place) : place),
    );
  } else if (reachablePorts(trial).length === 0) {
    const local = texts("note").find((text) => text.startsWith("listens on"));
    add(
      `app ${local ?? "listens on no fixed port"}`,
      "Make it listen on 0.0.0.0, with --env or with arguments after --.",
    );
  } else if (answer === undefined)
    add(
      `tcp://app:${reachablePorts(trial)[0]} answers neither HTTP nor a line of text`,
      "Replace `request` in the test with a call of the service's client library.",
    );
  else if (answer[1] >= 300)
    add(
      `GET ${answer[0]} returns status ${answer[1]}`,
      "Name a route with --path, or change the request in the test to one that the service accepts.",
    );
  return obstacles;
}
