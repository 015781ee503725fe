/** Turns confirmed anomalies into findings, one for each cause. */
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { StaleRead } from "./cause.ts";
import { differences } from "./differences.ts";
import type { Anomaly } from "./judge.ts";
import type { Outcome } from "./outcome.ts";
import { labelOf, labelOfStep, type Pair, routeIn } from "./pair.ts";
import { isQueueRow } from "./queues.ts";
import { remedyOf } from "./remedies.ts";
import type { RaceFinding } from "./results.ts";
import { crashSteps, oneLine, shownSteps } from "./shown-steps.ts";
import { otherSide, type Step, sides } from "./steps.ts";

/** An anomaly, with the run that has shown it. */
export interface Witness {
  readonly pair: Pair;
  readonly trial: Outcome;
  readonly anomaly: Anomaly;
  readonly stale: StaleRead | undefined;
  readonly stall: Micros;
  /** Whether the trial was meant to expose a shared variable. */
  readonly isOfMemory: boolean;
  /** The step that a crash has prevented. */
  readonly missing?: Step;
}

const seriousness: readonly RaceFinding["kind"][] = [
  "data",
  "exit",
  "success",
  "value",
  "crash",
  "response",
  "error",
];
const pathCharsMax = 300;
const bodyCharsMax = 200;

/** The route with the stale read, and the table. Without such a read, both routes and the tables that differ. */
function findingName({ pair, anomaly, stale }: Witness): string {
  if (stale !== undefined) return `${labelOfStep(pair, stale.side, stale.step)}: ${stale.table}`;
  const table = anomaly.tables.find((name) => !isQueueRow(name)) ?? anomaly.tables[0];
  if (anomaly.kind === "crash") return `${labelOf(pair, "A")}: ${table} after a crash`;
  const routes = [...new Set(sides.map((side) => labelOf(pair, side)))].sort().join(" with ");
  return `${routes}: ${anomaly.kind === "data" ? table?.replace(/^a later .*/s, "cache") : anomaly.kind}`;
}

export function routesIn(name: string): string[] {
  return name.replace(/: .*/s, "").split(" with ").map(routeIn);
}

interface Entry {
  readonly finding: RaceFinding;
  readonly rank: number;
  /** Equal for routes that share the faulty code. */
  readonly cause: string;
  /** Those whose data is wrong. */
  readonly tables: string;
  /** Those that have been paired with the one in the name. */
  readonly routes: Set<string>;
}

export class Findings {
  /** Counts the changes of `all`. */
  version = 0;
  private readonly callees: readonly string[];
  private readonly only: string | undefined;
  private readonly byName = new Map<string, Entry>();

  /**
   * @param callees the stand-ins.
   * @param only the name of the only finding that is wanted.
   */
  constructor(callees: readonly string[], only: string | undefined) {
    this.callees = callees;
    this.only = only;
  }

  get hasWanted(): boolean {
    return this.only !== undefined && this.byName.has(this.only);
  }

  isWanted(witness: Witness): boolean {
    return findingName(witness) === this.only;
  }

  get all(): RaceFinding[] {
    if (this.hasWanted) return [(this.byName.get(this.only as string) as Entry).finding];
    const byCause = new Map<string, RaceFinding>();
    const entries = [...this.byName.values()].sort((a, b) => a.rank - b.rank);
    for (const entry of entries) {
      const { finding, routes } = entry;
      const { cause } = entries.find((other) => explains(other, entry)) ?? entry;
      const first = byCause.get(cause);
      byCause.set(
        cause,
        first === undefined
          ? { ...finding, alsoWith: [...routes].slice(1) }
          : { ...first, otherNames: [...first.otherNames, finding.name] },
      );
    }
    return [...byCause.values()];
  }

  /**
   * Whether it would add to the report. A replay also keeps the other findings of its route until it has its own,
   * because after a partial fix the same race can show under another name.
   */
  isNews(witness: Witness): boolean {
    const name = findingName(witness);
    if (this.only !== undefined && !routesIn(name).some((route) => routesIn(this.only ?? "").includes(route)))
      return false;
    const known = this.byName.get(name);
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
        cause: causeOf(witness),
        tables: `${witness.anomaly.tables}`,
        routes: new Set([partnerOf(witness)]),
      });
    this.version += 1;
  }

  private describe(name: string, witness: Witness): RaceFinding {
    const { pair, trial, anomaly, stale, stall, missing } = witness;
    const requests = sides.map((side) => {
      const kind = pair.work[side]?.kind;
      const { host, method, path, body } = pair.requests[side];
      const { status, body: response } = trial.answers[side];
      const sent = {
        ...(kind && { work: kind === "continuation" ? ("after the response" as const) : ("job" as const) }),
        host,
        method,
        path: oneLine(path, pathCharsMax),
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
      condition: [...stalled, ...trial.exits, ...(anomaly.detail === undefined ? [] : [anomaly.detail])].join(
        " ",
      ),
      expected: anomaly.expected.map(({ order, statuses, effect }) => ({
        order,
        statuses,
        differences: hasData ? differences(anomaly.effect, effect, this.callees) : [],
      })),
      steps: missing
        ? crashSteps(trial.steps, missing, anomaly.tables)
        : shownSteps(trial.steps, stale, anomaly.tables),
      remedy: remedyOf(witness, this.callees),
      alsoWith: [],
      otherNames: [],
    };
  }
}

/** Whether an entry has the stale read behind one of the same route and tables, for which none was found. */
function explains(one: Entry, { cause, finding, tables }: Entry): boolean {
  const isUnexplained = cause === finding.name && finding.kind === "data";
  const [route = ""] = routesIn(one.finding.name);
  const isAlike =
    one.finding.kind === "data" &&
    one.tables === tables &&
    routesIn(finding.name).every((other) => other === route);
  return isUnexplained && isAlike && one.cause !== one.finding.name;
}

function causeOf(witness: Witness): string {
  const { stale } = witness;
  return stale === undefined ? findingName(witness) : `${stale.step.shape}\n${stale.write.shape}`;
}

/**
 * A race that needs a stall is less likely than one that does not. One that leaves the table of its stale read right
 * tends to be less serious, such as a repeated audit event.
 */
function rankOf({ anomaly, stall, stale }: Witness): number {
  const isIndirect = stale !== undefined && !anomaly.tables.includes(stale.table);
  return 4 * seriousness.indexOf(anomaly.kind) + 2 * Number(stall > 0) + Number(isIndirect);
}

function partnerOf({ pair, stale }: Witness): string {
  return labelOf(pair, otherSide[stale?.side ?? "A"]);
}
