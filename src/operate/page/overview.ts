import type { Live, ServerView, ServiceView } from "./api.ts";
import { Charts } from "./charts.ts";
import { cellNode, element, labelledRow, noticeView, update } from "./dom.ts";

/** Problems first, then the services, the charts and the recent changes. */
export class OverviewView {
  private readonly problems = element("section", "problems");
  private readonly services = element("section", "services");
  private readonly charts = new Charts();
  private readonly changes = element("section", "");
  readonly node: HTMLElement = element(
    "div",
    "stack",
    this.problems,
    this.services,
    this.charts.node,
    this.changes,
  );

  show({ problems, services, times, charts, changes }: Live): void {
    update(this.problems, problems.map(noticeView));
    const none = element(
      "p",
      "card empty",
      "No server was found. Check the addresses that the console was started with.",
    );
    const [stateless, stateful] = [services.filter(isStateless), services.filter((one) => !isStateless(one))];
    const cards = [...stateful.map(serviceCard), ...stateless.map(serviceCard)];
    update(this.services, services.length === 0 ? [none] : cards);
    this.charts.show(times, charts);
    const items = changes.map(({ at, text }) => element("li", "", cellNode({ text: "", time: at }), text));
    const card = element(
      "div",
      "card changes",
      element("h2", "", "Recent changes"),
      element("ol", "", ...items),
    );
    update(this.changes, items.length === 0 ? [] : [card]);
  }
}

const isStateless = ({ role }: ServiceView): boolean => role.endsWith("proxy") || role === "name-server";

function serviceCard(service: ServiceView): HTMLElement {
  const { role, name, title, summary, servers } = service;
  const isNamed = name !== "" && name !== "default" && role !== "metadata";
  const hasLag = ["log", "metadata", "broker"].includes(role);
  const hasDisk = !isStateless(service);
  const head = ["Server", "State", "Version", ...(hasLag ? ["Lag"] : []), ...(hasDisk ? ["Disk"] : [])];
  const rows = servers.map((server) =>
    labelledRow(head, [
      element("td", "long", nameOf(server)),
      element("td", "", stateOf(server)),
      element("td", "muted", server.version ?? ""),
      hasLag && element("td", server.lag ? "bad" : "muted", server.lag?.toLocaleString("en-US") ?? ""),
      hasDisk && element("td", "", ...diskOf(server)),
    ]),
  );
  const card = element(
    "article",
    hasDisk ? "card service" : "card service small",
    element(
      "header",
      "",
      element("h2", "", title, isNamed && element("span", "muted", ` ${name}`)),
      element("span", "muted", summary),
    ),
    element(
      "div",
      "scroll",
      element(
        "table",
        "",
        element("thead", "", element("tr", "", ...head.map((text) => element("th", "", text)))),
        element("tbody", "", ...rows),
      ),
    ),
  );
  card.dataset["role"] = role;
  return card;
}

function nameOf({ name, address, machine }: ServerView): HTMLElement {
  const where = address !== null && address !== name && element("span", "muted address", ` ${address}`);
  return Object.assign(element("span", "", element("span", "name", name), where), { title: machine ?? "" });
}

function stateOf({ state, ready, version }: ServerView): HTMLElement {
  const tone = ready ? (state === "leader" ? "leader" : "good") : version === null ? "bad" : "warn";
  return element("span", `state ${tone}`, ready || version === null ? state : `${state}, not ready`);
}

function diskOf({ diskFreeBytes: free, diskTotalBytes: total }: ServerView): (Node | string)[] {
  if (free === null || !total) return [];
  const percent = Math.round(100 * (1 - free / total));
  const meter = Object.assign(element("meter", ""), {
    max: 100,
    low: 85,
    high: 95,
    optimum: 0,
    value: percent,
  });
  meter.title = `${(free / 2 ** 30).toFixed(1)} GiB free`;
  return [meter, ` ${percent}%`];
}
