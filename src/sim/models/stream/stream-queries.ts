import type { Task } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import type { Segment } from "../../../core/stream/segment.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import { truncateStream } from "../../../core/stream/stream-removal.ts";
import { countRecords, lastRecordOf, scanStream } from "../../../core/stream/stream-scan.ts";
import { OperationPorts } from "./operation-ports.ts";
import { ReadCheck } from "./read-check.ts";
import { compare, positionText, type StreamModel, startOf } from "./stream-model.ts";
import { attempt, hasFailed, type StreamProcess } from "./stream-process.ts";
import { CheckedReader, pickScanStart } from "./stream-readers.ts";

/** The operations of `dlog tool` on an existing stream, each compared with the model. */

function* segmentsOf({ store }: StreamProcess, { name }: StreamModel): Task<readonly Segment[]> {
  return (yield* store.read(name)).all;
}

/** Scans, counts, or looks up the last record. */
export function* query(process: StreamProcess): Task<void> {
  const model = process.pickStream()?.model;
  if (model === undefined) return;
  const { hiddenBefore, segments, segmentsStarted } = model;
  const newest = segments.at(-1);
  const ports = new OperationPorts(process);
  const result = yield* attempt(
    model.name,
    process.pick([scan, scan, countBetween, countBetween, last])(process, model, ports),
  );
  ports.checkReleased(model, "a query");
  // Unlike a reader, a tool fails if a segment is deleted while it reads.
  const mayBeDeleted =
    model.hiddenBefore !== hiddenBefore ||
    newest?.entries.length === 0 ||
    model.segmentsStarted !== segmentsStarted;
  hasFailed(model, result, mayBeDeleted ? ["stream-taken", "damaged", "records-deleted"] : []);
}

function* scan(process: StreamProcess, model: StreamModel, ports: StreamPorts): Task<void> {
  const from = pickScanStart(process, model);
  const check = new ReadCheck(model, from, model.confirmed, true);
  let callsLeft = process.pick([1, 3, 1_000]);
  yield* scanStream(ports, model.name, yield* segmentsOf(process, model), from, function* (records) {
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

function* last(process: StreamProcess, model: StreamModel, ports: StreamPorts): Task<void> {
  const check = new ReadCheck(model, "last", model.confirmed);
  const record = yield* lastRecordOf(ports, yield* segmentsOf(process, model));
  if (record !== undefined) check.deliver(record);
  check.end();
}

function* countBetween(process: StreamProcess, model: StreamModel, ports: StreamPorts): Task<void> {
  const from = process.pick([startOf(1), process.pickPosition(model, 100), process.pickPosition(model)]);
  const before = process.pick([startOf(1_000_000), process.pickPosition(model, 20)]);
  const { confirmed, hiddenBefore } = model;
  const count = yield* countRecords(ports, yield* segmentsOf(process, model), from, before);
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

/**
 * Truncates a stream, repeats that with equal, earlier and stale positions, and reads across the truncation
 * point. Several clients may do so at once.
 */
export function* truncate(process: StreamProcess, model: StreamModel): Task<void> {
  const before = process.pickPosition(model, process.pick([10, 60, 150]));
  yield* truncateBefore(process, model, before);
  for (let left = process.draw(3); left > 0; left--) {
    const point = process.pick([before, model.hiddenBefore]);
    const { segment, entryId, slot } = point;
    const position = process.pick([
      point,
      process.pick(model.truncations),
      startOf(segment),
      { segment, entryId, slot: Math.max(0, slot - 1) },
      { segment, entryId: Math.max(0, entryId - 1), slot: slot + 1 },
      { segment: Math.max(1, segment - 1), entryId: entryId + 1, slot },
    ]);
    yield* truncateBefore(process, model, position);
  }
  const from = process.pick([{ dlsn: startOf(1) }, { dlsn: startOf(before.segment) }, { txid: 0n }]);
  if (!model.isDeleted) yield* new CheckedReader(process, model, from, false).readFor(200 * millisecond);
}

function* truncateBefore(process: StreamProcess, model: StreamModel, before: Dlsn): Task<void> {
  if (model.isDeleted) return;
  const completedBefore = model.lastCompleted;
  model.truncations.push(before);
  const about = [`segment ${before.segment} of ${model.name}`, `stream ${model.name}`];
  process.events.emit({ action: "truncates", about, values: { before: positionText(before) } });
  const result = yield* attempt(model.name, truncateStream(process, model.name, before));
  if (hasFailed(model, result)) return;
  const isAtOpenSegment =
    compare(result, startOf(result.segment)) === 0 &&
    result.segment > completedBefore &&
    result.segment <= before.segment;
  if ((compare(result, before) !== 0 && !isAtOpenSegment) || compare(model.hiddenBefore, result) < 0) {
    const found = `returns ${positionText(result)}, and hides records before ${positionText(model.hiddenBefore)}`;
    model.fail("truncation-is-exact", `truncating before ${positionText(before)} ${found}`, before.segment);
  }
}
