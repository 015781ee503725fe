/** Records the script, and examines its pairs. State in memory gets up to two more chances. */
import type { RacePlan } from "../protocol.ts";
import { Caches } from "./caches.ts";
import type { Context } from "./context.ts";
import { changedRows, type State, tablesOf } from "./data.ts";
import { Examination, type Ledger, type Verdict } from "./examination.ts";
import { Exclusions } from "./exclusions.ts";
import { Findings, routesIn } from "./findings.ts";
import { credentialsOf, type PairPlan, planPairs } from "./pairs.ts";
import { type Recorded, Recorder, type ScriptFailure } from "./recorder.ts";
import { renewedTables } from "./renewals.ts";
import type { RaceResult } from "./results.ts";
import { type Pair, Runner } from "./runner.ts";
import { credentialHeader } from "./secret-fields.ts";
import { isSuccess } from "./service.ts";
import { quietMin } from "./steps.ts";
import type { Task } from "./task.ts";

/** A pair. With `isRest`, the less likely points of a pair that is counted. */
type Job = PairPlan & { readonly isRest?: boolean };

/** A limit that is further away than this is not reached. */
const repeatsMax = 10;

export class Search {
  readonly warnings: string[] = [];
  /** See `RaceResult`. */
  error: string | undefined;
  private readonly context: Context;
  private readonly plan: RacePlan;
  private readonly onProgress: () => void;
  private readonly deadline: number;
  private readonly exclusions: Exclusions;
  private readonly ledger: Ledger;
  /** The first recording, which is complete, and the latest, which may have been stopped early. */
  private script: readonly Recorded[] = [];
  private recording: readonly Recorded[] = [];
  /** Both are derived from `recording`. */
  private caches = new Caches([]);
  private renewed: readonly string[] = [];
  private origin: State = new Map();
  /** Every job that has been planned is in `open`, or counted as tried, skipped or not judged. */
  private readonly open = new Set<Job>();
  private tried = 0;
  private skipped = 0;
  private readonly notJudged: string[] = [];

  /** @param startedAt the real time at which the budget began. */
  constructor(context: Context, plan: RacePlan, startedAt: number, onProgress: () => void) {
    this.context = context;
    this.plan = plan;
    this.onProgress = onProgress;
    this.deadline = startedAt + (plan.budgetMs ?? Number.POSITIVE_INFINITY);
    this.exclusions = new Exclusions(plan.ignore);
    const callees = context.run.plan.hosts.filter(({ standIn }) => standIn).map(({ name }) => name);
    const { isExcluded } = this.exclusions;
    this.ledger = {
      findings: new Findings(callees, plan.only),
      isExcluded,
      masked: new Set(),
      serialExits: new Map(),
      trials: 0,
    };
  }

  get findingsVersion(): number {
    return this.ledger.findings.version;
  }

  get result(): RaceResult {
    const { tried, skipped, notJudged, ledger } = this;
    return {
      findings: ledger.findings.all,
      requests: this.script.length,
      pairs: { tried, skipped, notJudged: [...new Set(notJudged)], remaining: this.open.size },
      trials: ledger.trials,
      masked: [...this.exclusions.automatic, ...ledger.masked]
        .filter((name) => !name.startsWith("a later "))
        .sort(),
      warnings: [
        ...this.warnings,
        ...Array.from(ledger.serialExits, ([route, exit]) => `Even without a race, after ${route}: ${exit}`),
      ],
      ...(this.error !== undefined && { error: this.error }),
    };
  }

