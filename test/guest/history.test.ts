import { expect } from "chai";
import * as fc from "fast-check";
import { anyValue, checkAtMostOnce, checkNoLostWrites } from "#simulate/guest/history/effects";
import { checkLinearizable } from "#simulate/guest/history/linearizable";

const moment = (order: number) => ({ order, micros: order * 1_000 });
const operation = (type, from, to, fields) => ({
  type,
  key: "k",
  outcome: "ok",
  start: moment(from),
  end: moment(to),
  ...fields,
});
const write = (value, from, to, outcome = "ok") => operation("write", from, to, { value, outcome });
const read = (result, from, to) => operation("read", from, to, { result });

/** The definition of linearizability: it tries every order. */
function hasOrder(operations, state): boolean {
  const required = operations.filter(({ outcome }) => outcome === "ok");
  if (required.length === 0) return true;
  return operations.some((next) => {
    const { type, value, result, outcome, start } = next;
    if (outcome === "rejected" || required.some(({ end }) => end.order < start.order)) return false;
    const matches = state === value?.[0];
    const [after, expected] = {
      read: [state, state],
      write: [value],
      increment: [state + 1, state + 1],
      compareAndSet: [matches ? value[1] : state, matches],
    }[type];
    return (
      (outcome !== "ok" || result === expected) &&
      hasOrder(
        operations.filter((other) => other !== next),
        after,
      )
    );
  });
}

describe("the checks of a client's history", () => {
  const counter = { initial: 0, step: (count) => ({ state: count + 1, result: count + 1 }) };

  it("agrees with trying every order, with unknown and rejected operations", async () => {
    const types = fc.constantFrom("read", "write", "write", "compareAndSet", "increment");
    const outcomes = fc.constantFrom("ok", "ok", "unknown", "unknown", "rejected");
    const drawn = fc.array(fc.tuple(types, outcomes, fc.nat(2), fc.nat(2), fc.nat(3)), { maxLength: 7 });
    let violations = 0;
    await fc.assert(
      fc.property(drawn, (list) => {
        const operations = list.map(([type, outcome, a, b, length], n) => {
          const fields = { write: { value: a }, compareAndSet: { value: [a, b], result: length < 2 } }[
            type
          ] ?? { result: a };
          return operation(type, 2 * n, 2 * (n + length) + 1, { outcome, ...fields });
        });
        const isViolation = checkLinearizable(operations, counter)?.type === "violation";
        violations += Number(isViolation);
        expect(isViolation).to.equal(!hasOrder(operations, 0));
      }),
      { numRuns: 2_000 },
    );
    expect(violations).to.be.within(200, 1_800);
  });

  it("reduces a stale read among 600 operations to two", () => {
    const operations = [...Array(200).keys()].flatMap((n) => [
      write(n, 6 * n, 6 * n + 1),
      write(`late ${n}`, 6 * n + 2, 6 * n + 3, "unknown"),
      read(n === 120 ? 119 : n, 6 * n + 4, 6 * n + 5),
    ]);
    const lines = checkLinearizable(operations, {}).lines.slice(1, -1);
    expect(lines.map((line) => line.split(" s  ")[1])).to.deep.equal([
      "write('k', 120) -> ok",
      "read('k') -> 119",
    ]);
  });

  it("reduces a stale read among 20,000 overlapping operations to two", () => {
    const operations = [...Array(2_500).keys()].flatMap((round) => [
      ...[0, 1, 2, 3, 4].map((n) => write(`${round}.${n}`, 20 * round + n, 20 * round + 5 + n)),
      ...[10, 12, 14].map((n) =>
        read(round === 2_000 ? "7.0" : `${round}.0`, 20 * round + n, 20 * round + n + 1),
      ),
    ]);
    const lines = checkLinearizable(operations, {}).lines.slice(1, -1);
    expect(lines).to.have.length(2);
    expect(lines[1]).to.include("read('k') -> '7.0'");
  });

  it("decides a history with many equal unknown operations", () => {
    const increments = [...Array(60).keys()].map((n) => operation("increment", n, n, { outcome: "unknown" }));
    const last = (result) => [...increments, operation("increment", 70, 71, { result })];
    expect(checkLinearizable(last(61), counter)).to.equal(undefined);
    expect(checkLinearizable(last(62), counter).type).to.equal("violation");
  });

  it("accepts as a final value only a write that may have been the last", () => {
    const writes = [
      write("unknown", 0, 1, "unknown"),
      write("old", 2, 3),
      write("a", 4, 7),
      write({ b: 1 }, 5, 6),
      write("rejected", 8, 9, "rejected"),
    ];
    const verdict = (value) => checkNoLostWrites(writes, new Map([["k", value]]))?.type;
    for (const value of ["unknown", "a", { b: 1 }, anyValue]) expect(verdict(value)).to.equal(undefined);
    for (const value of ["old", "rejected", { b: 2 }, undefined])
      expect(verdict(value)).to.equal("violation");
    expect(checkNoLostWrites([write(undefined, 0, 1)], new Map([["k", anyValue]])).lines.at(-1)).to.include(
      "still exists",
    );
  });

  it("compares every byte of a value", () => {
    const verdict = (stored) =>
      checkNoLostWrites([write(Buffer.alloc(600), 0, 1)], new Map([["k", stored]]))?.type;
    expect(verdict(Buffer.alloc(600))).to.equal(undefined);
    expect(verdict(Buffer.alloc(600).fill(1, 512))).to.equal("violation");
  });

  it("allows one effect of an operation that was not rejected", () => {
    const message = (outcome, effects) => checkAtMostOnce([write(1, 0, 1, outcome)], effects)?.message;
    expect(message("unknown", ["k"])).to.equal(undefined);
    expect(message("unknown", ["k", "k"])).to.include("more than once");
    expect(message("rejected", ["k"])).to.include("rejected operation");
    expect(message("ok", ["other"])).to.include("no operation");
  });

  it("does not pass a history in which no write succeeded", () => {
    const operations = [write(1, 0, 1, "unknown"), read(undefined, 2, 3)];
    for (const verdict of [
      checkNoLostWrites(operations, new Map()),
      checkAtMostOnce(operations, []),
      checkLinearizable(operations, {}),
    ])
      expect(verdict.type).to.equal("inconclusive");
  });
});
