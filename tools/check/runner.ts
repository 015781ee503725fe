import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { withVariable } from "#prod/platform/process/platform";
import { WorkerExit, WorkerProcess } from "#prod/platform/process/worker-pool";
import type { MutantsReport } from "../mutants/result.ts";
import { runNode } from "../mutants/run-node.ts";
import type { Checkout } from "./checkout.ts";
import { searchPath } from "./environment.ts";
import { checkerInputs, observedInputs } from "./inputs.ts";
import type { Action, Counts, Outcome, ScenarioAction, Step, TestAction } from "./step.ts";
import { Tracer } from "./tracer.ts";
import type { Input } from "./tree.ts";

/** The time that an interrupted test has for its `after` hooks. */
const cleanUpMsMax = 15_000;
const outputCharsMax = 20_000;

export interface RunnerOptions {
  readonly checkout: Pick<Checkout, "root" | "tree">;
  /** Distinguishes the runners that work at the same time. Each has its own range of ports. */
  readonly number: number;
  readonly signal: AbortSignal;
  /** Its processes get the CPU time that the others leave. */
  readonly isBackground?: boolean;
}

interface Worker {
  /** It runs only actions that need the same kind of process. */
  readonly kind: string;
  readonly child: WorkerProcess<Action, Counts>;
  readonly tracer: Tracer;
  readonly log: string;
  /** A module is evaluated only once per process. */
  readonly testFiles: Set<string>;
  /** What its tests have used so far. */
  readonly observed: Set<Input>;
}

export function singleOutcome(hasPassed: boolean, output: string): Outcome {
  return { passed: Number(hasPassed), failed: Number(!hasPassed), skipped: [], output, observed: [] };
}

/** Runs steps, one at a time. */
export class Runner {
  private readonly options: RunnerOptions;
  private readonly directory: string = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-check-"));
  private worker: Worker | undefined;

  constructor(options: RunnerOptions) {
    this.options = options;
  }

  async run({ action, inputs }: Pick<Step, "action" | "inputs">): Promise<Outcome> {
    switch (action.type) {
      case "test":
        return this.runTest(action, inputs);
      case "scenario":
        return this.ask(await this.workerFor(action), action);
      case "mutant":
        return (await this.runMutants([action.mutant]))[0] as Outcome;
      case "soak":
        return this.runSoak(action.args, inputs);
      case "script":
        return this.runScript(action.args);
    }
  }

  async runScript(args: readonly string[]): Promise<Outcome> {
    const { code, stdout, output } = await this.runNode(args);
    const skipped = stdout.match(/(?<=^skipped: ).*/gm) ?? [];
    return { ...singleOutcome(code === 0, output.slice(-outputCharsMax)), skipped };
  }

  /** Several mutants share one copy of the program and one warm process. */
  async runMutants(names: readonly string[]): Promise<Outcome[]> {
    const only = names.flatMap((name) => ["--only", name]);
    const { stdout, output } = await this.runNode([
      "dist/tools/mutants/main.js",
      "--json",
      "--jobs",
      "1",
      ...only,
    ]);
    const results = stdout.endsWith("}\n") ? (JSON.parse(stdout) as MutantsReport).mutants : [];
    return names.map((name) => {
      const lines = output.split("\n").filter((line) => line.startsWith(`${name}: `));
      const { checker = null, cpuSeconds = 0 } = results.find((it) => it.name === name && it.found) ?? {};
      const outcome = singleOutcome(checker !== null, lines.join("\n") || output);
      if (checker === null) return outcome;
      const observed = checkerInputs(this.options.checkout.tree, checker);
      return { ...outcome, observed, detection: { cpuSeconds, checkerInputs: observed } };
    });
  }

