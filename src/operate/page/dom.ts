import type { Cell, Link, Page } from "./api.ts";
import { timeText, zone } from "./time.ts";

type Child = Node | string | undefined | false;

/** Creates an element. Strings become text nodes: nothing in the console is ever parsed as HTML. */
export function element<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  className: string,
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const made = document.createElement(tag);
  if (className !== "") made.className = className;
  made.append(...children.filter((child) => child !== undefined && child !== false));
  return made;
}

export function pathOf({ view, query }: Link): string {
  const parameters = new URLSearchParams(query).toString();
  return parameters === "" ? view : `${view}?${parameters}`;
}

export function anchor(link: Link, className: string, ...children: readonly Child[]): HTMLAnchorElement {
  return Object.assign(element("a", className, ...children), { href: `#/${pathOf(link)}` });
}

export function button(text: string, click: () => unknown): HTMLButtonElement {
  return Object.assign(element("button", "", text), { onclick: click });
}

export function cellNode(cell: Cell): Node | string {
  if (typeof cell !== "object") return typeof cell === "number" ? cell.toLocaleString("en-US") : cell;
  const { text, link, style = "", match, time } = cell;
  if (time !== undefined) {
    const exact = timeText(time);
    return Object.assign(element("time", "", exact.slice(0, 19)), { title: `${exact} ${zone}` });
  }
  const parts = match
    ? [text.slice(0, match[0]), element("mark", "", text.slice(...match)), text.slice(match[1])]
    : [text];
  return link === undefined ? element("span", style, ...parts) : anchor(link, style, ...parts);
}

/** On a narrow screen, a table has no heading, and each cell shows its own label. */
export function labelledRow(head: readonly string[], cells: readonly (HTMLElement | false)[]): HTMLElement {
  const present = cells.filter((cell) => cell !== false);
  for (const [at, cell] of present.entries())
    cell.dataset["label"] = cell.textContent === "" && cell.className !== "wide" ? "" : (head[at] ?? "");
  return element("tr", "", ...present);
}

/** Leaves equal nodes in place, so that a selection in them survives. */
export function update(parent: Element, children: readonly Element[]): void {
  for (const [at, child] of children.entries()) {
    const present = parent.children[at];
    if (present === undefined) parent.append(child);
    else if (!present.isEqualNode(child)) present.replaceWith(child);
  }
  while (parent.children.length > children.length) parent.lastElementChild?.remove();
}

/** @throws Error with the server's explanation. */
export async function request(path: string, signal: AbortSignal): Promise<Response> {
  // `fetch` refuses a relative URL if the page's own has a user name in it.
  const response = await fetch(new URL(`api/${path}`, location.origin + location.pathname), { signal });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

export const requestPage = async (link: Link, signal: AbortSignal): Promise<Page> =>
  (await (await request(`page/${pathOf(link)}`, signal)).json()) as Page;

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Browsers allow few connections to one server, so a hidden tab must not hold any. */
export function untilVisible(): Promise<void> {
  return new Promise((resolve) => {
    if (document.hidden) document.addEventListener("visibilitychange", () => resolve(), { once: true });
    else resolve();
  });
}