  /** @param isSearching called once the script has succeeded. */
  *run(isSearching: () => void): Task<ScriptFailure | undefined> {
    const { data, log } = this.context;
    const beforeIdle = yield* data.capture();
    yield* log.watchIdle();
    this.origin = yield* data.capture();
    const recording = yield* new Recorder(this.context).record();
    if (!Array.isArray(recording)) return recording;
    isSearching();
    this.script = recording;
    this.use(recording);
    for (const { route, index } of recording.filter(({ isUnobserved }) => isUnobserved))
      this.warnings.push(
        `${route} (request ${index + 1}) may not have been searched, because it created or altered tables, or opened its database. Send a request that does so first, such as in the setup.`,
      );
    const unknown = routesIn(this.plan.only ?? "").find(
      (name) => !recording.some(({ route }) => route === name),
    );
    if (this.plan.only !== undefined && unknown !== undefined)
      this.error = `The script sends no request with the route ${JSON.stringify(unknown)}. Copy the finding's name from a report.`;
    yield* data.generateIdsFor("replaying");
    const written = new Set(recording.flatMap(({ steps }) => steps.flatMap(({ writes }) => writes)));
    const background = [...tablesOf(changedRows(beforeIdle, this.origin))].filter(
      (table) => !written.has(table),
    );
    for (const table of [...background, ...this.caches.tables]) this.exclusions.automatic.add(table);
    const pairs = planPairs(recording, new Set(background));
    const plain = pairs.filter(({ as, isAtLimit }) => as === undefined && !isAtLimit);
    this.skipped = (recording.length * (recording.length + 1)) / 2 - plain.length;
    for (const pair of pairs) this.enqueue(pair);

    const reasons = new Map<Job, string>();
    for (const job of this.open) if (!this.isOver) yield* this.attempt(job, false, reasons);
    if (data.stores.every(({ isInMemory }) => !isInMemory)) {
      yield* this.retryWithNewRecordings(reasons);
      yield* this.retryWithRestarts(reasons);
    }
    for (const job of this.isOver ? [] : this.open)
      this.giveUp(job, reasons.get(job) ?? "the script cannot be run again");
    if (!this.isOver && this.plan.only === undefined) this.warnings.push(...this.exclusions.warnings());
    return undefined;
  }

  private get isOver(): boolean {
    return performance.now() > this.deadline || this.ledger.findings.hasWanted;
  }

  private enqueue(job: Job): void {
    const { only } = this.plan;
    const isWanted =
      only === undefined ||
      [job.a, job.b].some((index) => routesIn(only).includes(`${this.script[index]?.route}`));
    if (isWanted) this.open.add(job);
    else this.skipped += 1;
  }

  /** A new recording renews what has expired, and what the service keeps in memory, such as sessions. */
  private *retryWithNewRecordings(reasons: Map<Job, string>): Task {
    const hopeless = new Set<number>();
    // Each recording stops after the pair, in case the script logs out. It then serves the earlier pairs too.
    for (const job of [...this.open].sort((x, y) => lastOf(y) - lastOf(x) || y.a - x.a)) {
      if (this.isOver || hopeless.has(job.a) || hopeless.has(job.b)) continue;
      if (this.recording !== this.script && (yield* this.attempt(job, false, reasons))) continue;
      if (!(yield* this.recordAgain(lastOf(job) + 1))) return;
      if (!(yield* this.attempt(job, false, reasons)) && job.a === job.b) hopeless.add(job.a);
    }
  }

  private *retryWithRestarts(reasons: Map<Job, string>): Task {
    if (this.open.size === 0 || this.isOver) return;
    // Tables that the script has created remain, which may keep it from running again. Its first recording is still valid.
    if (!(yield* this.recordAgain(this.script.length))) this.use(this.script);
    const hopeless = new Map<number, string>();
    for (const job of this.open) {
      if (this.isOver) return;
      const known = hopeless.get(job.a) ?? hopeless.get(job.b);
      if (known === undefined && (yield* this.attempt(job, true, reasons))) continue;
      const reason = known ?? reasons.get(job) ?? "";
      if (job.a === job.b && job.as === undefined && !job.isAtLimit) hopeless.set(job.a, reason);
      this.giveUp(job, reason);
    }
  }

  /** @returns whether the script has sent the same requests as before. */
  private *recordAgain(count: number): Task<boolean> {
    const { data, service, log } = this.context;
    yield* service.start();
    yield* data.restore(this.origin);
    service.kill();
    yield* service.start();
    yield* log.settle(quietMin);
    yield* data.restore(this.origin);
    yield* data.generateIdsFor("recording");
    const recording = yield* new Recorder(this.context).record(count);
    yield* data.generateIdsFor("replaying");
    const isAlike = ({ index, request, status }: Recorded): boolean =>
      request.method === this.script[index]?.request.method && status === this.script[index].status;
    if (!Array.isArray(recording) || recording.length < count || !recording.every(isAlike)) return false;
    this.use(recording);
    return true;
  }

