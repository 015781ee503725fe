import type { Page, Passage } from "./api.ts";
import { button, cellNode, element, pause, update } from "./dom.ts";
import { formatsOf, type Line } from "./formats.ts";

/** A large value is drawn in parts, as the visitor scrolls. */
const [partLinesMax, partCharsMax] = [1_000, 100_000];
const depthMax = 12;
const fileNameCharsMax = 80;
const copiedMs = 2_000;
const extensions: { readonly [format: string]: string } = { JSON: "json", Text: "txt", Hex: "bin" };

/** The facts, the passages and the bytes of a page. */
export class DetailsView {
  private readonly facts = element("dl", "facts");
  private readonly passages = element("div", "");
  private readonly bytes = element("div", "");
  private readonly actions: readonly Node[];
  /** What is drawn. It is drawn again only if it changes, because the visitor may have expanded or scrolled it. */
  private payload: string | undefined;
  private passagesJson = "";
  readonly node: HTMLElement = element("div", "card details", this.facts, this.passages, this.bytes);

  /** @param actions shown beside those of the bytes. */
  constructor(page: Page, ...actions: readonly Node[]) {
    this.actions = actions;
    this.show(page);
  }

  show({ facts = [], passages = [], payload, fileName = "data" }: Page): void {
    const items = facts.flatMap(([name, value]) =>
      value === "" ? [] : element("div", "", element("dt", "", name), element("dd", "", cellNode(value))),
    );
    update(this.facts, items);
    const passagesJson = JSON.stringify(passages);
    if (passagesJson !== this.passagesJson) this.passages.replaceChildren(...passages.map(passageView));
    this.passagesJson = passagesJson;
    if (payload === this.payload) return;
    this.payload = payload;
    this.bytes.replaceChildren(
      ...(payload === undefined ? [] : [payloadView(payload, fileName, this.actions)]),
    );
  }
}

function copyButton(label: string, read: () => string): HTMLElement {
  const copy = button(label, async () => {
    copy.textContent = await navigator.clipboard.writeText(read()).then(
      () => "Copied",
      () => "Not allowed",
    );
    await pause(copiedMs);
    copy.textContent = label;
  });
  return copy;
}

function passageView({ title, text, kind }: Passage): HTMLElement {
  const content = kind === "note" ? element("p", "", text) : element("pre", "data", text);
  if (kind === "trace") return element("details", "trace", element("summary", "", title), content);
  const copy = kind === "command" && copyButton("Copy", () => text);
  return element("section", `passage ${kind}`, element("h2", "", title), content, copy);
}

function payloadView(base64: string, fileName: string, actions: readonly Node[]): HTMLElement {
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
  const copy = copyButton("Copy text", () => new TextDecoder().decode(bytes));
  const extension = extensions[choices[0]?.textContent ?? "Hex"];
  const file = `${fileName.replace(/[^\p{L}\p{N}_-]+/gu, "-").slice(-fileNameCharsMax)}.${extension}`;
  const download = button("Download", () => {
    const href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
    Object.assign(element("a", ""), { href, download: file }).click();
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
