import type { Task } from "../../core/base/task.ts";
import type { Segment } from "../../core/stream/segment.ts";
import { truncateStream } from "../../core/stream/stream-removal.ts";
import { countRecords, lastRecordOf, scanStream } from "../../core/stream/stream-scan.ts";
import { ReadCheck } from "./read-check.ts";
import type { StreamModel } from "./stream-model.ts";
import { compare, positionText, startOf } from "./stream-model.ts";
import type { StreamProcess } from "./stream-process.ts";
import { attempt, isFault } from "./stream-process.ts";
import { pickScanStart } from "./stream-readers.ts";

/** The operations of `dlog tool` on an existing stream, each compared with the model. */

function* segmentsOf({ store }: StreamProcess, { name }: StreamModel): Task<readonly Segment[]> {
  yield* store.sync();
  return (yield* store.read(name)).all;
}

/** Scans, counts, or looks up the last record. */
export function* query(process: StreamProcess): Task<void> {
  const model = process.pickStream()?.model;
  if (model === undefined) return;
  const { hiddenBefore, segments } = model;
  const [count, newest] = [segments.length, segments.at(-1)];
  const result = yield* attempt(
    model.name,
    process.pick([scan, scan, countBetween, countBetween, last])(process, model),
  );
  // Unlike a reader, a tool fails if a segment is deleted while it reads.
  const mayBeDeleted =
    model.hiddenBefore !== hiddenBefore ||
    newest?.entries.length === 0 ||
    segments.length !== count ||
    segments.at(-1) !== newest;
  isFault(model, result, mayBeDeleted ? ["stream-taken", "damaged"] : []);
}

function* scan(process: StreamProcess, model: StreamModel): Task<void> {
  const from = pickScanStart(process, model);
  const check = new ReadCheck(model, from, model.confirmed);
  let callsLeft = process.pick([1, 3, 1_000]);
  yield* scanStream(process, yield* segmentsOf(process, model), from, function* (records) {
    if (callsLeft === 0) model.fail("readers-agree", "a scan continues after it was stopped");
    for (const one of records) {
      const record = check.deliver(one);
      if (record !== undefined && record.index !== one.sequenceId)
        model.failAt(record, "counts-are-right", `has sequence id ${one.sequenceId}, not ${record.index}`);
    }
    yield* process.sleep(0);
    return --callsLeft > 0;
  });
  if (callsLeft > 0) check.end();
}

function* last(process: StreamProcess, model: StreamModel): Task<void> {
  const check = new ReadCheck(model, "last", model.confirmed);
  const record = yield* lastRecordOf(process, yield* segmentsOf(process, model));
  if (record !== undefined) check.deliver(record);
  check.end();
}

function* countBetween(process: StreamProcess, model: StreamModel): Task<void> {
  const from = process.pick([startOf(1), process.pickPosition(model, 100), process.pickPosition(model)]);
  const before = process.pick([startOf(1_000_000), process.pickPosition(model, 20)]);
  const { confirmed, hiddenBefore } = model;
  const count = yield* countRecords(process, yield* segmentsOf(process, model), from, before);
  const among = (records: number, hidden: number): number =>
    Math.max(0, Math.min(records, model.indexOf(before)) - Math.max(hidden, model.indexOf(from)));
  const [min, max] = [
    among(confirmed, model.indexOf(model.hiddenBefore)),
    among(model.stored, model.indexOf(hiddenBefore)),
  ];
  if (count < min || count > max) {
    const range = `from ${positionText(from)} to ${positionText(before)}`;
    model.fail(
      "counts-are-right",
      `${count} records are counted ${range}, not ${min} to ${max}`,
      from.segment,
    );
  }
}

/** Truncates a stream. Several clients may do so at once, at different positions. */
export function* truncate(process: StreamProcess, model: StreamModel): Task<void> {
  const before = process.pickPosition(model, process.pick([10, 60, 150]));
  const completedBefore = model.lastCompleted;
  model.truncations.push(before);
  const about = [`segment ${before.segment} of ${model.name}`, `stream ${model.name}`];
  process.events.emit({ action: "truncates", about, values: { before: positionText(before) } });
  function* run() {
    yield* process.store.sync();
    return yield* truncateStream(process, model.name, before);
  }
  const result = yield* attempt(model.name, run());
  if (isFault(model, result)) return;
  const isAtOpenSegment =
    compare(result, startOf(result.segment)) === 0 &&
    result.segment > completedBefore &&
    result.segment <= before.segment;
  if ((compare(result, before) !== 0 && !isAtOpenSegment) || compare(model.hiddenBefore, result) < 0) {
    const found = `returns ${positionText(result)}, and hides records before ${positionText(model.hiddenBefore)}`;
    model.fail("truncation-is-exact", `truncating before ${positionText(before)} ${found}`, before.segment);
  }
}
