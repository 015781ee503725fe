import type { Page, TailBatch } from "./api.ts";
import { button, element, pause } from "./dom.ts";
import type { Presence } from "./presence.ts";
import { requestTail } from "./requests.ts";
import { headOf, rowOf } from "./tables.ts";

const rowsMax = 200;
const [retryMs, pausedMs] = [1_000, 100];

/** The newest records of a log, a stream or a topic, as they arrive. */
export function tailView({ head, link }: NonNullable<Page["tail"]>, presence: Presence): HTMLElement {
  const heading = element("thead", "");
  const rows = element("tbody", "");
  const state = Object.assign(element("span", ""), { role: "status" });
  const empty = element("p", "empty", "No records yet. New ones appear here.");
  let connection = new AbortController();
  let isPaused = false;
  /** The next connection continues after it. */
  let cursor: string | undefined;
  const say = (tone: string, text: string): void => {
    if (state.textContent !== text) Object.assign(state, { className: `state ${tone}`, textContent: text });
    // Only a live tail knows that there are none.
    empty.hidden = tone !== "good" || rows.hasChildNodes();
  };
  const add = (batch: TailBatch): void => {
    cursor = batch.cursor;
    if (batch.isAfterGap) {
      const note = element(
        "td",
        "warn long",
        "Some records were skipped here. The listing has all that are retained.",
      );
      rows.prepend(element("tr", "gap", Object.assign(note, { colSpan: head.length })));
    }
    if (!heading.hasChildNodes() && batch.rows.length > 0) heading.append(headOf(head, batch.rows));
    for (const cells of batch.rows) rows.prepend(rowOf(head, cells, presence));
    // The note of a gap stays below a full batch.
    while (rows.children.length > rowsMax + 1) rows.lastElementChild?.remove();
  };
  const receive = async (signal: AbortSignal): Promise<void> => {
    const query = cursor === undefined ? link.query : { ...link.query, after: cursor };
    let outage: string | undefined;
    let hasRead = false;
    for await (const event of requestTail({ ...link, query }, signal)) {
      if (event.type === "failed") throw new Error(outage ?? event.message);
      if (event.type === "outage") outage = event.text;
      else add(event);
      hasRead ||= event.type === "rows";
      if (outage !== undefined) say("bad", `Outage: ${outage}`);
      else say(hasRead ? "good" : "warn", hasRead ? "live" : "connecting");
    }
  };
  const follow = async (): Promise<void> => {
    for (;;) {
      const stay = await presence.next();
      connection = new AbortController();
      const signal = AbortSignal.any([stay, connection.signal]);
      try {
        if (!isPaused) await receive(signal);
      } catch (error) {
        if (!signal.aborted) say("bad", `${(error as Error).message.replace(/\.$/, "")}; retrying`);
        else if (!isPaused) say("warn", "connecting");
      }
      await pause(isPaused || signal.aborted ? pausedMs : retryMs);
    }
  };
  const toggle = button("Pause", () => {
    isPaused = !isPaused;
    toggle.textContent = isPaused ? "Resume" : "Pause";
    say("warn", isPaused ? "paused" : "connecting");
    connection.abort();
  });
  // New rows would push an expanded one out of view.
  rows.addEventListener("click", () => isPaused || toggle.click());
  say("warn", "connecting");
  void follow();
  return element(
    "section",
    "card tail",
    element("header", "", state, toggle),
    element("div", "scroll", element("table", "", heading, rows)),
    empty,
  );
}
