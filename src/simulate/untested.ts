/** Notices when seeds pass without testing what was asked. */
import { count } from "../explain/story/lines.ts";
import type { Config } from "./config.ts";
import { splitSegment } from "./fault-groups.ts";
import { hasFaults, requestedFaults } from "./faults.ts";
import type { Plan, RunOutcome } from "./guest/protocol.ts";

/** A run of `sim.clients` with fewer successful operations has tested next to nothing. */
const operationsMin = 5;
const diskFaults: readonly string[] = ["slowDisk", "fullDisk", "bitFlip", "wipe"];
/** The only disk fault that affects each kind of database. */
const databaseDiskFaults: Readonly<Record<string, string>> = { postgres: "slowDisk", redis: "wipe" };
const addSetup = "Add `setup() {}` to the options, so that the faults wait until the hosts listen.";
const emptyClient =
  "the client did nothing: it sent no request, asserted nothing and returned no result. Send requests from it, or add a `check` of the logs.";
const moreFaults =
  "Shorten their intervals, raise `seconds`, or keep the client running while `sim.faulty` is true.";

/** Explains a run in which the client achieved little because a host was not up. */
export function slowStartHint(plan: Plan, { coverage, faults }: RunOutcome): string | undefined {
  if (plan.setup !== undefined) return undefined;
  const programs = plan.hosts.filter(({ database, standIn }) => (database ?? standIn) === undefined);
  const listenedAt = (name: string): number => coverage.listenedAt.get(name) ?? Number.POSITIVE_INFINITY;
  const hasListener = programs.some(({ name }) => coverage.listenedAt.has(name));
  const hadFaults = Object.keys(faults).some((kind) => kind !== splitSegment);
  const late = programs.find(({ name }) =>
    coverage.listenedAt.has(name)
      ? listenedAt(name) > plan.duration / 3
      : hadFaults && (!hasListener || coverage.exited.includes(name)),
  );
  if (late === undefined) return undefined;
  const at = listenedAt(late.name);
  const when = Number.isFinite(at) ? `first listened after ${(at / 1e6).toFixed(1)} s` : "never listened";
  return `${late.name} ${when}: it starts slowly, or the faults kept it from starting. ${addSetup}`;
}

/** Explains a setup that could not connect because a host was taken for a worker. */
export function unawaitedHostHint(plan: Plan, outcome: RunOutcome): string | undefined {
  const { coverage, failure, faultsBeganAt, timeline } = outcome;
  if (plan.setup === undefined || faultsBeganAt > 0 || failure?.kind !== "client") return undefined;
  const notes = timeline.flatMap((event) =>
    event.kind === "note" && event.host === failure.host ? [event.text] : [],
  );
  const late = plan.hosts.find(
    ({ name }) =>
      !coverage.listenedAt.has(name) && notes.some((text) => text.startsWith(`cannot connect to ${name}:`)),
  );
  return (
    late &&
    `The setup began without ${late.name}, which did not listen within a minute in a trial start. To wait longer, use \`sim.retry\`.`
  );
}

/** Collects the passing runs of a sweep. */
export class Untested {
  private readonly plan: Plan;
  private readonly requiredFaults: readonly string[] | undefined;
  private readonly injected = new Set<string>();
  private readonly diskUsers = new Set<string>();
  /** That of the lowest seed, so that it does not depend on the order in which runs end. */
  private firstHint: readonly [seed: number, text: string] | undefined;
  /** By host: the number of seeds, and how it exited in the lowest. */
  private readonly failing = new Map<string, { seeds: number; seed: number; how: string }>();
  private seeds = 0;
  private seedsWithFewOperations = 0;
  private seedsWithoutFaults = 0;
  private hadFaults = false;
  /** Whether any run has given the test something to judge. */
  private hasSubject: boolean;

  constructor({ plan, requiredFaults, check }: Pick<Config, "plan" | "requiredFaults" | "check">) {
    this.hasSubject = check !== undefined;
    this.requiredFaults = requiredFaults;
    this.plan = plan;
    for (const { name, files } of plan.hosts) if (Object.keys(files).length > 0) this.diskUsers.add(name);
  }

