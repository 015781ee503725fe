import type { Cell, Link, Table } from "./api.ts";
import { detailsView } from "./details.ts";
import { anchor, button, cellNode, element, labelledRow, requestPage } from "./dom.ts";

/** Longer text may wrap. */
const unbrokenCharsMax = 16;

function classOf(cell: Cell | undefined): string {
  if (typeof cell !== "object") return typeof cell === "number" ? "number" : "";
  if (cell.style === "number") return "number";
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
export function rowOf(head: readonly string[], cells: readonly Cell[], left: AbortSignal): HTMLElement {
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
    if (row.classList.toggle("open")) row.after(expansionOf(link, head.length, left));
    else row.nextElementSibling?.remove();
  });
  return row;
}

function expansionOf(link: Link, colSpan: number, left: AbortSignal): HTMLElement {
  const cell = Object.assign(element("td", "", "Loading…"), { colSpan });
  requestPage(link, left).then(
    (page) => cell.replaceChildren(detailsView(page, anchor(link, "button", "Link"))),
    (error: Error) => cell.replaceChildren(element("span", "bad", error.message)),
  );
  return element("tr", "expansion", cell);
}

export function tableView(first: Table, left: AbortSignal): HTMLElement {
  const { title = "", head, empty, paging } = first;
  const [heading, body, footer] = [element("thead", ""), element("tbody", ""), element("footer", "")];
  const summary = element("span", "muted", paging && ` ${paging.text}`);
  let [shown, read] = [0, 0];
  const add = ({ rows, searched, more }: Table): void => {
    if (shown === 0 && rows.length > 0) heading.append(headOf(head, rows));
    body.append(...rows.map((cells) => rowOf(head, cells, left)));
    shown += rows.length;
    read += searched ?? 0;
    const note = element("span", "muted", shown === 0 && empty);
    if (searched !== undefined) {
      summary.textContent = ` ${cellNode(shown)} found in ${cellNode(read)} searched`;
      note.textContent = more
        ? `There are more ${title.toLowerCase()} to search.`
        : "The search is complete.";
    }
    footer.replaceChildren(note);
    footer.hidden = note.textContent === "" && more === undefined;
    if (more === undefined) return;
    const load = button(searched === undefined ? "Load more" : "Search further", async () => {
      load.disabled = true;
      try {
        for (const table of (await requestPage(more, left)).tables) add(table);
      } catch (error) {
        Object.assign(note, { className: "bad", textContent: (error as Error).message });
        load.disabled = false;
      }
    });
    footer.append(load);
  };
  add(first);
  const hasSteps = paging?.steps.some(({ link }) => link !== undefined) === true;
  const steps = (hasSteps ? paging.steps : []).map(({ text, link }) =>
    link === undefined
      ? element("span", paging?.isChoice ? "button chosen" : "button disabled", text)
      : anchor(link, "button", text),
  );
  return element(
    "section",
    "card list",
    element("header", "", element("h2", "", title, summary), element("nav", "paging", ...steps)),
    element("div", "scroll", element("table", "", heading, body)),
    footer,
  );
}
