import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import type { MachineCounts } from "../scenario.ts";
import type { FaultSettings, KnobPath } from "../settings.ts";
import { calmSettings, isNemesisKnob, knobPaths } from "../settings.ts";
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

export interface Shrunk {
  readonly smallest: Candidate;
  /** Whether removing any single fault made the run pass, with every seed that was tried. */
  readonly minimal: boolean;
}

/** When a run violated the property, and the decisions made until then. */
export interface Failure {
  readonly at: Micros;
  readonly decisions: readonly Decision[];
}

/** A change to a candidate. */
type Change = Partial<Omit<Candidate, "seed">>;

/**
 * Removing a fault shifts everything after it, including the moment at which a bug appears. A smaller run is
 * therefore tried with several seeds before it counts as passing. The smaller the run, the less each seed
 * costs.
 */
const seedsForAll = 12;
const seedsForSome = 4;
const seedsForOne = 6;

/** The search space. */
export interface ShrinkOptions {
  /** Seeds to try besides the one that failed. */
  readonly seeds: readonly number[];
  /** Sizes of the log's group. */
  readonly nodes: readonly number[];
  /** The fewest machines of each kind that the service works with. */
  readonly rolesMin?: MachineCounts;
  /** Called with each smaller failing run, so that a caller that stops early has the best one so far. */
  readonly progress?: (smallest: Candidate) => void;
}

/**
 * Shrinks a failing run while it still violates the same property: shorter, with more default settings, and
 * with fewer faults, nodes and clients. Yields each candidate, and expects its failure back, or undefined if
 * it did not fail that way.
 */
export function* shrink(
  found: Candidate,
  failedAt: Micros,
  options: ShrinkOptions,
): Generator<Candidate, Shrunk, Failure | undefined> {
  return yield* new Shrinker(found, failedAt, options).run();
}

type Search<Result> = Generator<Candidate, Result, Failure | undefined>;

class Shrinker {
  private smallest: Candidate;
  private failedAt: Micros;
  private readonly options: ShrinkOptions;

  constructor(found: Candidate, failedAt: Micros, options: ShrinkOptions) {
    this.smallest = found;
    this.failedAt = failedAt;
    this.options = options;
  }

  *run(): Search<Shrunk> {
    yield* this.shorten();
    yield* this.tryShorterRuns();
    yield* this.dropFaults();
    yield* this.reduceTopology();
    yield* this.resetSettings();
    const minimal = yield* this.dropOneByOne();
    yield* this.shorten();
    return { smallest: this.smallest, minimal };
  }

  /**
   * Whether the run still fails after this change, with any of several seeds. If so, it becomes the smallest
   * run.
   */
  private *failsWith(change: Change, seeds: number): Search<boolean> {
    const { seed: first } = this.smallest;
    const others = this.options.seeds.filter((seed) => seed !== first);
    for (const seed of [first, ...others].slice(0, seeds)) {
      const candidate = { ...this.smallest, ...change, seed };
      const failure = yield candidate;
      if (failure === undefined) continue;
      // Decisions that never took effect can be dropped for free.
      this.smallest = { ...candidate, decisions: failure.decisions };
      this.failedAt = failure.at;
      this.options.progress?.(this.smallest);
      return true;
    }
    return false;
  }

  /** Faults after the failure cannot have caused it. */
  private *shorten(): Search<void> {
    const { duration } = this.smallest;
    if (this.failedAt < duration) yield* this.failsWith({ duration: this.failedAt + millisecond }, 1);
    // A failure that appears only after healing may not need a long fault phase.
    else if (duration > 100 * millisecond && (yield* this.failsWith({ duration: duration >>> 1 }, 2)))
      yield* this.shorten();
  }

  /** Another seed may show the bug sooner, which makes every later step cheaper. */
  private *tryShorterRuns(): Search<void> {
    const { duration } = this.smallest;
    for (const parts of [8, 4, 2]) {
      const shorter = Math.floor(duration / parts);
      if (shorter > second && (yield* this.failsWith({ duration: shorter }, seedsForSome))) return;
    }
  }

