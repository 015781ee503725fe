/**
 * A linearizability checker for any sequential object: the search of Wing and Gong with Lowe's memoization.
 * It is exponential in the worst case, whereas the log's own checker is a single sweep. It cross-checks that
 * one, and serves custom services.
 */

/** A sequential object. Two states with equal keys are the same state. */
export interface SequentialModel<State, Call> {
  readonly initial: State;
  /**
   * @returns the states that the call may lead to, given its result. Empty if that result is impossible in
   * this state.
   */
  step(state: State, call: Call): readonly State[];
  key(state: State): string;
  /** Whether the call is read-only in every state. Identifying such calls speeds up the search. */
  changesNothing?(call: Call): boolean;
  /**
   * Splits the calls into independent parts (keys, accounts), each of which starts as `initial`. Default: one
   * part.
   */
  partOf?(call: Call): string;
}

/**
 * A call and its time span. `returnedAt` is Infinity if it never returned, in which case it may or may not
 * have taken effect.
 */
export interface TimedCall<Call> {
  readonly call: Call;
  readonly invokedAt: number;
  readonly returnedAt: number;
}

/** The result of `linearizable`. */
export interface Linearizability {
  /**
   * Whether some order of the calls is consistent with real time and with all results. Undefined if the
   * search exceeded its limit.
   */
  readonly holds: boolean | undefined;
  /** The first part that has no such order, or for which the search gave up. */
  readonly part?: string;
}

/** A search state takes about 100 bytes. */
const defaultStatesMax = 2_000_000;

/**
 * Searches for an order of the calls that is consistent with real time and with the model. It gives up after
 * `statesMax` distinct search states in one part, by default 2,000,000.
 */
export function linearizable<State, Call>(
  model: SequentialModel<State, Call>,
  calls: readonly TimedCall<Call>[],
  { statesMax = defaultStatesMax }: { readonly statesMax?: number } = {},
): Linearizability {
  const parts = new Map<string, TimedCall<Call>[]>();
  for (const call of calls) {
    const part = model.partOf?.(call.call) ?? "";
    const others = parts.get(part);
    if (others === undefined) parts.set(part, [call]);
    else others.push(call);
  }
  let unknown: string | undefined;
  // Check short parts first: they find a violation soonest.
  for (const [part, list] of [...parts].sort(([, a], [, b]) => a.length - b.length)) {
    const holds = new LinearizationSearch(model, list, statesMax).run();
    if (holds === false) return { holds, part };
    if (holds === undefined) unknown ??= part;
  }
  return unknown === undefined ? { holds: true } : { holds: undefined, part: unknown };
}

/** One step of the search: which call was linearized next, and in which state. */
interface Taken<State> {
  readonly id: number;
  readonly state: State;
  /** Which of the call's outcomes was chosen. Negative if there was no choice. */
  readonly choice: number;
  /** The values of `low` and `high` before this step. */
  readonly low: number;
  readonly high: number;
}

/**
 * Keeps the events of a history in a linked list in time order. Event `id` is the invocation of call `id`,
 * and event `calls.length + id` is its return. A call may be linearized next if no remaining call returned
 * before it was invoked.
 */
class LinearizationSearch<State, Call> {
  private readonly model: SequentialModel<State, Call>;
  /** The calls that returned, in order of invocation, followed by those that never returned. */
  private readonly calls: readonly TimedCall<Call>[];
  private readonly returned: number;
  private readonly next: Int32Array;
  private readonly previous: Int32Array;
  private readonly head: number;
  private readonly done: Uint8Array;
  private readonly isRead: Uint8Array;
  private left: number;
  /**
   * All calls below `low` are linearized, and none above `high`, so only the range between distinguishes
   * search states.
   */
  private low = 0;
  private high = -1;
  private readonly seen = new Set<string>();
  private readonly statesMax: number;
  private readonly taken: Taken<State>[] = [];

  constructor(model: SequentialModel<State, Call>, calls: readonly TimedCall<Call>[], statesMax: number) {
    const began = [...calls].sort((a, b) => a.invokedAt - b.invokedAt);
    const returned = began.filter(({ returnedAt }) => returnedAt !== Number.POSITIVE_INFINITY);
    this.model = model;
    this.calls = [...returned, ...began.filter(({ returnedAt }) => returnedAt === Number.POSITIVE_INFINITY)];
    this.returned = returned.length;
    this.left = returned.length;
    this.statesMax = statesMax;
    this.done = new Uint8Array(calls.length);
    this.isRead = Uint8Array.from(this.calls, ({ call }) => Number(model.changesNothing?.(call) ?? false));
    this.head = calls.length * 2;
    this.next = new Int32Array(this.head + 1);
    this.previous = new Int32Array(this.head + 1);
    this.link();
  }

