import { expect } from "chai";
import { second } from "#core/base/units";
import { CausalChain } from "#explain/story/causal-chain";
import { SimRun } from "#sim/run";
import { calm } from "../../sim/support/calm.ts";

const brief = { ...calm, duration: second };

/** A run that fails in the turn of its first election. */
function failingRun() {
  const createService = (world) => {
    const onEvent = ({ role }) =>
      role === "leader" && world.fail({ checker: "test", kind: "safety", message: "", explanation: "" });
    return { roles: {}, acked: 0, checkers: [{ kinds: ["role"], onEvent }], start: () => undefined };
  };
  return new SimRun({ ...brief, createService }, 1);
}

describe("the causal chain of a violation", () => {
  it("follows messages and disk operations across nodes, and names the functions", () => {
    const run = failingRun();
    const chain = new CausalChain(run);
    run.advance();
    expect(chain.lines().join(" ").replace(/\s+/g, " ")).to.match(
      /(n\d) campaigns .* (?!\1)(n\d): a disk operation completes .* \2 votes for \1 .* \1: a message arrives - \1 leads.* becomeLeader/,
    );
  });

  it("does not change the run", () => {
    const runs = [failingRun(), failingRun()];
    new CausalChain(runs[0]);
    for (const run of runs) run.advance();
    expect(runs[0].result()).to.deep.equal(runs[1].result());
  });
});
