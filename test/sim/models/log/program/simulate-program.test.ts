import { expect } from "chai";
import { type Application, notYet } from "#core/commitlog/application";
import { Program } from "#core/program/program";
import type { RunViolation } from "#sim/engine/scenario";
import { simulateProgram } from "#sim/models/log/program/simulate-program";
import { runSeed } from "#sim/run-seed";

const second = 1_000_000;

/** The violation that the first seed finds in a program with this `apply`. */
function found(apply: Application["apply"]): RunViolation | undefined {
  const application = (): Application => ({
    apply,
    snapshot: () => [][Symbol.iterator](),
    restore: () => undefined,
  });
  const command = (draw: (below: number) => number): Uint8Array => Uint8Array.of(draw(200));
  const scenario = simulateProgram(
    { application, command },
    { name: "program", summary: "a program of the test", duration: 3 * second },
  );
  return runSeed(scenario, 1).violation;
}

describe("a program in the simulator", () => {
  it("is caught when it uses randomness, because its nodes diverge", () => {
    const dice = found(() => Uint8Array.of(Math.floor(Math.random() * 256)));
    expect(dice?.checker).to.equal("same-outcomes");
    expect(dice?.message).to.match(/^nodes disagree on the outcome of command \d+$/);
  }).timeout(60_000);

  it("is reported with the command on which it fails", () => {
    const fragile = found(({ body }) => {
      if ((body[0] as number) > 150) throw new RangeError("more than 150");
      return body;
    });
    expect(fragile?.checker).to.equal("program-fails");
    expect(fragile?.explanation).to.contain("RangeError: more than 150");
  }).timeout(60_000);

  it("gets the leader's time, and is caught when it does not wake a query", () => {
    const violation = (wakes: boolean) => {
      class Doors extends Program<{ door: string }, number> {
        leaderTimeField = "now";
        openedAt = this.map<number>("opened");
        check = ({ door }) => ({ door });
        execute({ door }) {
          if (!this.openedAt.delete(door)) this.openedAt.set(door, this.leaderTime());
          if (wakes) this.wakeQueries(door);
          return this.leaderTime();
        }
        answerQuery = (door) => this.openedAt.get(door) ?? notYet(door, null);
      }
      const plan = {
        application: () => new Doors(),
        command: (draw) => ({ door: `d${draw(5)}` }),
        query: (draw) => `d${draw(5)}`,
      };
      return runSeed(simulateProgram(plan, { name: "doors", summary: "doors", duration: 2 * second }), 1)
        .violation;
    };
    expect(violation(true)).to.equal(undefined);
    expect(violation(false)?.checker).to.equal("woken-queries");
  }).timeout(60_000);

  it("passes when it is deterministic", () => {
    expect(found(({ body }) => body)).to.equal(undefined);
  }).timeout(60_000);
});