  async close(): Promise<void> {
    await this.retire();
    fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  private async runTest(action: TestAction, inputs: Step["inputs"]): Promise<Outcome> {
    if (action.isIsolated || this.worker?.testFiles.has(action.file)) await this.retire();
    const worker = await this.workerFor(action);
    worker.testFiles.add(action.file);
    const outcome = await this.ask(worker, action);
    const trace = worker.tracer.take();
    // A module may keep what it has read or started, so later tests in this process inherit these inputs.
    for (const input of observedInputs(this.options.checkout.tree, trace, inputs)) worker.observed.add(input);
    const observed = [...worker.observed];
    const hasStartedNode = trace.some(
      ([access, program]) => access === "spawn" && program === process.execPath,
    );
    const changesOften = observed.some((input) => !/^exists:|^\w+:(test\/golden|conf)\//.test(input));
    if (changesOften || hasStartedNode || outcome.failed > 0) await this.retire();
    const seesImports = trace.some(([, file]) => file === action.file);
    return { ...outcome, observed: seesImports ? observed : undefined };
  }

  private async runSoak(args: readonly string[], inputs: Step["inputs"]): Promise<Outcome> {
    const { checkout, signal } = this.options;
    const tracer = new Tracer(checkout.root, fs.mkdtempSync(path.join(this.directory, "soak-")));
    const env = { ...process.env, NODE_OPTIONS: tracer.nodeOptions };
    const { code, output } = await runNode(["dist/soak/main.js", ...args], checkout.root, { signal, env });
    // A soak test runs the compiler only to build an earlier release.
    const trace = tracer.take().filter(([, program]) => path.basename(program, ".exe") !== "tsc");
    const seesImports = trace.some(([, file]) => file === `dist/soak/${args[0]}.js`);
    const observed = seesImports ? observedInputs(checkout.tree, trace, inputs) : undefined;
    return { ...singleOutcome(code === 0, output.slice(-outputCharsMax)), observed };
  }

  private async ask({ child, log }: Worker, action: Action): Promise<Outcome> {
    const { signal } = this.options;
    if (signal.aborted) return singleOutcome(false, "interrupted");
    const offset = fs.statSync(log).size;
    const stop = (): void => void this.retire();
    signal.addEventListener("abort", stop);
    const response = await child.ask(action);
    signal.removeEventListener("abort", stop);
    const output = fs.readFileSync(log).subarray(offset).toString().slice(-outputCharsMax);
    if (response instanceof WorkerExit)
      return singleOutcome(false, `${output}\nThe process ended (${response.how}).`);
    return { ...response, output, observed: [] };
  }

  private async workerFor(action: TestAction | ScenarioAction): Promise<Worker> {
    const kind = action.type === "test" ? JSON.stringify(action.env) : action.type;
    if (this.worker?.kind === kind && this.worker.child.isAlive) return this.worker;
    await this.retire();
    const { root } = this.options.checkout;
    const directory = fs.mkdtempSync(path.join(this.directory, "worker-"));
    const tracer = new Tracer(root, directory);
    const log = path.join(directory, "output");
    const descriptor = fs.openSync(log, "a");
    const child = new WorkerProcess<Action, Counts>(new URL(`./${action.type}-worker.js`, import.meta.url), {
      cwd: root,
      stdio: ["ignore", descriptor, descriptor, "ipc"],
      execArgv: [],
      ...(action.type === "test" && {
        execArgv: action.mocha["node-option"].map((option) => `--${option}`),
        env: {
          ...process.env,
          ...action.env,
          PATH: searchPath(root),
          MOCHA_WORKER_ID: `${this.options.number}`,
          NODE_OPTIONS: tracer.nodeOptions,
        },
      }),
    });
    fs.closeSync(descriptor);
    this.setPriority(child.process);
    this.worker = { kind, child, tracer, log, testFiles: new Set(), observed: new Set() };
    return this.worker;
  }

  private async retire(): Promise<void> {
    const { worker } = this;
    this.worker = undefined;
    if (worker?.child.isAlive !== true) return;
    const { child, kind } = worker;
    const timer = setTimeout(() => child.kill(), kind === "scenario" ? 0 : cleanUpMsMax);
    child.process.ref();
    child.process.send("stop", () => undefined);
    await once(child.process, "close");
    clearTimeout(timer);
  }

  private runNode(args: readonly string[]): ReturnType<typeof runNode> {
    const { checkout, signal } = this.options;
    return runNode(args, checkout.root, { signal, onStart: (child) => this.setPriority(child) });
  }

  private setPriority({ pid }: ChildProcess): void {
    if (this.options.isBackground && pid !== undefined)
      os.setPriority(pid, os.constants.priority.PRIORITY_LOW);
  }
}

/** The command that repeats an action without this tool. */
export function replayCommand(action: Action): string {
  switch (action.type) {
    case "test": {
      const { file, env, mocha } = action;
      const filter =
        mocha.fgrep === undefined ? "" : ` --fgrep "${mocha.fgrep}"${mocha.invert ? " --invert" : ""}`;
      const command = `npx mocha ${file} --timeout ${mocha.timeout}${filter}`;
      return Object.entries(env).reduce((line, [name, value]) => withVariable(name, value, line), command);
    }
    case "scenario":
      return `npm run sim -- --scenario ${action.scenario} --seed ${action.seed}`;
    case "mutant":
      return `npm run mutants -- --only ${action.mutant}`;
    case "soak":
      return `npm run soak -- ${action.args.join(" ")}`;
    case "script":
      return `node ${action.args.join(" ")}`;
  }
}
