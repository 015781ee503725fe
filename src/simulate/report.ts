/** The text and the files that describe a failure. */
import * as fs from "node:fs";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { failuresDirectory, formatDecisionFile } from "../explain/decision-file.ts";
import { count, timeHead, wrapped } from "../explain/story/lines.ts";
import { posixPath } from "../prod/platform/process/platform.ts";
import type { Config } from "./config.ts";
import { excerpt } from "./excerpt.ts";
import { faultGroups } from "./fault-groups.ts";
import { namedKeys } from "./keys.ts";
import { page } from "./page.ts";
import { projectFileHint } from "./project-files.ts";
import { holdsOtherRegression, regressionFields } from "./saved-failures.ts";
import type { Shrunk } from "./shrinking.ts";
import { unknownNamesHint } from "./stand-in-hints.ts";
import { type Step, stepsOf } from "./steps.ts";
import { isFrame, isUserFrame, printable, shortPath, truncated } from "./text.ts";
import type { FailedTrial } from "./trial.ts";

const detailLinesMax = 30;
const framesMax = 6;

/** Where a simulation was started, and how to start it again. */
export interface Origin {
  /** The test file or the scenario module. */
  readonly file: string;
  /** Identifies one `simulate` call. Undefined on the command line. */
  readonly call?: string;
  /** The start of the names of the files. */
  readonly stem: string;
  /** Overrides the path of the page. */
  readonly page?: string | undefined;
  /** The shell command that runs one seed, or the run in a decision file. */
  command(run: { readonly seed: number } | { readonly replay: string }): string;
}

export interface Report {
  /** Starts with one sentence. */
  readonly text: string;
  /** Undefined if the file was not written. */
  readonly page: string | undefined;
  readonly replay: string | undefined;
}

interface Finding {
  readonly failed: FailedTrial;
  readonly shrunk: Shrunk;
  /** The decision file that the failed run came from. */
  readonly replayed: string | undefined;
  /** Whether that file ran as a regression test, not on request. */
  readonly isSaved?: boolean;
}

export function report(
  { plan, keepsRegressions }: Config,
  origin: Origin,
  { failed, shrunk, replayed, isSaved = false }: Finding,
): Report {
  const { seed } = failed.parameters;
  const { problem, outcome, parameters } = shrunk.trial;
  const unwritten: string[] = [];
  const write = (file: string, contents: string): string | undefined => {
    try {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, contents);
      return file;
    } catch (error) {
      // The failure matters more than its files.
      unwritten.push(`Cannot write ${file}: ${(error as Error).message}`);
      return undefined;
    }
  };
  const name = replayed === undefined ? `${origin.stem}-${seed}` : `${path.parse(replayed).name}-replay`;
  const stem = path.join(failuresDirectory, name.replace(/\W+/g, "-"));
  let replay = replayed;
  const isShrunk = !isSaved && shrunk.trial !== failed;
  // A failure that needs no fault, such as a wrong port, is worth keeping only if the seeds would not find it again.
  const isRegression =
    keepsRegressions && problem.kind !== "idle" && (seed !== 1 || outcome?.decisions.length !== 0);
  if (outcome !== undefined && (isShrunk || (isRegression && replayed === undefined))) {
    const scenario = posixPath(path.relative(failuresDirectory, origin.file));
    const regression = isRegression ? regressionFields(plan, problem, seed) : undefined;
    const head = {
      scenario,
      call: origin.call,
      regression,
      durationMicros: parameters.duration ?? plan.duration,
    };
    const contents = formatDecisionFile({ ...outcome, nodes: 0, roles: {} }, head);
    // The same seed may have found an earlier bug, whose regression test must stay.
    const suffix = holdsOtherRegression(`${stem}.json`, outcome) ? `-${outcome.traceHash.slice(0, 6)}` : "";
    const saved = write(`${stem}${suffix}.json`, contents);
    if (isShrunk) replay = saved;
  }
  const ofSeed = origin.command({ seed });
  const command = replay === undefined ? ofSeed : origin.command({ replay });
  const sentence = printable(truncated(problem.message, 500)).replace(/(?<![.!?])$/, ".");
  const detail = detailLines(problem.detail);
  const size = sizeText(failed, shrunk);
  const steps = stepsOf(outcome?.timeline ?? []);
  const html =
    outcome && page({ plan, outcome, steps, command, seed, failure: { ...problem, sentence, detail, size } });
  const written = html && write(origin.page ?? `${stem}.html`, html);
  const missing = outcome?.missingPaths ?? [];
  const subject = replayed === undefined || isSaved ? `Seed ${seed}` : "The replayed run";
  // Hosts may run on after the client has returned.
  const shown = steps.filter(({ at }) => at <= problem.at).map(withShortPaths);
  // Without shrinking, it is not known whether the failure needs its faults.
  const isOfSetup = problem.kind === "idle" || shrunk.runs === 0 || outcome?.decisions.length === 0;
  const hints = [
    problem.hint,
    unknownNamesHint(outcome?.unknownNames ?? []),
    outcome && isOfSetup ? projectFileHint(plan, outcome) : undefined,
  ];
  const paragraphs = [
    [`${subject} failed: ${sentence.replace(/^(The|Two|Every|An?)\b/, (word) => word.toLowerCase())}`],
    [...excerpt(shown, problem.keys ?? thrownKeys(problem)), `${timeHead(problem.at)}! the run fails`],
    detail,
    ...hints.map((hint) => (hint === undefined ? [] : wrapped("", hint, 100))),
    missing.length === 0
      ? []
      : [
          "Files that were looked for and not found:",
          ...missing.slice(0, 8).map((path) => `  ${printable(path)}`),
        ],
    [
      ...(size === "" ? [] : [size]),
      ...(isSaved
        ? ["This is a saved failure, which runs before the seeds for as long as its file exists."]
        : []),
      `Replay: ${command}`,
      `Debug:  QUORUMLOG_INSPECT=1 ${command}`,
      ...(replay === undefined || (replayed !== undefined && !isSaved)
        ? []
        : [`Before shrinking: ${ofSeed}`]),
      ...(written === undefined ? [] : [`Page:   ${shortPath(path.resolve(written))}`]),
      ...unwritten,
    ],
  ];
  const text = paragraphs.filter((lines) => lines.length > 0).map((lines) => lines.join("\n"));
  return {
    text: text.join("\n\n"),
    page: written && path.resolve(written),
    replay: replay && path.resolve(replay),
  };
}