  add(outcome: RunOutcome): void {
    const { coverage, faults, decisions, seed } = outcome;
    const hasFewOperations = coverage.hasLoops && coverage.operations < operationsMin;
    this.seeds += 1;
    this.hasSubject ||= !coverage.isEmpty || outcome.returned?.value !== undefined;
    this.seedsWithFewOperations += Number(hasFewOperations);
    this.seedsWithoutFaults += Number(coverage.faultsUnderLoad === 0);
    this.hadFaults ||= decisions.some(({ kind }) => kind !== splitSegment);
    for (const kind of [...Object.keys(faults), ...coverage.injected]) this.injected.add(kind);
    for (const host of coverage.diskWriters) this.diskUsers.add(host);
    for (const [host, how] of coverage.failing) {
      const known = this.failing.get(host) ?? { seeds: 0, seed, how };
      this.failing.set(host, { ...(seed < known.seed ? { seed, how } : known), seeds: known.seeds + 1 });
    }
    const hint = slowStartHint(this.plan, outcome);
    if (hint !== undefined && seed < (this.firstHint?.[0] ?? Number.POSITIVE_INFINITY))
      this.firstHint = [seed, hint];
  }

  /** Each says what was not tested, and what to do about it. */
  findings(): string[] {
    const { seeds, seedsWithFewOperations: fewOperations, seedsWithoutFaults: withoutFaults } = this;
    const hint = this.firstHint?.[1];
    const ofSeeds = (some: number): string => `${some} of ${count(seeds, "seed")}`;
    const findings: string[] = [];
    for (const { name } of this.plan.hosts) {
      const failing = this.failing.get(name);
      if (failing !== undefined && 2 * failing.seeds > seeds)
        findings.push(
          `${name} kept exiting and was down at the end of ${ofSeeds(failing.seeds)} (${failing.how.split("\n")[0]}). Remove its \`restart\` to see a report of the first exit.`,
        );
    }
    if (2 * fewOperations > seeds)
      findings.push(
        `fewer than ${operationsMin} operations succeeded in ${ofSeeds(fewOperations)}. ${hint ?? "Use milder faults, raise `seconds`, or check the client's requests."}`,
      );
    if (!hasFaults(this.plan)) return this.hasSubject ? findings : [...findings, emptyClient];
    if (!this.hadFaults) return [...findings, `faults are configured, but none occurred. ${moreFaults}`];
    if (2 * withoutFaults > seeds)
      findings.push(
        `no fault fell while the workload ran in ${ofSeeds(withoutFaults)}. ${hint ?? moreFaults}`,
      );
    return [...findings, ...this.ineffectiveFaults()];
  }

  private ineffectiveFaults(): string[] {
    const { plan } = this;
    return requestedFaults(plan).flatMap(({ option, kinds, hosts }) => {
      const isAffected = ({ name, database }: Plan["hosts"][number]): boolean =>
        hosts.includes(name) &&
        (database === undefined ? this.diskUsers.has(name) : databaseDiskFaults[database.kind] === option);
      if (diskFaults.includes(option) && plan.metadata === 0 && !plan.hosts.some(isAffected))
        return `faults.${option} cannot apply, because none of its hosts keeps data in files. Remove it; to fail a database, use crashNode or powerLoss.`;
      const isRequired =
        this.requiredFaults?.includes(option) ?? plan.presetFaults?.includes(option) !== true;
      if (!isRequired || kinds.some((kind) => this.injected.has(kind))) return [];
      if (option === "duplicateRequest")
        return "faults.duplicateRequest never occurred. It repeats only `history.add`, and the writes of a history with `attempts`.";
      const name = option.includes(".") ? `faults["${option}"]` : `faults.${option}`;
      return `${name} never occurred in ${count(this.seeds, "seed")}. Make it more frequent or raise \`seconds\`, or remove it if the hosts never do what it affects.`;
    });
  }
}
