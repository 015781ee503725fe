import { CommandFault, commandFaultOf } from "../../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../../prod/platform/process/escape-controls.ts";
import type { Snapshot } from "../../inspect/snapshot.ts";
import type { Cell, Field, Link, Paging, RichCell } from "../../page/api.ts";
import { count, muted, named } from "./cells.ts";
import type { BrowserClients } from "./clients.ts";

/** A request for a page. */
export interface Visit extends Link {
  /** It is replaced by the latest one while a live tail runs. */
  readonly snapshot: Snapshot;
  /** Whether the visitor has the page already, and needs only its figures, without a listing of records. */
  readonly isRefresh?: boolean;
  readonly clients: BrowserClients;
  /** Aborted when the request has ended. */
  readonly signal: AbortSignal;
}

export const pageRows = 50;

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

/** @throws CommandFault bad-arguments */
export function numberIn({ query }: Link, name: string): number | undefined {
  const text = query[name]?.replaceAll(",", "") || undefined;
  if (text === undefined || /^\d{1,15}$/.test(text)) return text === undefined ? undefined : Number(text);
  throw new CommandFault("bad-arguments", `${JSON.stringify(text.slice(0, 40))} is not a whole number.`);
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
  const step = (label: string, isOpen: boolean, offset: number): Paging["steps"][number] => ({
    text: label,
    link: isOpen ? changed(visit, { offset: Math.max(0, offset) }) : undefined,
  });
  const steps = [
    step("First", from > 0, 0),
    step("Previous", from > 0, from - pageRows),
    step("Next", to < all.length, to),
    step("Last", to < all.length, all.length - pageRows),
  ];
  return { items, paging: { text, steps } };
}

/** A tab for each value of the parameter `show`. */
export const tabsOf = (
  { view, query }: Link,
  shown: string,
  titles: { readonly [show: string]: string },
): readonly RichCell[] =>
  Object.entries(titles).map(([show, title]) =>
    named(title, show === shown ? undefined : { view, query: { ...query, show } }),
  );

export function filtered({ query }: Link, names: readonly string[]): readonly string[] {
  const filter = query["filter"]?.toLowerCase();
  return filter === undefined ? names : names.filter((name) => name.toLowerCase().includes(filter));
}

/** The names of the visit's tab. Internal ones have their own. */
export function namesShown(
  visit: Link,
  all: readonly string[],
  internal: RegExp,
): { readonly names: readonly string[]; readonly tabs: readonly RichCell[] } {
  const isInternal = visit.query["show"] === "internal";
  const of = (wanted: boolean) => filtered(visit, all).filter((name) => internal.test(name) === wanted);
  const tab = (text: string, wanted: boolean) => {
    const link = changed(visit, { offset: undefined, show: wanted ? "internal" : undefined });
    return named(`${text} (${count(of(wanted).length)})`, wanted === isInternal ? undefined : link);
  };
  return { names: of(isInternal), tabs: [tab("Application", false), tab("Internal", true)] };
}

export const filterField = (visit: Link, label: string): Field => ({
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
