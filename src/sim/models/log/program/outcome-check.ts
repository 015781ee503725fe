import { sameBytes } from "../../../../core/base/bytes.ts";
import { unchainedRecord } from "../../../../core/base/entry.ts";
import { type Application, noOutcome } from "../../../../core/commitlog/application.ts";
import { HostedProgram } from "../../../../core/commitlog/hosted-program.ts";
import { defaultOutcomeLimits, outcomeBytesMax } from "../../../../core/commitlog/limits.ts";

const limits = { ...defaultOutcomeLimits, keptOutcomesMax: 64 };
/** Eviction removes a block at a time, so only this many of the latest outcomes must be known. */
const knownMin = limits.keptOutcomesMax / 2;
const retriedMax = 2 * limits.keptOutcomesMax;
const commandsPerRestore = 100;

/** The outcome of each command is its body. */
const echo: Application = {
  apply: ({ body }) => body,
  snapshot: () => [].values(),
  restore: () => undefined,
};

/**
 * Compares a small outcome cache with a plain list. A client's retry rarely arrives just as its outcome is evicted,
 * so this looks up every recent command after each new one.
 */
export class OutcomeCheck {
  private program = new HostedProgram(echo, limits);
  /** Latest first. */
  private readonly recent: (readonly [index: number, outcome: Uint8Array])[] = [];
  private commands = 0;

  /** Call for each command, in log order. @returns a retry that would get the wrong response, if there is one. */
  keep(
    index: number,
    outcome: Uint8Array,
  ): { index: number; expected: Uint8Array; found: Uint8Array | undefined } | undefined {
    this.program.apply(unchainedRecord({ index, term: 1, pos: 0 }, outcome), 1);
    if (this.recent.unshift([index, outcome]) > retriedMax) this.recent.pop();
    if (++this.commands % commandsPerRestore === 0) this.restart(index);
    for (const [age, [index, expected]] of this.recent.entries()) {
      const [found] = this.program.outcomesOf([index]) ?? [noOutcome];
      const mayBeUnknown = age >= knownMin || expected.length > outcomeBytesMax;
      if (found === undefined ? !mayBeUnknown : !sameBytes(found, expected))
        return { index, expected, found };
    }
    return undefined;
  }

  private restart(index: number): void {
    const { outcomes } = this.program.snapshot();
    this.program = new HostedProgram(echo, limits);
    this.program.restorer().install([...{ [Symbol.iterator]: () => outcomes }], index);
  }
}
