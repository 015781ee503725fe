/** The text that describes the result of a search. The HTML page uses the same sentences. */
import { count, together, wrapped } from "../../explain/story/lines.ts";
import { Columns } from "../columns.ts";
import type { RaceFinding, RaceRequest, RaceStep } from "../guest/races/results.ts";
import { printable, shortPath } from "../text.ts";
import type { RaceSummary } from "./options.ts";
import type { RaceOrigin } from "./search.ts";

const lineChars = 110;
const listedMax = 10;
const maskedMax = 40;
const headlineGapsMax = 3;

export const explanations: Readonly<Record<RaceFinding["kind"], string>> = {
  data: "No order of A and B leaves this data.",
  exit: "A and B make the service exit, which neither order does.",
  success: "More requests succeed than in any order that leaves this data.",
  value: "A response holds a value that it holds in no order.",
  crash: "A crash leaves data that no complete run leaves.",
  response: "The data is right, but no order gives these responses.",
  error: "The data is right, but a request fails with an error that neither order gives.",
};

const markTexts: Readonly<Record<NonNullable<RaceStep["mark"]>, string>> = {
  "missing write": "missing write: the process is killed before it",
  "repeated write": "repeated write",
};

export function isNote({ kind }: RaceFinding): boolean {
  return kind === "response" || kind === "error";
}

/** Why the search fails a test. Undefined if it passes. */
export function failureOf(summary: RaceSummary): string | undefined {
  const { findings, trials, requests, pairs, error, incomplete } = summary;
  const crashes = findings.filter(({ kind }) => kind === "crash").length;
  const races = findings.filter((finding) => !isNote(finding)).length - crashes;
  const found = [
    ...(races > 0 ? [count(races, "race")] : []),
    ...(crashes > 0 ? [count(crashes, "crash fault")] : []),
  ];
  if (found.length > 0)
    return `Found ${found.join(" and ")}${error === undefined ? "" : ", before an error stopped the search"}.`;
  if (error !== undefined) return "The search has stopped before it was complete.";
  if (hasUnacceptedState(summary))
    return "The search cannot judge this service: it has state that cannot be restored.";
  if (trials > 0 && pairs.tried > 0)
    return incomplete.length === 0
      ? undefined
      : `The search is incomplete: it has ${incomplete.join(" and ")}.`;
  if (requests === 0)
    return "Nothing was tested: the script sent no HTTP/1 request to a host that runs a program.";
  if (pairs.remaining > 0) return "Nothing was tested: the search stopped before it had judged a pair.";
  if (pairs.notJudged.length > 0) return "Nothing was tested: no pair of requests could be judged.";
  return "Nothing was tested: no request has two steps between which another request could change its data. Check that the script writes, and that its requests succeed. SQLite statements with no wait between them cannot be interleaved.";
}

function hasUnacceptedState({ incomplete, unrestored }: RaceSummary): boolean {
  return unrestored.some((name) => incomplete.includes(name));
}

function quoted(names: readonly string[]): string {
  return names.map((name) => JSON.stringify(name)).join(", ");
}

