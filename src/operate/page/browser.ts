import type { Field, Link, Page } from "./api.ts";
import { DetailsView } from "./details.ts";
import { button, cellNode, element, noticeView, pathOf, update } from "./dom.ts";
import { ageView, keepFresh } from "./freshness.ts";
import type { Presence } from "./presence.ts";
import { listingView, tableView } from "./tables.ts";
import { tailView } from "./tail.ts";
import { parseTime, timeText } from "./time.ts";

/** From the most specific part, as in `orders · Queues · Topics`. */
export function titleOf({ trail, tabs = [] }: Page): string {
  // The first tab is the page itself.
  const tab = tabs.slice(1).filter(({ link }) => link === undefined);
  return [...trail.slice(-1), ...tab, ...trail.slice(0, -1).reverse()].map(({ text }) => text).join(" · ");
}

/** Draws a page of any of the browsers, and keeps its figures current. */
export function pageView(link: Link, first: Page, presence: Presence, reload: () => void): HTMLElement {
  const { trail, facts, fields = [], tail, tables, isFixed } = first;
  const steps = trail.flatMap((step, at) => [
    ...(at === 0 ? [] : [element("span", "muted", " / ")]),
    cellNode(step),
  ]);
  const age = ageView("Updated");
  const [notices, figures] = [element("section", "problems"), element("section", "stack figures")];
  const tabs = element("nav", "tabs");
  const details = new DetailsView(first);
  const refresh = Object.assign(button("Refresh", reload), { name: "refresh" });
  const node = element(
    "div",
    "stack",
    element(
      "div",
      "heading",
      Object.assign(element("h1", "", ...steps), { tabIndex: -1 }),
      element("div", "freshness", !isFixed && age, refresh),
    ),
    notices,
    facts && details.node,
    (first.tabs?.length ?? 0) > 1 && tabs,
    fields.length > 0 && element("div", "fields", ...fields.map(fieldView)),
    tail && tailView(tail, presence),
    figures,
    ...tables.filter(({ isListing }) => isListing).map((table) => listingView(table, presence)),
  );
  const show = (page: Page): void => {
    node.classList.remove("outdated");
    update(notices, (page.notices ?? []).map(noticeView));
    details.show(page);
    update(
      tabs,
      (page.tabs ?? []).map((tab) => cellNode(tab) as Node),
    );
    update(
      figures,
      page.tables.filter(({ isListing }) => !isListing).map((table) => tableView(table, presence)),
    );
  };
  const fail = (advice: string): void => {
    node.classList.add("outdated");
    update(notices, [noticeView({ severity: "critical", text: "The figures cannot be updated.", advice })]);
  };
  show(first);
  if (!isFixed) void keepFresh({ link, presence, age, show, fail });
  return node;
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
  input.value = isTime && /^\d{1,14}$/.test(value) ? timeText(Number(value)).slice(0, 19) : value;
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
