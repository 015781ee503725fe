/** Starts a service in a simulation without faults, to learn what a first test needs. */
import * as path from "node:path";
import { parseOptions } from "../config.ts";
import type { Client, HostOptions } from "../options.ts";
import { userFrames } from "../text.ts";
import { runTrial, type Trial } from "../trial.ts";
import { type Obstacle, scanSources } from "./scan.ts";

export interface Service extends HostOptions {
  readonly entry: string;
}

export interface Survey {
  readonly service: Service;
  readonly obstacles: readonly Obstacle[];
  /** Outside hosts that the service names or calls. */
  readonly standIns: readonly string[];
  /** Where other hosts can reach the service. Its scheme is `tcp` if no HTTP request was answered. */
  readonly url: string | undefined;
}

type Answer = readonly [url: string, status: number];

const standInsMax = 20;
const pathsMax = 20;

const awaitStart: Client<void, unknown> = (sim) => sim.sleep(15_000);

const tryUrls: Client<Answer[], readonly string[]> = async (sim) => {
  await sim.sleep(15_000);
  const answers: Answer[] = [];
  for (const url of sim.data) {
    const response = await fetch(url, { signal: AbortSignal.timeout(1_000) }).catch(() => undefined);
    if (response !== undefined) answers.push([url, response.status]);
    if (response?.ok) break;
  }
  return answers;
};

/** @param options.route the path to request, instead of those that are usual or in the code. */
export async function survey(
  given: Service,
  { root, route, signal }: { root: string; route: string | undefined; signal: AbortSignal },
): Promise<Survey> {
  const { obstacles, hostNames, paths } = scanSources(given.entry, root);
  const standIns = (): string[] => [...hostNames].slice(-standInsMax);
  const run = async (app: Service, client: unknown, data?: unknown): Promise<Trial> => {
    const hosts = { app, ...Object.fromEntries(standIns().map((name) => [name, () => ({})])) };
    const options = { hosts, client, data, root, signal, timeoutSeconds: 3_600, watchdogSeconds: 60 };
    const trial = await runTrial(await parseOptions(options, path.join(root, "probe.js")), { seed: 1 });
    const known = standIns().length;
    for (const name of trial.outcome?.unknownNames ?? [])
      if (/^([a-z\d-]+\.)+[a-z]+$/.test(name)) hostNames.add(name);
    return standIns().length > known ? run(app, client, data) : trial;
  };

  let service = given;
  let trial = await run(service, awaitStart);
  if (trial.problem === undefined && reachablePorts(trial).length === 0) {
    const exposed = { ...given, env: { HOST: "0.0.0.0", PORT: "8080", ...given.env } };
    const again = await run(exposed, awaitStart);
    if (reachablePorts(again).length > 0) [service, trial] = [exposed, again];
  }
  const ports = reachablePorts(trial);
  const candidates =
    route !== undefined ? [route] : [...new Set(["/", "/health", "/healthz", ...paths])].slice(0, pathsMax);
  const urls = ["http", "https"].flatMap((scheme) =>
    ports.flatMap((port) => candidates.map((end) => `${scheme}://app:${port}${end}`)),
  );
  if (trial.problem === undefined && urls.length > 0) trial = await run(service, tryUrls, urls);
  const answers = trial.outcome?.returned?.value as Answer[] | undefined;
  const answer = answers?.find(([, status]) => status < 300) ?? answers?.[0];
  const url = answer?.[0] ?? (answers === undefined ? urls[0] : `tcp://app:${ports[0]}`);
  const found = obstaclesInRun(trial, answer).filter(
    ({ feature }) => !obstacles.some((known) => isSameFeature(known.feature, feature)),
  );
  return { service, obstacles: [...obstacles, ...found], standIns: standIns(), url };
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
    const place = /([^\s(]+:\d+):\d+\)?$/.exec(userFrames(problem.detail)[0] ?? "")?.[1];
    const output = texts("log")
      .slice(-5)
      .map((line) => `\n  | ${line}`)
      .join("");
    add(
      problem.feature ?? problem.message,
      problem.hint ?? `Pass the variables that it needs with --env, and its arguments after --.${output}`,
      place,
    );
  } else if (reachablePorts(trial).length === 0) {
    const local = texts("note").find((text) => text.startsWith("listens on"));
    add(
      `app ${local ?? "listens on no fixed port"}`,
      "Make it listen on 0.0.0.0, with --env or with arguments after --.",
    );
  } else if (answer !== undefined && answer[1] >= 300)
    add(
      `GET ${answer[0]} returns status ${answer[1]}`,
      "Name a route with --path, or change the request in the test to one that the service accepts.",
    );
  return obstacles;
}
