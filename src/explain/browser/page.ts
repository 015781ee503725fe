// The browser script of the HTML report. It is inlined in the page, so it imports nothing.

const all = (selector: string): readonly Element[] => [...document.querySelectorAll(selector)];

const search = document.querySelector<HTMLInputElement>("#search");

/** Highlights an event wherever it appears: in the lanes and in the list. */
function mark(id: string | null, name: string): void {
  for (const one of all(`.${name}`)) one.classList.remove(name);
  if (id !== null) for (const one of all(`[data-e="${id}"]`)) one.classList.add(name);
}

const eventOf = (target: EventTarget | null): Element | null =>
  target instanceof Element ? target.closest("[data-e]") : null;

document.addEventListener("pointerover", ({ target }) =>
  mark(eventOf(target)?.getAttribute("data-e") ?? null, "hovered"),
);

function unpin(): void {
  for (const old of all(".changed")) old.remove();
  mark(null, "pinned");
}

/** A click pins an event and shows what changed on its node. A second click unpins it. */
function pin(target: EventTarget | null): void {
  const event = target instanceof Element ? target.closest("[data-e], .step") : null;
  if (event === null) return;
  const again = event.classList.contains("pinned");
  unpin();
  if (again) return;
  const id = event.getAttribute("data-e");
  mark(id, "pinned");
  event.classList.add("pinned");
  const line = id === null ? null : document.querySelector(`#events [data-e="${id}"]`);
  if (line?.hasAttribute("hidden") && search !== null) {
    search.value = "";
    filter(search.value);
  }
  const changed = (line ?? event).getAttribute("data-changed") ?? "";
  const details = document.createElement(line === null ? "p" : "div");
  details.className = "changed";
  details.textContent = changed === "" ? "None of the node's displayed state changed." : changed;
  if (line === null) event.closest("svg")?.after(details);
  else line.append(details);
  if (line !== null && !line.contains(event)) line.scrollIntoView({ block: "center" });
}

document.addEventListener("click", ({ target }) => pin(target));
document.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || !(event.target instanceof Element)) return;
  if (event.target.matches("[data-e], .step")) pin(event.target);
});

function filter(query: string): void {
  const words = query.toLowerCase().split(/\s+/);
  let found = 0;
  for (const line of all("#events > li")) {
    const text = (line.textContent ?? "").toLowerCase();
    const fits = words.every((word) => text.includes(word));
    line.toggleAttribute("hidden", !fits);
    if (fits) found += 1;
  }
  const count = document.querySelector("#found");
  if (count !== null) count.textContent = query === "" ? "" : `${found} found`;
  if (document.querySelector("#events > .pinned[hidden]") !== null) unpin();
}

search?.addEventListener("input", () => filter(search.value));

document.querySelector("#copy")?.addEventListener("click", ({ target }) => {
  void navigator.clipboard?.writeText(document.querySelector("#command")?.textContent ?? "");
  if (target instanceof Element) target.textContent = "Copied";
});

document.querySelector("#save")?.addEventListener("click", () => {
  const picture = document.querySelector("svg.story");
  if (picture === null) return;
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([picture.outerHTML], { type: "image/svg+xml" }));
  link.download = "failure.svg";
  link.click();
});

export {};
