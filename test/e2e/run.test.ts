import { expect } from "chai";
import { eventually } from "./support/cluster.ts";
import { run } from "./support/run.ts";

function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}

describe("e2e: a command from a document", () => {
  it("is killed with all its child processes when it times out", async () => {
    const script = "sleep 600 & echo $!; wait";
    const { code, stdout } = await run("bash", ["-c", script], { timeoutMs: 1_000, group: true });
    expect(code, "it did not end by itself").to.equal(null);
    const started = Number(stdout.toString());
    expect(started).to.be.greaterThan(0);
    await eventually("what it started to be gone", async () => isGone(started) || undefined);
  });
});
