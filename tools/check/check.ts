import * as fs from "node:fs";
import * as path from "node:path";
import { nearest } from "#prod/platform/process/suggest";
import { UsageError } from "#prod/platform/process/usage-error";
import { costLines } from "../mutants/result.ts";
import { Cache } from "./cache.ts";
import { Checkout } from "./checkout.ts";
import { digest } from "./contents.ts";
import { type Level, Plan } from "./plan.ts";
import { Report } from "./report.ts";
import { runSteps } from "./schedule.ts";
import { type Decision, decide, newPass } from "./selection.ts";
import { type Counts, groupName, type Outcome, type Step } from "./step.ts";
import { differingTraces, isCoveredByTraces } from "./traces.ts";
import { type Input, inputPath } from "./tree.ts";

/** The folders of tests that have packages of their own, and where those are installed. */
const packageFolders = { "test/simulate": "test/simulate/packages", "test/backends": "test/backends" };

export interface CheckOptions {
  readonly root: string;
  readonly level: Level;
  /** Groups, or parts of the names of steps. Empty means all. */
  readonly filters: readonly string[];
  readonly jobs: number;
  readonly signal: AbortSignal;
  readonly base?: string;
  readonly force?: boolean;
  /** The base commit, if the change is a refactoring that must keep its traces. */
  readonly sameTraces?: string;
}

/** `npm run check`: selects the steps that a change can affect, and runs them. */
export class Check {
  private readonly options: CheckOptions;
  private readonly cache: Cache;
  private readonly checkout: Checkout;
  private readonly base: string;
  private readonly decisions = new Map<Step, Decision>();
  private readonly report = new Report();

  constructor(options: CheckOptions) {
    const { root, level, filters, force, sameTraces } = options;
    this.options = options;
    const parser = digest(fs.readFileSync(new URL("./contents.js", import.meta.url)));
    this.cache = new Cache(path.join(root, ".cache/check"), parser);
    this.checkout = new Checkout(root, this.cache.memo);
    this.base = this.baseCommit();
    const trees = { tree: this.checkout.tree, base: this.checkout.treeAt(this.base) };
    for (const step of filtered(new Plan(this.checkout, level).steps(filters), filters)) {
      const isProved = (input: Input): boolean =>
        sameTraces !== undefined && isCoveredByTraces(groupName(step), input);
      let decision = decide(step, this.cache.passes(step.name), trees, isProved);
      if (decision.type === "passed" && this.forbiddenSkips(decision.counts).length > 0)
        decision = { type: "due", reason: "it skipped tests" };
      if (force && (filters.length > 0 || !step.isOnDemand)) decision = { type: "due", reason: "--force" };
      this.decisions.set(step, decision);
    }
    this.cache.saveMemo();
  }

  list(asJson: boolean): number {
    const due = [...this.decisions].flatMap(([{ name }, decision]) =>
      decision.type === "due" ? { name, reason: decision.reason } : [],
    );
    if (asJson) console.log(JSON.stringify({ base: this.base, due }));
    else for (const { name, reason } of due) console.log(`${name}  (${reason})`);
    console.error(this.overview());
    return 0;
  }

  /** @returns the exit code. */
  async run(): Promise<number> {
    const { jobs, signal } = this.options;
    const { checkout, report } = this;
    const due = this.steps("due");
    console.error(this.overview());
    for (const step of this.preparations(due)) {
      await runSteps([step], { checkout, jobs: 1, signal }, (_, outcome) => report.add(step, outcome));
      if (report.failed > 0) return report.finish("The other steps cannot run.");
    }
    if (this.options.sameTraces !== undefined && !(await this.hasSameTraces()))
      return report.finish("This is not a pure refactoring. Check it without --same-traces.");
    for (const decision of this.decisions.values())
      if (decision.type === "passed") report.count(decision.counts);
    let done = 0;
    const elapsed = (): string => `${Math.round(process.uptime())} s`;
    const onOutcome = (step: Step, outcome: Outcome, seconds: number): void => {
      done += 1;
      console.error(`[${done}/${due.length}, ${elapsed()}] ${step.name} (${seconds.toFixed(1)} s)`);
      this.record(step, outcome);
    };
    const soaks = due.filter(({ action }) => action.type === "soak");
    const others = due.filter((step) => !soaks.includes(step));
    await runSteps(others, { checkout, jobs, signal }, onOutcome);
    // Soak tests measure time, so nothing runs beside them.
    await runSteps(soaks, { checkout, jobs: 1, signal }, onOutcome);
    this.cache.saveMemo();
    const costs = this.mutantCosts();
    if (costs.length > 0 && (this.options.level === "release" || this.options.filters.includes("mutant")))
      console.log(costLines(costs).join("\n"));
    const hint = signal.aborted ? " Interrupted: run the same command to continue." : "";
    return report.finish(`Ran ${done} of ${due.length} steps in ${elapsed()}.${hint}`);
  }

  private async hasSameTraces(): Promise<boolean> {
    const differences = await differingTraces(this.base, this.cache, this.options);
    for (const difference of differences) console.log(`DIFFERS ${difference}`);
    this.report.count({ passed: Number(differences.length === 0), failed: differences.length, skipped: [] });
    if (differences.length > 0) return false;
    console.log(`All traces equal those of ${this.base.slice(0, 8)}. This proves nothing about changed checkers.
Their mutants run if they have been found in this clone, as ${this.mutantCosts().length} have.`);
    return true;
  }

