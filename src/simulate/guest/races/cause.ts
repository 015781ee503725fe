/** Finds the stale read behind an anomaly, and the usual remedy for it. */
import type { Anomaly } from "./judge.ts";
import { commitOf, nameOf } from "./points.ts";
import { otherSide, type SerialRun } from "./runner.ts";
import { hasFoundNothing, isExtension, resultOf, type Side, type Step } from "./steps.ts";

export interface StaleRead {
  readonly step: Step;
  readonly side: Side;
  readonly table: string;
  /** The request's next write to that table, or else to any. */
  readonly write: Step;
}

/**
 * A read of a table that the other request changed afterwards, by a request that went on to write. Of several, the
 * best is one whose request writes after the other one, and that has another result when the other one comes first.
 */
export function staleReadOf(
  steps: readonly Step[],
  held: Side,
  serial: readonly SerialRun[],
  { tables }: Anomaly,
): StaleRead | undefined {
  const isCacheStale = tables.some((table) => table.startsWith("a later "));
  const candidates = steps.flatMap((step, i) => {
    // The miss only leads to the read whose result is then cached.
    if (isCacheStale && step.kind === "redis") return [];
    const { by: side } = step;
    const lastWrite = steps.findLastIndex(({ by, writes }) => by === side && writes.length > 0);
    if (side === undefined || step.locks.length > 0 || lastWrite < i) return [];
    const own = steps.filter(({ by }) => by === side);
    const { shape, nth } = nameOf(step, own);
    const later = serial.find(({ first }) => first !== side)?.traces[side] ?? serial[0]?.traces.B;
    const counterpart = later?.steps.filter((one) => one.shape === shape)[nth];
    const change = counterpart === undefined ? 0.5 : Number(resultOf(counterpart) !== resultOf(step));
    const ownWrites = own.slice(own.indexOf(step)).filter(({ writes }) => writes.length > 0);
    const decisiveWrite =
      ownWrites.findLast(({ writes }) => writes.some((table) => tables.includes(table))) ??
      (steps[lastWrite] as Step);
    return step.reads.flatMap((table) => {
      const write = steps.findLast((one) => one.by === otherSide[side] && one.writes.includes(table));
      if (write === undefined || steps.indexOf(commitOf(write, steps)) < i) return [];
      const actsLater = takesEffectAfter(commitOf(decisiveWrite, steps), write, steps);
      // A query names its main table before those that it joins.
      const tieBreak = Number(side === held) + Number(table === step.reads[0]) / 2;
      const score = 8 * Number(actsLater) + 6 * change + 6 * Number(tables.includes(table)) + tieBreak;
      const next =
        ownWrites.find((one) => one.writes.includes(table) && !isExtension(one)) ?? (ownWrites[0] as Step);
      return [{ step, side, table, write: next, score }];
    });
  });
  return candidates.sort((a, b) => a.score - b.score).at(-1);
}

/** A statement that has waited for a lock takes effect when it ends, just after the one that has released the lock. */
function takesEffectAfter(one: Step, other: Step, steps: readonly Step[]): boolean {
  const timeOf = ({ event }: Step): number =>
    event.kind === "statement" && event.blockers !== undefined && event.end !== undefined
      ? event.end.at + 0.5
      : event.at;
  return (timeOf(one) - timeOf(other) || steps.indexOf(one) - steps.indexOf(other)) > 0;
}

const serialize =
  "Run both requests in SERIALIZABLE transactions and retry on error 40001, or first lock a row that both use with SELECT … FOR UPDATE.";

export function remedyOf(
  anomaly: Anomaly,
  steps: readonly Step[],
  stale: StaleRead | undefined,
  hasStalled: boolean,
  callees: readonly string[],
): string {
  const failedWith = (pattern: RegExp): boolean => steps.some((step) => pattern.test(resultOf(step) ?? ""));
  const hasCalls = anomaly.tables.some((table) =>
    callees.some((host) => table === host || table === `${host} state`),
  );
  const writing = steps.filter(
    (step) => step.by !== undefined && step.writes.length > 0 && !isExtension(step),
  );
  const isRedis = writing.every(({ kind }) => kind === "redis");
  const together = `Put the writes of a request into one ${isRedis ? "MULTI block or Lua script" : "transaction"}.`;
  if (failedWith(/^ERROR 40P01/))
    return "Lock rows in the same order in every transaction, such as by id, or retry after a deadlock.";
  if (anomaly.kind !== "data" && failedWith(/^ERROR 23505|^SQLITE_CONSTRAINT_(UNIQUE|PRIMARYKEY)/))
    return "The unique index protects the data. Handle its error, or use INSERT … ON CONFLICT.";
  if (hasStalled)
    return "A lock can expire while its holder runs. Make the write itself conditional on what was read, or use a lock of the database.";
  if (anomaly.tables.some((table) => table.startsWith("a later ")))
    return "The cache was filled with a value from before the write. Put a version into the key, or fill it under the writer's lock.";
  if (stale === undefined) {
    // A transaction does not lock the rows that another one has yet to insert.
    const needsLock = writing.some(
      (step) => step.shape.startsWith("insert ") || commitOf(step, steps) !== step,
    );
    return anomaly.kind !== "data" ? "" : needsLock && !isRedis ? serialize : together;
  }
  const { step, side, table } = stale;
  const write = stale.write.writes.includes(table) ? stale.write : undefined;
  if (hasCalls)
    return "Claim the work with one conditional write before the call, and give the call an idempotency key.";
  if (step.kind === "redis" && write !== undefined && /^(DEL|UNLINK) /.test(write.shape))
    return "Act only if DEL has removed the key, or use GETDEL.";
  if (step.kind === "redis")
    return /^(get|exists) /i.test(step.shape)
      ? "Use one atomic command, such as INCR or SET … NX, or a Lua script."
      : "Do the read and the write in one Lua script, or WATCH the key and retry.";
  const isReinserted = steps
    .slice(steps.indexOf(stale.write))
    .some(({ by, shape, writes }) => by === side && shape.startsWith("insert ") && writes.includes(table));
  const exclusively =
    step.kind === "sqlite"
      ? "do the read and the write in one transaction, with no await between them"
      : "read the row with SELECT … FOR UPDATE in the same transaction";
  if (write?.shape.startsWith("update "))
    return `Make the update atomic, with the check in its WHERE clause (SET n = n - 1 WHERE n > 0), or ${exclusively}.`;
  if (write?.shape.startsWith("delete ") && isReinserted)
    return `Add a unique index to ${table}, or lock the parent row before its rows are replaced.`;
  if (write?.shape.startsWith("delete ") && hasFoundNothing(write))
    return `Act only if the DELETE has removed a row, or ${exclusively}.`;
  const isLookup =
    (hasFoundNothing(step) || write === step) && !/ ([<>]=?|between|overlaps|&) /.test(step.shape);
  if (write?.shape.startsWith("insert ") && isLookup)
    return `Add a unique index on the columns of ${table} that the read checks, and handle the conflict. If such rows may repeat, lock their parent row instead.`;
  return step.kind === "sqlite"
    ? "Do the read and the write in one transaction, with no await between them."
    : serialize;
}
