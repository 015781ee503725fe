import type { Page, Table } from "./api.ts";
import { anchor, cellNode, element, pathOf } from "./dom.ts";
import { rowOf, tailView } from "./tail.ts";

/** Draws a page of any of the browsers. @param left is aborted when the user leaves it. */
export function pageView(page: Page, left: AbortSignal, reload: () => void): HTMLElement {
  const { trail, tabs = [], facts = [], field, tail, tables } = page;
  const refresh = element("button", "", "Refresh");
  refresh.addEventListener("click", reload);
  const steps = trail.flatMap((step, at) => [
    ...(at === 0 ? [] : [element("span", "muted", " / ")]),
    cellNode(step),
  ]);
  return element(
    "div",
    "stack",
    element("div", "heading", element("h1", "", ...steps), field && fieldView(field), refresh),
    facts.length > 0 &&
      element(
        "dl",
        "card facts",
        ...facts.map(([name, value]) =>
          element(
            "div",
            typeof value === "object" && value.style === "data" ? "wide" : "",
            element("dt", "", name),
            element("dd", "", cellNode(value)),
          ),
        ),
      ),
    tabs.length > 1 && element("nav", "tabs", ...tabs.map(cellNode)),
    tail && tailView(tail, left),
    ...tables.map(tableView),
  );
}

function fieldView({ label, name, link }: NonNullable<Page["field"]>): HTMLElement {
  const { [name]: value = "", ...others } = link.query;
  const input = Object.assign(element("input", ""), {
    type: "search",
    placeholder: label,
    ariaLabel: label,
    value,
  });
  const form = element("form", "", input);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const query = input.value.trim() === "" ? others : { ...others, [name]: input.value.trim() };
    location.hash = `#/${pathOf({ view: link.view, query })}`;
  });
  return form;
}

function tableView({ title, head, rows, empty, paging }: Table): HTMLElement {
  const isNumeric = (at: number): boolean => rows.some((row) => typeof row[at] === "number");
  const headRow = element(
    "tr",
    "",
    ...head.map((text, at) => element("th", isNumeric(at) ? "number" : "", text)),
  );
  const table = element("table", "", element("thead", "", headRow), element("tbody", "", ...rows.map(rowOf)));
  const hasSteps = paging?.steps.some(({ link }) => link !== undefined) === true;
  const steps = (hasSteps ? paging.steps : []).map(({ text, link }) =>
    link === undefined ? element("span", "button disabled", text) : anchor(link, "button", text),
  );
  return element(
    "section",
    "card list",
    element(
      "header",
      "",
      element("h2", "", title, paging && element("span", "muted", ` ${paging.text}`)),
      element("nav", "paging", ...steps),
    ),
    rows.length === 0 ? element("p", "empty", empty) : element("div", "scroll", table),
  );
}
