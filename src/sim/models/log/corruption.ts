import { recordHeaderBytes } from "../../../core/base/entry.ts";
import { batchBytes } from "../../../core/storage/format/batch.ts";
import { batchHeaderBytes, positionOf, segmentHeaderBytes } from "../../../core/storage/format/format.ts";
import { slotBytes } from "../../../core/storage/format/meta.ts";
import type { CorruptionKind } from "../../faults/fault-controls.ts";
import { sectorBytes } from "../../world/corrupt-bytes.ts";
import { RandomStream } from "../../world/random.ts";
import type { SimFile } from "../../world/sim-file.ts";
import { type FrameOnDisk, type LogMap, recordsOf } from "./log-map.ts";

/** A change of bytes, and the records that it makes unreadable: none if first > last. */
export interface Corruption {
  readonly file: SimFile;
  readonly where: string;
  readonly edits: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
  readonly first: number;
  readonly last: number;
}

/**
 * Most corruption goes into this many frames at the end of the provably synced range, where logs diverge and
 * terms change.
 */
const tailFrames = 8;
const severalMax = 4;
/** The most bytes of a slot that its record uses in a small group. */
const usedBytes = 256;

/** Picks a detectable corruption of this kind. @returns undefined if there is no suitable target. */
export function drawCorruption(map: LogMap, kind: CorruptionKind, value: number): Corruption | undefined {
  const random = streamOf(value);
  if (kind === "slot") return corruptSlot(map, random);
  if (kind === "idle") return corruptUnused(map, random);
  if (kind === "tail") return corruptTail(map, random);
  const frames = map.frames.filter((frame) => frame.header.count > 0 && map.isProven(frame));
  const at = chooseFrame(frames, kind, random);
  const frame = frames[at];
  if (frame === undefined) return undefined;
  switch (kind) {
    case "body":
    case "record":
      return corruptRecord(map, frame, kind, random);
    case "header":
      return corruptHeaders(map, [frame], random);
    case "headers":
      return corruptHeaders(map, neighbours(frames, at, random), random);
    default:
      return corruptSector(map, frame, random);
  }
}

/** Corrupts the header of the batch that holds a record. @returns undefined if that batch is unreadable already. */
export function corruptBatchOf(map: LogMap, index: number, value: number): Corruption | undefined {
  const holds = ({ header: { previous, count } }: FrameOnDisk): boolean =>
    previous.index < index && index <= previous.index + count;
  return corruptHeaders(map, map.frames.filter(holds), streamOf(value));
}

function streamOf(value: number): RandomStream {
  return new RandomStream(value | 0, 0x51, 0x52, 0x53);
}

function chooseFrame(frames: readonly FrameOnDisk[], kind: CorruptionKind, random: RandomStream): number {
  if (frames.length === 0) return -1;
  const where = random.draw(1) % 4;
  if (where === 0) return random.draw(2) % frames.length;
  if (kind === "headers" || where === 1) {
    const changes = frames.flatMap((frame, i) => {
      const next = frames[i + 1];
      return next !== undefined && next.header.previous.term > frame.header.previous.term ? [i] : [];
    });
    // Prefer the latest term changes, where logs diverge.
    const late = changes.slice(-3);
    if (late.length > 0)
      return Math.max(0, (late[random.draw(3) % late.length] as number) - (random.draw(4) % 2));
  }
  return frames.length - 1 - (random.draw(2) % Math.min(tailFrames, frames.length));
}

function neighbours(
  frames: readonly FrameOnDisk[],
  at: number,
  random: RandomStream,
): readonly FrameOnDisk[] {
  const first = frames[at] as FrameOnDisk;
  const several = frames.slice(at, at + 2 + (random.draw(5) % (severalMax - 1)));
  return several.filter((frame) => frame.segment === first.segment);
}

function flipped(file: SimFile, offset: number, bit: number): { offset: number; bytes: Uint8Array } {
  const [byte = 0] = file.read(offset, 1);
  return { offset, bytes: Uint8Array.of(byte ^ (1 << (bit % 8))) };
}

/**
 * The last record that is unreadable after corruption at `position` that ends in `frame`. Reading resumes at
 * a header that proves that the position was synced. That is the next one, unless a repair extended the frame
 * after the next was written.
 */
function lastUnreadable(map: LogMap, frame: FrameOnDisk, position: number): number {
  let { header } = frame;
  for (const next of map.frames.slice(map.frames.indexOf(frame) + 1)) {
    if (next.header.syncedPosition > position) break;
    header = next.header;
  }
  return header.previous.index + header.count;
}

function corruptRecord(
  map: LogMap,
  frame: FrameOnDisk,
  kind: "body" | "record",
  random: RandomStream,
): Corruption | undefined {
  const records = recordsOf(frame);
  const record = records[random.draw(6) % Math.max(1, records.length)];
  if (record === undefined) return undefined;
  const body = record.to - record.from - recordHeaderBytes;
  const inBody = kind === "body" && body > 0;
  const within = inBody ? recordHeaderBytes + (random.draw(7) % body) : random.draw(7) % recordHeaderBytes;
  return {
    file: frame.file,
    where: `${kind} of ${record.index}`,
    edits: [flipped(frame.file, record.from + within, random.draw(8))],
    first: record.index,
    // After an unreadable record header, the rest of the batch cannot be located.
    last: inBody ? record.index : lastUnreadable(map, frame, positionOf(frame.segment, record.from)),
  };
}

