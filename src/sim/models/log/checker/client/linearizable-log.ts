import type { Micros } from "../../../../../core/base/units.ts";
import type { Flaw } from "../../../../engine/checker.ts";
import { deletedKey, type History, type KeyedLog, type Operation } from "../../../../engine/history.ts";
import { payloadName } from "../../workload/payload.ts";

/**
 * For each index, the window [`lower`, `upper`] in which its entry must have taken effect, and the operations
 * that set those bounds.
 */
interface Windows {
  readonly lower: Micros[];
  readonly upper: Micros[];
  readonly lowerBy: (Operation | undefined)[];
  readonly upperBy: (Operation | undefined)[];
}

/**
 * Decides exactly whether appends, gets, tails and read-index calls are linearizable. Given the final log,
 * entry i must take effect within its window, and entries take effect in log order. One sweep with the
 * greatest lower bound so far is therefore enough, and the pair that violates it is the smallest
 * counterexample.
 *
 * - An append at index i took effect after it was invoked and before it returned.
 * - A read that saw entry i returned after it took effect. A read that saw the log end before i was invoked
 *   before that.
 */
export function linearizableFlaw(history: History, log: KeyedLog): Flaw | undefined {
  const windows: Windows = { lower: [], upper: [], lowerBy: [], upperBy: [] };
  for (let i = 0; i <= log.length; i++) {
    windows.lower.push(Number.NEGATIVE_INFINITY);
    windows.upper.push(Number.POSITIVE_INFINITY);
  }
  const indexes = new Map<number, number>();
  for (const [index, key] of log.entries()) indexes.set(key, index);
  for (const operation of history.operations) {
    const flaw = note(operation, log, indexes, windows);
    if (flaw !== undefined) return flaw;
  }
  return sweep(history, windows);
}

function note(
  operation: Operation,
  log: KeyedLog,
  indexes: ReadonlyMap<number, number>,
  windows: Windows,
): Flaw | undefined {
  if (operation.kind === "append") {
    for (const key of operation.keys) {
      const index = indexes.get(key);
      if (index === undefined) continue;
      absentBefore(windows, index, operation);
      if (operation.outcome === "ok") presentAfter(windows, index, operation);
    }
    return undefined;
  }
  if (operation.outcome !== "ok") return undefined;
  if (operation.kind === "read-index") return noteEnd(operation, operation.index, log, windows);
  if (operation.kind === "get") {
    if (operation.key === undefined) {
      absentBefore(windows, operation.index, operation);
      return undefined;
    }
    return noteContent(operation, operation.index, operation.key, log, windows);
  }
  for (const [i, key] of operation.keys.entries()) {
    const flaw = noteContent(operation, operation.indexes[i] as number, key, log, windows);
    if (flaw !== undefined) return flaw;
  }
  return noteReached(operation, operation.next - 1, log, windows);
}

function noteContent(
  operation: Operation,
  index: number,
  key: number,
  log: KeyedLog,
  windows: Windows,
): Flaw | undefined {
  const flaw = noteReached(operation, index, log, windows);
  if (flaw !== undefined || log[index] === key || key === deletedKey) return flaw;
  return {
    message: `a client read ${payloadName(key)} at index ${index}, which holds ${payloadName(log[index] as number)}`,
    explanation: `${describe(operation)}.`,
  };
}

function noteReached(operation: Operation, index: number, log: KeyedLog, windows: Windows): Flaw | undefined {
  if (index < 0) return undefined;
  if (index >= log.length) {
    return {
      message: `a client saw index ${index}, but the final log ends at ${log.length - 1}`,
      explanation: `${describe(operation)}.`,
    };
  }
  presentAfter(windows, index, operation);
  return undefined;
}

/** The log was seen to end exactly at `index`. */
function noteEnd(operation: Operation, index: number, log: KeyedLog, windows: Windows): Flaw | undefined {
  const flaw = noteReached(operation, index, log, windows);
  if (flaw === undefined) absentBefore(windows, index + 1, operation);
  return flaw;
}

function absentBefore(windows: Windows, index: number, operation: Operation): void {
  if (index >= windows.lower.length || operation.invokedAt <= (windows.lower[index] as number)) return;
  windows.lower[index] = operation.invokedAt;
  windows.lowerBy[index] = operation;
}

function presentAfter(windows: Windows, index: number, operation: Operation): void {
  if (operation.returnedAt >= (windows.upper[index] as number)) return;
  windows.upper[index] = operation.returnedAt;
  windows.upperBy[index] = operation;
}

function sweep(history: History, windows: Windows): Flaw | undefined {
  let latest = Number.NEGATIVE_INFINITY;
  let latestAt = -1;
  for (let index = 0; index < windows.upper.length; index++) {
    const lower = windows.lower[index] as number;
    if (lower > latest) {
      latest = lower;
      latestAt = index;
    }
    if (latest <= (windows.upper[index] as number)) continue;
    const late = windows.lowerBy[latestAt];
    const early = windows.upperBy[index];
    if (late === undefined || early === undefined) continue;
    return {
      message: `two operations on ${history.group} have no order that agrees with real time`,
      explanation:
        `${describe(early)}, so index ${index} existed by then. ` +
        `${describe(late)}, after that, yet index ${latestAt} did not exist before that call began${latestAt === index ? "" : `, which is impossible: entries take effect in log order`}.`,
    };
  }
  return undefined;
}

/** Describes one operation: client, request, time span and response. */
function describe(operation: Operation): string {
  const span = `${operation.invokedAt}..${operation.returnedAt} us`;
  const who = `client ${operation.client}`;
  switch (operation.kind) {
    case "append": {
      const names = operation.keys.map(payloadName).join(", ");
      const answer = operation.outcome === "ok" ? ` at ${operation.indexes.join(", ")}` : "";
      return `${who} appended ${names}${answer} (${span})`;
    }
    case "get":
      return `${who} read index ${operation.index} and got ${operation.key === undefined ? "end of log" : payloadName(operation.key)} (${span})`;
    case "read-index":
      return `${who} requested the commit index and got ${operation.index} (${span})`;
    case "tail":
      return `${who}'s tail delivered [${operation.from}, ${operation.next}) (${span})`;
    default:
      return who;
  }
}
