import type { SegmentNode } from "./stream-formats.ts";
import { compare, type ModelSegment, positionText, type StreamModel, startOf } from "./stream-model.ts";

/** Applies the changes of segment znodes to a stream's model, and checks that each is allowed. */

export function startSegment(model: StreamModel, node: SegmentNode): ModelSegment {
  const { sequence } = node;
  const previous = model.segments.at(-1)?.node;
  const expected = model.segments.length + 1;
  if (sequence !== expected)
    model.fail("segments-are-right", `it starts where ${expected} was expected`, sequence);
  if (previous !== undefined && previous.summary === undefined)
    model.fail("one-owner-acknowledges", "it starts before its predecessor is completed", sequence);
  if (model.isEnded) model.fail("end-is-final", "it starts after the end of the stream", sequence);
  const segment = { node, first: model.records.length, entries: [], stamps: [], isClosed: false };
  model.segments.push(segment);
  model.segmentsStarted += 1;
  return segment;
}

/** @param isExpired whether retention may delete the segment by now. */
export function updateSegment(model: StreamModel, node: SegmentNode, isExpired: boolean): void {
  const { sequence } = node;
  const segment = model.segments[sequence - 1];
  if (segment?.node.ledgerId !== node.ledgerId || !segment.isClosed)
    return model.fail("segments-are-right", `ledger ${node.ledgerId} is not its closed ledger`, sequence);
  const before = segment.node;
  segment.node = node;
  const { entries, first } = segment;
  const last = entries.at(-1) ?? [];
  const records = (model.segments[sequence]?.first ?? model.records.length) - first;
  const expected = [records, last.at(-1)?.txid, entries.length - 1, last.length - 1, first].join("/");
  // Retention may replace a control record or the marker with the last user record.
  const { entryId = 0, slot = -1 } = (records > 0 && model.records[first + records - 1]?.dlsn) || {};
  const corrected = node.truncation === 2 && [records, last.at(-1)?.txid, entryId, slot, first].join("/");
  if ((node.summary !== expected && node.summary !== corrected) || node.firstTxid !== before.firstTxid)
    model.fail(
      "segments-are-right",
      `its metadata has ${node.summary} as records/last txid/last entry/last slot/earlier records; expected ${expected}`,
      sequence,
    );
  const [was, now] = [activeFrom(before), activeFrom(node)];
  if (compare(now, was) < 0)
    model.fail(
      "truncation-is-exact",
      `truncation went back from ${positionText(was)} to ${positionText(now)}`,
      sequence,
    );
  if (compare(now, was) <= 0) return;
  const isAllowed =
    node.truncation === 2
      ? model.truncations.some((one) => one.segment > sequence) || isExpired
      : model.truncations.some((one) => compare(one, now) === 0);
  if (!isAllowed)
    model.fail(
      "truncation-is-exact",
      `it is truncated before ${positionText(now)} without a reason`,
      sequence,
    );
  if (compare(model.hiddenBefore, startOf(sequence)) < 0)
    model.fail("truncation-is-exact", "it is truncated before its predecessor", sequence);
  if (compare(now, model.hiddenBefore) > 0) model.hiddenBefore = now;
}

function activeFrom({ sequence, truncation, minEntryId, minSlot }: SegmentNode) {
  return truncation === 2 ? startOf(sequence + 1) : { segment: sequence, entryId: minEntryId, slot: minSlot };
}

/** Only an empty or a truncated segment may lose its ledger or its znode. */
export function checkRemovable(
  model: StreamModel,
  segment: ModelSegment,
  what: string,
  mayBeNewest = false,
): void {
  const { sequence, truncation } = segment.node;
  if (segment.isClosed && segment.entries.length === 0) return;
  if (truncation !== 2)
    model.fail("retention-is-exact", `its ${what} is deleted while it is active`, sequence);
  else if (sequence >= model.lastCompleted && !mayBeNewest)
    model.fail("retention-is-exact", `its ${what} is deleted while it is the newest completed one`, sequence);
}
