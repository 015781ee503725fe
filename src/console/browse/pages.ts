import type { Snapshot } from "../../inspect/snapshot.ts";
import type { Cell, Link, Page, Paging, RichCell } from "../../page/console/api.ts";
import { CommandFault, commandFaultOf } from "../../prod/base/command-fault.ts";
import { escapeControls } from "../../prod/base/escape-controls.ts";
import type { BrowserClients } from "./clients.ts";

/** A request for a page. */
export interface Visit extends Link {
  readonly snapshot: Snapshot;
  readonly clients: BrowserClients;
  /** Aborted when the request has ended. */
  readonly signal: AbortSignal;
}

export const pageRows = 50;
const cellBytesMax = 1_024;

export const count = (value: number): string => value.toLocaleString("en-US");
export const muted = (text: string): RichCell => ({ text, style: "muted" });
export const timeCell = (ms: number | undefined): string =>
  ms !== undefined && ms > 0 && ms < 8e15
    ? `${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`
    : "";

type Changes = { readonly [name: string]: string | number | undefined };

/** A link to a view, which keeps the chosen service. Undefined parameters are omitted. */
export function linkTo(visit: Link, view: string, changes: Changes = {}): Link {
  const entries = Object.entries({ in: visit.query["in"], ...changes });
  return {
    view,
    query: Object.fromEntries(
      entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]])),
    ),
  };
}

/** A link to the same view with other parameters. */
export const changed = (visit: Link, changes: Changes): Link =>
  linkTo(visit, visit.view, { ...visit.query, ...changes });

/** A name that a user has chosen. */
export const named = (name: string, link?: Link): RichCell => ({ text: escapeControls(name), link });

/** A user's bytes: as text if they are UTF-8, and otherwise in hex. */
export function dataCell(data: Uint8Array, bytesMax: number = cellBytesMax): RichCell {
  const isCut = data.length > bytesMax;
  const shown = data.subarray(0, bytesMax);
  let text: string;
  try {
    // With `stream`, a character that was cut in two is not an error.
    const decoded = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(shown, {
      stream: isCut,
    });
    text = decoded
      .split("\n")
      .map(escapeControls)
      .join(bytesMax > cellBytesMax ? "\n" : "\\n");
  } catch {
    text = `hex: ${Buffer.from(shown).toString("hex").replace(/.{8}/g, "$& ").trimEnd()}`;
  }
  return { text: isCut ? `${text}… (${count(data.length)} bytes)` : text, style: "data" };
}

/** @throws CommandFault bad-arguments */
export function numberIn({ query }: Link, name: string): number | undefined {
  const text = query[name]?.replaceAll(",", "");
  if (text === undefined || /^\d{1,15}$/.test(text)) return text === undefined ? undefined : Number(text);
  throw new CommandFault("bad-arguments", `${JSON.stringify(text.slice(0, 40))} is not a whole number.`);
}

/** The steps through the positions from `first` up to `end`, from a page that covers `from` up to `to`. */
export function stepsOf(
  visit: Link,
  name: string,
  at: Record<"first" | "from" | "to" | "end", number>,
): Paging["steps"] {
  const { first, from, to, end } = at;
  const step = (text: string, isOpen: boolean, position: number): Paging["steps"][number] => ({
    text,
    link: isOpen ? changed(visit, { [name]: Math.max(first, position) }) : undefined,
  });
  return [
    step("First", from > first, first),
    step("Previous", from > first, from - pageRows),
    step("Next", to < end, to),
    step("Last", to < end, end - pageRows),
  ];
}

/** One page of a list. */
export function pageOf<T>(
  visit: Link,
  all: readonly T[],
): { readonly items: readonly T[]; readonly paging: Paging } {
  const wanted = numberIn(visit, "offset") ?? 0;
  const from = wanted < all.length ? wanted : Math.max(0, all.length - pageRows);
  const items = all.slice(from, from + pageRows);
  const to = from + items.length;
  const text =
    items.length === all.length
      ? count(all.length)
      : `${count(from + 1)} to ${count(to)} of ${count(all.length)}`;
  return {
    items,
    paging: { text, steps: stepsOf(visit, "offset", { first: 0, from, to, end: all.length }) },
  };
}

export function filtered({ query }: Link, names: readonly string[]): readonly string[] {
  const filter = query["filter"]?.toLowerCase();
  return filter === undefined ? names : names.filter((name) => name.toLowerCase().includes(filter));
}

export const filterField = (visit: Link, label: string): Page["field"] => ({
  label,
  name: "filter",
  link: changed(visit, { offset: undefined }),
});

export const emptyText = ({ query }: Link, usual: string): string =>
  "filter" in query ? "Nothing matches." : usual;

/** The service that the parameter `in` names, or else the first, with tabs for the others. @throws CommandFault */
export function choose<T>(
  visit: Link,
  what: string,
  all: readonly T[],
  nameOf: (item: T) => string,
): { readonly chosen: T; readonly tabs: readonly RichCell[] } {
  // Two services may have the same name.
  const names = all
    .map(nameOf)
    .map((name, at, raw) => (raw.indexOf(name) === at ? name : `${name} (${at + 1})`));
  const at = names.indexOf(visit.query["in"] ?? names[0] ?? "");
  const chosen = all[at];
  if (chosen === undefined)
    throw new CommandFault("no-such-service", `The console has found no such ${what}.`);
  const tabs = names.map((name, other) =>
    named(name, other === at ? undefined : { view: visit.view, query: { in: name } }),
  );
  return { chosen, tabs };
}

/** Keeps one unreadable item from failing its whole page. */
export async function rowOr(first: Cell, rest: Promise<readonly Cell[]>): Promise<readonly Cell[]> {
  try {
    return [first, ...(await rest)];
  } catch (error) {
    const { code, message } = commandFaultOf(error);
    return [
      first,
      code === "not-authorised" ? muted("access denied") : { text: escapeControls(message), style: "bad" },
    ];
  }
}
