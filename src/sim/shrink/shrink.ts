import { type Micros, millisecond, second } from "../../core/base/units.ts";
import type { MachineCounts } from "../engine/scenario.ts";
import {
  calmSettings,
  type FaultSettings,
  isNemesisKnob,
  type KnobPath,
  knobPaths,
} from "../faults/settings.ts";
import type { Decision } from "../world/decisions.ts";

/** A reproducible run: the decisions determine the faults, and the seed determines the rest. */
export interface Candidate {
  readonly seed: number;
  /** The size of the log's group. */
  readonly nodes: number;
  /** Machines of a service. */
  readonly roles: MachineCounts;
  readonly duration: Micros;
  readonly settings: Readonly<FaultSettings>;
  readonly decisions: readonly Decision[];
}

/** A run to try. With `faultKinds`, the seed picks new faults of these kinds, and `decisions` is ignored. */
export interface Attempt extends Candidate {
  readonly faultKinds?: readonly string[];
}

export interface Shrunk {
  readonly smallest: Candidate;
  /** Whether removing any single fault made the run pass. False if the budget ran out before that was known. */
  readonly minimal: boolean;
}

/** When a run violated the property, and the decisions made until then. */
export interface Failure {
  readonly at: Micros;
  readonly decisions: readonly Decision[];
}

/** The search space. */
export interface ShrinkOptions {
  /** Seeds to try besides the one that failed. */
  readonly seeds: readonly number[];
  /** Sizes of the log's group. */
  readonly nodes: readonly number[];
  /** The fewest machines of each kind that the service works with. */
  readonly rolesMin?: MachineCounts;
  /** The budget, in runs of the original length. A shorter run uses a part of one. Default: no limit. */
  readonly runsMax?: number;
  /** Called with each smaller failing run, so that a caller that stops early has the best one so far. */
  readonly progress?: (smallest: Candidate) => void;
}

/** With fewer faults, a bug that appeared during the faults may appear this much later. */
export const laterMax: Micros = 3 * second;

/**
 * Removing a fault shifts everything after it, including the moment at which a bug appears. A smaller run is
 * therefore tried with several seeds. These are the shares of the budget, in runs, that one such step may use.
 */
const effort = { sameSeed: 0, small: 0.3, medium: 1, large: 4 } as const;

/**
 * Shrinks a failing run while it still violates the same property. It cuts time and whole classes of faults
 * first, because that makes every later run cheap, and then single faults, machines and settings. Yields each
 * attempt, and expects its failure back, or undefined if it did not fail that way.
 */
export function* shrink(found: Candidate, failedAt: Micros, options: ShrinkOptions): Search<Shrunk> {
  return yield* new Shrinker(found, failedAt, options).run();
}

type Search<Result> = Generator<Attempt, Result, Failure | undefined>;
type Change = Partial<Omit<Attempt, "seed">>;

class Shrinker {
  private smallest: Candidate;
  private failedAt: Micros;
  private readonly options: ShrinkOptions;
  /** The simulated time of a run of the original length. */
  private readonly runLength: Micros;
  /** In runs of that length. */
  private spent = 0;
  /** Each search for new faults continues with seeds that no earlier one has tried. */
  private nextSeed = 0;

  constructor(found: Candidate, failedAt: Micros, options: ShrinkOptions) {
    this.smallest = found;
    this.failedAt = failedAt;
    this.options = options;
    this.runLength = Math.max(found.duration, failedAt);
  }

  *run(): Search<Shrunk> {
    const { duration } = this.smallest;
    const kinds = kindsOf(this.smallest.decisions.filter(isNemesisFault));
    yield* this.shorten();
    yield* this.dropClasses();
    yield* this.failSooner(kinds, duration);
    yield* this.dropKinds();
    yield* this.failSooner(kindsOf(this.smallest.decisions), this.smallest.duration >>> 1);
    for (let size = this.smallest.decisions.length >>> 1; size > 1; size >>>= 1) yield* this.dropEach(size);
    while (yield* this.dropEach(1));
    let minimal = !this.isExhausted;
    const { smallest } = this;
    yield* this.reduceTopology();
    yield* this.resetSettings();
    // A simpler world may need fewer faults, or other ones.
    if (this.smallest !== smallest) {
      while (yield* this.dropEach(1));
      minimal = !this.isExhausted;
    }
    return { smallest: this.smallest, minimal: minimal || this.smallest.decisions.length === 0 };
  }

  private get isExhausted(): boolean {
    return this.spent >= (this.options.runsMax ?? Number.POSITIVE_INFINITY);
  }

  /**
   * Whether the run still fails after this change, with its own seed or with another. If so, it becomes the
   * smallest run. @param runs the share of the budget that this step may use.
   */
  private *failsWith(change: Change, runs: number): Search<boolean> {
    const until = this.spent + runs;
    for (const seed of this.seedsFor(change)) {
      if (this.isExhausted) return false;
      if (yield* this.attempt({ ...this.smallest, ...change, seed })) {
        if (this.failedAt + second < this.smallest.duration) yield* this.shorten();
        return true;
      }
      if (this.spent >= until) break;
    }
    return false;
  }

  private *seedsFor({ faultKinds }: Change): Generator<number> {
    const { seeds } = this.options;
    const own = this.smallest.seed;
    if (faultKinds === undefined) yield* [own, ...seeds.filter((seed) => seed !== own)];
    else for (const _ of seeds) yield seeds[this.nextSeed++ % seeds.length] ?? own;
  }

