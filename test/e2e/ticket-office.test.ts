import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { quorumlog, type Run } from "./support/run.ts";

describe("the example of a service in the simulator", () => {
  const sim = (...args: readonly string[]): Promise<Run> =>
    quorumlog(["sim", ...args], { cwd: projectRoot, timeoutMs: 60_000 });

  it("satisfies its invariants", async () => {
    const ran = await sim("--scenario", "dist/examples/ticket-office.js", "--seeds", "1..20", "--json");
    expect(ran.code, ran.stderr).to.equal(0);
    const { acked, passed } = JSON.parse(ran.stdout.toString());
    expect(passed).to.equal(20);
    expect(acked).to.be.greaterThan(1_000);
  });

  it("lists the seeds that find its bug and how to replay one, with the same result in any process", async () => {
    const hasty = ["--scenario", "dist/examples/hasty-office.js"];
    const many = await sim(...hasty, "--seeds", "1..20", "--jobs", "2", "--json");
    expect(many.code, many.stderr).to.equal(1);
    const [failed] = JSON.parse(many.stdout.toString()).failed;
    expect(failed.violation.message).to.match(/^ticket \d+ was issued after \d+$/);
    const one = await sim(...hasty, "--seed", String(failed.seed), "--check-determinism");
    expect(one.code).to.equal(1);
    const story = one.stdout.toString();
    // In the timeline the message is a sentence, wrapped over several lines.
    expect(story.replace(/\s+/g, " ").toLowerCase()).to.contain(failed.violation.message);
    expect(story).to.contain(`--seed ${failed.seed} --scenario dist/examples/hasty-office.js`);
  });
});
