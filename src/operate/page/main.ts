import type { Live, Page } from "./api.ts";
import { pageView } from "./browser.ts";
import { anchor, button, element, pause, request, untilVisible, update } from "./dom.ts";
import { OverviewView } from "./overview.ts";
import { switchZone, zone } from "./time.ts";

interface Section {
  readonly title: string;
  /** It is shown if the cluster has a service with this role. */
  readonly role?: string;
  /** The first is its start. */
  readonly views: readonly [string, ...string[]];
}

const sections: readonly Section[] = [
  { title: "Overview", views: [""] },
  { title: "Log", role: "log", views: ["log", "entry"] },
  { title: "Streams", role: "write-proxy", views: ["streams", "stream", "record"] },
  { title: "Ledgers", role: "bookie", views: ["ledgers", "ledger"] },
  { title: "Znodes", role: "metadata", views: ["znodes"] },
  { title: "Topics", role: "broker", views: ["topics", "topic", "queue", "message"] },
  { title: "Consumers", role: "broker", views: ["consumers", "consumer"] },
];
const healthWords = { healthy: "Healthy", degraded: "Degraded", unavailable: "Unavailable" };
const healthTones = { healthy: "good", degraded: "warn", unavailable: "bad" };
/** The server answers within its idle interval, unless it is paused or unreachable. */
const responseMsMax = 20_000;

const navigation = element("nav", "sections");
const health = anchor({ view: "", query: {} }, "health state warn", "Connecting");
const main = element("main", "");
const overview = new OverviewView();
let live: Live | undefined;
let visit = new AbortController();

const currentPath = (): string => location.hash.replace(/^#\/?/, "");
const currentView = (): string => currentPath().replace(/\?.*/s, "");

function showNavigation(): void {
  const shown = sections.filter(
    ({ role }) => role === undefined || live?.services.some((one) => one.role === role),
  );
  update(
    navigation,
    shown.map(({ title, views }) =>
      anchor({ view: views[0], query: {} }, views.includes(currentView()) ? "current" : "", title),
    ),
  );
}

async function showPage(): Promise<void> {
  visit.abort();
  visit = new AbortController();
  const { signal } = visit;
  showNavigation();
  main.ariaBusy = "true";
  let content = overview.node;
  try {
    if (currentView() !== "") {
      const response = await request(
        `page/${/^\w+$/.test(currentView()) ? currentPath() : "unknown"}`,
        signal,
      );
      content = pageView((await response.json()) as Page, signal, () => void showPage());
    } else if (live !== undefined) overview.show(live);
  } catch (error) {
    const again = button("Try again", showPage);
    content = element("div", "problem critical failure", element("p", "", (error as Error).message), again);
  }
  if (signal.aborted) return;
  const focused = document.activeElement;
  main.replaceChildren(content);
  main.ariaBusy = "false";
  if (focused instanceof HTMLInputElement)
    main.querySelector<HTMLElement>(`[name="${focused.name}"]`)?.focus();
}

function showHealth(tone: string, text: string): void {
  Object.assign(health, { className: `health state ${tone}`, textContent: text });
  document.title = `${text} · quorumlog`;
}

/** Each request returns when the server has the next state. */
async function follow(): Promise<void> {
  for (;;) {
    await untilVisible();
    try {
      const response = await request(`live?after=${live?.round ?? 0}`, AbortSignal.timeout(responseMsMax));
      live = (await response.json()) as Live;
      document.body.classList.remove("stale");
      showHealth(healthTones[live.health], healthWords[live.health]);
      showNavigation();
      if (currentView() === "") overview.show(live);
    } catch {
      // Old data must not look like a healthy cluster.
      document.body.classList.add("stale");
      showHealth("bad", "Console unreachable");
      await pause(1_000);
    }
  }
}

const brand = anchor({ view: "", query: {} }, "brand", "quorumlog");
const zoneButton = Object.assign(button(zone, switchZone), {
  className: "zone",
  title: "The zone of all times. Click to switch between yours and UTC.",
});
document.body.append(
  element("header", "top", element("div", "", brand, navigation, zoneButton, health)),
  main,
);
window.addEventListener("hashchange", () => void showPage().then(() => window.scrollTo(0, 0)));
void showPage();
void follow();
