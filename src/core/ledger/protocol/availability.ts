import { ByteReader, putU32, putU64 } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";

/**
 * A compact encoding of which entries of a ledger a bookie has. Striping produces runs of consecutive
 * entries, and a group describes runs of equal length whose starts are one period apart.
 *
 * ```
 * head    version 4 | groups 4 | zeros 56
 * group   start of its first run 8 | start of its last run 8 | entries of a run 4 | period 4
 * ```
 */
interface Group {
  readonly first: number;
  last: number;
  readonly size: number;
  period: number;
}

const headBytes = 64;
const groupBytes = 24;
const version = 0;
/** A period is a signed 32-bit field. */
const periodMax = 0x7fff_ffff;

/** @param entryIds ascending, without duplicates. */
export function encodeAvailability(entryIds: readonly number[]): Uint8Array {
  const groups: Group[] = [];
  for (let at = 0; at < entryIds.length;) {
    const first = entryIds[at] as number;
    let size = 1;
    while (entryIds[at + size] === first + size) size += 1;
    at += size;
    const group = groups[groups.length - 1];
    const period = group === undefined ? 0 : first - group.last;
    if (group?.size === size && period <= periodMax && (group.period === 0 || group.period === period)) {
      group.last = first;
      group.period = period;
    } else groups.push({ first, last: first, size, period: 0 });
  }
  const packet = new Uint8Array(headBytes + groups.length * groupBytes);
  putU32(packet, 0, version);
  putU32(packet, 4, groups.length);
  for (const [index, { first, last, size, period }] of groups.entries()) {
    const to = headBytes + index * groupBytes;
    putU64(packet, to, first);
    putU64(packet, to + 8, last);
    putU32(packet, to + 16, size);
    putU32(packet, to + 20, period);
  }
  return packet;
}

/**
 * @returns a predicate for whether an entry is present.
 * @throws LogError malformed-frame; wrong-version for an unsupported version.
 */
export function decodeAvailability(packet: Uint8Array): (entryId: number) => boolean {
  const r = new ByteReader(packet);
  const given = r.u32();
  if (given !== version) throw new LogError("wrong-version", `entry list version ${given} is not supported`);
  const count = r.u32();
  r.skip(headBytes - 8);
  if (count * groupBytes !== r.remaining)
    throw new LogError("malformed-frame", `${count} groups of entries in ${r.remaining} bytes`);
  const groups: Group[] = [];
  for (let n = 0; n < count; n++)
    groups.push({ first: r.u64(), last: r.u64(), size: r.u32(), period: r.u32() });
  groups.sort((a, b) => a.first - b.first);
  return (entryId) => {
    // Groups do not overlap, so only the last one that starts at or before the entry can contain it.
    let [low, high] = [0, groups.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((groups[middle] as Group).first <= entryId) low = middle + 1;
      else high = middle;
    }
    const group = groups[low - 1];
    if (group === undefined || entryId >= group.last + group.size) return false;
    const offset = entryId - group.first;
    return (group.period === 0 ? offset : offset % group.period) < group.size;
  };
}