function corruptTail(map: LogMap, random: RandomStream): Corruption | undefined {
  const frames = map.frames.filter(({ header }) => header.count > 0);
  const frame = frames[frames.length - 1];
  if (frame === undefined || !map.isSettled(frame)) return undefined;
  const what = random.draw(5) % 4;
  if (what === 0) return corruptHeaders(map, [frame], random);
  if (what === 1) return corruptSector(map, frame, random);
  return corruptRecord(map, frame, what === 2 ? "body" : "record", random);
}

function corruptHeaders(
  map: LogMap,
  frames: readonly FrameOnDisk[],
  random: RandomStream,
): Corruption | undefined {
  const first = frames[0];
  const last = frames[frames.length - 1];
  if (first === undefined || last === undefined) return undefined;
  const edits = frames.map(({ file, offset }, i) => {
    const draw = random.draw(10 + i);
    return flipped(file, offset + (draw % batchHeaderBytes), draw >>> 8);
  });
  const from = first.header.previous.index + 1;
  const to = lastUnreadable(map, last, positionOf(first.segment, first.offset));
  return { file: first.file, where: `${frames.length} batch headers`, edits, first: from, last: to };
}

function corruptSector(map: LogMap, frame: FrameOnDisk, random: RandomStream): Corruption | undefined {
  const end = frame.offset + batchBytes(frame.header);
  const count = Math.ceil((end - frame.offset) / sectorBytes);
  const sector = Math.floor(frame.offset / sectorBytes) + (random.draw(9) % count);
  const from = Math.max(segmentHeaderBytes, sector * sectorBytes);
  const bytes = new Uint8Array(sectorBytes);
  if (random.draw(20) % 2 === 0) {
    for (let i = 0; i < sectorBytes; i++) bytes[i] = random.draw(100 + i) & 0xff;
  }
  return corruptRange(map, frame.segment, from, bytes, "sector");
}

/** Replaces the bytes of a range that is provably synced in full. */
export function corruptRange(
  map: LogMap,
  segment: number,
  from: number,
  bytes: Uint8Array,
  what: string,
): Corruption | undefined {
  const file = map.segments[segment];
  const frames = map.provenWithin(segment, from, from + bytes.length);
  if (file === undefined || frames === undefined || from + bytes.length > file.length) return undefined;
  let first = Number.MAX_SAFE_INTEGER;
  let last = -1;
  for (const frame of frames) {
    if (frame.header.count === 0) continue;
    first = Math.min(first, frame.header.previous.index + 1);
    // Reading may continue past a corrupt body, and stop only at the last record header in the range.
    const stop = recordsOf(frame).findLast((record) => record.from < from + bytes.length)?.from ?? from;
    last = Math.max(last, lastUnreadable(map, frame, positionOf(segment, Math.max(from, stop))));
  }
  return { file, where: what, edits: [{ offset: from, bytes }], first, last };
}

/**
 * Corrupts the header page of a segment whose first batch is provably synced, or a byte after the end of the
 * log.
 */
function corruptUnused(map: LogMap, random: RandomStream): Corruption | undefined {
  const opened = map.frames.filter((frame) => frame.offset === segmentHeaderBytes && map.isProven(frame));
  const frame = opened[random.draw(1) % Math.max(1, opened.length)];
  if (frame !== undefined && random.draw(2) % 2 === 0) {
    return flipUnused(frame.file, random.draw(3) % 256, "segment header", random);
  }
  const last = map.frames[map.frames.length - 1];
  if (last === undefined) return undefined;
  const end = last.offset + batchBytes(last.header);
  const space = last.file.length - end;
  const offset = end + (random.draw(3) % Math.max(1, space));
  if (space <= 0 || positionOf(last.segment, offset) <= map.cut.position) return undefined;
  return last.file.isClean(offset, offset + 1)
    ? flipUnused(last.file, offset, "behind the log", random)
    : undefined;
}

function flipUnused(
  file: SimFile,
  offset: number,
  where: string,
  random: RandomStream,
): Corruption | undefined {
  if (!file.isClean(offset, offset + 1)) return undefined;
  return { file, where, edits: [flipped(file, offset, random.draw(4))], first: 0, last: -1 };
}

function corruptSlot(map: LogMap, random: RandomStream): Corruption | undefined {
  const { meta, slots } = map;
  const [first, second] = slots;
  if (meta === undefined || first === undefined || first.sequence !== second?.sequence) return undefined;
  if (!meta.isClean(0, 2 * slotBytes)) return undefined;
  const slot = random.draw(1) % 2;
  const offset = slot * slotBytes + (random.draw(2) % (random.draw(4) % 2 === 0 ? slotBytes : usedBytes));
  return {
    file: meta,
    where: `slot ${slot}`,
    edits: [flipped(meta, offset, random.draw(3))],
    first: 0,
    last: -1,
  };
}
