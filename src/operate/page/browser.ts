import type { Field, Page } from "./api.ts";
import { detailsView } from "./details.ts";
import { button, cellNode, element, pathOf } from "./dom.ts";
import { tableView } from "./tables.ts";
import { tailView } from "./tail.ts";
import { parseTime, timeText } from "./time.ts";

/** Draws a page of any of the browsers. @param left is aborted when the user leaves it. */
export function pageView(page: Page, left: AbortSignal, reload: () => void): HTMLElement {
  const { trail, tabs = [], facts, fields = [], tail, tables } = page;
  const steps = trail.flatMap((step, at) => [
    ...(at === 0 ? [] : [element("span", "muted", " / ")]),
    cellNode(step),
  ]);
  return element(
    "div",
    "stack",
    element("div", "heading", element("h1", "", ...steps), button("Refresh", reload)),
    facts && detailsView(page),
    tabs.length > 1 && element("nav", "tabs", ...tabs.map(cellNode)),
    fields.length > 0 && element("div", "fields", ...fields.map(fieldView)),
    tail && tailView(tail, left),
    ...tables.map((table) => tableView(table, left)),
  );
}

function fieldView({ label, name, link, isTime }: Field): HTMLElement {
  const { [name]: value = "", ...others } = link.query;
  const input = Object.assign(element("input", ""), {
    name,
    ariaLabel: label,
    placeholder: label,
    step: "1",
  });
  input.type = isTime ? "datetime-local" : "search";
  input.value = isTime && value !== "" ? timeText(Number(value)).slice(0, 19) : value;
  const form = element(
    "form",
    name,
    isTime && element("span", "muted", "From"),
    input,
    isTime && element("button", "", "Go"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value.trim();
    const query =
      text === "" ? others : { ...others, [name]: isTime ? `${Math.max(0, parseTime(text))}` : text };
    location.hash = `#/${pathOf({ view: link.view, query })}`;
  });
  return form;
}
