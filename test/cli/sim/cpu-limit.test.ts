import { spawnSync } from "node:child_process";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { limitSignal } from "#prod/platform/process/cpu-limit";
import { needsUnix } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";

describe("the CPU limit of a mutant's run", () => {
  /** How a process that runs this code exits, with a CPU limit of half a second. */
  function ending(run: string): string | number | null {
    const module = pathToFileURL(path.join(projectRoot, "dist/prod/platform/process/cpu-limit.js"));
    const script = `import { limitRuns } from "${module}"; limitRuns(0.5)(); ${run}; process.exit(7);`;
    const { status, signal } = spawnSync(process.execPath, ["--input-type=module", "--eval", script], {
      timeout: 50_000,
      killSignal: "SIGKILL",
    });
    return signal ?? status;
  }

  it("kills a run that loops forever", function () {
    needsUnix(this, "SIGALRM");
    expect(ending("for (;;);")).to.equal(limitSignal);
  }).timeout(60_000);

  it("spares a run that is only waiting", () => {
    const wait = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500)";
    expect(ending(wait)).to.equal(7);
  }).timeout(60_000);
});
