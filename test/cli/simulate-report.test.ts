import { expect } from "chai";
import { excerpt } from "#simulate/excerpt";
import { faultGroups } from "#simulate/fault-groups";
import type { TimelineEvent } from "#simulate/guest/protocol";
import { signatureOf } from "#simulate/shrinking";
import { stepsOf } from "#simulate/steps";

const put = (n: number): TimelineEvent => {
  const at = n * 1e4;
  const response = { at, status: 200, body: "ok" };
  return {
    kind: "http",
    at,
    host: "client",
    to: "a",
    method: "PUT",
    path: `/k${n}`,
    body: "",
    response,
    end: { at },
  };
};
const log = (at: number, text: string): TimelineEvent => ({
  kind: "log",
  at,
  host: "a",
  stream: "stdout",
  text,
});
const fault = (at: number, name: string, detail: string): TimelineEvent => ({
  kind: "fault",
  at,
  host: "a",
  fault: name,
  detail,
});
const times = <T>(length: number, item: (n: number) => T): T[] => Array.from({ length }, (_, n) => item(n));

describe("the report of simulate", () => {
  it("collapses repetitions between faults, and the small faults that count as one", () => {
    const timeline = [
      ...times(100, (n) => [
        put(n),
        log(n * 1e4, `stored k${n}`),
        fault(n * 1e4, "split-segment", `a#${n} 3`),
      ]).flat(),
      fault(1e6, "crash", "power"),
      ...times(5, (n) => fault(1e6, "unsynced-survives", `a#${n}`)),
      put(101),
    ];
    expect(excerpt(stepsOf(timeline)).map((line) => line.trim())).to.deep.equal([
      "0.000 s    client > a: PUT /k0 -> 200 ok  (and 98 similar until 0.980 s)",
      "0.000 s    a | stored k0  (and 98 similar until 0.980 s)",
      "0.990 s    client > a: PUT /k99 -> 200 ok",
      "0.990 s    a | stored k99",
      "0.990 s  ! a TCP write of a arrives in two parts, as did 99 earlier writes",
      "1.000 s  ! a loses power",
      "1.000 s  ! some of a's unsynced data survives",
      "1.010 s    client > a: PUT /k101 -> 200 ok",
    ]);
  });

  it("reports the end of the faults only if there were any", () => {
    const texts = (...timeline: TimelineEvent[]) => stepsOf(timeline).map(({ text }) => text);
    const healed = { ...fault(2, "healed", ""), host: "" };
    expect(texts(healed)).to.deep.equal([]);
    expect(texts(fault(1, "crash", "kill"), healed)).to.deep.equal([
      "a crashes",
      "faults end; every host is up",
    ]);
  });

  it("fits a long run on one screen, with the fault, its surroundings and the end", () => {
    const word = (n: number): string =>
      String(n).replace(/\d/g, (digit) => "abcdefghij"[Number(digit)] ?? "");
    const lines = excerpt(
      stepsOf(times(1_000, (n) => (n === 500 ? fault(n, "crash", "kill") : log(n, word(n))))),
    );
    expect(lines.length).to.be.below(30);
    expect(lines.join("\n")).to.match(
      /… 49\d events\n.*ejj\n[^\n]*a crashes\n[^\n]*fab\n.*… \d+ events\n.*jjj$/s,
    );
  });

  it("counts the survivors of each power loss of a disk as one fault, and all split writes as one", () => {
    const survives = (key: string, at: number) => ({ kind: "unsynced-survives", key, at });
    const decisions = [
      ...times(9, (n) => ({ kind: "split-segment", key: `a#${n}`, at: n })),
      { kind: "power-loss", key: "power-loss#0", at: 10 },
      ...[survives("a#0", 11), survives("a#1", 11), survives("b#0", 11), survives("a#2", 20)],
    ];
    expect(faultGroups(decisions).map(({ length }) => length)).to.deep.equal([9, 1, 2, 1, 1]);
  });

  it("identifies a failure by its place, whatever its values", () => {
    const signature = (error: string, line: number): string =>
      signatureOf({
        kind: "check",
        host: "",
        message: "",
        at: 0,
        detail: `${error}\n    at check (/p/a.js:${line}:3)`,
      });
    expect(signature("AssertionError: [ Array(40) ]", 7)).to.equal(signature("AssertionError: [ 1 ]", 7));
    expect(signature("AssertionError: [ 1 ]", 7)).to.not.equal(signature("AssertionError: [ 1 ]", 8));
    expect(signature("Error: lost 1, 2, 30", 7)).to.equal(signature("Error: lost 4", 7));
    expect(signature("Error: lost 1", 7)).to.not.equal(signature("Error: repeated 1", 7));
  });
});