  /** At equal times, invocations come before returns, so the calls overlap. */
  private link(): void {
    const { length } = this.calls;
    const at = (moment: number): number => {
      const call = this.calls[moment % length] as TimedCall<Call>;
      return moment < length ? call.invokedAt : call.returnedAt;
    };
    const order = Array.from({ length: length * 2 }, (_, moment) => moment);
    order.sort((a, b) => (at(a) === at(b) ? a - b : at(a) < at(b) ? -1 : 1));
    let before = this.head;
    for (const moment of [...order, this.head]) {
      this.next[before] = moment;
      this.previous[moment] = before;
      before = moment;
    }
  }

  run(): boolean | undefined {
    let state = this.model.initial;
    this.takeReads(state);
    let from = this.first;
    let choice = 0;
    while (this.left > 0) {
      const found = this.find(state, from, choice);
      if (found !== undefined) {
        this.take(found.id, state, found.choice);
        const after = found.state;
        this.takeReads(after);
        if (this.left === 0) return true;
        const mark = this.mark(after);
        if (!this.seen.has(mark)) {
          if (this.seen.size >= this.statesMax) return undefined;
          this.seen.add(mark);
          state = after;
          from = this.first;
          choice = 0;
          continue;
        }
      }
      // Every candidate has been tried, so an earlier choice was wrong.
      const last = this.backtrack();
      if (last === undefined) return false;
      ({ state } = last);
      from = last.id;
      choice = last.choice + 1;
    }
    return true;
  }

  private get first(): number {
    return this.next[this.head] as number;
  }

  /** Finds the next call that can be linearized, starting at event `from`, and its outcome. */
  private find(
    state: State,
    from: number,
    firstChoice: number,
  ): { readonly id: number; readonly choice: number; readonly state: State } | undefined {
    let choice = firstChoice;
    for (let id = from; id < this.calls.length; id = this.next[id] as number) {
      const outcome = this.outcomes(state, id)[choice];
      if (outcome !== undefined) return { id, choice, state: outcome };
      choice = 0;
    }
    return undefined;
  }

  /**
   * Linearizes every possible read immediately. Any valid order stays valid if such a read is moved to its
   * front, so reads need no branching.
   */
  private takeReads(state: State): void {
    for (let id = this.first; id < this.calls.length;) {
      const next = this.next[id] as number;
      if (this.isRead[id] !== 1 || this.outcomes(state, id).length === 0) id = next;
      else {
        this.take(id, state, -1);
        // Removing its return may unblock later calls.
        id = this.first;
      }
    }
  }

  private outcomes(state: State, id: number): readonly State[] {
    return this.model.step(state, (this.calls[id] as TimedCall<Call>).call);
  }

  private take(id: number, state: State, choice: number): void {
    this.taken.push({ id, state, choice, low: this.low, high: this.high });
    this.done[id] = 1;
    if (id < this.returned) {
      this.left -= 1;
      this.high = Math.max(this.high, id);
      while (this.done[this.low] === 1 && this.low < this.returned) this.low += 1;
    }
    for (const moment of [id, this.calls.length + id]) {
      const [before, after] = [this.previous[moment] as number, this.next[moment] as number];
      this.next[before] = after;
      this.previous[after] = before;
    }
  }

  /** Undoes steps up to the last one that had alternatives. @returns that step. */
  private backtrack(): Taken<State> | undefined {
    for (let last = this.taken.pop(); last !== undefined; last = this.taken.pop()) {
      const { id, low, high, choice } = last;
      for (const moment of [this.calls.length + id, id]) {
        this.next[this.previous[moment] as number] = moment;
        this.previous[this.next[moment] as number] = moment;
      }
      this.done[id] = 0;
      if (id < this.returned) this.left += 1;
      this.low = low;
      this.high = high;
      if (choice >= 0) return last;
    }
    return undefined;
  }

  /** The memoization key: the linearized calls and the model's state. */
  private mark(state: State): string {
    const { low, high, done, returned, calls } = this;
    return `${low} ${packFlags(done, low, high + 1)} ${packFlags(done, returned, calls.length)} ${this.model.key(state)}`;
  }
}

/** Packs 15 flags per character, so that no character is a surrogate. */
function packFlags(done: Uint8Array, from: number, to: number): string {
  let text = "";
  for (let i = from; i < to; i += 15) {
    let word = 0;
    for (let bit = 0; bit < 15 && i + bit < to; bit++) word |= (done[i + bit] as number) << bit;
    text += String.fromCharCode(word);
  }
  return text;
}
