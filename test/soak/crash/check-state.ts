import type { Entry } from "#core/base/entry";
import type { StoreOptions } from "#core/storage/log-store";
import { makeEntries, recordOf, TestLog } from "../storage/log-script.ts";
import type { MemoryDisk } from "../storage/memory-disk.ts";
import { type ExpectedState, metaOf, type ScriptedLog } from "./scripted-log.ts";

function fail(message: string): never {
  throw new Error(message);
}

/**
 * Opens the store on a crashed disk and checks the recovered state against the store's guarantees. Then
 * appends entries, saves the term and vote, and checks that both survive another crash.
 * @throws Error if a check fails. Errors from the store propagate.
 */
export function checkState(
  disk: MemoryDisk,
  options: StoreOptions,
  promised: ExpectedState,
  script: ScriptedLog,
): void {
  const log = new TestLog(disk, options);
  const entries = checkRecovered(log, promised, script);
  const { end, meta } = log.recovered;
  const more = makeEntries(end, end.term + 1, [60, 0], 77);
  log.store.append(more);
  const saved = metaOf(meta.term + 1, 0);
  log.store.saveMeta(saved);
  log.disk.run();
  if (log.failures.length > 0) fail(`appending after recovery failed: ${log.failures.join()}`);
  const last = more[more.length - 1]?.index;
  if (log.synced[log.synced.length - 1] !== last || log.saved !== 1)
    fail("writes after recovery were not reported as synced");
  const again = new TestLog(
    log.disk.crashed(() => 0),
    options,
  );
  if (again.recovered.corruptIndexes.length > 0) fail("the log is corrupt after appending to it");
  if (!sameEntries(again.readAll(), [...entries, ...more].slice(again.first - log.first)))
    fail("what was appended after the crash is lost");
  if (again.recovered.meta.term !== saved.term) fail("the term and vote saved after the crash are lost");
}

/** @returns the recovered entries. */
function checkRecovered(log: TestLog, promised: ExpectedState, script: ScriptedLog): Entry[] {
  const { recovered, first } = log;
  if (recovered.corruptIndexes.length > 0)
    fail(`a crash was reported as corruption: ${JSON.stringify(recovered.corruptIndexes)}`);
  const entries = log.readAll();
  if (first > promised.trimmed)
    fail(`entries before ${first} are missing, but only ${promised.trimmed} were trimmed`);
  if (first + entries.length - 1 !== recovered.end.index) fail("the log cannot be read to its end");
  if (!startsWith(entries, promised.acked.slice(first)))
    fail(`of ${promised.acked.length} acknowledged entries not all are there: the log has ${entries.length}`);
  if (!promised.versions.some((version) => startsWith(version.slice(first), entries)))
    fail("the log is not a prefix of what was appended");
  const { term } = recovered.meta;
  if (term < promised.savedMin || term > promised.savedMax)
    fail(`recovered term ${term}, expected ${promised.savedMin} to ${promised.savedMax}`);
  if (JSON.stringify(recovered.meta) !== JSON.stringify(script.meta(term)))
    fail(`term ${term} has the wrong vote or peers`);
  const stage = recovered.identity?.stage;
  if (stage === undefined || !promised.stages.includes(stage)) fail(`stage ${stage} was not saved`);
  return entries;
}

function sameEntries(a: readonly Entry[], b: readonly Entry[]): boolean {
  return a.length === b.length && startsWith(a, b);
}

function startsWith(all: readonly Entry[], first: readonly Entry[]): boolean {
  return (
    first.length <= all.length &&
    first.every((entry, at) => {
      const other = all[at] as Entry;
      // The chained checksum covers all earlier entries, and the byte comparison covers this record.
      return entry.chainCrc === other.chainCrc && recordOf(entry) === recordOf(other);
    })
  );
}