  /** Most bugs need few faults, and many need none, so try removing the largest sets first. */
  private *dropFaults(): Search<void> {
    const { decisions } = this.smallest;
    if (decisions.length === 0 || (yield* this.failsWith({ decisions: [] }, seedsForAll))) return;
    if (!(yield* this.failsWith({ decisions: decisions.filter(isNemesisFault) }, seedsForAll)))
      yield* this.dropKinds();
    yield* this.dropParts();
  }

  /** Removes all faults of one kind at a time. */
  private *dropKinds(): Search<void> {
    const kinds = new Set(this.smallest.decisions.map(({ kind }) => kind));
    for (const kind of kinds) {
      const rest = this.smallest.decisions.filter((one) => one.kind !== kind);
      yield* this.failsWith({ decisions: rest }, seedsForSome);
    }
  }

  /** Removes half of the faults at a time, then a quarter, and so on. */
  private *dropParts(): Search<void> {
    for (let size = this.smallest.decisions.length >>> 1; size > 1; size >>>= 1)
      yield* this.dropEach(size, seedsForSome);
  }

  /** Removes single faults until none can be removed. @returns true: the result is minimal. */
  private *dropOneByOne(): Search<boolean> {
    while (yield* this.dropEach(1, seedsForOne));
    return true;
  }

  /**
   * Removes groups of `size` faults, latest first, since those are least likely to matter. @returns whether
   * any were removed.
   */
  private *dropEach(size: number, seeds: number): Search<boolean> {
    let dropped = false;
    for (let end = this.smallest.decisions.length; end > 0; end -= size) {
      const { decisions } = this.smallest;
      const rest = [...decisions.slice(0, Math.max(0, end - size)), ...decisions.slice(end)];
      if (yield* this.failsWith({ decisions: rest }, seeds)) dropped = true;
    }
    return dropped;
  }

  private *reduceTopology(): Search<void> {
    const { nodes } = this.smallest;
    for (const size of [...this.options.nodes].sort((a, b) => a - b))
      if (size < nodes && (yield* this.failsWith({ nodes: size }, seedsForSome))) break;
    for (const [kind, min] of Object.entries(this.options.rolesMin ?? {})) yield* this.reduceRole(kind, min);
    for (const clients of [1, 2]) {
      const settings = { ...this.smallest.settings, "load.clients": clients };
      if (yield* this.failsWith({ settings }, seedsForSome)) break;
    }
  }

  private *reduceRole(kind: string, min: number): Search<void> {
    const { roles } = this.smallest;
    for (let count = min; count < (roles[kind] ?? 0); count++)
      if (yield* this.failsWith({ roles: { ...roles, [kind]: count } }, seedsForSome)) return;
  }

  /**
   * Resets latencies, disks and clocks to their defaults: all together, or one kind at a time. Nemesis
   * intervals are kept, because they determine when the faults occur.
   */
  private *resetSettings(): Search<void> {
    const part = (path: KnobPath): string => path.split(".")[0] ?? "";
    const paths = knobPaths.filter((path) => !isNemesisKnob(path) && path !== "load.clients");
    if (yield* this.failsWith({ settings: this.withDefaults(paths) }, seedsForSome)) return;
    for (const kind of new Set(paths.map(part)))
      yield* this.failsWith(
        { settings: this.withDefaults(paths.filter((path) => part(path) === kind)) },
        seedsForSome,
      );
  }

  private withDefaults(paths: readonly KnobPath[]): FaultSettings {
    const resetSettings = calmSettings();
    const settings = { ...this.smallest.settings };
    for (const path of paths) settings[path] = resetSettings[path];
    return settings;
  }
}

/** Whether a decision is a nemesis fault, and not one of the many small network and disk faults. */
function isNemesisFault({ kind, key }: Decision): boolean {
  return key.startsWith(`${kind}#`);
}