  private *attempt(attempt: Attempt): Search<boolean> {
    const afterFaults = Math.max(laterMax, this.failedAt - this.smallest.duration);
    const failure = yield attempt;
    this.spent += Math.max(second, failure?.at ?? attempt.duration + afterFaults) / this.runLength;
    if (failure === undefined || failure.decisions.length > this.smallest.decisions.length) return false;
    const { faultKinds: _, ...candidate } = attempt;
    // Decisions that never took effect are dropped for free.
    this.smallest = { ...candidate, decisions: failure.decisions };
    this.failedAt = failure.at;
    this.options.progress?.(this.smallest);
    return true;
  }

  /** Faults after the failure cannot have caused it. */
  private *shorten(): Search<void> {
    const { duration } = this.smallest;
    if (this.failedAt < duration)
      yield* this.failsWith({ duration: this.failedAt + millisecond }, effort.sameSeed);
    // A failure that appears only after healing may not need a long fault phase.
    else if (
      duration > 100 * millisecond &&
      (yield* this.failsWith({ duration: duration >>> 1 }, effort.sameSeed))
    )
      yield* this.shorten();
  }

  /** Many bugs need no fault, and most need none of the many small ones. */
  private *dropClasses(): Search<void> {
    const { decisions } = this.smallest;
    if (decisions.length === 0 || (yield* this.failsWith({ decisions: [] }, effort.medium))) return;
    if (!decisions.every(isNemesisFault))
      yield* this.failsWith({ decisions: decisions.filter(isNemesisFault) }, effort.medium);
  }

  /**
   * Searches other seeds for the same failure, with new faults of these kinds. Many short runs find a bug for
   * about the same cost as a few long ones, and have far fewer faults.
   */
  private *failSooner(faultKinds: readonly string[], durationMax: Micros): Search<void> {
    for (let duration = 4 * second; duration <= durationMax; duration *= 2) {
      const { decisions } = this.smallest;
      const hasSmallFaults = decisions.some(({ kind }) => !faultKinds.includes(kind));
      if (decisions.length <= 1 || (!hasSmallFaults && duration >= this.smallest.duration)) return;
      if (yield* this.failsWith({ duration, faultKinds }, effort.large)) return;
    }
  }

  /** Removes all faults of one kind at a time, the most frequent first. */
  private *dropKinds(): Search<void> {
    for (const kind of kindsOf(this.smallest.decisions)) {
      const { decisions } = this.smallest;
      const rest = decisions.filter((one) => one.kind !== kind);
      const runs = 2 * rest.length < decisions.length ? effort.medium : effort.small;
      if (rest.length < decisions.length) yield* this.failsWith({ decisions: rest }, runs);
    }
  }

  /**
   * Removes groups of `size` faults, latest first, since that shifts the least. @returns whether any were
   * removed.
   */
  private *dropEach(size: number): Search<boolean> {
    let dropped = false;
    for (let end = this.smallest.decisions.length; end > 0; end -= size) {
      const { decisions } = this.smallest;
      const rest = [...decisions.slice(0, Math.max(0, end - size)), ...decisions.slice(end)];
      if (rest.length === decisions.length) continue;
      if (yield* this.failsWith({ decisions: rest }, effort.small)) dropped = true;
    }
    return dropped;
  }

  private *reduceTopology(): Search<void> {
    const { nodes } = this.smallest;
    for (const size of [...this.options.nodes].sort((a, b) => a - b))
      if (size < nodes && (yield* this.failsWith({ nodes: size }, effort.small))) break;
    for (const [kind, min] of Object.entries(this.options.rolesMin ?? {})) yield* this.reduceRole(kind, min);
    for (const clients of [1, 2]) {
      const settings = { ...this.smallest.settings, "load.clients": clients };
      if (yield* this.failsWith({ settings }, effort.small)) break;
    }
  }

  private *reduceRole(kind: string, min: number): Search<void> {
    const { roles } = this.smallest;
    for (let count = min; count < (roles[kind] ?? 0); count++)
      if (yield* this.failsWith({ roles: { ...roles, [kind]: count } }, effort.small)) return;
  }

  /**
   * Resets latencies, disks and clocks to their defaults: all together, or one kind at a time. Nemesis
   * intervals are kept, because they determine when the faults occur.
   */
  private *resetSettings(): Search<void> {
    const part = (path: KnobPath): string => path.split(".")[0] ?? "";
    const defaults = calmSettings();
    const paths = knobPaths.filter(
      (path) =>
        !isNemesisKnob(path) && path !== "load.clients" && this.smallest.settings[path] !== defaults[path],
    );
    const reset = (some: readonly KnobPath[]): Search<boolean> => {
      const settings = { ...this.smallest.settings };
      for (const path of some) settings[path] = defaults[path];
      return this.failsWith({ settings }, effort.small);
    };
    if (paths.length === 0 || (yield* reset(paths))) return;
    for (const kind of new Set(paths.map(part))) yield* reset(paths.filter((path) => part(path) === kind));
  }
}

/** The kinds of these faults, the most frequent first. */
function kindsOf(decisions: readonly Decision[]): string[] {
  const counts = new Map<string, number>();
  for (const { kind } of decisions) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a).map(([kind]) => kind);
}

/**
 * Whether a decision is a nemesis fault, and not one of the many small network and disk faults.
 */
export function isNemesisFault({ kind, key }: Decision): boolean {
  return key.startsWith(`${kind}#`);
}
