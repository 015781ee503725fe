import type { Cell, Link, Page, Paging, Table } from "./api.ts";
import { DetailsView } from "./details.ts";
import { anchor, button, cellNode, element, labelledRow } from "./dom.ts";
import { ageView, keepFresh } from "./freshness.ts";
import type { Presence } from "./presence.ts";
import { requestPage } from "./requests.ts";

/** Longer text may wrap. */
const unbrokenCharsMax = 16;

function classOf(cell: Cell | undefined): string {
  if (typeof cell !== "object") return typeof cell === "number" ? "number" : "";
  if (cell.style === "number" || cell.style === "prose") return cell.style;
  return cell.style === "data" ? "wide" : cell.text.length > unbrokenCharsMax ? "long" : "";
}

export const headOf = (head: readonly string[], rows: Table["rows"]): HTMLElement =>
  element(
    "tr",
    "",
    ...head.map((text, at) =>
      element("th", rows.some((row) => classOf(row[at]) === "number") ? "number" : "", text),
    ),
  );

/** A row that ends with a record's data expands to show the whole record. */
export function rowOf(head: readonly string[], cells: readonly Cell[], presence: Presence): HTMLElement {
  const row = labelledRow(
    head,
    cells.map((cell) => element("td", classOf(cell), cellNode(cell))),
  );
  const last = cells.at(-1);
  const link = typeof last === "object" && last.style === "data" ? last.link : undefined;
  if (link === undefined) return row;
  row.className = "record";
  row.addEventListener("click", (event) => {
    const selection = getSelection();
    const isSelecting = selection?.isCollapsed === false && row.contains(selection.anchorNode);
    if (event.ctrlKey || event.metaKey || event.shiftKey || isSelecting) return;
    event.preventDefault();
    if (row.classList.toggle("open")) row.after(expansionOf(link, head.length, presence));
    else row.nextElementSibling?.remove();
  });
  return row;
}

function expansionOf(link: Link, colSpan: number, presence: Presence): HTMLElement {
  const cell = Object.assign(element("td", "", "Loading…"), { colSpan });
  const failure = element("p", "bad");
  const fail = (message: string): void => failure.replaceChildren(message);
  requestPage(link, null).then(
    (page) => {
      const age = ageView("Updated");
      const details = new DetailsView(page, ...(page.isFixed ? [] : [age]), anchor(link, "button", "Link"));
      cell.replaceChildren(failure, details.node);
      const show = (next: Page): void => {
        failure.replaceChildren();
        details.show(next);
      };
      if (!page.isFixed) void keepFresh({ link, presence, age, show, fail });
    },
    (error: Error) => cell.replaceChildren(element("span", "bad", error.message)),
  );
  return element("tr", "expansion", cell);
}

function stepsOf(paging: Paging | undefined): readonly HTMLElement[] {
  if (!paging?.steps.some(({ link }) => link !== undefined)) return [];
  return paging.steps.map(({ text, link }) =>
    link === undefined
      ? element("span", paging.isChoice ? "button chosen" : "button disabled", text)
      : anchor(link, "button", text),
  );
}

function cardOf(
  { title, paging }: Table,
  notes: readonly (Node | string)[],
  parts: readonly Node[],
  footer: Node | false,
) {
  return element(
    "section",
    "card list",
    element("header", "", element("h2", "", title, ...notes), element("nav", "paging", ...stepsOf(paging))),
    element("div", "scroll", element("table", "", ...parts)),
    footer,
  );
}

/** A table of figures. It has no state, so a refresh can draw it again. */
export function tableView(table: Table, presence: Presence): HTMLElement {
  const { head, rows, empty, paging } = table;
  const parts = [
    element("thead", "", rows.length > 0 && headOf(head, rows)),
    element("tbody", "", ...rows.map((cells) => rowOf(head, cells, presence))),
  ];
  const footer = rows.length === 0 && empty !== "" && element("footer", "muted", empty);
  return cardOf(table, [element("span", "muted", paging && ` ${paging.text}`)], parts, footer);
}

/** A listing of records, which the visitor can extend. */
export function listingView(first: Table, presence: Presence): HTMLElement {
  const { title = "", head, empty, failure, unsearched } = first;
  const [heading, body] = [element("thead", ""), element("tbody", "")];
  const [summary, note] = [element("span", "muted"), element("span", "muted")];
  const load = button(first.searched === undefined ? "Load more" : "Search further", loadMore);
  const footer = Object.assign(element("footer", "", note, load), { tabIndex: -1 });
  let [shown, read] = [0, 0];
  let next: Link | undefined;
  const say = (tone: string, ...text: readonly (Node | string)[]): void => {
    note.className = tone;
    note.replaceChildren(...text);
    footer.hidden = note.textContent === "" && next === undefined;
    load.hidden = next === undefined;
  };
  const add = ({ rows, searched, more }: Table): void => {
    if (shown === 0 && rows.length > 0) heading.append(headOf(head, rows));
    body.append(...rows.map((cells) => rowOf(head, cells, presence)));
    shown += rows.length;
    next = more;
    if (searched === undefined) return say("muted", shown > 0 ? "" : more ? "None was found so far." : empty);
    read += searched;
    summary.textContent = ` ${cellNode(shown)} found in ${cellNode(read)} searched`;
    if (more !== undefined) say("muted", `There are more ${title.toLowerCase()} to search.`);
    else if (unsearched === undefined) say("muted", "The search is complete.");
    else say("warn", `${unsearched.text} `, cellNode(unsearched.all));
  };
  async function loadMore(): Promise<void> {
    // A button that is really disabled loses the focus.
    if (next === undefined || load.ariaDisabled === "true") return;
    load.ariaDisabled = "true";
    try {
      const [table] = (await requestPage(next, null)).tables;
      if (table === undefined || table.failure !== undefined) return say("bad", table?.failure ?? "");
      const [last, hasFocus] = [body.lastElementChild, document.activeElement === load];
      add(table);
      const added = (last === null ? body : last.nextElementSibling)?.querySelector("a");
      if (hasFocus && load.hidden) (added ?? (footer.hidden ? last?.querySelector("a") : footer))?.focus();
    } catch (error) {
      say("bad", (error as Error).message);
    } finally {
      load.ariaDisabled = null;
    }
  }
  if (failure === undefined) add(first);
  else say("bad", failure);
  return cardOf(
    first,
    failure === undefined ? [summary, " ", ageView("Listed")] : [],
    [heading, body],
    footer,
  );
}
