/** Records the script, and examines its pairs. State in memory gets up to two more chances. */
import type { RacePlan } from "../protocol.ts";
import { Caches, findCaches } from "./caches.ts";
import type { Context } from "./context.ts";
import { CrashExamination } from "./crashes.ts";
import { changedRows, type State, tablesOf } from "./data.ts";
import { Examination } from "./examination.ts";
import { Exclusions } from "./exclusions.ts";
import { Findings, routesIn } from "./findings.ts";
import { Gaps } from "./gaps.ts";
import { findLateWork } from "./late-work.ts";
import type { Ledger, Verdict } from "./ledger.ts";
import type { SerialRun } from "./outcome.ts";
import { labelOf, type Pair } from "./pair.ts";
import { pairOf } from "./pair-setup.ts";
import { type PairPlan, PairPlanner } from "./pairs.ts";
import { type Recorded, Recorder, type ScriptFailure } from "./recorder.ts";
import { renewedTables } from "./renewals.ts";
import type { RaceResult } from "./results.ts";
import { Runner } from "./runner.ts";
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
  private caches = new Caches([], new Set());
  private renewed: readonly string[] = [];
  private cacheTables: ReadonlySet<string> = new Set();
  /** By request and kind of work, the requests that do something else while that work is waiting. */
  private readonly sensitive = new Map<string, Set<number>>();
  private origin: State = new Map();
  /** Every job that has been planned is in `open`, or counted as later, tried, skipped or not judged. */
  private readonly open = new Set<Job>();
  private later = 0;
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
      gaps: new Gaps(),
      isExcluded,
      masked: new Set(),
      serialExits: new Map(),
      succeeded: new Set(),
      memorySearched: new Set(),
      leases: new Map(),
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
      pairs: { tried, skipped, notJudged: [...new Set(notJudged)], remaining: this.open.size + this.later },
      trials: ledger.trials,
      masked: [...ledger.masked].filter((name) => !name.startsWith("a later ")).sort(),
      uncompared: [...this.exclusions.automatic].sort(),
      unsearched: ledger.gaps.subjects,
      warnings: [
        ...ledger.gaps.warnings,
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
    const unknown = routesIn(this.plan.only ?? "").find(
      (name) => !recording.some(({ route }) => route === name),
    );
    if (this.plan.only !== undefined && unknown !== undefined)
      this.error = `The script sends no request with the route ${JSON.stringify(unknown)}. Copy the finding's name from a report.`;
    yield* data.generateIdsFor("replaying");
    this.cacheTables = yield* findCaches(this.context, recording);
    this.use(recording);
    const steps = recording.flatMap((one) => [one, ...Object.values(one.work)].flatMap(({ steps }) => steps));
    const written = new Set(steps.flatMap(({ writes }) => writes));
    const background = new Set(
      tablesOf(changedRows(beforeIdle, this.origin))
        .values()
        .filter((table) => !written.has(table) && !log.queues.isBookkeeping(table)),
    );
    for (const table of [...background, ...this.cacheTables]) this.exclusions.automatic.add(table);
    const planner = (): PairPlanner => new PairPlanner(this.recording, background, log.queues.isBookkeeping);
    const pairs = planner().requestsAndWork();
    const plain = pairs.filter(
      ({ as, isAtLimit, work }) => as === undefined && !isAtLimit && work === undefined,
    );
    this.skipped = (recording.length * (recording.length + 1)) / 2 - plain.length;
    const crashes = this.plan.crashes ? planner().crashes() : [];
    this.later = crashes.length;
    this.noteUnrecorded();

    yield* this.complete(pairs, true);
    if (!this.isOver) {
      if (this.recording.length < this.script.length && !(yield* this.recordAgain(this.script.length)))
        this.use(this.script);
      yield* findLateWork(this.context, this.recording, this.ledger.gaps);
      yield* this.complete(planner().work(["late"]), false);
    }
    this.later = 0;
    if (!this.isInMemory) yield* this.complete(crashes, true);
    else if (crashes.length > 0)
      this.ledger.gaps.add("crashes", "The service keeps its SQLite database in memory. Give it a file.");
    if (this.isOver || this.plan.only !== undefined) return undefined;
    this.noteRefusals();
    this.warnings.push(...this.exclusions.warnings());
    return undefined;
  }

  /** Examines these pairs, and those that they lead to. @param mayRecord whether the script may run again for them. */
  private *complete(pairs: readonly PairPlan[], mayRecord: boolean): Task {
    for (const pair of pairs) this.enqueue(pair);
    const reasons = new Map<Job, string>();
    // A pair that a later attempt leads to has had no attempt yet.
    while (this.open.size > 0 && !this.isOver) {
      for (const job of this.open) if (!this.isOver) yield* this.attempt(job, false, reasons);
      if (mayRecord && !this.isInMemory) {
        yield* this.retryWithNewRecordings(reasons);
        yield* this.retryWithRestarts(reasons);
      }
      for (const [job, reason] of this.isOver ? [] : reasons)
        if (this.open.has(job)) this.giveUp(job, reason);
    }
  }

  private noteUnrecorded(): void {
    for (const { route, index, isUnobserved, status } of this.script)
      if (isUnobserved)
        this.ledger.gaps.add(
          `${route} (request ${index + 1})`,
          "It created or altered tables, or opened its database. Send a request that does so first, such as in the setup.",
        );
      else if (status === 0) this.ledger.gaps.add(route, "It got no response, or one that never ends.");
  }

  private noteRefusals(): void {
    const { succeeded, gaps } = this.ledger;
    for (const { route, status } of this.script) if (isSuccess(status)) succeeded.add(route);
    for (const { route, status, request } of this.script)
      if (status >= 400 && request.method !== "GET" && !succeeded.has(route))
        gaps.add(
          `a successful ${route}`,
          "It was refused in every state that was tried. Let the script also send it when it succeeds.",
        );
  }

  /** Whether a restart loses data. */
  private get isInMemory(): boolean {
    return this.context.data.stores.some(({ isInMemory }) => isInMemory);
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
      if (!(yield* this.attempt(job, false, reasons)) && isPlainDouble(job)) hopeless.add(job.a);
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
      if (isPlainDouble(job)) hopeless.set(job.a, reason);
      this.giveUp(job, reason);
    }
  }

  /** @returns whether the script has sent the same requests as before. */
  private *recordAgain(count: number): Task<boolean> {
    const { data, service, log, background } = this.context;
    yield* background.flush(quietMin);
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
    this.caches = new Caches(recording, this.cacheTables);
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
    const { a, b, as, work, isAtLimit, isCrash } = job;
    const isWork = work?.role === "side" || work?.role === "twice";
    const user = as === undefined ? "" : `, once as the user of request ${as + 1}`;
    let partner =
      a === b && work?.role !== "side" ? `twice${isAtLimit ? ", at its limit" : user}` : `with ${name(b)}`;
    if (isCrash || work?.role === "own") partner = isCrash ? "with a crash" : "with its own job";
    this.notJudged.push(`${isWork ? "The work of " : ""}${name(a)} ${partner}: ${reason}`);
    this.open.delete(job);
  }

  private *examine(job: Job, restarts: boolean): Task<Verdict> {
    const { context, recording, caches, renewed, ledger } = this;
    const setting = { recording, caches, renewed, restarts, service: context.service };
    let pair = lastOf(job) < recording.length ? pairOf(job, setting) : undefined;
    if (pair === undefined) return { type: "unrepeatable", reason: "the script cannot be run again" };
    if (job.isCrash) return yield* new CrashExamination(context, pair, ledger).run();
    if (job.isAtLimit) {
      const limit = yield* new Runner(context, pair).stateAtLimit(repeatsMax);
      if (limit === "unrepeatable")
        return { type: limit, reason: `${pair.recorded.A.route} got another answer when it was repeated` };
      if (limit === undefined) return { type: "skipped" };
      pair = {
        ...pair,
        base: limit.base,
        origins: { ...pair.origins, A: `${pair.origins.A}, after ${limit.repeats} of the same` },
      };
    }
    const examination = new Examination(context, pair, job.from === job.a ? "A" : "B", ledger);
    const verdict = yield* examination.interleave(job.isRest ? "others" : "likeliest");
    if (verdict.type === "unrepeatable" || job.isRest) return verdict;
    if (examination.hasMorePoints) this.open.add({ ...job, isRest: true });
    this.followUp(job, pair, examination);
    return verdict;
  }

  /** Adds the pairs that the serial runs of this one call for. */
  private followUp(job: Job, pair: Pair, examination: Examination): void {
    const { a, b, work } = job;
    const [early, late] = (["B", "A"] as const).map((side) =>
      examination.serial.find(({ first }) => first === side),
    );
    if (early === undefined || late === undefined || (work !== undefined && work.role !== "side")) return;
    const tablesIn = (steps: Recorded["steps"]): number =>
      new Set(steps.flatMap(({ writes }) => writes)).size;
    // B may need what the script did before it.
    const isPremature =
      !isSuccess(early.answers.B.status) ||
      tablesIn(early.traces.B.steps) !== tablesIn(pair.recorded.B.steps);
    if (work === undefined) {
      // From that state, A is a repetition.
      if (job.from !== b && isPremature) this.enqueue({ ...job, from: b });
      return;
    }
    if (b > a + 1 && !work.replays && isPremature) this.enqueue({ ...job, work: { ...work, replays: true } });
    else if (b > a && isSuccess(pair.recorded.B.status) && !examination.hasEffect("B"))
      this.ledger.gaps.add(
        `${labelOf(pair, "A")} with ${labelOf(pair, "B")}`,
        "The request succeeded in the script, but was refused when it was sent with that work.",
      );
    // A request that does something else while the work is waiting may also race with itself only then.
    const behaviourOf = ({ answers, traces }: SerialRun): string =>
      [isSuccess(answers.B.status), ...new Set(traces.B.steps.map(({ shape }) => shape))].join("\n");
    if (!isSuccess(early.answers.B.status) || behaviourOf(early) === behaviourOf(late)) return;
    const key = `${work.of} ${work.kind}`;
    const sensitive = this.sensitive.getOrInsert(key, new Set()).add(b);
    for (const other of sensitive) {
      const [first, second] = [Math.min(other, b), Math.max(other, b)];
      this.enqueue({ a: first, b: second, from: first, work: { ...work, role: "pending" } });
    }
  }
}

function isPlainDouble({ a, b, as, isAtLimit, work }: Job): boolean {
  return a === b && as === undefined && !isAtLimit && work === undefined;
}

/** The last request of the script that it uses. */
function lastOf({ a, b, as = 0, work }: Job): number {
  return Math.max(a, b, as, work?.of ?? 0);
}
