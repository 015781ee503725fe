/** Turns confirmed anomalies into findings, one for each cause. */
import { type Micros, millisecond } from "../../../core/base/units.ts";
import { abridgedSql } from "../../databases/sql-text.ts";
import { remedyOf, type StaleRead } from "./cause.ts";
import { differences } from "./differences.ts";
import type { Anomaly } from "./judge.ts";
import type { RaceFinding, RaceStep } from "./results.ts";
import { type Outcome, otherSide, type Pair } from "./runner.ts";
import { resultOf, type Side, type Step, touched } from "./steps.ts";

/** An anomaly, with the run that has shown it. */
export interface Witness {
  readonly pair: Pair;
  readonly trial: Outcome;
  readonly anomaly: Anomaly;
  readonly stale: StaleRead | undefined;
  readonly stall: Micros;
}

const seriousness: readonly RaceFinding["kind"][] = ["data", "exit", "crash", "response", "error"];
const stepsMax = 60;
const textCharsMax = 300;
const bodyCharsMax = 200;

/** The route with the stale read, and the table. Without such a read, both routes and the tables that differ. */
export function findingName({ pair: { recorded }, anomaly, stale }: Witness): string {
  if (anomaly.kind === "crash") return `${recorded.A.route}: crash`;
  if (stale !== undefined) return `${recorded[stale.side].route}: ${stale.table}`;
  const routes = [...new Set([recorded.A.route, recorded.B.route])].sort().join(" with ");
  const tables = anomaly.tables.map((table) => table.replace(/^a later .*/s, "cache"));
  return `${routes}: ${anomaly.kind === "data" ? tables[0] : anomaly.kind}`;
}

export class Findings {
  /** Counts the changes of `all`. */
  version = 0;
  private readonly callees: readonly string[];
  /** `routes` are those that have been paired with the one in the name. */
  private readonly byName = new Map<
    string,
    { readonly finding: RaceFinding; readonly rank: number; readonly routes: Set<string> }
  >();

  /** @param callees the stand-ins. */
  constructor(callees: readonly string[]) {
    this.callees = callees;
  }

  get all(): RaceFinding[] {
    const entries = [...this.byName.values()].sort((a, b) => a.rank - b.rank);
    return entries.map(({ finding, routes }) => ({ ...finding, alsoWith: [...routes].slice(1) }));
  }

  /** Whether it would add to the report. */
  isNews(witness: Witness): boolean {
    const known = this.byName.get(findingName(witness));
    if (known === undefined || rankOf(witness) < known.rank) return true;
    return rankOf(witness) === known.rank && !known.routes.has(partnerOf(witness));
  }

  add(witness: Witness): void {
    const [name, rank] = [findingName(witness), rankOf(witness)];
    const known = this.byName.get(name);
    if (known?.rank === rank) known.routes.add(partnerOf(witness));
    else
      this.byName.set(name, {
        finding: this.describe(name, witness),
        rank,
        routes: new Set([partnerOf(witness)]),
      });
    this.version += 1;
  }

  private describe(name: string, { pair, trial, anomaly, stale, stall }: Witness): RaceFinding {
    const requests = (["A", "B"] as const).map((side) => {
      const { host, method, path, body } = pair.requests[side];
      const { status, body: response } = trial.answers[side];
      const sent = {
        host,
        method,
        path: oneLine(path, textCharsMax),
        body: oneLine(body.toString("utf8", 0, 4 * bodyCharsMax), bodyCharsMax),
      };
      return { side, ...sent, origin: pair.origins[side], status, response: oneLine(response, bodyCharsMax) };
    });
    const stalled =
      stall > 0
        ? [`One request stalls for ${Math.round(stall / millisecond)} ms, until its Redis key has expired.`]
        : [];
    const hasData = anomaly.kind === "data" || anomaly.kind === "crash";
    return {
      name,
      kind: anomaly.kind,
      requests,
      condition: [...stalled, ...trial.exits].join(" "),
      expected: anomaly.expected.map(({ order, statuses, effect }) => ({
        order,
        statuses,
        differences: hasData ? differences(anomaly.effect, effect, this.callees) : [],
      })),
      steps: shownSteps(trial.steps, stale?.step),
      remedy: remedyOf(anomaly, trial.steps, stale, stall > 0, this.callees),
      alsoWith: [],
    };
  }
}

/** A race that needs a stall is less likely than one that does not. */
function rankOf({ anomaly, stall }: Witness): number {
  return 2 * seriousness.indexOf(anomaly.kind) + Number(stall > 0);
}

function partnerOf({ pair, stale }: Witness): string {
  return pair.recorded[otherSide[stale?.side ?? "A"]].route;
}

/** Leaves out the reads of tables that neither request writes, and transactions that have nothing else. */
function shownSteps(steps: readonly Step[], stale: Step | undefined): RaceStep[] {
  const own = steps.filter(({ by }) => by !== undefined);
  const written = new Set(own.flatMap(({ writes, locks }) => [...writes, ...locks]));
  const hasFailed = ({ event }: Step): boolean => event.kind === "statement" && event.end?.isError === true;
  const relevant = own.filter(
    (step) =>
      step.control !== undefined || hasFailed(step) || touched(step).some((table) => written.has(table)),
  );
  const isEmptyTransaction = (step: Step): boolean => {
    const ofSide = relevant.filter(({ by }) => by === step.by);
    const at = ofSide.indexOf(step);
    return step.control === "begin"
      ? ofSide[at + 1]?.control !== undefined
      : step.control !== undefined && ofSide[at - 1]?.control === "begin";
  };
  const shown = relevant.filter((step) => !isEmptyTransaction(step));
  const start = Math.max(0, Math.min(shown.indexOf(stale as Step) - 5, shown.length - stepsMax));
  return shown.slice(start, start + stepsMax).map((step) => ({
    side: step.by as Side,
    text: textOf(step),
    result: resultText(step),
    isStale: step === stale,
  }));
}

function textOf({ event, kind }: Step): string {
  if (event.kind === "http")
    return oneLine(`${event.method} ${event.to}${event.path} ${event.body}`, textCharsMax);
  const text = oneLine(kind === "redis" ? event.text : abridgedSql(event.text), textCharsMax);
  return event.parameters.length === 0
    ? text
    : `${text} [${oneLine(event.parameters.join(", "), bodyCharsMax)}]`;
}

function resultText(step: Step): string {
  const { event, control } = step;
  const hasWaited = event.kind === "statement" && event.blockers !== undefined;
  const isEvident =
    control !== undefined && /^'?(begin|start transaction|commit|rollback|ok)'?$/i.test(resultOf(step) ?? "");
  return `${hasWaited ? "waits for a lock, then " : ""}${isEvident ? "" : oneLine(resultOf(step) ?? "no result", bodyCharsMax)}`;
}

function oneLine(text: string, charsMax: number): string {
  const line = text
    .slice(0, 4 * charsMax)
    .replace(/\s+/g, " ")
    .trim();
  return line.length > charsMax ? `${line.slice(0, charsMax)}…` : line;
}
