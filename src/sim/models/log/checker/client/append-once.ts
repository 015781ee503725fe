import type { Flaw } from "../../../../engine/checker.ts";
import {
  type AppendOperation,
  foreignKey,
  type History,
  internalKey,
  type KeyedLog,
} from "../../../../engine/history.ts";
import { payloadName } from "../../workload/payload.ts";

/**
 * Every acknowledged append is in the final log exactly once, at the index that was returned to its client. A
 * rejected append is absent, an append with an unknown outcome appears at most once, and every entry was sent
 * by a client.
 */
export function appendOnceFlaw(history: History, log: KeyedLog): Flaw | undefined {
  const indexes = new Map<number, number>();
  for (const [index, key] of log.entries()) {
    if (key === internalKey) continue;
    const before = indexes.get(key);
    if (key !== foreignKey && before !== undefined) {
      return {
        message: `the payload ${payloadName(key)} appears in ${history.group} twice`,
        explanation: `At index ${before} and at index ${index}, though its client sent it once.`,
      };
    }
    indexes.set(key, index);
  }
  for (const operation of history.operations) {
    if (operation.kind !== "append") continue;
    const flaw = operationFlaw(history, operation, indexes);
    if (flaw !== undefined) return flaw;
    for (const key of operation.keys) indexes.delete(key);
  }
  return phantomFlaw(history, indexes);
}

function operationFlaw(
  history: History,
  operation: AppendOperation,
  indexes: ReadonlyMap<number, number>,
): Flaw | undefined {
  if (operation.outcome === "unknown") return undefined;
  if (operation.outcome === "ok" && operation.indexes.length !== operation.keys.length) {
    return {
      message: `an append of ${operation.keys.length} entries to ${history.group} was acknowledged with ${operation.indexes.length} indexes`,
      explanation: `Client ${operation.client} received the response at ${operation.returnedAt} us.`,
    };
  }
  for (const [i, key] of operation.keys.entries()) {
    const acked = operation.outcome === "ok" ? operation.indexes[i] : undefined;
    const actual = indexes.get(key);
    if (acked === actual && (acked !== undefined || operation.outcome === "failed")) continue;
    const name = payloadName(key);
    if (operation.outcome === "failed") {
      return {
        message: `the append of ${name} was rejected, but is in ${history.group} at index ${actual}`,
        explanation: `Client ${operation.client} received a definite failure at ${operation.returnedAt} us.`,
      };
    }
    return {
      message: `the acknowledged append of ${name} is not at its index ${acked} of ${history.group}`,
      explanation: `Client ${operation.client} received the acknowledgement at ${operation.returnedAt} us; the final log ${actual === undefined ? "does not contain it" : `has it at index ${actual}`}.`,
    };
  }
  return undefined;
}

function phantomFlaw(history: History, left: ReadonlyMap<number, number>): Flaw | undefined {
  for (const [key, index] of left) {
    return {
      message: `index ${index} of ${history.group} holds an entry that no client appended`,
      explanation: `It holds ${payloadName(key)}, and the history has no append of it.`,
    };
  }
  return undefined;
}
