import { spawnSync } from "node:child_process";
import * as path from "node:path";
import { expect } from "chai";
import { runSoak } from "#soak/support/runner";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "#soak/support/soak";
import { projectRoot } from "../support/sources.ts";

const result: SoakResult = {
  title: "Planted",
  columns: ["what", "count"],
  rows: [
    ["one", 1_234],
    ["another", 5],
  ],
  notes: ["A note."],
  figures: { count: 1_239 },
  failures: [],
};
const failure = {
  what: "it broke",
  replay: "npm run soak -- planted --seed 7",
  details: { seed: 7, at: [1, 2] },
};

function injected(run: (context: SoakContext) => Promise<SoakResult>): Soak {
  return {
    summary: "Shows what is planted.",
    usage: "[--seed N]",
    run,
  };
}

/** Runs a soak in this process and captures its output. `interrupt` simulates Ctrl-C. */
async function ran(
  soak: Soak,
  args: readonly string[],
  { isTTY = false, interrupt = false } = {},
): Promise<{ code: number; stdout: string; stderr: string }> {
  const reported = { stdout: "", stderr: "" };
  const listeners: (() => void)[] = [];
  const stop = {
    requested: interrupt,
    exitCode: interrupt ? 130 : 0,
    onRequest: (listener: () => void): void => {
      listeners.push(listener);
      if (interrupt) listener();
    },
  };
  const output = {
    stdout: { write: (text: string) => (reported.stdout += text) },
    stderr: { isTTY, write: (text: string) => (reported.stderr += text) },
  };
  const code = await runSoak("planted", soak, args, { output, stop });
  return { code, ...reported };
}

const passes = injected(() => Promise.resolve(result));

describe("the soak runner @slow", () => {
  it("prints one table and exits with 0 when nothing failed", async () => {
    const { code, stdout, stderr } = await ran(passes, []);
    expect([code, stderr]).to.deep.equal([0, ""]);
    expect(stdout.replace(/in [\d.]+ s/, "in N s").split("\n")).to.deep.equal([
      "Planted",
      "",
      "what     count",
      "one      1,234",
      "another      5",
      "",
      "A note.",
      "",
      "passed in N s",
      "",
    ]);
  });

  it("prints one JSON object and nothing else with --json", async () => {
    const { code, stdout } = await ran(
      injected(() => Promise.resolve({ ...result, failures: [failure] })),
      ["--json"],
    );
    expect(code).to.equal(1);
    expect(stdout.endsWith("}\n")).to.equal(true);
    const { seconds, ...rest } = JSON.parse(stdout) as Record<string, unknown>;
    expect(seconds).to.be.a("number");
    expect(rest).to.deep.equal({ soak: "planted", verdict: "fail", count: 1_239, failures: [failure] });
  });

  it("exits with 1 on any failure, and reports it with its details and replay command", async () => {
    const failures = new Array<typeof failure>(13).fill(failure);
    const { code, stdout } = await ran(
      injected(() => Promise.resolve({ ...result, failures })),
      [],
    );
    expect(code).to.equal(1);
    expect(stdout).to.contain("13 failed in ");
    expect(stdout).to.contain(
      "FAILED it broke\n  seed: 7\n  at: [1,2]\n  again: npm run soak -- planted --seed 7\n",
    );
    expect(stdout).to.contain("and 3 more");
  });

  it("exits with 64 for an unknown option or an invalid value", async () => {
    const reads = injected(({ values }) => {
      integerOption(values, "seed", 1);
      return Promise.resolve(result);
    });
    for (const args of [["--speed"], ["--seed", "x"], ["left"]]) {
      const { code, stdout, stderr } = await ran(reads, args);
      expect([code, stdout]).to.deep.equal([64, ""]);
      expect(stderr).to.match(
        /^soak planted: .*\nUsage: npm run soak -- planted \[--seed N\] \[--short\] \[--json\]\n$/,
      );
    }
    expect((await ran(reads, ["--seed", "9", "--short"])).code).to.equal(0);
  });

  it("prints its usage with --help", async () => {
    const { code, stdout } = await ran(passes, ["--help"]);
    expect(code).to.equal(0);
    expect(stdout).to.match(/^Usage: .*\n\nShows what is planted\.\n\n +--short .*\n +--json .*\n$/);
  });

  it("shows the progress of a short run only on a terminal: position, rate and time remaining", async () => {
    const works = injected(async ({ progress }) => {
      progress.begin("steps", 400);
      for (let step = 0; step <= 100; step += 100) {
        progress.step(step);
        await progress.yieldToEventLoop();
        await new Promise((resolve) => setTimeout(resolve, 260));
      }
      return result;
    });
    expect((await ran(works, [])).stderr).to.equal("");
    expect((await ran(works, [], { isTTY: true })).stderr).to.match(
      /steps: 100 of 400 \(25 %\), [\d,]+\/s, \d+ s left/,
    );
  });

  it("writes a line of progress per minute to a file", async () => {
    const works = injected(async ({ progress }) => {
      let now = performance.now();
      performance.now = () => now;
      try {
        progress.begin("steps", 4);
        for (const step of [1, 2, 3, 4]) {
          now += 40_000;
          progress.step(step);
          await progress.yieldToEventLoop();
        }
      } finally {
        delete performance.now;
      }
      return result;
    });
    expect((await ran(works, [])).stderr).to.match(/^steps: 2 of 4 .*\nsteps: 4 of 4 .*\n$/);
  });

  it("exits with 130 on Ctrl-C, and reports how far it got", async () => {
    const works = injected(async ({ progress }) => {
      progress.begin("steps", 10);
      progress.step(3);
      await progress.yieldToEventLoop();
      return result;
    });
    const { code, stdout, stderr } = await ran(works, [], { interrupt: true });
    expect([code, stdout]).to.deep.equal([130, ""]);
    expect(stderr).to.match(/^soak planted: interrupted at steps: 3 of 10 \(30 %\)/);
  });

  it("treats an error after Ctrl-C as an interruption, since its processes have exited", async () => {
    const cutOff = injected(({ progress }) => {
      progress.begin("steps", 10);
      return Promise.reject(new Error("connection refused"));
    });
    const { code, stderr } = await ran(cutOff, [], { interrupt: true });
    expect([code, stderr]).to.deep.equal([130, "soak planted: interrupted at steps: 0 of 10 (0 %), 0/s\n"]);
  });

  it("propagates a bug in a soak", async () => {
    const buggy = injected(() => Promise.reject(new TypeError("a bug")));
    let thrown: unknown;
    await ran(buggy, []).catch((error: unknown) => {
      thrown = error;
    });
    expect(thrown).to.be.instanceOf(TypeError);
  });
});

