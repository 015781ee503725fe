import * as path from "node:path";
import { withVariable } from "../../prod/platform/process/platform.ts";
import { nameCall, requestedSeed, stemOf } from "../call.ts";
import { isInspected } from "../debugging.ts";
import { inTestContext } from "../jest.ts";
import { currentTest } from "../test-runner.ts";
import { userFrames } from "../text.ts";
import { fieldsOf } from "../values.ts";
import type { FindRacesOptions, RaceSummary } from "./options.ts";
import { searchRaces } from "./search.ts";

/** A search has found a race that `accept` does not name, or is incomplete. Its message is the report. */
export class RaceError extends Error {
  readonly #summary: RaceSummary;

  /** @param stack that of the call. */
  constructor(text: string, summary: RaceSummary, stack: string) {
    super(text);
    this.#summary = summary;
    this.stack = [`${this.name}: ${this.message}`, ...userFrames(stack)].join("\n");
  }

  override get name(): string {
    return "RaceError";
  }

  /** The same as a search that passes resolves to. */
  get summary(): RaceSummary {
    return this.#summary;
  }
}

/**
 * Runs a sequential script against a service, then runs pairs of its requests concurrently, and reports each
 * outcome that no serial order gives. See docs/simulate/races.md.
 * @throws RaceError for a race, if pairs were not judged or not reached, or for state that cannot be restored. SimulationError if the service or the script fails by
 * itself. TypeError for an invalid option.
 */
export async function findRaces<Data = undefined, Prepared = unknown>(
  options: FindRacesOptions<Data, Prepared>,
): Promise<RaceSummary> {
  const { stack = "" } = new Error();
  const test = currentTest(stack, isInspected());
  const given = fieldsOf("the options of findRaces", options);
  const call = nameCall(test, options.name);
  const only = process.env["QUORUMLOG_RACE"] || options.only;
  const signals = [options.signal, test.signal].filter((signal) => signal !== undefined);
  const signal = signals.length === 2 ? AbortSignal.any(signals) : signals[0];
  const { summary, text, isFailed } = await searchRaces(
    { ...given, only, signal, seed: requestedSeed() ?? options.seed },
    {
      file: test.callingFile,
      stem: stemOf(path.parse(test.file).name, call),
      acceptOption: "accept",
      command: (name) =>
        name === undefined ? test.command : withVariable("QUORUMLOG_RACE", name, test.command),
    },
  );
  if (isFailed) throw new RaceError(text, inTestContext(summary), stack);
  process.stderr.write(`${text}\n`);
  return inTestContext(summary);
}
