import { setImmediate as nextTurn } from "node:timers/promises";
import { mebibyte } from "../../../core/base/units.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import type { Cell, Field, Link, Table } from "../../page/api.ts";
import { bufferOf, dataCell, matchCell, sizeCell } from "./cells.ts";
import { changed, pageRows, type Visit } from "./pages.ts";

/** An entry of a log, a record of a stream or a message of a topic. */
export interface Listed {
  /** The value of the parameter `from` or `until` with which a listing starts at this record. */
  readonly cursor: string;
  readonly data: Uint8Array;
  /** Further text to search. */
  readonly properties?: string;
  /** The columns before its size and data, and its own page. A search needs them for few records. */
  describe(): { readonly cells: readonly Cell[]; readonly link: Link };
}

/** What one request may read. The visitor can then continue. */
export const scanLimits: Readonly<Record<"records" | "bytes" | "ms", number>> = {
  records: 50_000,
  bytes: 64 * mebibyte,
  ms: 3_000,
};
const searchCharsMax = 200;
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

/** It matches the text literally, in any case. */
function patternOf({ query: { search } }: Link): RegExp | undefined {
  if (!search) return undefined;
  if (search.length > searchCharsMax)
    throw new CommandFault("bad-arguments", `Search for at most ${searchCharsMax} characters.`);
  return new RegExp(RegExp.escape(search), "iu");
}

/** One page of the records, or of those that contain the parameter `search`. */
export async function recordsTable(
  visit: Visit,
  { title, head }: Pick<Table, "title" | "head">,
  records: AsyncIterable<Listed>,
): Promise<Table> {
  const pattern = patternOf(visit);
  const deadline = performance.now() + scanLimits.ms;
  const rows: (readonly Cell[])[] = [];
  let [read, bytes, turnEnd] = [0, 0, mebibyte];
  let more: Link | undefined;
  for await (const record of records) {
    visit.signal.throwIfAborted();
    const isLate = pattern !== undefined && read > 0 && performance.now() > deadline;
    if (rows.length === pageRows || read === scanLimits.records || bytes >= scanLimits.bytes || isLate) {
      more = changed(visit, { ...noPosition, [isForward(visit) ? "from" : "until"]: record.cursor });
      break;
    }
    const { data, properties = "" } = record;
    const match = pattern?.exec(bufferOf(data).toString());
    if (match !== null || pattern?.test(properties)) rows.push(rowOf(record, match));
    read += 1;
    bytes += data.length + properties.length;
    // One response of a broker may hold many compressed bodies.
    if (bytes >= turnEnd) turnEnd = await nextTurn(bytes + mebibyte);
  }
  const { from, until, time } = visit.query;
  const steps = [
    {
      text: "Newest first",
      link: (from ?? until ?? time) === undefined ? undefined : changed(visit, noPosition),
    },
    { text: "Oldest first", link: from === "" ? undefined : changed(visit, { ...noPosition, from: "" }) },
  ];
  const empty = pattern === undefined ? `There are no ${title?.toLowerCase()} here.` : "";
  return {
    title,
    head,
    rows,
    empty,
    more,
    searched: pattern && read,
    paging: { text: "", steps, isChoice: true },
  };
}