  private use(recording: readonly Recorded[]): void {
    this.recording = recording;
    this.caches = new Caches(recording);
    this.renewed = [...renewedTables(recording)];
  }

  /** @returns false if the job stays open. */
  private *attempt(job: Job, restarts: boolean, reasons: Map<Job, string>): Task<boolean> {
    const verdict = yield* this.examine(job, restarts);
    if (verdict.type === "unrepeatable") reasons.set(job, verdict.reason);
    else {
      this.open.delete(job);
      if (!job.isRest) this[verdict.type] += 1;
    }
    this.onProgress();
    return verdict.type !== "unrepeatable";
  }

  private giveUp(job: Job, reason: string): void {
    const name = (index: number): string => `${this.script[index]?.route} (request ${index + 1})`;
    const variant = job.isAtLimit
      ? "twice, at its limit"
      : job.as === undefined
        ? "twice"
        : `twice, once as the user of request ${job.as + 1}`;
    this.notJudged.push(`${name(job.a)} ${job.a === job.b ? variant : `with ${name(job.b)}`}: ${reason}`);
    this.open.delete(job);
  }

  private *examine(job: Job, restarts: boolean): Task<Verdict> {
    if (lastOf(job) >= this.recording.length)
      return { type: "unrepeatable", reason: "the script cannot be run again" };
    let pair = this.pairOf(job, restarts);
    if (job.isAtLimit) {
      const limit = yield* new Runner(this.context, pair).stateAtLimit(repeatsMax);
      if (limit === "unrepeatable")
        return { type: limit, reason: `${pair.recorded.A.route} was refused when it was repeated` };
      if (limit === undefined) return { type: "skipped" };
      pair = {
        ...pair,
        base: limit.base,
        origins: { ...pair.origins, A: `${pair.origins.A}, after ${limit.repeats} of the same` },
      };
    }
    const examination = new Examination(this.context, pair, job.from === job.a ? "A" : "B", this.ledger);
    const verdict = yield* examination.interleave(job.isRest ? "others" : "likeliest");
    if (verdict.type === "unrepeatable" || job.isRest) return verdict;
    if (examination.hasMorePoints) this.open.add({ ...job, isRest: true });
    // B may need what the script did before it. From that state, A is a repetition.
    const early = examination.serial.find(({ first }) => first === "B");
    const shapesOf = (steps: Recorded["steps"]): string =>
      `${new Set(steps.flatMap(({ writes }) => writes)).size}`;
    const isPremature =
      early &&
      (!isSuccess(early.answers.B.status) ||
        shapesOf(early.traces.B.steps) !== shapesOf(pair.recorded.B.steps));
    if (job.from !== job.b && isPremature) this.enqueue({ ...job, from: job.b });
    return verdict;
  }

  private pairOf({ a, b, from, as }: Job, restarts: boolean): Pair {
    const at = (index: number): Recorded => this.recording[index] as Recorded;
    const { request } = at(b);
    const headers =
      as === undefined
        ? request.headers
        : [...request.headers.filter(([name]) => !credentialHeader.test(name)), ...credentialsOf(at(as))];
    const isSameHost = request.host === at(a).request.host;
    const host = isSameHost ? this.context.service.otherInstanceOf(request.host) : request.host;
    // A service that initializes itself in its first request may have a race only then.
    const start = restarts ? ", right after a start" : "";
    const user = as === undefined ? "" : `, as the user of request ${as + 1}`;
    return {
      recorded: { A: at(a), B: at(b) },
      requests: { A: at(a).request, B: { ...request, host, headers } },
      origins: {
        A: `request ${a + 1}${from === a ? "" : `, again before request ${b + 1}`}${start}`,
        B: `request ${b + 1}${user}`,
      },
      isDouble: a === b && as === undefined,
      base: at(from).base,
      renewed: this.renewed.filter((table) => [a, b].every((i) => at(i).renewed.has(table))),
      probes: this.caches.probesFor(at(a), at(b)),
      restarts,
    };
  }
}

/** The last request of the script that it uses. */
function lastOf({ b, as = 0 }: Job): number {
  return Math.max(b, as);
}
