import { crc32c } from "../../base/crc32c.ts";
import { layouts } from "./layouts.ts";
import type { Span } from "./run.ts";

/**
 * The format of a run file: pages of equal size, then a footer. Everything is a double in the machine's byte
 * order, since the file is never copied to another node.
 *
 * A page is its checksum, its level, the position after its last record, and the records. Each table is a
 * B+ tree whose leaves (level 0) are in key order, with other pages between them. A record above the leaves
 * is the first record under a child, followed by that child's page number.
 *
 * Checksums are seeded with the owner, the span and the page number, so a misplaced page does not match.
 */
export const pageFields = { level: 1, end: 2, records: 3 } as const;
export const footerBytes = 256;
const magic = 0x716c_6931; // "qli1"
const footerPage = -1;
/** The footer's last double is the number of tables. It is 0 in the files of releases that had three. */
const tableCountField = footerBytes / 8 - 1;

/** The pages of a table, from `first` up to its root. An empty table has none, and `root` is below `first`. */
export interface TablePages {
  readonly first: number;
  readonly root: number;
}

export interface Footer {
  readonly pageBytes: number;
  readonly tables: readonly TablePages[];
}

const namePattern = /^(\d{16})-(\d{16})\.run$/;
export const runName = ({ from, to }: Span): string =>
  `${String(from).padStart(16, "0")}-${String(to).padStart(16, "0")}.run`;
export function spanOfName(name: string): Span | undefined {
  const [, from, to] = namePattern.exec(name) ?? [];
  return to === undefined ? undefined : { from: Number(from), to: Number(to) };
}

export const bytesOfDoubles = ({ buffer, byteOffset, byteLength }: Float64Array): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength);

/** A view if the bytes are aligned, and otherwise a copy. */
export function doublesOf(bytes: Uint8Array): Float64Array {
  const aligned = bytes.byteOffset % 8 === 0 ? bytes : new Uint8Array(bytes);
  return new Float64Array(aligned.buffer, aligned.byteOffset, aligned.length >>> 3);
}

export const runSeed = (owner: number, { from, to }: Span): number =>
  crc32c(bytesOfDoubles(Float64Array.of(owner, from, to)));

/** The value of a page's first double. */
export const pageChecksum = (page: Float64Array, seed: number, number: number): number =>
  crc32c(bytesOfDoubles(page), 8, page.byteLength, (seed ^ number) >>> 0);

export function encodeFooter({ pageBytes, tables }: Footer, seed: number): Float64Array {
  const footer = new Float64Array(footerBytes / 8);
  footer.set([0, magic, pageBytes, ...tables.flatMap(({ first, root }) => [first, root])]);
  footer[tableCountField] = tables.length;
  footer[0] = pageChecksum(footer, seed, footerPage);
  return footer;
}

/** @returns undefined if the footer is corrupt, or belongs to another log or format. */
export function decodeFooter(bytes: Uint8Array, seed: number): Footer | undefined {
  const footer = doublesOf(bytes);
  const [checksum, found, pageBytes = 0, ...pages] = footer;
  if (bytes.length !== footerBytes || found !== magic || checksum !== pageChecksum(footer, seed, footerPage))
    return undefined;
  const count = footer[tableCountField] || 3;
  const tables = layouts.map(({ number }) =>
    number < count
      ? { first: pages[2 * number] ?? 0, root: pages[2 * number + 1] ?? 0 }
      : { first: 0, root: -1 },
  );
  return { pageBytes, tables };
}
