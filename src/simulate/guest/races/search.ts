/** Records the script, and examines its pairs. State in memory gets up to two more chances. */
import type { RacePlan } from "../protocol.ts";
import { tasksPerDrainMax } from "./background.ts";
import { BudgetExceeded } from "./budget.ts";
import type { Context } from "./context.ts";
import { CrashExamination } from "./crashes.ts";
import type { State } from "./data.ts";
import { Examination } from "./examination.ts";
import { Exclusions } from "./exclusions.ts";
import { Findings, routesIn } from "./findings.ts";
import { FollowUps } from "./follow-ups.ts";
import { Gaps } from "./gaps.ts";
import { findDelayedWork, noteUnreachableWork, withDelays } from "./late-work.ts";
import type { Ledger, Verdict } from "./ledger.ts";
import { labelOf, labelOfWork } from "./pair.ts";
import { pairOf } from "./pair-setup.ts";
import { type PairPlan, PairPlanner } from "./pairs.ts";
import type { Recorded, ScriptFailure } from "./recorder.ts";
import { Recordings } from "./recordings.ts";
import type { RaceResult } from "./results.ts";
import { Runner } from "./runner.ts";
import { isSuccess } from "./service.ts";
import type { Task } from "./task.ts";
import { stateNames } from "./unrestored.ts";

/** A pair. With `isRest`, the less likely points of a pair that is counted. */
type OpenPair = PairPlan & { readonly isRest?: boolean };

/** A limit that is further away than this is not reached. */
const repeatsMax = 10;
const lastPhasesShare = 0.4;

export class Search {
  readonly warnings: string[] = [];
  /** See `RaceResult`. */
  error: string | undefined;
  private readonly context: Context;
  private readonly plan: RacePlan;
  private readonly onProgress: () => void;
  private readonly exclusions: Exclusions;
  private readonly ledger: Ledger;
  private readonly recordings: Recordings;
  private readonly followUps: FollowUps;
  /** The labels of the background work that has been a side. */
  private readonly searchedWork = new Set<string>();
  /** Every pair that has been planned is in `open` or `postponed`, or counted as tried, skipped or not judged. */
  private readonly open = new Set<OpenPair>();
  private postponed: OpenPair[] = [];
  /** The requests whose delayed work has not been looked for. Each counts as a pair that remains. */
  private delaysLeft = 0;
  private tried = 0;
  private skipped = 0;
  private readonly notJudged: string[] = [];