/** Wraps a line, but not inside the name of a finding. */
function wrappedNames(head: string, line: string): string[] {
  return wrapped(head, line.replace(/"[^"]*"/g, together), lineChars);
}

export function headline(summary: RaceSummary): string {
  const notes = summary.findings.length;
  const known = summary.accepted.length === 0 ? "" : "new ";
  const found = `Found no ${known}race${notes === 0 ? "" : `, and ${count(notes, "note")}`}`;
  const { pairs, unsearched } = summary;
  const incomplete = pairs.remaining + pairs.notJudged.length === 0 ? "" : ", but the search is incomplete";
  const gaps =
    unsearched.length === 0 ? "" : ` Not searched: ${more(unsearched, headlineGapsMax).join("; ")}.`;
  return `${failureOf(summary) ?? `${found}${incomplete}.`}${gaps}`;
}

function more(list: readonly string[], max: number): string[] {
  return list.length > max ? [...list.slice(0, max), `and ${list.length - max} more`] : [...list];
}

/** @param only the name of the finding that was asked for. Other notes are shown without their statements. */
export function racesText(
  summary: RaceSummary,
  origin: Pick<RaceOrigin, "command" | "acceptOption">,
  only?: string,
): string {
  const { findings, page } = summary;
  const paragraphs = [
    [
      ...wrapped("", headline(summary), lineChars),
      ...(findings.length > 1 ? findings.map((finding) => `  ${titleOf(finding)}`) : []),
    ],
    ...findings.flatMap((finding) =>
      findingText(isNote(finding) && finding.name !== only ? { ...finding, steps: [] } : finding, origin),
    ),
    coverage(summary).flatMap((line) => wrappedNames(/^ */.exec(line)?.[0] ?? "", line.trimStart())),
    [
      ...(findings.every(isNote)
        ? []
        : [`To tolerate a finding, pass its name to \`${origin.acceptOption}\`.`]),
      ...(summary.incomplete.length === 0 ||
      (summary.pairs.tried === 0 && !hasUnacceptedState(summary)) ||
      summary.error !== undefined
        ? []
        : [
            `To tolerate an incomplete search, pass ${quoted(summary.incomplete)} to \`${origin.acceptOption}\`.`,
          ]),
      ...(page === undefined ? [] : [`Page: ${shortPath(page)}`]),
    ],
  ];
  return printable(paragraphs.flatMap((lines) => (lines.length === 0 ? [] : lines.join("\n"))).join("\n\n"));
}

/** How much was tested. */
export function coverage(summary: RaceSummary): string[] {
  const { requests, pairs, trials, work, masked, uncompared, warnings, accepted, error } = summary;
  const { tried, skipped, notJudged, remaining } = pairs;
  return [
    `${count(requests, "request")}: ${count(tried, "pair")} tried in ${count(trials, "trial")}, ${skipped} skipped, ${notJudged.length} not judged.`,
    ...(error === undefined ? [] : [`The search has stopped. ${error}`]),
    ...(remaining === 0 ? [] : [`The search stopped before it had finished ${count(remaining, "pair")}.`]),
    ...(notJudged.length === 0 ? [] : ["Not judged, because their serial runs could not be repeated:"]),
    ...more(notJudged, listedMax).map((line) => `  ${line}`),
    ...(work.length === 0 ? [] : [`Background work: ${more(work, listedMax).join(", ")}.`]),
    ...(masked.length === 0
      ? []
      : [`Masked, because they vary by themselves: ${more(masked, maskedMax).join(", ")}.`]),
    ...(uncompared.length === 0
      ? []
      : [
          `Not compared, because they are caches or change without a request: ${more(uncompared, maskedMax).join(", ")}.`,
        ]),
    ...(accepted.length === 0 ? [] : [`Accepted: ${quoted(accepted.map(({ name }) => name))}.`]),
    ...warnings,
  ];
}

export function titleOf(finding: RaceFinding): string {
  return `${isNote(finding) ? "Note" : finding.kind === "crash" ? "Crash" : "Race"} ${JSON.stringify(finding.name)}`;
}

export function requestLines({ requests: [a, b], kind }: RaceFinding): string[] {
  if (a === undefined || b === undefined) return [];
  const sent = ({ method, path, body, work }: RaceRequest): string =>
    `${work === undefined ? "" : work === "job" ? "the job of " : "the work after the response to "}${method} ${path}${body === "" ? "" : ` ${body}`}`;
  const where = ({ host, work }: RaceRequest): string => (a.host === b.host || work ? "" : ` to ${host}`);
  if (kind === "crash")
    return [
      `A: ${sent(a)} (${a.origin}), until the crash`,
      `B: ${b.work ? "the work" : "the same request"} after the restart`,
    ];
  const isAgain =
    sent(a) === sent(b) && a.origin.startsWith(b.origin) && !/\d/.test(a.origin[b.origin.length] ?? "");
  const second = isAgain
    ? `the same again${b.work ? ", on another worker" : where(b)}`
    : `${sent(b)} (${b.origin}${where(b)})`;
  return [`A: ${sent(a)} (${a.origin}${where(a)})`, `B: ${second}`];
}

/** What happened, and what would have been right. Lines that belong to the one before them are indented. */
export function outcomeLines({ requests, condition, expected, kind }: RaceFinding): string[] {
  const statusText = (statuses: readonly number[]): string =>
    statuses.flatMap((status, i) => (requests[i]?.work ? [] : status || "(no response)")).join(" and ");
  const [sole, other] = requests.filter(({ work }) => work === undefined);
  const answer = other === undefined ? `: ${sole?.side} answers` : " answer";
  const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
  const statuses = requests.map(({ status }) => status);
  const hasErrorInBody = kind === "error" && statuses.every((status) => status === 200);
  if (kind === "crash" || sole === undefined)
    return [
      ...(sole === undefined ? [] : [`B answers ${requests[1]?.status || "nothing"}.`]),
      ...(condition === "" ? [] : [condition]),
      ...expected.flatMap(({ order, differences }) => [
        `Compared with ${kind === "crash" ? order : "running once"}:`,
        ...indented(differences),
      ]),
    ];
  const happened = `Together${other === undefined ? "" : " they"}${answer} ${statusText(statuses)}.`;
  return [
    `${happened}${condition === "" ? "" : ` ${condition}`}`,
    ...requests
      .filter(({ status, response }) => (status >= 400 || hasErrorInBody) && response !== "")
      .map(({ side, response }) => `  ${side}: ${response}`),
    ...expected.flatMap(({ order, statuses, differences }, index) => {
      const answers = `${order}${answer} ${statusText(statuses)}.`;
      if (differences.length === 0) return answers;
      return `${differences}` === `${expected[index - 1]?.differences}`
        ? `${answers} The difference is the same.`
        : [`${answers} Compared with that:`, ...indented(differences)];
    }),
  ];
}

/** Where else the same cause shows. */
export function recurrenceLines({ alsoWith, otherNames }: RaceFinding): string[] {
  return [
    ...(alsoWith.length === 0 ? [] : [`Also with: ${alsoWith.join(", ")}`]),
    ...(otherNames.length === 0 ? [] : [`The same statements race in: ${quoted(otherNames)}`]),
  ];
}

export function stepText({ text, result }: RaceStep): string {
  return result === "" ? text : `${text} -> ${result}`;
}

/** What is wrong with a step. Empty if nothing is. */
export function markOf({ isStale, mark }: RaceStep): string {
  return mark === undefined ? (isStale ? "stale read" : "") : markTexts[mark];
}

function findingText(finding: RaceFinding, origin: Pick<RaceOrigin, "command">): string[][] {
  const { name, kind, steps, remedy } = finding;
  const indented = (line: string): string[] =>
    wrapped(`  ${/^ */.exec(line)?.[0]}`, line.trimStart(), lineChars);
  const columns = new Columns(["A", "B"], lineChars - 2);
  const rows = steps.flatMap((step) => {
    const column = step.side === "A" ? 0 : 1;
    return [
      ...columns.cell(column, printable(stepText(step))),
      ...(markOf(step) === "" ? [] : columns.cell(column, `  ^^^ ${markOf(step)}`)),
    ];
  });
  return [
    [
      titleOf(finding),
      ...[explanations[kind], ...requestLines(finding), ...outcomeLines(finding)].flatMap(indented),
    ],
    rows.length === 0 ? [] : [...columns.heading(), ...rows].map((line) => `  ${line}`),
    [
      ...(remedy === "" ? [] : wrapped("  Remedy: ", remedy, lineChars)),
      ...recurrenceLines(finding).flatMap((line) => wrappedNames("  ", line)),
      `  Replay: ${origin.command(name)}`,
    ],
  ];
}
