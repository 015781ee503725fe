import type { Link, Page } from "./api.ts";
import { element, pause } from "./dom.ts";
import type { Presence } from "./presence.ts";
import { requestPage } from "./requests.ts";

const refreshMsMin = 2_000;
const refreshMsMax = 60_000;
/** A page that is slow to read waits this many times as long, so that it does not keep the servers busy. */
const restFactor = 5;

function ageText(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  if (seconds < 5) return "just now";
  if (seconds < 120) return `${seconds} s ago`;
  return seconds < 7_200 ? `${Math.floor(seconds / 60)} min ago` : `${Math.floor(seconds / 3_600)} h ago`;
}

function showAge(node: HTMLElement): void {
  const text = `${node.dataset["verb"]} ${ageText(Date.now() - Number(node.dataset["at"]))}`;
  if (node.textContent !== text) node.textContent = text;
}

/** Call it every second. */
export function showAges(): void {
  for (const node of document.querySelectorAll<HTMLElement>(".age")) showAge(node);
}

/** Such as `Updated 12 s ago`, counted from now. */
export function ageView(verb: string): HTMLElement {
  const node = element("span", "age muted");
  Object.assign(node.dataset, { verb, at: Date.now() });
  showAge(node);
  return node;
}

export interface Refreshed {
  readonly link: Link;
  readonly presence: Presence;
  /** Of `ageView`. It is reset by each refresh. */
  readonly age: HTMLElement;
  show(page: Page): void;
  fail(message: string): void;
}

/** Reads a page's figures again and again, until its age is removed from the page. */
export async function keepFresh({ link, presence, age, show, fail }: Refreshed): Promise<void> {
  for (let tookMs = 0; ;) {
    await pause(Math.min(refreshMsMax, Math.max(refreshMsMin, restFactor * tookMs)));
    const signal = await presence.next();
    if (!age.isConnected) return;
    const startedAt = Date.now();
    tookMs = 0;
    try {
      show(await requestPage(link, signal, "figures"));
      tookMs = Date.now() - startedAt;
      age.dataset["at"] = `${startedAt}`;
      showAge(age);
    } catch (error) {
      if (!signal.aborted) fail((error as Error).message);
    }
  }
}
