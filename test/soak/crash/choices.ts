import { type Choices, everyChoiceUpTo } from "../storage/every-choice.ts";
import type { Choose } from "../storage/memory-inode.ts";

/** A seeded xorshift generator: fast, and random enough for sampling. */
export class Xorshift {
  private state: number;

  constructor(seed: number) {
    // The murmur3 finalizer, so that adjacent seeds produce unrelated sequences.
    let s = (seed ^ 0x9e3779b9) | 0;
    s = Math.imul(s ^ (s >>> 16), 0x85ebca6b);
    s = Math.imul(s ^ (s >>> 13), 0xc2b2ae35);
    this.state = (s ^ (s >>> 16)) | 1;
  }

  /** @returns an integer in [0, 2^32). */
  next(): number {
    let s = this.state;
    s ^= s << 13;
    s ^= s >>> 17;
    s ^= s << 5;
    this.state = s;
    return Math.imul(s, 0x2545f491) >>> 0;
  }

  /** @returns an integer in [0, choices). */
  below(choices: number): number {
    return choices <= 1 ? 0 : Math.floor((this.next() / 0x1_0000_0000) * choices);
  }
}

/** Selects one of `choices` options at decision number `at`. */
type Policy = (at: number, choices: number) => number;

/**
 * Runs `test` with every possible sequence of choices, up to `exhaustiveMax` runs. If there are more, it
 * samples as many again. The first samples take the last option (newest contents) for each prefix, each
 * suffix, each single decision and all but each single decision, and the first option (oldest contents)
 * elsewhere. The rest are random.
 * @returns whether the search was exhaustive.
 */
export function exploreChoices(
  test: (choose: Choose, made: Choices) => void,
  exhaustiveMax: number,
  random: Xorshift,
): boolean {
  if (everyChoiceUpTo(exhaustiveMax, test) !== undefined) return true;
  let runs = 0;
  const follow = (policy: Policy): number => {
    const made: number[] = [];
    test((choices) => {
      const choice = policy(made.length, choices);
      made.push(choice);
      return choice;
    }, made);
    runs += 1;
    return made.length;
  };
  const places = follow((_, choices) => choices - 1);
  for (const policy of shapes(places)) if (runs < exhaustiveMax) follow(policy);
  while (runs < exhaustiveMax) follow((_, choices) => random.below(choices));
  return false;
}

function* shapes(places: number): Generator<Policy> {
  for (let n = 0; n <= places; n++) {
    yield (at, choices) => (at < n ? choices - 1 : 0);
    yield (at, choices) => (at >= n ? choices - 1 : 0);
    yield (at, choices) => (at === n ? choices - 1 : 0);
    yield (at, choices) => (at === n ? 0 : choices - 1);
  }
}
