import type { Page } from "./api.ts";
import { button, cellNode, element } from "./dom.ts";
import { formatsOf, type Line } from "./formats.ts";

/** A large value is drawn in parts, as the visitor scrolls. */
const [partLinesMax, partCharsMax] = [1_000, 100_000];
const depthMax = 12;

/** The facts and the bytes of a page. */
export function detailsView({ facts = [], payload }: Page, ...actions: readonly Node[]): HTMLElement {
  const items = facts.flatMap(([name, value]) =>
    value === "" ? [] : element("div", "", element("dt", "", name), element("dd", "", cellNode(value))),
  );
  return element(
    "div",
    "card",
    element("dl", "facts", ...items),
    payload !== undefined && payloadView(payload, actions),
  );
}

function payloadView(base64: string, actions: readonly Node[]): HTMLElement {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length).map((_, at) => binary.charCodeAt(at));
  const content = element("div", "");
  const choices = [...formatsOf(bytes, innerWidth < 720 ? 8 : 16)].map(([name, lines]) =>
    button(name, () => {
      for (const choice of choices) choice.ariaPressed = String(choice.textContent === name);
      content.replaceChildren(linesView(lines()));
    }),
  );
  choices[0]?.click();
  const copy = button("Copy text", async () => {
    const copied = navigator.clipboard.writeText(new TextDecoder().decode(bytes));
    copy.textContent = await copied.then(
      () => "Copied",
      () => "Not allowed",
    );
  });
  const download = button("Download", () => {
    const href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
    Object.assign(element("a", ""), { href, download: "data.bin" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  });
  const header = element(
    "header",
    "",
    element("nav", "paging", ...choices),
    element("nav", "paging", copy, download, ...actions),
  );
  return element("div", "payload", header, content);
}

function linesView(lines: Iterator<Line>): HTMLElement {
  const view = Object.assign(element("div", "lines data"), { tabIndex: 0 });
  const drawPart = (): void => {
    for (let [count, chars] = [0, 0]; count < partLinesMax && chars < partCharsMax; count++) {
      const next = lines.next();
      if (next.done === true) return;
      const { depth, tokens } = next.value;
      const line = element(
        "div",
        "",
        ...tokens.map(({ text, kind }) => (kind ? element("span", kind, text) : text)),
      );
      line.style.paddingLeft = `${2 * Math.min(depth, depthMax)}ch`;
      for (const { text } of tokens) chars += text.length;
      view.append(line);
    }
  };
  view.addEventListener(
    "scroll",
    () => view.scrollTop + 3 * view.clientHeight > view.scrollHeight && drawPart(),
  );
  drawPart();
  return view;
}
