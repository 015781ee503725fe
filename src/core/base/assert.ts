/** A bug in quorumlog itself: a named invariant does not hold. External faults are `LogError`s. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
  /** The invariant, as an English sentence. */
  readonly invariant: string;

  constructor(invariant: string) {
    super(`invariant broken: ${invariant}`);
    this.invariant = invariant;
  }
}

/**
 * Whether assertions throw. They are always on, including in production. Only mutation testing disables them,
 * for one simulated run, to show that the checkers find an injected bug without help from assertions.
 */
export const assertions: { enabled: boolean } = { enabled: true };

/**
 * Throws unless `condition` holds. `invariant` states what should be true, and names the finding in reports.
 */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition && assertions.enabled) throw new AssertionError(invariant);
}

/**
 * Asserts that a value is present where the compiler cannot prove it. Unlike `assert`, it cannot be disabled.
 */
export function required<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new AssertionError(what);
  return value;
}

/** The end of a `switch` over a union: the compiler proves that it is never reached. */
export function unreachable(value: never): never {
  throw new AssertionError(`a known variant, not ${JSON.stringify(value)}`);
}