  constructor(context: Context, plan: RacePlan, onProgress: () => void) {
    this.context = context;
    this.plan = plan;
    this.onProgress = onProgress;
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
      noteCaches: (tables) => {
        const isSet = (table: string): boolean =>
          this.script.some(({ changes }) => changes.added.some((row) => row.table === table));
        for (const table of tables) if (!isSet(table)) this.exclusions.automatic.add(table);
      },
    };
    this.recordings = new Recordings(context);
    this.followUps = new FollowUps(this.ledger.gaps);
  }

  get findingsVersion(): number {
    return this.ledger.findings.version;
  }

  get result(): RaceResult {
    const { tried, skipped, notJudged, ledger } = this;
    return {
      findings: ledger.findings.all,
      requests: this.script.length,
      pairs: {
        tried,
        skipped,
        notJudged: [...new Set(notJudged)],
        remaining: this.open.size + this.postponed.length + this.unexplored,
      },
      trials: ledger.trials,
      work: [...this.searchedWork].sort(),
      masked: [...ledger.masked].filter((name) => !name.startsWith("a later ")).sort(),
      uncompared: [...this.exclusions.automatic].sort(),
      unsearched: ledger.gaps.subjects,
      unrestored: [...this.context.unrestored.found.keys()],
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
    const { context, recordings, ledger } = this;
    const failure = yield* recordings.recordFirst(isSearching);
    if (failure !== undefined) return failure;
    const recording = recordings.script;
    if (!this.noteUnrestored()) return undefined;
    const unknown = routesIn(this.plan.only ?? "").find(
      (name) => !recording.some(({ route }) => route === name),
    );
    if (this.plan.only !== undefined && unknown !== undefined)
      this.error = `The script sends no request with the route ${JSON.stringify(unknown)}. Copy the finding's name from a report.`;
    for (const table of [...recordings.background, ...recordings.cacheTables, ...recordings.tickingColumns])
      this.exclusions.automatic.add(table);
    const planner = (): PairPlanner =>
      new PairPlanner(recordings.current, recordings.background, context.log.queues.isBookkeeping);
    const pairs = planner().requestsAndWork();
    const plain = pairs.filter(
      ({ as, isAtLimit, work }) => as === undefined && !isAtLimit && work === undefined,
    );
    this.skipped = (recording.length * (recording.length + 1)) / 2 - plain.length;
    this.noteUnrecorded();
    noteUnreachableWork(context, recording, ledger.gaps);
    const isCrashing = this.plan.crashes && this.canCrash();

    // Delayed jobs and crashes come last, but a budget must not go to the other pairs alone.
    this.delaysLeft = withDelays(context, recording).length;
    if (isCrashing || this.delaysLeft > 0) context.budget.reserve(lastPhasesShare);
    yield* this.complete(pairs, true);
    context.budget.reserve(0);
    this.postponed = [...this.open];
    this.open.clear();
    if (!this.isOver) {
      if (recordings.current.length < recording.length) yield* recordings.recordAll();
      this.delaysLeft = yield* findDelayedWork(context, recordings.current, ledger.gaps);
      yield* this.complete(planner().work(["delayed"]), false);
    }
    if (isCrashing) yield* this.complete(planner().crashes(), true);
    yield* this.complete(this.postponed.splice(0), true);
    this.noteUnrestored();
    if (this.plan.only !== undefined) return undefined;
    this.noteUnreached();
    if (this.isOver) return undefined;
    this.noteRefusals();
    this.warnings.push(...this.exclusions.warnings());
    return undefined;
  }

  /** Examines these pairs, and those that they lead to. @param mayRecord whether the script may run again for them. */
  private *complete(pairs: readonly PairPlan[], mayRecord: boolean): Task {
    for (const pair of pairs) this.enqueue(pair);
    const reasons = new Map<OpenPair, string>();
    // A pair that a later attempt leads to has had no attempt yet.
    while (this.open.size > 0 && !this.isOver) {
      for (const plan of this.open) if (!this.isOver) yield* this.attempt(plan, false, reasons);
      if (mayRecord && !this.isInMemory) {
        yield* this.retryWithNewRecordings(reasons);
        yield* this.retryWithRestarts(reasons);
      }
      for (const [plan, reason] of this.isOver ? [] : reasons)
        if (this.open.has(plan)) this.giveUp(plan, reason);
    }
  }

  /** @returns whether `accept` allows the search to go on. Its findings could be false otherwise. */
  private noteUnrestored(): boolean {
    const { unrestored } = this.context;
    unrestored.review();
    unrestored.addGapsTo(this.ledger.gaps);
    return unrestored.found.keys().every((name) => this.plan.accept.includes(name));
  }

  private canCrash(): boolean {
    const { gaps } = this.ledger;
    const usesQuorumlog = this.context.unrestored.found.has(stateNames.quorumlog);
    if (this.isInMemory)
      gaps.add("crashes", "The service keeps its SQLite database in memory. Give it a file.");
    else if (usesQuorumlog)
      gaps.add("crashes", "The search cannot see which jobs and locks quorumlog keeps after a crash.");
    return !this.isInMemory && !usesQuorumlog;
  }

  private noteUnrecorded(): void {
    this.context.timers.addGapsTo(this.ledger.gaps);
    for (const { name, isFrequent } of this.recordings.schedules)
      if (!isFrequent) this.ledger.gaps.addSchedule(`the schedule ${name}`);
    for (const table of this.recordings.strayTables)
      this.ledger.gaps.add(
        `some late writes to ${table}`,
        "They followed a pause of more than 4 s. Shorten it for the test.",
      );
    for (const { route, work } of this.script)
      if ((work.job?.tasks ?? 0) >= tasksPerDrainMax)
        this.ledger.gaps.add(
          `some jobs of ${route}`,
          `It causes ${tasksPerDrainMax} or more. Further ones run in no fixed order.`,
        );
    for (const { route, index, isUnobserved, status } of this.script)
      if (isUnobserved)
        this.ledger.gaps.add(
          `${route} (request ${index + 1})`,
          "It created or altered tables, or opened its database. Send a request that does so first, such as in the setup.",
        );
      else if (status === 0) this.ledger.gaps.add(route, "It got no response, or one that never ends.");
  }

  /** Names the kinds of pair that the budget has left, which their count does not show. */
  private noteUnreached(): void {
    const reason = "The budget ended first. Raise it, or shorten the script.";
    for (const { work, isCrash } of this.open) {
      const label = work && labelOfWork(this.script[work.of] as Recorded, work.kind);
      if (isCrash) this.ledger.gaps.add("some crashes, or all", reason);
      else if (label !== undefined && !this.searchedWork.has(label)) this.ledger.gaps.add(label, reason);
    }
    if (this.unexplored > 0) this.ledger.gaps.add("some later jobs", reason);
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

  private get script(): readonly Recorded[] {
    return this.recordings.script;
  }

  private get unexplored(): number {
    return this.recordings.unexplored + this.delaysLeft;
  }

  /** Whether a restart loses data. */
  private get isInMemory(): boolean {
    return this.context.data.stores.some(({ isInMemory }) => isInMemory);
  }

  private get isOver(): boolean {
    return this.context.budget.isOver || this.ledger.findings.hasWanted;
  }

  private enqueue(plan: OpenPair): void {
    const { only } = this.plan;
    const isWanted =
      only === undefined ||
      [plan.a, plan.b].some((index) => routesIn(only).includes(`${this.script[index]?.route}`));
    if (isWanted) this.open.add(plan);
    else this.skipped += 1;
  }

  /** A new recording renews what has expired, and what the service keeps in memory, such as sessions. */
  private *retryWithNewRecordings(reasons: Map<OpenPair, string>): Task {
    const hopeless = new Set<number>();
    // Each recording stops after the pair, in case the script logs out. It then serves the earlier pairs too.
    for (const plan of [...this.open].sort((x, y) => lastOf(y) - lastOf(x) || y.a - x.a)) {
      if (this.isOver || hopeless.has(plan.a) || hopeless.has(plan.b)) continue;
      if (this.recordings.current !== this.script && (yield* this.attempt(plan, false, reasons))) continue;
      if (!(yield* this.recordings.recordAgain(lastOf(plan) + 1))) return;
      if (!(yield* this.attempt(plan, false, reasons)) && isPlainDouble(plan)) hopeless.add(plan.a);
    }
  }

  private *retryWithRestarts(reasons: Map<OpenPair, string>): Task {
    if (this.open.size === 0 || this.isOver) return;
    yield* this.recordings.recordAll();
    const hopeless = new Map<number, string>();
    for (const plan of this.open) {
      if (this.isOver) return;
      const known = hopeless.get(plan.a) ?? hopeless.get(plan.b);
      if (known === undefined && (yield* this.attempt(plan, true, reasons))) continue;
      if (this.isOver) return;
      const reason = known ?? reasons.get(plan) ?? "";
      if (isPlainDouble(plan)) hopeless.set(plan.a, reason);
      this.giveUp(plan, reason);
    }
  }

  /** @returns false if the pair stays open. */
  private *attempt(plan: OpenPair, restarts: boolean, reasons: Map<OpenPair, string>): Task<boolean> {
    let verdict: Verdict;
    try {
      verdict = yield* this.examine(plan, restarts);
    } catch (error) {
      if (error instanceof BudgetExceeded) return false;
      throw error;
    }
    if (verdict.type === "unrepeatable") reasons.set(plan, verdict.reason);
    else {
      this.open.delete(plan);
      if (!plan.isRest) this[verdict.type] += 1;
    }
    this.onProgress();
    return verdict.type !== "unrepeatable";
  }

  private giveUp(plan: OpenPair, reason: string): void {
    const name = (index: number): string => `${this.script[index]?.route} (request ${index + 1})`;
    const { a, b, as, work, isAtLimit, isCrash } = plan;
    const isWork = work?.role === "side" || work?.role === "twice";
    const user = as === undefined ? "" : `, once as the user of request ${as + 1}`;
    let partner =
      a === b && work?.role !== "side" ? `twice${isAtLimit ? ", at its limit" : user}` : `with ${name(b)}`;
    if (isCrash || work?.role === "own") partner = isCrash ? "with a crash" : "with its own job";
    this.notJudged.push(`${isWork ? "The work of " : ""}${name(a)} ${partner}: ${reason}`);
    this.open.delete(plan);
  }

  private *examine(plan: OpenPair, restarts: boolean): Task<Verdict> {
    const { context, ledger } = this;
    const { current: recording, caches, renewed, postponement } = this.recordings;
    const postponed = (state: State): State => context.data.postponed(state, postponement);
    const setting = { recording, caches, renewed, restarts, postponed, service: context.service };
    let pair = lastOf(plan) < recording.length ? pairOf(plan, setting) : undefined;
    if (pair === undefined) return { type: "unrepeatable", reason: "the script cannot be run again" };
    if (plan.isCrash) return yield* new CrashExamination(context, pair, ledger).run();
    if (plan.isAtLimit) {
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
    const examination = new Examination(context, pair, plan.from === plan.a ? "A" : "B", ledger);
    const verdict = yield* examination.interleave(plan.isRest ? "others" : "likeliest");
    if (verdict.type === "unrepeatable" || plan.isRest) return verdict;
    if (examination.hasMorePoints) this.open.add({ ...plan, isRest: true });
    if (pair.work.A !== undefined) this.searchedWork.add(labelOf(pair, "A"));
    for (const next of this.followUps.of(plan, pair, examination)) this.enqueue(next);
    return verdict;
  }
}

function isPlainDouble({ a, b, as, isAtLimit, work }: OpenPair): boolean {
  return a === b && as === undefined && !isAtLimit && work === undefined;
}

/** The last request of the script that it uses. */
function lastOf({ a, b, as = 0, work }: OpenPair): number {
  return Math.max(a, b, as, work?.of ?? 0);
}
