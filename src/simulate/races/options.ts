import { type Config, parseOptions } from "../config.ts";
import { requestedBudgetMs } from "../environment.ts";
import type { RaceResult } from "../guest/races/results.ts";
import type { SimulateOptions } from "../options.ts";
import { checkedString, fieldsOf, flagOf, listOf, secondsOf } from "../values.ts";

/** The options of `findRaces`. `client` is a script that sends the requests of a happy path, one after the other. */
export interface FindRacesOptions<Data = undefined, Prepared = unknown>
  extends Pick<
    SimulateOptions<unknown, Data, Prepared>,
    | (
        | "hosts"
        | "setup"
        | "client"
        | "data"
        | "env"
        | "alias"
        | "seed"
        | "timeoutSeconds"
        | "watchdogSeconds"
      )
    | ("heapMiB" | "metadata" | "root" | "mounts" | "signal" | "name")
  > {
  /** Tables and columns that are not compared, such as `audit_log` or `*.attempts`. */
  readonly ignore?: readonly string[];
  /**
   * The names of known findings, which are listed but fail no test. `unjudged pairs` and `unreached pairs` accept a
   * search that could not judge some pairs, or that ran out of time. `state in quorumlog` and `state in files` let it search
   * a service although it cannot restore such state.
   */
  readonly accept?: readonly string[];
  /** Also kills the service after each write and call, restarts it, and repeats the request or the job. Default: false. */
  readonly crashes?: boolean;
  /** Looks only for the finding with this name. */
  readonly only?: string;
  /** The real time after which no further pair is tried. Default: no limit. */
  readonly budgetSeconds?: number;
}

/** The result of a search. It is plain JSON data. */
export interface RaceSummary extends RaceResult {
  /** The findings that `accept` names. They are not among `findings`. */
  readonly accepted: RaceResult["findings"];
  /** Why the search fails the test although it has found no race: `unjudged pairs`, `unreached pairs` or a name of `unrestored`, unless accepted. */
  readonly incomplete: readonly string[];
  /** The path of the HTML report, if one was written. */
  readonly page?: string;
}

/** What `accept` names besides findings. */
export const tolerances = { unjudged: "unjudged pairs", unreached: "unreached pairs" } as const;

/** Here, `accept` names findings. */
export type RaceConfig = Config;

const sharedKeys: readonly (keyof FindRacesOptions & keyof SimulateOptions)[] = [
  ...(["hosts", "setup", "client", "data", "env", "alias", "seed", "timeoutSeconds"] as const),
  ...(["watchdogSeconds", "heapMiB", "metadata", "root", "mounts", "signal", "name"] as const),
];
const ownKeys: readonly (keyof FindRacesOptions)[] = ["ignore", "accept", "only", "crashes", "budgetSeconds"];
const daySeconds = 86_400;

/** @param file the file that holds the options. @throws OptionError for the first invalid option. */
export async function parseRaceOptions(value: unknown, file: string): Promise<RaceConfig> {
  const fields = fieldsOf("the options of findRaces", value, [...sharedKeys, ...ownKeys]);
  const { ignore = [], accept = [], only, crashes = false, budgetSeconds, ...shared } = fields;
  const ownBudgetMs =
    budgetSeconds === undefined ? undefined : secondsOf("budgetSeconds", budgetSeconds, daySeconds) / 1_000;
  const races = {
    ignore: listOf("ignore", ignore, checkedString),
    accept: listOf("accept", accept, checkedString),
    only: only === undefined ? undefined : checkedString("only", only),
    crashes: flagOf("crashes", crashes),
    budgetMs: requestedBudgetMs() ?? ownBudgetMs,
  };
  // The search begins at the end of the setup, so there always is one.
  const given = { ...shared, setup: shared["setup"] ?? (() => undefined), seed: shared["seed"] ?? 1 };
  const config = await parseOptions({ ...given, seconds: 0, shrink: false, regressions: false }, file);
  return { ...config, plan: { ...config.plan, races }, accept: races.accept };
}
