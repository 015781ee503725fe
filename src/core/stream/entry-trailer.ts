import { LogError } from "../base/errors.ts";
import { bytesOfInteger, ProtoReader, ProtoWriter } from "../ledger/protocol/protobuf-bytes.ts";
import type { Dlsn } from "./dlsn.ts";
import type { StreamRecord } from "./record.ts";

/**
 * Names the clients that sent an entry's records. It is the payload of a control record at the end of that entry,
 * so it is stored atomically with them, shifts no slot, and is skipped by every reader. All fields are varints:
 *
 * ```
 * trailer     "QLW" 1 | entries since the checkpoint | stamps | checkpoint, if that number is 0
 * stamp       writer | sequence | count | slot | sequence - first pending
 * checkpoint  horizon | (writer | last use | (sequence | count | position) list) list
 * ```
 *
 * A list, and a writer's ASCII id, start with their length. A position is a segment, an entry and a slot.
 */
export interface EntryTrailer {
  readonly stamps: readonly Stamp[];
  /** The state before this entry, or how many entries earlier in the segment the latest one is. */
  readonly checkpoint: Checkpoint | number;
}

/** Records of one writer with consecutive sequence numbers, in consecutive slots. */
export interface Stamp {
  readonly writer: string;
  readonly sequence: number;
  readonly count: number;
  readonly slot: number;
  /** The writer has the results of all records before this one. */
  readonly firstPending: number;
}

/** The records of a stamp, and the position of the first. */
export interface Run {
  readonly sequence: number;
  readonly count: number;
  readonly first: Dlsn;
}

export interface WriterHistory {
  readonly writer: string;
  /** Seconds since the Unix epoch. */
  readonly usedAt: number;
  /** In order, and never empty. */
  readonly runs: Run[];
}

export interface Checkpoint {
  /** Every writer with a record at or after this position is listed. */
  readonly horizon: Dlsn;
  /** The least recently used is first. */
  readonly writers: readonly WriterHistory[];
}

const signature = [0x51, 0x4c, 0x57, 1];

export function encodeTrailer({ stamps, checkpoint }: EntryTrailer): Uint8Array {
  const fields = [...signature, typeof checkpoint === "number" ? checkpoint : 0, stamps.length];
  const putWriter = (writer: string): void => {
    fields.push(writer.length);
    for (let at = 0; at < writer.length; at++) fields.push(writer.charCodeAt(at));
  };
  for (const { writer, sequence, count, slot, firstPending } of stamps) {
    putWriter(writer);
    fields.push(sequence, count, slot, sequence - firstPending);
  }
  if (typeof checkpoint !== "number") {
    const { horizon, writers } = checkpoint;
    fields.push(horizon.segment, horizon.entryId, horizon.slot, writers.length);
    for (const { writer, usedAt, runs } of writers) {
      putWriter(writer);
      fields.push(usedAt, runs.length);
      for (const { sequence, count, first } of runs)
        fields.push(sequence, count, first.segment, first.entryId, first.slot);
    }
  }
  const to = new ProtoWriter(new Uint8Array(fields.reduce((sum, field) => sum + bytesOfInteger(field), 0)));
  for (const field of fields) to.integer(field);
  return to.finish();
}

export function isTrailer({ control, payload }: StreamRecord): boolean {
  return control && signature.every((byte, at) => payload[at] === byte);
}

/** @returns undefined if the entry has no trailer of this version. @throws LogError malformed-frame */
export function decodeTrailer(records: readonly StreamRecord[]): EntryTrailer | undefined {
  const last = records.at(-1);
  if (last === undefined || !isTrailer(last)) return undefined;
  const from = new ProtoReader(last.payload, signature.length);
  const integer = (min = 0): number => {
    const value = from.integer();
    if (value >= min) return value;
    throw new LogError("malformed-frame", `an entry's trailer has the invalid number ${value}`);
  };
  const list = <T>(item: () => T, lengthMin = 0): T[] => {
    const items: T[] = [];
    for (let left = integer(lengthMin); left > 0; left--) items.push(item());
    return items;
  };
  const writerId = (): string => list(() => String.fromCharCode(integer())).join("");
  const position = (): Dlsn => ({ segment: integer(), entryId: integer(), slot: integer() });
  const distance = integer();
  const stamps = list(() => {
    const stamp = { writer: writerId(), sequence: integer(), count: integer(1), slot: integer() };
    return { ...stamp, firstPending: stamp.sequence - integer() };
  });
  if (distance > 0) return { stamps, checkpoint: distance };
  const horizon = position();
  const run = (): Run => ({ sequence: integer(), count: integer(1), first: position() });
  const writers = list(() => ({ writer: writerId(), usedAt: integer(), runs: list(run, 1) }));
  return { stamps, checkpoint: { horizon, writers } };
}