  /** Of the mutants whose last run in this clone found them. */
  private mutantCosts(): { name: string; cpuSeconds: number }[] {
    return [...this.decisions.keys()].flatMap(({ name, action }) => {
      if (action.type !== "mutant") return [];
      const detection = this.cache.passes(name)?.[0]?.detection;
      return detection === undefined ? [] : { name: action.mutant, cpuSeconds: detection.cpuSeconds };
    });
  }

  /** These keep their own records of what is up to date. */
  private preparations(due: readonly Step[]): Step[] {
    const script = (name: string, ...args: string[]): Step => ({
      name,
      action: { type: "script", args },
      context: "",
      inputs: [],
    });
    const types = script("types", "scripts/build.mjs", "--check");
    const needed = Object.entries(packageFolders).filter(([tests]) =>
      due.some(({ name }) => name.includes(`:${tests}/`)),
    );
    if (needed.length === 0) return [types];
    const npm = process.env["npm_execpath"];
    if (npm === undefined) throw new UsageError("cannot find npm. Start this command with `npm run check`.");
    const flags = ["--no-save", "--no-audit", "--ignore-scripts", "--prefix"];
    return [
      types,
      ...needed.map(([, folder]) => script(`packages of ${folder}`, npm, "install", ...flags, folder)),
    ];
  }

  private record(step: Step, outcome: Outcome): void {
    for (const title of outcome.skipped) console.log(`SKIPPED ${title}`);
    const skips = this.forbiddenSkips(outcome).map((title) => `\nunexpected skip: ${title}`);
    this.report.add(step, {
      ...outcome,
      failed: outcome.failed + skips.length,
      output: outcome.output + skips.join(""),
    });
    const { observed } = outcome;
    if (outcome.failed > 0) return this.cache.addFailure(step.name);
    if (observed === undefined) return console.error("  not remembered: its imports could not be traced");
    const modified = [...step.inputs, ...observed]
      .map(inputPath)
      .find((file) => this.checkout.wasModified(file));
    if (modified !== undefined)
      return console.error(`  not remembered: ${modified} was modified during the check`);
    this.cache.addPass(step.name, newPass(step, this.checkout.tree, outcome, observed));
  }

  /** The check of a change tolerates skips, because a laptop may lack root or Java. */
  private forbiddenSkips({ skipped }: Counts): readonly string[] {
    if (this.options.level === "change") return [];
    const allowed = this.checkout.tree.text(".ci/allowed-skips").match(/^[^#\n].*/gm) ?? [];
    return skipped.filter(
      (title) => !allowed.some((pattern) => new RegExp(pattern).test(`SKIPPED ${title}`)),
    );
  }

  private baseCommit(): string {
    const { sameTraces, base = sameTraces } = this.options;
    for (const revision of base === undefined ? ["origin/main", this.cache.base, "main", "HEAD"] : [base]) {
      const commit = revision && this.checkout.mergeBase(revision);
      if (!commit) continue;
      if (base === undefined) this.cache.base = commit;
      return commit;
    }
    throw new UsageError(`${base ?? "HEAD"}: no such commit to compare with`);
  }

  private steps(type: Decision["type"]): Step[] {
    return [...this.decisions].flatMap(([step, decision]) => (decision.type === type ? step : []));
  }

  private overview(): string {
    const groups = this.steps("due").map(groupName);
    const sizes = [...new Set(groups)].map(
      (group) => `${groups.filter((name) => name === group).length} ${group}`,
    );
    const others = `Passed before: ${this.steps("passed").length}. Not affected: ${this.steps("unaffected").length}.`;
    return `Steps to run: ${sizes.join(", ") || "none"}. ${others} Base commit: ${this.base.slice(0, 8)}.`;
  }
}

/** A filter is the name of a group, or else any part of the name of a step. @throws UsageError */
export function filtered<Named extends Pick<Step, "name">>(
  steps: readonly Named[],
  filters: readonly string[],
): readonly Named[] {
  const groups = new Set(steps.map(groupName));
  const selected = filters.flatMap((filter) => {
    // Shells complete a path as `./test` or `.\test`, and editors copy absolute ones.
    const text = filter.replaceAll("\\", "/");
    const isPath = text.startsWith("./") || (path.isAbsolute(text) && fs.existsSync(text));
    const part = isPath ? path.relative(".", text).replaceAll("\\", "/") : text;
    const found = steps.filter((step) =>
      groups.has(filter) ? groupName(step) === filter : step.name.includes(part),
    );
    if (found.length > 0) return found;
    const near = nearest(part, [...groups, ...steps.map(({ name }) => name.slice(name.indexOf(":") + 1))]);
    const hint = near === undefined ? "" : ` Did you mean ${near}?`;
    throw new UsageError(`no step matches "${filter}".${hint} The groups are ${[...groups].join(", ")}.`);
  });
  const names = new Set(selected.map(({ name }) => name));
  return steps.filter(({ name }) => filters.length === 0 || names.has(name));
}
