/** `quorumlog/simulate`: deterministic simulation of ordinary Node.js services. */

import { ProgressLine } from "../prod/platform/process/progress-line.ts";
import { nameCall, originOf, requestedReplay, requestedSeed } from "./call.ts";
import { parseOptions } from "./config.ts";
import { isInspected } from "./debugging.ts";
import { withEnvironment } from "./environment.ts";
import { execute } from "./execute.ts";
import { inTestContext } from "./jest.ts";
import type { SimulateOptions, Summary } from "./options.ts";
import { SimulationError } from "./simulation-error.ts";
import { currentTest, joinTestRunner } from "./test-runner.ts";

export type { DatabaseHost } from "./databases/hosts.ts";
export { type PostgresOptions, postgres } from "./databases/postgres.ts";
export { type RedisOptions, redis } from "./databases/redis.ts";
export type { Duration, FaultPreset, Faults } from "./faults.ts";
export type { History, HistoryOptions, Model, Operation } from "./guest/history/types.ts";
export type { HttpExchange, Simulation, Statement, TimelineEvent } from "./guest/protocol.ts";
export type { RaceFinding } from "./guest/races/results.ts";
export type {
  Client,
  ClientOptions,
  Handler,
  Host,
  HostOptions,
  Run,
  SimulateOptions,
  StandInOptions,
  Summary,
} from "./options.ts";
export { findRaces, RaceError } from "./races/find-races.ts";
export type { FindRacesOptions, RaceSummary } from "./races/options.ts";
export { SimulationError } from "./simulation-error.ts";
export type { FailureKind } from "./trial.ts";

joinTestRunner(isInspected());

/**
 * Runs Node.js programs on simulated hosts, with a client and injected faults, once for each seed.
 * @throws SimulationError for the lowest seed that fails, after shrinking it. TypeError for an invalid option.
 */
export async function simulate<Value = unknown, Data = undefined, Prepared = unknown>(
  options: SimulateOptions<Value, Data, Prepared>,
): Promise<Summary<Value>> {
  const { stack = "" } = new Error();
  const test = currentTest(stack, isInspected());
  const call = nameCall(test, options?.name);
  const given = await parseOptions(options, test.callingFile);
  const seed = requestedSeed();
  let config =
    seed === undefined
      ? withEnvironment(given)
      : { ...given, firstSeed: seed, lastSeed: seed, isPinned: true, isStrict: false, isExcerpt: true };
  const isWidened = seed === undefined && config !== given;
  if (test.signal !== undefined)
    config = { ...config, signal: AbortSignal.any([config.signal, test.signal]) };
  const requested = requestedReplay();
  const replay = requested?.file.call === call ? requested : undefined;
  if (replay !== undefined) config = { ...config, shrinkRuns: 0 };
  else if (requested !== undefined) {
    process.emitWarning(
      `Running "${call}" as usual: QUORUMLOG_REPLAY belongs to "${requested.file.call}".`,
      "SimulationWarning",
    );
  }
  const line = new ProgressLine();
  const mayDebug = requested === replay;
  const { failure, runs, warnings, sometimes, replayed, report, accepted } = await execute(
    config,
    originOf(test, call, config),
    {
      replay,
      mayDebug,
      progress: (text) => line.showOnTerminal(() => `${config.plan.name}: ${text}`),
    },
  ).finally(() => line.stop());
  if (failure !== undefined) throw new SimulationError(failure, stack);
  for (const warning of warnings) process.emitWarning(warning, "SimulationWarning");
  // Seeds from the environment differ between builds, so the line must identify its test.
  const name = isWidened ? call : config.plan.name;
  process.stderr.write(`${name}: seeds ${runs[0]?.seed}..${runs.at(-1)?.seed} passed; ${report}\n`);
  return inTestContext({ runs, warnings, sometimes, replayed, report, accepted }) as Summary<Value>;
}
