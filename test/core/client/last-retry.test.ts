import { expect } from "chai";
import * as fc from "fast-check";
import { millisecond, second } from "#core/base/units";
import { codeOf, Harness } from "./harness.ts";
import { fault, type Script, soleLeader } from "./scripted-node.ts";

const timeout = 3 * second;

/** A leader that refuses all appends with `code` until the time `until`. */
function refusingLeader({ code, until = Number.POSITIVE_INFINITY, sessions = true, seed = 1 }) {
  const leader = soleLeader();
  const script: Script = (request, link, node) =>
    request.type === "append" && harness.clock.monotonic() < until
      ? fault(request, code)
      : leader(request, link, node);
  // Retries are 25 to 50 ms apart, so several of them fall into the last 250 ms.
  const harness = new Harness([script], { sessions, retryDelayMax: 50 * millisecond }, seed);
  return harness;
}

describe("the last retry of a refused append", () => {
  it("leaves time for its response, so the append fails as not stored, at its deadline", async () => {
    const cases = fc.record({
      code: fc.constantFrom("not-leader", "read-only", "disk-full"),
      sessions: fc.boolean(),
      seed: fc.integer({ min: 1, max: 1_000_000 }),
      delay: fc.integer({ min: 100, max: 100 * millisecond }),
      appends: fc.integer({ min: 1, max: 3 }),
    });
    await fc.assert(
      fc.property(cases, ({ delay, appends, ...setup }) => {
        const harness = refusingLeader(setup);
        harness.network.delay = delay;
        const calls = Array.from({ length: appends }, () => harness.append("x", timeout));
        harness.run(timeout - 1);
        for (const call of calls) expect(codeOf(call)).to.equal("waiting");
        harness.run(1);
        const expected = setup.code === "not-leader" ? "timeout" : setup.code;
        for (const call of calls) expect(call.error).to.include({ code: expected, retry: "later" });
      }),
    );
  });

  it("is still sent in the first nine tenths of a short timeout", () => {
    const harness = refusingLeader({ code: "disk-full", until: 120 * millisecond });
    const call = harness.append("x", 200 * millisecond);
    harness.run(second);
    expect(codeOf(call)).to.equal("ok");
  });

  it("is sent late if a later append needs the retry, which keeps their order", () => {
    const harness = refusingLeader({ code: "disk-full", until: timeout - 100 * millisecond });
    const calls = [harness.append("first", timeout), harness.append("second", 2 * timeout)];
    harness.run(timeout);
    expect(calls.map(({ value }) => value?.indexes)).to.deep.equal([[11], [12]]);
  });

  it("is sent late if it can settle an earlier attempt whose outcome is unknown", () => {
    const harness = refusingLeader({ code: "outcome-unknown", until: timeout - 100 * millisecond });
    const call = harness.append("x", timeout);
    harness.run(timeout);
    expect(codeOf(call)).to.equal("ok");
  });

  it("is sent at once if another append arrives in the reserved time", () => {
    const harness = refusingLeader({ code: "disk-full", until: timeout - 200 * millisecond });
    const refused = harness.append("refused", timeout);
    harness.run(timeout - 100 * millisecond);
    const next = harness.append("next", 50 * millisecond);
    harness.run(5 * millisecond);
    expect([refused, next].map(({ value }) => value?.indexes)).to.deep.equal([[11], [12]]);
  });
});