describe("npm run soak @slow", () => {
  const run = (...args: readonly string[]): { code: number | null; stdout: string; stderr: string } => {
    const program = path.join(projectRoot, "dist/soak/main.js");
    const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], { encoding: "utf8" });
    return { code: status, stdout, stderr };
  };

  it("refuses an unknown name, and lists the available ones", () => {
    for (const args of [[], ["crash"]]) {
      const { code, stdout, stderr } = run(...args);
      expect([code, stdout]).to.deep.equal([64, ""]);
      expect(stderr)
        .to.contain("bit-flips, bookies, broker-backlog, broker-kills, cluster-upgrade")
        .and.to.contain("fuzz");
    }
  });

  it("explains every option of every soak with --help: its default and what is allowed", () => {
    const names = [...run("--help").stdout.matchAll(/^ {2}([a-z-]+) /gm)].map(([, name = ""]) => name);
    expect(names).to.include.members(["backpressure", "fuzz"]);
    for (const name of names) {
      const { code, stdout } = run(name, "--help");
      expect(code, name).to.equal(0);
      const [usage = "", ...rest] = stdout.split("\n");
      for (const [, option] of usage.matchAll(/\[--([a-z-]+) [A-Z]+\]/g))
        expect(rest.join("\n"), `${name} --${option}`).to.match(
          new RegExp(`^ {2}--${option} .*\\(.+\\)`, "m"),
        );
    }
    expect(run("fuzz", "--help").stdout).to.contain("client-request");
    // It starts a process for every soak.
  }).timeout(120_000);

  it("lists every soak and its purpose with --help", () => {
    const { code, stdout } = run("--help");
    expect(code).to.equal(0);
    for (const name of ["bit-flips", "crash-states", "fuzz"])
      expect(stdout).to.match(new RegExp(`^  ${name} +[A-Z].*\\.$`, "m"));
  });

  it("restarts the nodes of a log under load, guided only by --safe-to-stop", () => {
    const { code, stdout, stderr } = run("rolling-restart", "--short", "--json");
    expect(code, stdout + stderr).to.equal(0);
    expect(JSON.parse(stdout)).to.include({ verdict: "pass", restarts: 3 });
  }).timeout(240_000);

  it("completes or dead-letters every job of a queue while its workers and brokers are killed", () => {
    const { code, stdout, stderr } = run("queue", "--short", "--json");
    expect(code, stdout + stderr).to.equal(0);
    const kills = { workers: 3, brokers: 5 };
    expect(JSON.parse(stdout)).to.deep.include({ verdict: "pass", completed: 1_492, dead: 8, kills });
  }).timeout(240_000);

  it("completes the healthy keys of a queue in order, beside failing keys and a backlog", () => {
    const { code, stdout, stderr } = run("queue-keys", "--short", "--json");
    expect(code, stdout + stderr).to.equal(0);
    expect(JSON.parse(stdout)).to.include({ verdict: "pass", healthy: 4_950, reordered: 0 });
  }).timeout(240_000);

  it("runs every job of BullMQ while workers and nodes are killed", () => {
    const { code, stdout, stderr } = run("jobs", "--short", "--json");
    expect(code, stdout + stderr).to.equal(0);
    expect(JSON.parse(stdout)).to.include({ verdict: "pass", ran: 5_000, nodesKilled: 5 });
  }).timeout(240_000);

  it("runs a soak in its thread, and prints one JSON object", () => {
    const { code, stdout } = run(
      "fuzz",
      "--decoder",
      "peer-list",
      "--inputs",
      "500",
      "--seed",
      "3",
      "--json",
    );
    expect(code).to.equal(0);
    const reported = JSON.parse(stdout) as { decoders: { decoder: string; inputs: number }[] };
    expect(reported).to.include({ soak: "fuzz", verdict: "pass", seed: 3, inputs: 500 });
    expect(reported.decoders[0]).to.include({ decoder: "peer-list", inputs: 500, failed: 0 });
  });
});
