import type { Cell, Link, Notice } from "./api.ts";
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

/** Changes only the nodes that differ, so that the focus, a selection and scroll positions survive. */
export function update(parent: Node, children: readonly Node[]): void {
  for (const [at, child] of children.entries()) {
    const present = parent.childNodes[at];
    if (present === undefined) parent.appendChild(child);
    else if (present.cloneNode().isEqualNode(child.cloneNode())) update(present, [...child.childNodes]);
    else present.replaceWith(child);
  }
  while (parent.childNodes.length > children.length) parent.lastChild?.remove();
}

export function noticeView({ severity, text, advice }: Notice): HTMLElement {
  const parts = advice.split("`").map((part, at) => (at % 2 === 0 ? part : element("code", "", part)));
  return element(
    "div",
    `problem ${severity}`,
    element("span", "severity", severity),
    element("p", "", element("strong", "", text), " ", ...parts),
  );
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
