import { count } from "../explain/story/lines.ts";
import type { Config } from "./config.ts";
import { withDebugger } from "./debugging.ts";
import { gapFailure } from "./gaps.ts";
import type { Summary } from "./options.ts";
import { closeChildren } from "./pool.ts";
import { type Origin, type Report, report } from "./report.ts";
import { outdatedNote, type Replay, replayParameters, replaySaved } from "./saved-failures.ts";
import { type Shrunk, shrinkTrial } from "./shrinking.ts";
import { coverageText, type Sweep, sweep } from "./sweep.ts";
import { printable } from "./text.ts";
import { type FailedTrial, withTimeline } from "./trial.ts";

export interface Result extends Summary, Pick<Sweep, "first"> {
  readonly failure: (Report & { readonly failed: FailedTrial; readonly shrunk: Shrunk }) | undefined;
}

interface Execution {
  readonly replay: Replay | undefined;
  /** False if the user is debugging another call. */
  readonly mayDebug: boolean;
  readonly progress?: (text: string) => void;
}

const replayDiffers =
  "The replayed run passed, but differs from the recorded one, because the code, the file, Node.js or quorumlog has changed. Run all seeds to confirm a fix.";

/** Runs the replay, or the saved failures and the seeds, then shrinks and reports the first failure. */
export async function execute(
  given: Config,
  origin: Origin,
  { replay, mayDebug, progress }: Execution,
): Promise<Result> {
  const file = replay?.file;
  const parameters = file && replayParameters(file);
  const selected = file === undefined ? given : { ...given, firstSeed: file.seed, lastSeed: file.seed };
  const config = mayDebug ? withDebugger(selected) : selected;
  try {
    const skipsSaved = file !== undefined || config.isPinned || !config.keepsRegressions;
    const {
      replayed,
      gaps: unreplayed,
      recurred,
    } = skipsSaved ? { replayed: [], gaps: [] } : await replaySaved(config, origin);
    if (recurred !== undefined) {
      const trial = await withTimeline(config, recurred.trial);
      const failed = { ...trial, parameters: { seed: recurred.foundBy } };
      const shrunk = { trial, runs: 0, minimal: false };
      const failure = {
        failed,
        shrunk,
        ...report(config, origin, { failed, shrunk, replayed: recurred.path, isSaved: true }),
      };
      const warnings = unreplayed.map(({ text }) => text);
      return {
        runs: [],
        sometimes: {},
        report: "",
        accepted: [],
        first: undefined,
        replayed,
        warnings,
        failure,
      };
    }
    const total = count(config.lastSeed - config.firstSeed + 1, "seed");
    const {
      failed: lowest,
      gaps: untested,
      hasCertificates,
      ...swept
    } = await sweep(config, parameters, (seeds) =>
      progress?.(`${config.budgetMs === undefined ? `${seeds} of ${total}` : count(seeds, "seed")} passed`),
    );
    const gaps = [...unreplayed, ...untested];
    const open = gaps.filter(({ name }) => !config.accept.includes(name));
    const accepted = gaps.map(({ name }) => name).filter((name) => config.accept.includes(name));
    const note = accepted.length === 0 ? "" : `; accepted as untested: ${accepted.join(", ")}`;
    const tlsNote = hasCertificates ? "; the names and dates of TLS certificates were not verified" : "";
    const rest = { ...swept, replayed, accepted, report: coverageText(swept.runs) + note + tlsNote };
    if (lowest === undefined && open.length > 0 && swept.first !== undefined) {
      const failed = gapFailure(swept.first, open);
      const shrunk = { trial: failed, runs: 0, minimal: false };
      const text = printable(`${failed.problem.message}\n${failed.problem.detail}`);
      return { ...rest, failure: { failed, shrunk, text, page: undefined, replay: undefined } };
    }
    if (lowest === undefined) {
      const outdated = file && outdatedNote(file);
      const differs = file?.traceHash !== undefined && file.traceHash !== rest.first?.outcome?.traceHash;
      return {
        ...rest,
        warnings: [
          ...rest.warnings,
          ...(differs ? [`${replayDiffers}${outdated ? ` The file ${outdated}.` : ""}`] : []),
        ],
        failure: undefined,
      };
    }
    const failed = await withTimeline(config, lowest);
    const shrunk = await shrinkTrial(config, failed, (runs, faults) =>
      progress?.(
        `shrinking seed ${failed.parameters.seed}: ${count(faults, "fault")} after ${count(runs, "run")}`,
      ),
    );
    const found = { failed, shrunk, replayed: replay?.path };
    return { ...rest, failure: { failed, shrunk, ...report(config, origin, found) } };
  } finally {
    // Free the debugger's port.
    if (config !== selected) closeChildren(config);
  }
}
