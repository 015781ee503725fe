import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import * as readline from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { spawnOwned, stopOwned } from "#harness/processes";
import type { TestEnsemble } from "../../e2e/support/ensemble.ts";
import { java, type Toolchain } from "./toolchains.ts";

export interface Outcomes {
  readonly passed: string[];
  /** The reason, by the name of the check. */
  readonly failed: Map<string, string>;
  readonly skipped: string[];
  /** The end of the program's log, for failure messages. */
  log: string;
}

/** What a program may request through `Harness.request`, by name. */
type Actions = { readonly [name: string]: (argument: string) => Promise<unknown> };

/** One acceptance program. Create it in a `describe`: it adds the hooks that build the program and clean up after it. */
export class AcceptanceProgram {
  /** A temporary directory, which is also the program's home directory. */
  directory = "";
  private readonly build: ReturnType<Toolchain>;
  private readonly outcomes: Outcomes = { passed: [], failed: new Map(), skipped: [], log: "" };
  private child: ReturnType<typeof spawnOwned> | undefined;

  /** @param name its folder. */
  constructor(name: string, toolchain: Toolchain = java) {
    this.build = toolchain(name);
    before(() => {
      this.directory = fs.mkdtempSync(path.join(os.tmpdir(), `quorumlog-${name}-`));
    });
    after(async () => {
      if (this.child !== undefined) await stopOwned(this.child);
      if (this.directory !== "") fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
    });
  }

  /** Runs the program to its end, and records the outcome of each check. */
  async run(args: readonly string[], actions: Actions = {}): Promise<void> {
    const { outcomes } = this;
    const [program = "", ...options] = await this.build(this.directory);
    const child = spawnOwned(program, [...options, ...args], "pipe", { HOME: this.directory });
    this.child = child;
    const closed = new Promise((resolve) => child.once("close", resolve));
    child.stderr?.on("data", (bytes: Buffer) => {
      outcomes.log = `${outcomes.log}${bytes}`.slice(-4_000);
    });
    for await (const line of readline.createInterface({ input: child.stdout as NodeJS.ReadableStream })) {
      const [, kind, name = "", reason = ""] =
        /^(PASS|FAIL|SKIP|REQUEST) (.*?)(?: => (.*))?$/.exec(line) ?? [];
      if (kind === "PASS") outcomes.passed.push(name);
      if (kind === "FAIL") outcomes.failed.set(name, reason);
      if (kind === "SKIP") outcomes.skipped.push(name);
      if (kind !== "REQUEST") continue;
      const [action = "", argument = ""] = name.split(" ");
      const perform = actions[action];
      if (perform === undefined) throw new Error(`the program requested an unknown action: ${name}`);
      await perform(argument);
      child.stdin?.write("done\n");
    }
    expect(await closed, `the exit code of the program\n${outcomes.log}`).to.equal(0);
  }

  /**
   * Fails on a regression, on a known failure that now passes or fails for another reason, and on a check that did not run.
   * `knownFailures` maps the name of a check to the reason that it reports.
   */
  expectOutcomes(expected: {
    readonly passed: number;
    readonly knownFailures?: { readonly [check: string]: RegExp };
    readonly skipped?: readonly string[];
  }): void {
    const { passed, failed, skipped, log } = this.outcomes;
    const { knownFailures = {} } = expected;
    const regressions = [...failed].filter(([name, reason]) => knownFailures[name]?.test(reason) !== true);
    if (regressions.length > 0)
      expect.fail(
        `Unexpected failures:\n${regressions.map(([name, reason]) => `${name} => ${reason}`).join("\n")}\n\n${log}`,
      );
    const fixed = Object.keys(knownFailures).filter((name) => !failed.has(name));
    if (fixed.length > 0)
      expect.fail(
        `These checks no longer fail. Update this test and docs/reference/compatibility.md:\n${fixed.join("\n")}`,
      );
    expect(skipped, "skipped checks").to.have.members([...(expected.skipped ?? [])]);
    expect(passed, "passed checks").to.have.length(expected.passed);
  }
}

/** Kills the leader with SIGKILL, and restarts it three seconds later. */
export async function restartLeader(ensemble: TestEnsemble): Promise<void> {
  const leader = await ensemble.leader();
  await leader.kill();
  await sleep(3_000);
  await leader.start();
}