/** The ids in the message of what the client or `check` threw, as `assert` does. */
function thrownKeys({ kind, detail }: FailedTrial["problem"]): string[] {
  if (kind !== "client" && kind !== "check") return [];
  return namedKeys(detail.split(/\n\s+at /, 1).join(""));
}

/** The project's path could fill the line before a file's name. */
function withShortPaths(step: Step): Step {
  return step.kind === "note"
    ? { ...step, text: step.text.replaceAll(` ${posixPath(process.cwd())}/`, " ") }
    : step;
}

function sizeText(failed: FailedTrial, { trial, runs, minimal }: Shrunk): string {
  if (runs === 0) return "";
  const [before = 0, after = 0] = [failed, trial].map(
    ({ outcome }) => faultGroups(outcome?.decisions ?? []).length,
  );
  const size =
    after === 0
      ? "The failure needs no random fault"
      : after === before
        ? `Shrinking left ${count(after, "fault")} after ${count(runs, "run")}`
        : `Shrunk from ${count(before, "fault")} to ${after} in ${count(runs, "run")}`;
  const { seed } = trial.parameters;
  const text = seed === failed.parameters.seed ? size : `${size}, with the randomness of seed ${seed}`;
  return minimal || after === 0
    ? `${text}.`
    : `${text}; a larger value of the option \`shrink\` may remove more.`;
}

/** An error with only the user's stack frames, and short paths. */
function detailLines(detail: string): string[] {
  const here = path.join(process.cwd(), path.sep);
  let frames = 0;
  const lines = printable(detail)
    // `util.inspect` opens an error's properties on its last frame, which may be dropped.
    .replace(/((?:\n +at .*)+) \{$/gm, " {$1")
    // Node's diffs give each number of an array a line.
    .replace(/^([+ -]) +[-\w.']+,(?:\n\1 +[-\w.']+,?$){3,}/gm, (run) => run.replace(/\n. +/g, " "))
    .split("\n")
    .flatMap((line) => {
      if (!isFrame(line)) {
        frames = 0;
        return [truncated(line, 300)];
      }
      if (!isUserFrame(line) || ++frames > framesMax) return [];
      return [line.replace(pathToFileURL(here).href, "").replace(` ${here}`, " ").replace(`(${here}`, "(")];
    });
  if (lines.length <= detailLinesMax) return detail.trim() === "" ? [] : lines;
  const omitted = `… ${count(lines.length - detailLinesMax, "line")}`;
  return [...lines.slice(0, detailLinesMax - framesMax), omitted, ...lines.slice(-framesMax)];
}
