import { setImmediate as nextTurn } from "node:timers/promises";
import { mebibyte } from "../../../core/base/units.ts";
import { commandFaultOf } from "../../../prod/platform/process/command-fault.ts";
import { capital } from "../../inspect/diagnose/wording.ts";
import type { Cell, Field, Link, Table } from "../../page/api.ts";
import { bufferOf, dataCell, matchCell, named, sizeCell } from "./cells.ts";
import { changed, pageRows, type Visit } from "./pages.ts";
import { searchPattern } from "./search-pattern.ts";

/** An entry of a log, a record of a stream or a message of a topic. */
export interface Listed {
  /** The value of the parameter `from` or `until` with which a listing starts at this record. */
  readonly cursor: string;
  readonly data: Uint8Array;
  /** Further text to search. */
  readonly properties?: string;
  /** A record that the listing reads, but does not show. */
  readonly isHidden?: boolean;
  /** The columns before its size and data, and its own page. A search needs them for few records. */
  describe(): { readonly cells: readonly Cell[]; readonly link: Link };
}

/** What one request may read. The visitor can then continue. */
export const scanLimits: Readonly<Record<"records" | "bytes" | "ms", number>> = {
  records: 50_000,
  bytes: 64 * mebibyte,
  ms: 3_000,
};
const noPosition = { from: undefined, until: undefined, time: undefined };

/** A listing goes forward from the parameter `from` or `time`, and otherwise backward from `until` or the end. */
export const isForward = ({ query }: Link): boolean => "from" in query || "time" in query;

export function rowOf({ data, describe }: Listed, match?: RegExpExecArray | null): readonly Cell[] {
  const { cells, link } = describe();
  return [...cells, sizeCell(data.length), match ? matchCell(match, link) : dataCell(data, link)];
}

export const searchField = (listing: Link, label: string): Field => ({
  label,
  name: "search",
  link: changed(listing, {}),
});

export const startField = (listing: Link, name: "from" | "time", label: string): Field => ({
  label,
  name,
  link: changed(listing, { ...noPosition, [name]: listing.query[name] || undefined }),
  isTime: name === "time",
});

/** One page of the records, or of those that contain the parameter `search`. */
export async function recordsTable(
  visit: Visit,
  { title, head, empty }: Pick<Table, "title" | "head"> & { readonly empty?: string },
  records: AsyncIterable<Listed>,
): Promise<Table> {
  const { from, until, time, search } = visit.query;
  const noun = title?.toLowerCase();
  const steps = [
    {
      text: "Newest first",
      link: (from ?? until ?? time) === undefined ? undefined : changed(visit, noPosition),
    },
    { text: "Oldest first", link: from === "" ? undefined : changed(visit, { ...noPosition, from: "" }) },
  ];
  const unsearched = {
    text: `The search began at the chosen position, so it left out any ${isForward(visit) ? "earlier" : "later"} ${noun}.`,
    all: named(`Search all ${noun}`, changed(visit, noPosition)),
  };
  const table: Table = {
    title,
    head,
    rows: [],
    empty: empty ?? `There are no ${noun} here.`,
    unsearched: search && (from || until || time) ? unsearched : undefined,
    paging: { text: "", steps, isChoice: true },
    isListing: true,
  };
  if (visit.isRefresh) return table;
  try {
    return { ...table, ...(await scan(visit, records)) };
  } catch (error) {
    // The page keeps its fields, so that the visitor can correct a typo.
    const { code, message } = commandFaultOf(error);
    if (code !== "bad-arguments") throw error;
    return { ...table, failure: capital(message) };
  }
}

async function scan(
  visit: Visit,
  records: AsyncIterable<Listed>,
): Promise<Pick<Table, "rows" | "more" | "searched">> {
  const pattern = searchPattern(visit.query["search"] ?? "");
  const deadline = performance.now() + scanLimits.ms;
  const rows: (readonly Cell[])[] = [];
  let [read, searched, bytes, turnEnd] = [0, 0, 0, mebibyte];
  let more: Link | undefined;
  for await (const record of records) {
    visit.signal.throwIfAborted();
    const { data, properties = "", isHidden = false } = record;
    const isLate = (pattern !== undefined || isHidden) && read > 0 && performance.now() > deadline;
    const isFull = rows.length === pageRows && !isHidden;
    if (isFull || read === scanLimits.records || bytes >= scanLimits.bytes || isLate) {
      more = changed(visit, { ...noPosition, [isForward(visit) ? "from" : "until"]: record.cursor });
      break;
    }
    if (!isHidden) {
      const match = pattern?.exec(bufferOf(data).toString());
      if (match !== null || pattern?.test(properties)) rows.push(rowOf(record, match));
      searched += 1;
    }
    read += 1;
    bytes += data.length + properties.length;
    // One response of a broker may hold many compressed bodies.
    if (bytes >= turnEnd) turnEnd = await nextTurn(bytes + mebibyte);
  }
  return { rows, more, searched: pattern && searched };
}
