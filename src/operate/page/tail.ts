import type { Page, TailEvent } from "./api.ts";
import { element, pathOf, pause, request, untilVisible } from "./dom.ts";
import { headOf, rowOf } from "./tables.ts";

const rowsMax = 200;
const retryMs = 1_000;

/** The newest records of a log or a stream, as they arrive. */
export function tailView({ head, link }: NonNullable<Page["tail"]>, left: AbortSignal): HTMLElement {
  const heading = element("thead", "");
  const rows = element("tbody", "");
  const state = element("span", "");
  const button = element("button", "", "Pause");
  const empty = element("p", "empty", "No records yet. New ones appear here.");
  let connection = new AbortController();
  let isPaused = false;
  const say = (tone: string, text: string): void =>
    void Object.assign(state, { className: `state ${tone}`, textContent: text });
  const add = (row: HTMLElement): void => {
    rows.prepend(row);
    if (rows.children.length > rowsMax) rows.lastElementChild?.remove();
    empty.hidden = true;
  };
  const receive = (event: TailEvent): void => {
    if (event.type === "row") {
      if (!heading.hasChildNodes()) heading.append(headOf(head, [event.cells]));
      add(rowOf(head, event.cells, left));
    } else if (event.type === "live") say("good", "live");
    else if (event.type === "failed") throw new Error(event.message);
    else {
      const note = element(
        "td",
        "muted long",
        "Records arrive faster than they can be shown, so some were skipped here.",
      );
      add(element("tr", "", Object.assign(note, { colSpan: head.length })));
    }
  };
  const follow = async (): Promise<void> => {
    for (say("warn", "connecting"); !left.aborted; await pause(isPaused ? 100 : retryMs)) {
      await untilVisible();
      if (isPaused || left.aborted) continue;
      connection = new AbortController();
      try {
        let isFirst = true;
        for await (const event of eventsOf(await request(pathOf(link), connection.signal))) {
          // Every connection begins with the latest records.
          if (isFirst && event.type !== "failed") rows.replaceChildren();
          isFirst = false;
          receive(event);
        }
      } catch (error) {
        if (!connection.signal.aborted) say("bad", `${(error as Error).message}; retrying`);
      }
    }
  };
  button.addEventListener("click", () => {
    isPaused = !isPaused;
    button.textContent = isPaused ? "Resume" : "Pause";
    say("warn", isPaused ? "paused" : "connecting");
    connection.abort();
  });
  // New rows would push an expanded one out of view.
  rows.addEventListener("click", () => isPaused || button.click());
  left.addEventListener("abort", () => connection.abort());
  document.addEventListener("visibilitychange", () => document.hidden && connection.abort(), {
    signal: left,
  });
  void follow();
  return element(
    "section",
    "card tail",
    element("header", "", state, button),
    element("div", "scroll", element("table", "", heading, rows)),
    empty,
  );
}

async function* eventsOf({ body }: Response): AsyncGenerator<TailEvent> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; reader !== undefined;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) yield JSON.parse(line) as TailEvent;
  }
}
