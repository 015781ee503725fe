/** The usual fix for each pattern of race. */
import type { Witness } from "./findings.ts";
import { commitOf } from "./points.ts";
import { hasChanged, hasFoundNothing, isExtension, resultOf, type Step } from "./steps.ts";

const serialize =
  "Run both requests in SERIALIZABLE transactions and retry on error 40001, or first lock a row that both use with SELECT … FOR UPDATE.";

/** @param callees the stand-ins. @returns an empty text if the pattern is not clear. */
export function remedyOf(witness: Witness, callees: readonly string[]): string {
  const { pair, anomaly, trial, stale, stall, isOfMemory, missing } = witness;
  const { steps } = trial;
  const failedWith = (pattern: RegExp): boolean => steps.some((step) => pattern.test(resultOf(step) ?? ""));
  const hasCalls = anomaly.tables.some((table) =>
    callees.some((host) => table === host || table === `${host} state`),
  );
  if (missing !== undefined) return remedyOfCrash(witness, missing, hasCalls);
  const polls = steps.filter(({ isPoll, by, isOfQueue }) => isPoll && by !== undefined && !isOfQueue);
  const isTakenTwice = polls.some(
    (poll) =>
      !hasChanged(poll) &&
      polls.some(
        (other) => other.by !== poll.by && other.host !== poll.host && resultOf(other) === resultOf(poll),
      ),
  );
  if (pair.work.B !== undefined || isTakenTwice)
    return pair.work.A === undefined && !isTakenTwice
      ? "The job can start before the request has committed its writes. Add the job after the commit, or in the same transaction."
      : "Two workers take the same job. Claim it with one statement, such as UPDATE … WHERE id = (SELECT … FOR UPDATE SKIP LOCKED).";
  if (isOfMemory && stale === undefined)
    return "The requests seem to share a variable. Keep each request's values in local variables, or in an AsyncLocalStorage.";
  const writing = steps.filter(
    (step) => step.by !== undefined && step.writes.length > 0 && !isExtension(step),
  );
  const isRedis = writing.every(({ kind }) => kind === "redis");
  const together = `Put the writes of a request into one ${isRedis ? "MULTI block or Lua script" : "transaction"}.`;
  if (failedWith(/^ERROR 40P01/))
    return "Lock rows in the same order in every transaction, such as by id, or retry after a deadlock.";
  if (failedWith(/^ERROR 23505|^SQLITE_CONSTRAINT_(UNIQUE|PRIMARYKEY)/))
    return anomaly.kind === "data"
      ? "The unique index stops one side after its first writes. Handle the conflict, as with INSERT … ON CONFLICT, and put the writes into one transaction."
      : "The unique index protects the data. Handle its error, or use INSERT … ON CONFLICT.";
  if (stall > 0)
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
  const between = steps
    .slice(steps.indexOf(step), steps.indexOf(stale.write))
    .filter(({ by }) => by === side);
  if (
    (hasCalls && steps.some(({ by, kind }) => by === side && kind === "http")) ||
    (pair.work[side] && between.some(({ kind, shape }) => kind === "http" && !shape.startsWith("GET ")))
  )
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
  if (write?.shape.startsWith("update ") && anomaly.kind === "value")
    return "Let the first write win, with the check in the UPDATE's WHERE clause, and return the value that is stored.";
  if (write?.shape.startsWith("update "))
    return `Make the update atomic, with the check in its WHERE clause (SET n = n - 1 WHERE n > 0), or ${exclusively}.`;
  if (write?.shape.startsWith("delete ") && isReinserted)
    return `Add a unique index to ${table}, or lock the parent row before its rows are replaced.`;
  if (write?.shape.startsWith("delete ") && hasFoundNothing(write))
    return `Act only if the DELETE has removed a row, or ${exclusively}.`;
  if (
    write !== undefined &&
    write !== step &&
    /^insert (or ignore |.* on conflict .*do nothing)/.test(write.shape)
  )
    return `Insert into ${table} first, and go on only if that has added a row.`;
  const isLookup =
    (hasFoundNothing(step) || write === step) && !/ ([<>]=?|between|overlaps|&) /.test(step.shape);
  if (write?.shape.startsWith("insert ") && isLookup)
    return `Add a unique index on the columns of ${table} that the read checks, and handle the conflict. If such rows may repeat, lock their parent row instead.`;
  return step.kind === "sqlite"
    ? "Do the read and the write in one transaction, with no await between them."
    : serialize;
}

function remedyOfCrash({ pair, trial: { steps } }: Witness, missing: Step, hasCalls: boolean): string {
  const effectsOf = (side: string): Step[] =>
    steps.filter((step) => step.by === side && hasChanged(step) && !step.isPoll);
  const [before, after] = [effectsOf("A"), effectsOf("B")];
  if (pair.work.A?.kind === "continuation")
    return "Work after the response exists only in memory. Do it before you respond, or store a job for it in the request's transaction.";
  if (pair.work.A !== undefined && after.length === 0)
    return "No worker takes the job again. Let a worker lease a job, and remove it only when it is done, or in the same transaction as its writes.";
  if (hasCalls && before.some(({ kind }) => kind === "http"))
    return `The call takes effect before anything records it. Give it an idempotency key that stays the same when the ${pair.work.A ? "job" : "request"} is repeated, such as the id of a row that is stored first.`;
  if (pair.work.A !== undefined)
    return "A job can run twice. Record its id under a unique key in the same transaction as its writes, and skip it if the id exists.";
  // Next to a database, Redis is most often a cache.
  const stores = before.filter(
    ({ kind, isOfQueue }) => kind !== "redis" || isOfQueue || missing.kind === "redis",
  );
  if (stores.length > 0 && stores.every(({ event }) => event.to === missing.event.to))
    return `Put the writes of the request into one ${missing.kind === "redis" ? "MULTI block or Lua script" : "transaction"}.`;
  return "No transaction covers both systems. Store what remains to be done with the first write, in an outbox table, and let a worker do it.";
}
