import type { Micros } from "../../core/base/units.ts";
import type { RandomStream } from "./random.ts";

/**
 * One random departure from the default: message 17 from n1 to n3 was lost, n2 crashed. `kind` and `key`
 * identify it stably. `value` holds its parameters, if any. `at` is informational, and replay ignores it.
 */
export interface Decision {
  readonly kind: string;
  readonly key: string;
  readonly value?: number | string;
  readonly at?: Micros;
}

/** Called for every decision as it is made. */
export type DecisionListener = (decision: Decision, node: string) => void;

/**
 * Every fault of a run passes through here, so the list of decisions defines the run. In a replay the list
 * replaces randomness: a decision removed from the list does not happen, and no other decision changes.
 */
export class Decisions {
  readonly made: Decision[] = [];
  private readonly replayed: ReadonlyMap<string, ReadonlyMap<string, number | string>> | undefined;
  private readonly now: () => Micros;
  private readonly listener: DecisionListener;
  private readonly recording: boolean;
  private readonly kinds: ReadonlySet<string> | undefined;

  constructor(options: {
    readonly now: () => Micros;
    readonly listener: DecisionListener;
    /** Whether to record the list in `made`. */
    readonly recording: boolean;
    readonly replay: readonly Decision[] | undefined;
    /** If set, only faults of these kinds occur. */
    readonly kinds?: readonly string[] | undefined;
  }) {
    this.now = options.now;
    this.listener = options.listener;
    this.recording = options.recording;
    this.kinds = options.kinds && new Set(options.kinds);
    this.replayed = options.replay === undefined ? undefined : byKindAndKey(options.replay);
  }

  /** Whether decisions of this kind come from the list. For an excluded kind, the list is empty. */
  isReplayed(kind: string): boolean {
    return this.replayed !== undefined || this.kinds?.has(kind) === false;
  }

  /** Numbered decisions of one kind about one subject, such as a link or a node's disk. */
  site(kind: string, subject: string, node: string, stream: RandomStream): Site {
    return new Site(this, { kind, subject, node }, stream, this.replayed?.get(kind));
  }

  /**
   * Makes a single decision. `draw` returns its value, or undefined for the default. The caller that injects
   * the fault also writes it to the trace.
   */
  decide(
    fault: { readonly kind: string; readonly key: string },
    draw: () => string | undefined,
  ): string | undefined {
    const { kind, key } = fault;
    const value = this.isReplayed(kind) ? this.replayed?.get(kind)?.get(key)?.toString() : draw();
    if (value !== undefined && this.recording) this.made.push({ kind, key, value, at: this.now() });
    return value;
  }

  /** The value that `decide` will take from the list, or "" for none. Undefined if it will pick one. */
  recorded({ kind, key }: { readonly kind: string; readonly key: string }): string | undefined {
    return this.isReplayed(kind) ? (this.replayed?.get(kind)?.get(key)?.toString() ?? "") : undefined;
  }

  record(kind: string, key: string, value: number, node: string): void {
    const at = this.now();
    const decision: Decision = value === 1 ? { kind, key, at } : { kind, key, value, at };
    if (this.recording) this.made.push(decision);
    this.listener(decision, node);
  }
}

function byKindAndKey(list: readonly Decision[]): Map<string, Map<string, number | string>> {
  const kinds = new Map<string, Map<string, number | string>>();
  for (const { kind, key, value } of list) {
    const keys = kinds.getOrInsertComputed(kind, () => new Map());
    keys.set(key, value ?? 1);
  }
  return kinds;
}

export class Site {
  private readonly decisions: Decisions;
  private readonly name: { readonly kind: string; readonly subject: string; readonly node: string };
  private readonly stream: RandomStream;
  private readonly isReplayed: boolean;
  private readonly replayed: ReadonlyMap<string, number | string> | undefined;

  constructor(
    decisions: Decisions,
    name: { readonly kind: string; readonly subject: string; readonly node: string },
    stream: RandomStream,
    replayed: ReadonlyMap<string, number | string> | undefined,
  ) {
    this.decisions = decisions;
    this.name = name;
    this.stream = stream;
    this.isReplayed = decisions.isReplayed(name.kind);
    this.replayed = replayed;
  }

  /**
   * Whether decision `n` of this site departs from the default.
   * @param probability in [0, 1], compared as a 32-bit integer.
   */
  occurs(n: number, probability: number): boolean {
    if (!this.isReplayed) {
      // Build the key only for faults that occur.
      if (probability <= 0 || this.stream.draw(n) >= probability * 0x1_0000_0000) return false;
    } else if (this.replayed?.has(`${this.name.subject}#${n}`) !== true) return false;
    this.decisions.record(this.name.kind, `${this.name.subject}#${n}`, 1, this.name.node);
    return true;
  }

  /**
   * Predicts whether `value` would be nonzero, without recording a decision. Lets callers skip costly
   * precondition checks.
   */
  wouldOccur(n: number, probability: number): boolean {
    if (this.isReplayed) return this.replayed?.has(`${this.name.subject}#${n}`) === true;
    return probability > 0 && this.stream.draw(n * 2) < probability * 0x1_0000_0000;
  }

  /** Like `occurs`, but returns a value in [1, high] if the fault occurs, and 0 otherwise. */
  value(n: number, probability: number, high: number): number {
    let value: number;
    if (!this.isReplayed) {
      if (probability <= 0 || this.stream.draw(n * 2) >= probability * 0x1_0000_0000) return 0;
      value = this.stream.between(n * 2 + 1, 1, Math.max(1, high));
    } else {
      value = Number(this.replayed?.get(`${this.name.subject}#${n}`) ?? 0);
      if (value === 0) return 0;
    }
    this.decisions.record(this.name.kind, `${this.name.subject}#${n}`, value, this.name.node);
    return value;
  }
}
