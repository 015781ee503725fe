import { sameBytes } from "../../core/base/bytes.ts";
import { defaultOutcomeLimits, outcomeBytesMax } from "../../core/commitlog/limits.ts";
import { Outcomes } from "../../core/commitlog/outcomes.ts";

const limits = { ...defaultOutcomeLimits, keptOutcomesMax: 64 };
/** Eviction removes a block at a time, so only this many of the latest outcomes must be known. */
const knownMin = limits.keptOutcomesMax / 2;
const retriedMax = 2 * limits.keptOutcomesMax;
const commandsPerRestore = 100;

/**
 * Compares a small outcome cache with a plain list. A client's retry rarely arrives just as its outcome is evicted,
 * so this looks up every recent command after each new one.
 */
export class OutcomeCheck {
  private cache = new Outcomes(limits);
  /** Latest first. */
  private readonly recent: (readonly [index: number, outcome: Uint8Array])[] = [];
  private commands = 0;

  /** Call for each command, in log order. @returns a retry that would get the wrong response, if there is one. */
  keep(
    index: number,
    outcome: Uint8Array,
  ): { index: number; expected: Uint8Array; found: Uint8Array | undefined } | undefined {
    this.cache.keep(index, outcome);
    if (this.recent.unshift([index, outcome]) > retriedMax) this.recent.pop();
    if (++this.commands % commandsPerRestore === 0)
      this.cache = Outcomes.from(limits, [...{ [Symbol.iterator]: () => this.cache.snapshot() }]);
    for (const [age, [index, expected]] of this.recent.entries()) {
      const found = this.cache.at(index);
      const mayBeUnknown = age >= knownMin || expected.length > outcomeBytesMax;
      if (found === undefined ? !mayBeUnknown : !sameBytes(found, expected))
        return { index, expected, found };
    }
    return undefined;
  }
}
