import { expect } from "chai";
import * as fc from "fast-check";
import { jsonOutcome, Refusal } from "#core/program/json-outcome";
import { withTimeField } from "#core/program/leader-time";
import { Program } from "#core/program/program";

const bytes = (text: string) => new TextEncoder().encode(text);
const parsed = (body: Uint8Array) => {
  try {
    return { value: JSON.parse(new TextDecoder().decode(body)) };
  } catch {
    return undefined;
  }
};

class Clocked extends Program<unknown, number> {
  leaderTimeField = "now";
  check = (input) => input;
  execute = () => this.leaderTime();
}

const time = { wallMs: 1_234, monotonicMs: 5 };
const outcomeOf = (program, body: Uint8Array, isLegacy = false) =>
  jsonOutcome(program.apply({ index: 1, term: 1, body, isLegacy }));

describe("the leader's time in a Program", () => {
  it("is added to every JSON object, and changes the meaning of no other text", () => {
    const padding = fc.constantFrom("", " ", "\n\t", "\ufeff");
    const json = fc.oneof(
      fc.json(),
      fc.dictionary(fc.constantFrom("a", "now"), fc.jsonValue()).map((one) => JSON.stringify(one, null, 1)),
    );
    const debris = fc.string({ unit: fc.constantFrom(...'{}":,1 \\') });
    void fc.assert(
      fc.property(padding, fc.oneof(json, debris), padding, (before, text, after) => {
        const body = bytes(before + text + after);
        const original = parsed(body);
        const isObject = Object.prototype.toString.call(original?.value) === "[object Object]";
        expect(parsed(withTimeField(body, "now", -7))).to.deep.equal(
          isObject ? { value: { ...original.value, now: -7 } } : original,
        );
      }),
      { numRuns: 2_000 },
    );
  });

  it("overrides the client's", () => {
    const program = new Clocked();
    expect(outcomeOf(program, program.stampCommand(bytes('{"now":9}'), time))).to.equal(1_234);
  });

  it("is refused with the reason where a leader has not set it, or may not have", () => {
    const program = new Clocked();
    expect(() => outcomeOf(program, bytes("{}"))).to.throw(Refusal, /without leaderTimeField/);
    expect(() => outcomeOf(program, bytes('{"now":9}'), true)).to.throw(Refusal, /release 0.6 or later/);
    expect(() => outcomeOf(program, program.stampCommand(bytes("[]"), time))).to.throw(
      Refusal,
      /JSON object/,
    );
  });

  it("is a bug outside a command, or without the field, whose commands stay as they are", () => {
    expect(() => new Clocked().execute()).to.throw(TypeError, /only execute/);
    const program = Object.assign(new Clocked(), { leaderTimeField: undefined });
    expect(program.stampCommand(bytes("{}"), time)).to.deep.equal(bytes("{}"));
    expect(() => outcomeOf(program, bytes('{"now":9}'))).to.throw(TypeError, /needs leaderTimeField/);
  });
});
