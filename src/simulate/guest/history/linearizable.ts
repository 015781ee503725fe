/** Checks a client's history for linearizability, key by key, and reduces a violation to a few operations. */
import { linearizable, type SequentialModel } from "../../../sim/engine/linearizability/wgl.ts";
import type { Model, Operation } from "./types.ts";
import {
  fingerprint,
  groupByKey,
  inconclusive,
  settledAt,
  shownValue,
  type Verdict,
  violation,
  writtenValue,
} from "./verdict.ts";

/** These keep the check of one key within the watchdog's default. */
const statesMax = 200_000;
const reductionStepsMax = 1_000_000;

interface State {
  readonly value: unknown;
  readonly print: string;
  /** How many operations of each series have been applied. */
  readonly applied: readonly number[];
}

interface Call {
  readonly operation: Operation;
  /** The fingerprints of the value that it expects or returns, and of the one that it writes. */
  readonly observed: string;
  readonly written: string;
  /** Equal operations with unknown outcomes are interchangeable, so they are tried in only one order. */
  readonly series: { readonly id: number; readonly position: number } | undefined;
}

const isRegisterOperation = ({ type }: Operation): boolean =>
  ["read", "write", "compareAndSet"].includes(type);
const isMismatch = ({ type, outcome, result }: Operation): boolean =>
  type === "compareAndSet" && outcome === "ok" && result === false;
const isReadOnly = (operation: Operation): boolean => operation.type === "read" || isMismatch(operation);
const observedValue = ({ type, value, result }: Operation): unknown =>
  type === "compareAndSet" ? (value as unknown[])[0] : result;

/**
 * @param model its `step` must not change its argument.
 * @param onProgress called before each bounded part of the work.
 */
export function checkLinearizable(
  operations: readonly Operation[],
  model: Model,
  onProgress?: () => void,
): Verdict | undefined {
  const effective = operations.filter(
    ({ type, outcome }) => outcome === "ok" || (outcome === "unknown" && type !== "read"),
  );
  const other = effective.find((operation) => !isRegisterOperation(operation));
  if (other !== undefined && model.step === undefined)
    throw new TypeError(
      `checkLinearizable needs a model with \`step\` for operations of type "${other.type}".`,
    );
  const succeeded = effective.filter(({ outcome }) => outcome === "ok");
  if (succeeded.every(({ type }) => type === "write"))
    return inconclusive("checkLinearizable", "result", operations);
  let verdict = succeeded.every(isReadOnly)
    ? inconclusive("checkLinearizable", "acknowledged write", operations)
    : undefined;
  for (const [key, group] of [...groupByKey(effective)].sort(([, a], [, b]) => a.length - b.length)) {
    onProgress?.();
    const checker = new KeyChecker(model);
    const holds = checker.holds(group);
    if (holds === false) {
      onProgress?.();
      const conclusion = `No order of these explains their results, starting from ${shownValue(model.initial)}.`;
      return violation("The history is not linearizable", checker.reduce(group), conclusion);
    }
    if (holds === undefined) {
      const message = `checkLinearizable gave up, because too many operations on ${shownValue(key)} overlap. Use more keys or fewer clients.`;
      verdict = { type: "inconclusive", message };
    }
  }
  return verdict;
}

class KeyChecker implements SequentialModel<State, Call> {
  readonly initial: State;
  private readonly model: Model;
  private steps = 0;
  /** The start of the latest operation that a search has tried. */
  private reached = 0;

  constructor(model: Model) {
    this.model = model;
    this.initial = { value: model.initial, print: fingerprint(model.initial), applied: [] };
  }

  key({ print }: State): string {
    return print;
  }

  changesNothing({ operation }: Call): boolean {
    return isReadOnly(operation);
  }

  step(state: State, { operation, observed, written, series }: Call): State[] {
    this.steps += 1;
    this.reached = Math.max(this.reached, operation.start.order);
    if (isReadOnly(operation))
      return (state.print === observed) === (operation.type === "read") ? [state] : [];
    if (operation.type === "compareAndSet" && state.print !== observed) return [];
    let { applied } = state;
    if (series !== undefined) {
      if ((applied[series.id] ?? 0) !== series.position) return [];
      applied = Object.assign([...applied], { [series.id]: series.position + 1 });
    }
    if (isRegisterOperation(operation)) return [{ value: writtenValue(operation), print: written, applied }];
    const next = Object(this.model.step?.(state.value, operation));
    if (!("state" in next))
      throw new TypeError("The `step` of a model must return { state } or { state, result }.");
    const isWrong = operation.outcome === "ok" && "result" in next && fingerprint(next.result) !== observed;
    return isWrong ? [] : [{ value: next.state, print: fingerprint(next.state), applied }];
  }

