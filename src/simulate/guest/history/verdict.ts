import { inspect } from "node:util";
import type { Operation } from "./types.ts";

/** The result of a check that did not pass. */
export type Verdict =
  | {
      readonly type: "violation";
      readonly message: string;
      readonly lines: readonly string[];
      readonly key: string;
    }
  /** One sentence on why the check proves nothing. */
  | { readonly type: "inconclusive"; readonly message: string };

const operationsShownMax = 12;

/** @param message holds no values, so that it identifies the failure while the run is shrunk. */
export function violation(message: string, involved: readonly Operation[], conclusion: string): Verdict {
  const omitted = involved.length - operationsShownMax;
  const listed = involved.slice(-operationsShownMax).sort((a, b) => a.start.order - b.start.order);
  const lines = [...(omitted > 0 ? [`  … ${omitted} earlier`] : []), ...listed.map(operationLine)];
  return {
    type: "violation",
    message,
    key: String(involved[0]?.key ?? ""),
    lines: [...(lines.length > 0 ? ["The operations involved:"] : []), ...lines, conclusion],
  };
}

/** @param lacking what the history does not have. */
export function inconclusive(check: string, lacking: string, operations: readonly Operation[]): Verdict {
  const error = operations.findLast((operation) => operation.error !== undefined)?.error;
  const cause = error === undefined ? "" : ` (last error: ${error})`;
  return { type: "inconclusive", message: `${check} had no ${lacking} to check${cause}.` };
}

export function shownValue(value: unknown): string {
  return inspect(value, {
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
    maxStringLength: 60,
    maxArrayLength: 10,
  });
}

/** Equal for values that are deeply equal, whatever their realms. */
export function fingerprint(value: unknown): string {
  if (typeof value !== "object" || value === null) return value == null ? "" : `${typeof value} ${value}`;
  // A Buffer's own form shows only its first bytes.
  return inspect(value, {
    customInspect: false,
    depth: null,
    sorted: true,
    maxArrayLength: null,
    maxStringLength: null,
  });
}

export function groupByKey(operations: readonly Operation[]): Map<string, Operation[]> {
  const groups = new Map<string, Operation[]>();
  for (const operation of operations) {
    const group = groups.get(String(operation.key)) ?? [];
    group.push(operation);
    groups.set(String(operation.key), group);
  }
  return groups;
}

/** The last moment at which an operation may have taken effect. */
export function settledAt({ outcome, end }: Operation): number {
  return (outcome === "unknown" ? undefined : end?.order) ?? Number.POSITIVE_INFINITY;
}

/** What a `write` or a `compareAndSet` stores. */
export function writtenValue({ type, value }: Operation): unknown {
  return type === "compareAndSet" ? (value as unknown[])[1] : value;
}

function operationLine({
  type,
  key,
  value,
  outcome,
  result,
  error = "in flight",
  start,
  end,
}: Operation): string {
  const [from, to] = [start, end].map((moment) =>
    (moment ? (moment.micros / 1e6).toFixed(3) : "…").padStart(7),
  );
  const values =
    type === "compareAndSet" ? (value as unknown[]) : type === "add" || type === "read" ? [] : [value];
  const answer =
    outcome !== "ok"
      ? `${outcome} (${error})`
      : type === "add" || type === "write"
        ? "ok"
        : shownValue(result);
  return ` ${from} to${to} s  ${type}(${[key, ...values].map(shownValue).join(", ")}) -> ${answer}`;
}
