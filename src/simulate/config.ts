import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { nativePath } from "../prod/platform/process/platform.ts";
import { seedsMax } from "./environment.ts";
import { parseFaults } from "./faults.ts";
import { heapFlags } from "./guest/launch.ts";
import type { Plan, Queries } from "./guest/protocol.ts";
import { isDirectory, mountsFor, packageRoot } from "./mounts.ts";
import type { Run, SimulateOptions } from "./options.ts";
import type { Launch } from "./pool.ts";
import { parseAliases, parseClient, parseEnvironment, parseHosts } from "./programs.ts";
import {
  checkedString,
  cloneable,
  type Fields,
  fieldsOf,
  flagOf,
  integerOf,
  invalid,
  listOf,
  OptionError,
  pathOf,
  secondsOf,
} from "./values.ts";

/** Validated options. */
export interface Config extends Launch {
  readonly plan: Plan;
  readonly check: ((value: unknown, run: Run & Queries) => unknown) | undefined;
  readonly firstSeed: number;
  readonly lastSeed: number;
  /** Whether particular seeds were asked for. Neither saved failures nor other seeds are run then. */
  readonly isPinned: boolean;
  /** The real time after which no further seed starts. */
  readonly budgetMs?: number | undefined;
  /** 0 disables shrinking. */
  readonly shrinkRuns: number;
  /** Whether runs that have tested next to nothing fail. */
  readonly isStrict: boolean;
  /** The names of the gaps that do not fail the simulation. */
  readonly accept: readonly string[];
  /** Whether the user has picked one of the test's seeds, which need not reach every `sometimes`. */
  readonly isExcerpt?: boolean;
  /** The keys of `faults` that must occur in some seed. Default: all but those of a preset. */
  readonly requiredFaults?: readonly string[];
  readonly keepsRegressions: boolean;
  readonly checkDeterminism: boolean;
  /** 0 disables the watchdog. */
  readonly turnMsMax: number;
  readonly signal: AbortSignal;
}

const keys: readonly (keyof SimulateOptions)[] = [
  ...(["hosts", "setup", "client", "data", "check", "env", "faults", "seed", "seeds", "seconds"] as const),
  ...(["timeoutSeconds", "watchdogSeconds", "heapMiB", "metadata", "root", "mounts", "jobs"] as const),
  ...(["alias", "strict", "accept", "shrink", "regressions", "checkDeterminism", "signal", "name"] as const),
];
const daySeconds = 86_400;
const shrinkRunsDefault = 30;

/** @param file the file that holds the options. @throws OptionError for the first invalid option. */
export async function parseOptions(value: unknown, file: string): Promise<Config> {
  const options = fieldsOf("the options of simulate", value, keys);
  const { check, seed, seeds, heapMiB, shrink = true, signal = new AbortController().signal } = options;
  if (check !== undefined && typeof check !== "function") throw invalid("check", "a function", check);
  if (typeof (signal as AbortSignal | null)?.throwIfAborted !== "function")
    throw invalid("signal", "an AbortSignal", signal);
  if (seed !== undefined && seeds !== undefined) throw new OptionError("Set either seed or seeds, not both.");
  const only = seed === undefined ? undefined : integerOf("seed", seed, 0, Number.MAX_SAFE_INTEGER);
  return {
    check: check as Config["check"],
    firstSeed: only ?? 1,
    lastSeed: only ?? integerOf("seeds", seeds ?? 20, 1, seedsMax),
    isPinned: only !== undefined,
    jobs: integerOf("jobs", options["jobs"] ?? 1, 1, 256),
    shrinkRuns:
      shrink === true ? shrinkRunsDefault : integerOf("shrink", shrink === false ? 0 : shrink, 0, 999_999),
    isStrict: flagOf("strict", options["strict"] ?? true),
    accept: listOf("accept", options["accept"] ?? [], checkedString),
    keepsRegressions: flagOf("regressions", options["regressions"] ?? true),
    checkDeterminism: flagOf("checkDeterminism", options["checkDeterminism"] ?? false),
    turnMsMax: Math.floor(secondsOf("watchdogSeconds", options["watchdogSeconds"] ?? 10, daySeconds) / 1_000),
    flags: heapMiB === undefined ? [] : heapFlags(integerOf("heapMiB", heapMiB, 64, 1_048_576)),
    signal: signal as AbortSignal,
    plan: await planOf(options, file),
  };
}

async function planOf(options: Fields, file: string): Promise<Plan> {
  const here = path.dirname(file);
  const directoryOf = (option: string, value: unknown): string => {
    const candidates = [
      ...new Set([here, process.cwd()].map((base) => path.resolve(base, pathOf(option, value)))),
    ];
    const found = candidates.find(isDirectory);
    if (found !== undefined) return fs.realpathSync(found);
    throw new OptionError(`${option} is not a directory. Looked for ${candidates.join(" and ")}.`);
  };
  const root = directoryOf("root", options["root"] ?? packageRoot(here) ?? process.cwd());
  const bases = options["root"] === undefined ? [here, root, process.cwd()] : [root, here, process.cwd()];
  const located = { root, file, bases, env: parseEnvironment("env", options["env"] ?? {}) };
  const project = { ...located, aliases: parseAliases(options["alias"] ?? {}, located) };
  const metadata = integerOf("metadata", options["metadata"] ?? 0, 0, 7);
  const hosts = await parseHosts(options["hosts"], project, metadata);
  const servers = Array.from({ length: metadata }, (_, n) => ({ name: `metadata${n}` }));
  const plan = {
    name: checkedString(
      "name",
      options["name"] ?? path.basename(file).replace(/(\.(test|spec|sim))?\.\w+$/, ""),
    ),
    root,
    hosts,
    metadata,
    duration: secondsOf("seconds", options["seconds"] ?? 10, daySeconds),
    clientWithin: secondsOf("timeoutSeconds", options["timeoutSeconds"] ?? 120, 365 * daySeconds),
    ...parseFaults(options["faults"] ?? {}, [...hosts, ...servers]),
  };
  const mounts = listOf("mounts", options["mounts"] ?? [], directoryOf);
  const data = cloneable("data", options["data"]);
  const client = { ...(await parseClient("client", options["client"], project)), data };
  const setup =
    options["setup"] === undefined
      ? undefined
      : { ...(await parseClient("setup", options["setup"], project)), id: randomUUID() };
  const entries = [...hosts, client, setup ?? client].map(({ entry }) => path.dirname(entry));
  const aliased = Object.values(project.aliases?.targets ?? {}).filter((target) => target.startsWith("/"));
  entries.push(...aliased.map((target) => path.dirname(nativePath(target))));
  return {
    ...plan,
    client,
    ...(setup && { setup }),
    mounts: [...new Set([...mountsFor([root, ...entries]), ...mounts])],
  };
}
