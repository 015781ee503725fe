import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { errorText, recordedErrorOf } from "#prod/clients/queues/recorded-errors";

describe("the record of a thrown value", () => {
  it("has the errors of an AggregateError among its causes, as after a failed fetch", () => {
    const refused = Object.assign(new Error("connect failed"), { code: "ECONNREFUSED" });
    const error = recordedErrorOf(new TypeError("fetch failed", { cause: new AggregateError([refused]) }));
    expect(error.causes.map(({ name, code }) => code ?? name)).to.deep.equal([
      "AggregateError",
      "ECONNREFUSED",
    ]);
    expect(errorText(error))
      .to.match(/^TypeError: fetch failed\n {4}at .*recorded-errors\.test/)
      .and.to.include("\n  caused by Error: connect failed (ECONNREFUSED)\n");
  });

  it("describes anything, and ends at a cycle", () => {
    class PaymentError extends Error {}
    const cyclic = new PaymentError("again");
    cyclic.cause = cyclic;
    const hostile = Object.defineProperty(new Error("x"), "cause", { get: () => expect.fail("no cause") });
    const thrown = [
      cyclic,
      "text",
      undefined,
      { status: 503 },
      runInNewContext("new RangeError('far')"),
      hostile,
    ];
    expect(
      thrown.map(recordedErrorOf).map(({ name, message, causes }) => `${name} ${message} ${causes.length}`),
    ).to.deep.equal([
      "PaymentError again 0",
      "NonError text 0",
      "NonError undefined 0",
      "NonError { status: 503 } 0",
      "RangeError far 0",
      "NonError the thrown value cannot be inspected 0",
    ]);
  });

  it("is printed so that a message cannot control the terminal, or pass for another report", () => {
    const text = errorText(recordedErrorOf(new Error("red\u001b[31m\nquorumlog: forged")));
    expect(text).not.to.include("\u001b").and.not.to.match(/\n\S/);
  });
});
