/** What `simulate` knows about mocha, Vitest, Jest and node:test. It works without any of them. */
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { quoted } from "../prod/platform/process/platform.ts";
import { testTimeoutMs } from "./environment.ts";
import { jestTest, joinJest } from "./jest.ts";
import { shortPath, userFrames } from "./text.ts";

/** The parts that we use of mocha's test or hook, and of Vitest's task and worker state. */
interface MochaRunnable {
  readonly ctx?: { readonly currentTest?: MochaRunnable };
  readonly type?: string;
  run(done: (error?: unknown) => void): unknown;
  readonly file?: string;
  readonly timedOut?: boolean;
  fullTitle(): string;
  timeout(ms?: number): number;
}
interface VitestTask {
  readonly type?: string;
  readonly name: string;
  readonly concurrent?: boolean;
  readonly context?: { readonly signal?: AbortSignal };
}
interface Globals {
  readonly specify?: unknown;
  readonly before?: (hook: (this: { readonly test: MochaRunnable }) => void) => void;
  readonly __vitest_worker__?: {
    readonly filepath?: string;
    readonly current?: VitestTask;
    readonly config?: { testTimeout?: number };
  };
}

/** The test that is calling `simulate`. */
export interface Test {
  /** The file that holds the call. */
  readonly callingFile: string;
  /** The file that the runner was given. */
  readonly file: string;
  /** Empty if the runner does not reveal it. */
  readonly title: string;
  /** The shell command that runs this test, or at least its file. */
  readonly command: string;
  /** Aborted when the runner gives up on the test. */
  readonly signal: AbortSignal | undefined;
}

const globals = globalThis as Globals;
const isMocha = typeof globals.specify === "function" && typeof globals.before === "function";
const defaultTimeoutsMs = { mocha: 2_000, vitest: 5_000 };
let mocha: { readonly runnable: MochaRunnable; readonly controller: AbortController } | undefined;

/**
 * Call it while the test file loads. No simulation fits the runners' default timeouts, so they are raised: in
 * mocha for each test or hook that calls `simulate`, and in Vitest, which reads them earlier, for the whole file.
 */
export function joinTestRunner(isInspected: boolean): void {
  if (isMocha) {
    globals.before?.(function joinSimulate() {
      trackRunnables(this.test);
    });
  }
  const config = globals.__vitest_worker__?.config;
  if (config !== undefined && isInspected) config.testTimeout = 0;
  else if (config?.testTimeout === defaultTimeoutsMs.vitest) config.testTimeout = testTimeoutMs();
  joinJest(globalThis);
}

/**
 * Mocha does not reveal what is running. Hooks of our own would miss `before` hooks, and every file but the first
 * in a worker of `--parallel`. So this wraps the method that runs both tests and hooks.
 */
function trackRunnables(hook: MochaRunnable): void {
  const base: MochaRunnable = Object.getPrototypeOf(Object.getPrototypeOf(hook));
  const { run } = base;
  base.run = function (done) {
    const current = { runnable: this, controller: new AbortController() };
    mocha = current;
    return run.call(this, (error) => {
      if (mocha === current) mocha = undefined;
      // Mocha sets the flag after this callback.
      queueMicrotask(() => this.timedOut === true && current.controller.abort());
      done(error);
    });
  };
}

/** @param stack that of the call. */
export function currentTest(stack: string, isInspected: boolean): Test {
  const main = path.resolve(process.argv[1] ?? "simulation.js");
  const vitest = globals.__vitest_worker__;
  const runnable = mocha?.runnable;
  const test = runnable?.type === "hook" ? runnable.ctx?.currentTest : runnable;
  const frames = userFrames(stack).flatMap((frame) => fileOf(frame) ?? []);
  const jest = jestTest();
  const file =
    vitest?.filepath ?? jest?.testPath ?? test?.file ?? (isMocha ? frames.at(-1) : undefined) ?? main;
  const common = { callingFile: frames[0] ?? file, file, title: "", signal: undefined };
  const command = (...words: string[]): string => words.map(quoted).join(" ");
  if (vitest !== undefined) {
    // Among concurrent tests, the current one is only the one that started last.
    const task =
      vitest.current?.type === "test" && vitest.current.concurrent !== true ? vitest.current : undefined;
    const filter = task === undefined ? [] : titleFilter(task.name);
    const run = command("npx", "vitest", "run", shortPath(file), ...filter);
    return { ...common, title: task?.name ?? "", command: run, signal: task?.context?.signal };
  }
  if (jest !== undefined) {
    const title = jest.currentTestName ?? "";
    const flag = "--experimental-vm-modules";
    const runner = [...process.execArgv, ...nodeOptions()].includes(flag)
      ? ["node", flag, "node_modules/jest/bin/jest.js"]
      : ["npx", "jest"];
    return {
      ...common,
      title,
      command: command(...runner, "--runTestsByPath", shortPath(file), ...titleFilter(title)),
    };
  }
  if (isMocha) {
    if (isInspected) runnable?.timeout(0);
    else if (runnable?.timeout() === defaultTimeoutsMs.mocha) runnable.timeout(testTimeoutMs());
    const flags = loaderFlags([...process.execArgv, ...process.argv.slice(2)]);
    const filter = test === undefined ? [] : ["-f", test.fullTitle()];
    return {
      ...common,
      title: test?.fullTitle() ?? "",
      signal: mocha?.controller.signal,
      command: command("npx", "mocha", ...flags, shortPath(file), ...filter),
    };
  }
  const runner = process.env["NODE_TEST_CONTEXT"] === undefined ? [] : ["--test"];
  // `--test` copies NODE_OPTIONS into the arguments. The command inherits those anyway.
  const inherited = loaderFlags(nodeOptions());
  const flags = loaderFlags(process.execArgv).filter((flag) => !inherited.includes(flag));
  return {
    ...common,
    command: command("node", ...flags, ...runner, shortPath(file)),
  };
}

function titleFilter(title: string): string[] {
  return ["-t", `${title.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$`];
}

function fileOf(frame: string): string | undefined {
  const file = /(?:\(|at (?:async )?)((?:file:|\/|[A-Za-z]:[\\/]).*?):\d+:\d+\)?$/.exec(frame)?.[1];
  return file?.startsWith("file:") ? fileURLToPath(file) : file;
}

/** The words of NODE_OPTIONS. Within double quotes, a backslash escapes the next character. */
function nodeOptions(): string[] {
  const words = process.env["NODE_OPTIONS"]?.match(/(?:"(?:\\.|[^"\\])*"|[^\s"])+/g) ?? [];
  return words.map((word) => (word.includes('"') ? word.replace(/\\(.)|"/g, "$1") : word));
}

/** The flags without which the test file may not load. */
function loaderFlags(args: readonly string[]): string[] {
  const flags = args.flatMap((arg, i) => {
    if (/^--experimental-(strip|transform)-types$/.test(arg)) return [arg];
    const [, name, value] =
      /^(-r|--(?:require|import|loader|conditions|config|ui))(?:=(.*))?$/.exec(arg) ?? [];
    return name === undefined ? [] : [`${name === "-r" ? "--require" : name}=${value ?? args[i + 1]}`];
  });
  return [...new Set(flags)];
}
