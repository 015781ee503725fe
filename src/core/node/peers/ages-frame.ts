import type { GroupId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import type { Micros } from "../../base/units.ts";
import { type AgeReport, putAges, readAges } from "../../io/proven-age.ts";
import { beginFrame } from "./peer-frame.ts";

/** A member's wall clock, and what it can say about the age of the group's data. */
export interface AgesFrame extends AgeReport {
  readonly wall: Micros;
}

export function encodeAgesFrame(group: GroupId, { wall, observed, shown }: AgesFrame): Uint8Array {
  const writer = beginFrame(new ByteWriter(128), "ages", group).u64(wall);
  return putAges(putAges(writer, observed), shown).finish();
}

/** @throws LogError malformed-frame */
export function decodeAgesFrame(reader: ByteReader): AgesFrame {
  const frame = { wall: reader.u64(), observed: readAges(reader), shown: readAges(reader) };
  reader.done();
  return frame;
}