  /** @param operations in the order of their starts. @returns undefined if the search gave up. */
  holds(operations: readonly Operation[]): boolean | undefined {
    const lastOfSeries = new Map<string, Call["series"]>();
    const unknown = operations.filter(({ outcome }) => outcome === "unknown");
    const calls = without(operations, unknown).map((operation) => {
      let series: Call["series"];
      if (operation.outcome === "unknown") {
        const name = fingerprint([operation.type, operation.value]);
        const { id, position } = lastOfSeries.get(name) ?? { id: lastOfSeries.size, position: -1 };
        series = { id, position: position + 1 };
        lastOfSeries.set(name, series);
      }
      const [observed, written] = [
        fingerprint(observedValue(operation)),
        fingerprint(writtenValue(operation)),
      ];
      return {
        call: { operation, observed, written, series },
        invokedAt: operation.start.order,
        returnedAt: settledAt(operation),
      };
    });
    return linearizable(this, calls, { statesMax }).holds;
  }

  /** A part that proves the violation, of the history that `holds` has just rejected. */
  reduce(history: readonly Operation[]): readonly Operation[] {
    this.steps = 0;
    const fails = (part: readonly Operation[]): boolean =>
      this.steps < reductionStepsMax && this.holds(part) === false;
    const operations = failingWindow(history, this.reached, fails);
    let kept = operations;
    const ends = operations
      .map(settledAt)
      .filter(Number.isFinite)
      .sort((a, b) => a - b);
    for (let [low, high] = [0, ends.length]; low < high;) {
      const middle = (low + high) >> 1;
      const prefix = asOf(operations, ends[middle] ?? 0);
      if (fails(prefix)) [kept, high] = [prefix, middle];
      else low = middle + 1;
    }
    const write = kept.findLast(
      (operation) =>
        operation.type === "write" && operation.outcome === "ok" && fails(since(kept, operation)),
    );
    if (write !== undefined) kept = since(kept, write);
    for (let size = kept.length; size > 0;) {
      const before = kept;
      for (let from = 0; from < before.length && this.steps < reductionStepsMax; from += size) {
        const smaller = without(
          kept,
          before.slice(from, from + size).filter((operation) => operation !== write),
        );
        this.steps += kept.length;
        if (smaller.length < kept.length && fails(smaller)) kept = smaller;
      }
      if (size > 1 || kept === before) size >>= 1;
    }
    return kept;
  }
}

/** A search stops near the violation. Starting there avoids searching a long history many times. */
function failingWindow(
  operations: readonly Operation[],
  reached: number,
  fails: (part: readonly Operation[]) => boolean,
): readonly Operation[] {
  const center = operations.findLastIndex(({ start }) => start.order <= reached);
  for (let radius = 1; radius < operations.length; radius *= 2) {
    const prefix = asOf(operations, operations[center + radius]?.start.order ?? Number.POSITIVE_INFINITY);
    const from = operations[center - radius]?.start.order ?? -1;
    const write = prefix.findLast((operation) => operation.type === "write" && settledAt(operation) < from);
    const window = write === undefined ? prefix : since(prefix, write);
    if (fails(window)) return window;
  }
  return operations;
}

/** The history as it was known at one moment. */
function asOf(operations: readonly Operation[], order: number): Operation[] {
  return operations
    .filter(({ start }) => start.order <= order)
    .flatMap((operation) => (settledAt(operation) <= order ? [operation] : inFlight(operation)));
}

/** The history from an acknowledged write on. Results that may depend on the earlier state are ignored. */
function since(operations: readonly Operation[], write: Operation): Operation[] {
  return operations
    .filter((operation) => settledAt(operation) > write.start.order)
    .flatMap((operation) =>
      operation.type === "write" || operation.start.order > settledAt(write)
        ? [operation]
        : inFlight(operation),
    );
}

/** An operation without its result. A read then says nothing. */
function inFlight(operation: Operation): Operation[] {
  const { start, type, key, value, outcome } = operation;
  if (outcome === "unknown") return [operation];
  return isReadOnly(operation) ? [] : [{ start, type, key, value, outcome: "unknown" }];
}

/**
 * Removes those candidates whose absence cannot cause a violation: reads, and writes whose values no remaining
 * operation may have observed.
 */
function without(operations: readonly Operation[], candidates: readonly Operation[]): Operation[] {
  const removable = new Set(candidates);
  const rest = operations.filter((operation) => !(removable.has(operation) && isReadOnly(operation)));
  if (rest.some((operation) => isMismatch(operation) || !isRegisterOperation(operation))) return rest;
  const observed = new Set(
    rest.filter(({ type }) => type !== "write").map((operation) => fingerprint(observedValue(operation))),
  );
  return rest.filter(
    (operation) => !removable.has(operation) || observed.has(fingerprint(writtenValue(operation))),
  );
}
