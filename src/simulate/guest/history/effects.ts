/** Compares a history with what the service holds at the end. */
import type { Key, Operation } from "./types.ts";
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

const isAcknowledged = ({ outcome }: Operation): boolean => outcome === "ok";

/** For each key with an acknowledged write, the writes that may have been its last. */
function lastWrites(operations: readonly Operation[]): Operation[][] {
  const writes = operations.filter(
    ({ type, outcome, result }) =>
      type !== "read" && outcome !== "rejected" && !(type === "compareAndSet" && result === false),
  );
  return [...groupByKey(writes).values()].flatMap((group) => {
    const latest = group.findLast(isAcknowledged);
    return latest === undefined ? [] : [group.filter((write) => settledAt(write) > latest.start.order)];
  });
}

export function acknowledgedKeys(operations: readonly Operation[]): Key[] {
  return lastWrites(operations).flatMap(([write]) => write?.key ?? []);
}

export function unreadable(operations: readonly Operation[], key: Key, reason: string): Verdict {
  const involved = lastWrites(operations.filter((operation) => String(operation.key) === String(key))).flat();
  return violation(
    "An acknowledged write cannot be read",
    involved,
    `Reading ${shownValue(key)}: ${reason}.`,
  );
}

/** Represents the value of a key of which only the existence is known. */
export const anyValue: unique symbol = Symbol("any value");

/** @param stored the final value of each key. */
export function checkNoLostWrites(
  operations: readonly Operation[],
  stored: ReadonlyMap<string, unknown>,
): Verdict | undefined {
  const explains = (write: Operation): boolean => {
    const found = stored.get(String(write.key));
    if (write.type !== "write" && write.type !== "compareAndSet") return found != null && found !== false;
    return found === anyValue
      ? writtenValue(write) != null
      : fingerprint(found) === fingerprint(writtenValue(write));
  };
  const keys = lastWrites(operations);
  if (keys.length === 0) return inconclusive("checkNoLostWrites", "acknowledged write", operations);
  const lost = keys.filter((writes) => !writes.some(explains));
  const involved = lost[0]?.filter(isAcknowledged);
  if (involved === undefined) return undefined;
  const key = involved[0]?.key;
  const found = stored.get(String(key));
  const state =
    found === anyValue ? "still exists" : found == null ? "is missing" : `is ${shownValue(found)}`;
  const conclusion = `At the end, ${shownValue(key)} ${state}. Keys affected: ${lost.length} of ${keys.length}.`;
  return violation("An acknowledged write was lost", involved, conclusion);
}

export function checkAtMostOnce(
  operations: readonly Operation[],
  effects: readonly Key[],
): Verdict | undefined {
  if (effects.length === 0) return inconclusive("checkAtMostOnce", "effect", operations);
  const requests = groupByKey(operations.filter(({ type }) => type !== "read"));
  const counts = new Map<string, number>();
  for (const key of effects) counts.set(String(key), (counts.get(String(key)) ?? 0) + 1);
  for (const [key, count] of counts) {
    const involved = requests.get(key) ?? [];
    const conclusion = `${shownValue(key)} took effect ${count === 1 ? "once" : `${count} times`}.`;
    if (involved.length === 0) return violation("An effect belongs to no operation", involved, conclusion);
    if (count > 1) return violation("An operation took effect more than once", involved, conclusion);
    if (involved.every(({ outcome }) => outcome === "rejected"))
      return violation("A rejected operation took effect", involved, conclusion);
  }
  return undefined;
}
