import { viewOf } from "../../../../core/base/bytes.ts";
import type { SimFile } from "../../../world/sim-file.ts";

/** A range of an entry log, and the entries that cannot be read if it is corrupt. */
export interface Region {
  readonly part: "record" | "index" | "footer";
  readonly from: number;
  readonly to: number;
  readonly ledgerId: bigint;
  readonly entryIds: readonly number[];
}

export function endsWithFooter(bytes: Uint8Array): boolean {
  return bytes.length >= 24 && viewOf(bytes).getUint32(bytes.length - 8) === 0x51_4c_45_32;
}

/**
 * Parses an entry log independently of the bookie.
 * @returns its regions; the footer, which includes the table, comes last. None if the file is not complete.
 */
export function regionsOf(file: SimFile): readonly Region[] {
  const { length } = file;
  if (length < 24 || !file.isDurable || file.isBusy || file.corruptPositions().length > 0) return [];
  const bytes = file.read(0, length);
  const view = viewOf(bytes);
  const u64 = (at: number): number => Number(view.getBigUint64(at));
  const [table, ledgers] = [u64(length - 24), view.getUint32(length - 16)];
  if (table + 44 * ledgers + 24 !== length || !endsWithFooter(bytes)) return [];
  const regions: Region[] = [];
  for (let row = table; row < length - 24; row += 44) {
    const [ledgerId, index, count] = [view.getBigInt64(row), u64(row + 8), view.getUint32(row + 16)];
    const entryIds: number[] = [];
    for (let at = index; at < index + 20 * count; at += 20) {
      const [entryId, from] = [u64(at), u64(at + 8)];
      entryIds.push(entryId);
      regions.push({
        part: "record",
        from,
        to: from + 8 + view.getUint32(at + 16),
        ledgerId,
        entryIds: [entryId],
      });
    }
    regions.push({ part: "index", from: index, to: index + 20 * count + 4, ledgerId, entryIds });
  }
  return [...regions, { part: "footer", from: table, to: length, ledgerId: -1n, entryIds: [] }];
}
