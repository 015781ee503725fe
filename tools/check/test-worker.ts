/** The process that runs one test file per message. */
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import Mocha from "mocha";
import type { Counts, TestAction } from "./step.ts";

let runner: (Mocha.Runner & { readonly unhandled?: unknown }) | undefined;
const children: ChildProcess[] = [];

async function run({ file, mocha: options }: TestAction): Promise<Counts> {
  const mocha = new Mocha({ timeout: options.timeout, reporter: "dot", forbidOnly: true });
  // Mocha loads these as it loads the test, so that both get the same instance of a package with two formats.
  for (const module of [...options.require, file]) mocha.addFile(module);
  if (options.fgrep !== undefined) mocha.fgrep(options.fgrep);
  if (options.invert) mocha.invert();
  await mocha.loadFilesAsync();
  const skipped: string[] = [];
  let passed = 0;
  const failed = await new Promise<number>((resolve) => {
    runner = mocha.run(resolve);
    runner.on("pass", () => passed++).on("pending", (test) => skipped.push(test.fullTitle()));
  });
  runner = undefined;
  mocha.dispose();
  return { passed, failed, skipped };
}

/** Ends the current test early, so that its `after` hooks stop its servers and delete its files. */
function interrupt(): void {
  if (runner === undefined) process.exit(1);
  runner.abort().once("end", () => process.exit(1));
  const current = runner.currentRunnable;
  if (!current?.title.startsWith('"after')) current?.callback?.(new Error("interrupted"));
}

/** Ctrl-C does not reach a child that has its own process group. */
function killChildren(): void {
  for (const child of children) {
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) continue;
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch {
      child.kill("SIGKILL"); // It leads no group.
    }
  }
}

subscribe("child_process", (message) => children.push((message as { process: ChildProcess }).process));
// Mocha leaves this to its command line. A test may have its own listener.
process.on("unhandledRejection", (reason) => {
  const listeners = process.listeners("unhandledRejection");
  if (listeners.filter((listener) => listener !== runner?.unhandled).length === 1) throw reason;
});
process.on("exit", killChildren);
// The parent receives Ctrl-C too, and then sends "stop".
process.on("SIGINT", () => undefined);
process.on("disconnect", interrupt);
process.on("message", async (action: TestAction | "stop") => {
  if (action === "stop") return interrupt();
  const counts = await run(action).catch((error: unknown): Counts => {
    console.error(error);
    return { passed: 0, failed: 1, skipped: [] };
  });
  process.send?.(counts);
});
