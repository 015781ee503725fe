import type { Link, Live } from "./api.ts";
import { pageView, titleOf } from "./browser.ts";
import { anchor, button, element, noticeView, pause, update } from "./dom.ts";
import { showAges } from "./freshness.ts";
import { OverviewView } from "./overview.ts";
import { Presence } from "./presence.ts";
import { requestLive, requestPage } from "./requests.ts";
import { switchZone, zone } from "./time.ts";

/** A page as the visitor has left it. */
interface Place {
  readonly node: HTMLElement;
  readonly title: string;
  readonly presence: Presence;
  scrollY: number;
  focused: Element | null;
}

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
const placesMax = 10;

const navigation = element("nav", "sections");
const health = anchor({ view: "", query: {} }, "health state warn", "Connecting");
const main = element("main", "");
const overview = new OverviewView();
let live: Live | undefined;
let loading = new AbortController();
/** The latest pages, by the id in their history entry. */
const places = new Map<number, Place>();
let current: Place | undefined;
const tab = new Presence();

function currentLink(): Link {
  const [, view = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return {
    view: /^\w*$/.test(view) ? view : "unknown",
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

function showNavigation(): void {
  const shown = sections.filter(
    ({ role }) => role === undefined || live?.services.some((one) => one.role === role),
  );
  const { view, query } = currentLink();
  // A dead job is reached through its group.
  const shownView = view === "message" && query["topic"]?.startsWith("%DLQ%") ? "consumer" : view;
  update(
    navigation,
    shown.map(({ title, views }) =>
      anchor({ view: views[0], query: {} }, views.includes(shownView) ? "current" : "", title),
    ),
  );
}

/** @returns the page, or why it cannot be shown. */
async function load(link: Link, signal: AbortSignal): Promise<Place & { readonly hasFailed?: boolean }> {
  const presence = new Presence();
  const place = { presence, scrollY: 0, focused: null };
  if (link.view === "") return { ...place, node: overview.node, title: "Overview" };
  try {
    const page = await requestPage(link, signal);
    return { ...place, node: pageView(link, page, presence, reload), title: titleOf(page) };
  } catch (error) {
    const [text = "", ...advice] = (error as Error).message.split("\n");
    const node = noticeView({ severity: "error", text, advice: advice.join(" ") });
    node.className = "problem critical failure";
    node.append(Object.assign(button("Try again", reload), { name: "refresh" }));
    return { ...place, node, title: "Error", hasFailed: true };
  }
}

function reload(): void {
  void showPage(true);
}

/** Shows the page of the current history entry. Back and Forward return to it as it was left. */
async function showPage(isReload: boolean): Promise<void> {
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  if (typeof history.state !== "number") history.replaceState(Math.random(), "");
  const id = history.state as number;
  showNavigation();
  main.ariaBusy = "true";
  const kept = isReload ? undefined : places.get(id);
  const place = kept ?? (await load(currentLink(), signal));
  if (signal.aborted) return;
  places.delete(id);
  if (!("hasFailed" in place)) places.set(id, place);
  for (const old of [...places.keys()].slice(0, -placesMax)) places.delete(old);
  enter(place, isReload);
}

function enter(place: Place, isReload: boolean): void {
  const focused = document.activeElement;
  const isFirst = current === undefined;
  if (current !== undefined) Object.assign(current, { scrollY, focused }).presence.set(false);
  current = place;
  main.replaceChildren(place.node);
  main.ariaBusy = "false";
  if (place.node === overview.node && live !== undefined) overview.show(live);
  place.presence.set(!document.hidden);
  showAges();
  showTitle();
  const name = focused?.getAttribute("name");
  const target =
    (place.node.contains(place.focused) ? place.focused : null) ??
    (name ? main.querySelector(`[name="${name}"]`) : null) ??
    (isFirst ? null : main.querySelector("h1"));
  if (target instanceof HTMLElement) target.focus({ preventScroll: true });
  if (!isReload) scrollTo(0, place.scrollY);
}

/** Trouble comes first, because a narrow tab shows only the first words. */
function showTitle(): void {
  const trouble = health.matches(".good") ? [] : [health.textContent];
  document.title = [...trouble, ...(current === undefined ? [] : [current.title]), "quorumlog"].join(" · ");
}

function showHealth(tone: string, text: string): void {
  Object.assign(health, { className: `health state ${tone}`, textContent: text });
  showTitle();
}

async function follow(): Promise<void> {
  for (;;) {
    await tab.next();
    try {
      live = await requestLive(live?.round ?? 0, AbortSignal.timeout(responseMsMax));
      document.body.classList.remove("stale");
      showHealth(healthTones[live.health], healthWords[live.health]);
      showNavigation();
      if (overview.node.isConnected) overview.show(live);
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
history.scrollRestoration = "manual";
window.addEventListener("hashchange", () => void showPage(false));
document.addEventListener("visibilitychange", () => {
  for (const presence of [tab, current?.presence]) presence?.set(!document.hidden);
  showAges();
});
tab.set(!document.hidden);
setInterval(showAges, 1_000);
void showPage(false);
void follow();
