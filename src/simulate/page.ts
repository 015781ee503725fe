import { commandField, htmlDocument, searchField, settingsRows } from "../explain/page/document.ts";
import { lanes } from "../explain/page/lanes.ts";
import { escaped, seconds } from "../explain/page/text.ts";
import { count } from "../explain/story/lines.ts";
import { RunTimeline } from "../explain/story/run-timeline.ts";
import type { Plan, RunOutcome, TimelineEvent } from "./guest/protocol.ts";
import { type Step, traceEventOf } from "./steps.ts";
import { printable } from "./text.ts";

export interface PageOptions {
  readonly plan: Plan;
  /** The seed that was run, before shrinking. */
  readonly seed: number;
  readonly outcome: RunOutcome;
  readonly steps: readonly Step[];
  readonly command: string;
  readonly failure?: {
    readonly sentence: string;
    readonly detail: readonly string[];
    readonly hint?: string | undefined;
    /** What shrinking achieved. */
    readonly size: string;
  };
}

/** Older steps are omitted, because a browser is slow with more. */
const rowCharsMax = 6_000_000;

const style = `<style>
pre{font:13px ui-monospace,monospace;background:var(--card);border:1px solid var(--line);border-radius:8px;padding:10px 12px;white-space:pre-wrap;overflow-wrap:anywhere}
#events{max-height:80vh;margin-top:0;border-radius:0 0 8px 8px}
#events li,.hosts{display:grid;grid-template-columns:64px calc(var(--n)*var(--w)) 1fr;padding:0 12px;text-indent:0}
#events li[hidden]{display:none}#events time{min-width:0}
#events li>span{white-space:pre-wrap;overflow-wrap:anywhere;padding:1px 0}#events .log>span{font:12.5px/20px ui-monospace,monospace}
#events .note{color:var(--ink);font-size:inherit;font-weight:600}#events li.fault{font-weight:600}
#events .changed{grid-column:3;white-space:pre-wrap;overflow-wrap:anywhere;font:12.5px ui-monospace,monospace}
.hosts{margin-top:10px;background:var(--card);border:1px solid var(--line);border-bottom:0;border-radius:8px 8px 0 0;font-size:12px;line-height:26px}
.hosts div{grid-column:2;display:flex}.hosts b{width:var(--w);text-align:center;overflow:hidden;text-overflow:ellipsis;white-space:nowrap}
.track{position:relative;background:linear-gradient(90deg,transparent calc(50% - 1px),var(--line) 0 calc(50% + 1px),transparent 0) 0/var(--w)}
.track i,.track u{position:absolute;left:calc((var(--a) + .5)*var(--w))}
.track i{top:7px;width:8px;height:8px;margin-left:-4px;border-radius:50%;background:currentColor}
.track u{top:10px;height:2px;width:calc(var(--d)*var(--w));background:currentColor}
.http .track,.tcp .track,.statement .track{color:var(--leads)}#events .failed .track{color:var(--apart)}.log .track{color:var(--soft)}
</style>`;

/** One self-contained HTML file: the failure, an overview of the outages, and every step in its host's lane. */
export function page({ plan, seed, outcome, steps, command, failure }: PageOptions): string {
  const title = `${plan.name}, seed ${seed}`;
  const metadata = Array.from({ length: plan.metadata }, (_, i) => `metadata${i}`);
  const machines = [...plan.hosts.map(({ name }) => name), ...metadata];
  const hosts = ["client", ...machines];
  const course = new RunTimeline();
  for (const event of outcome.timeline)
    if (event.kind === "fault") course.listen(event.at, traceEventOf(event));
  const faults = steps.flatMap(({ at, kind, hosts, text }, id) =>
    kind === "fault" ? hosts.map((node) => ({ id, at, node, kind, text, fault: true, changed: "" })) : [],
  );
  const until = outcome.simulatedMicros;
  const overview = lanes({ nodes: machines, groups: [], standstills: [], course, events: faults, until });
  const rows = newest(steps.map((step, id) => row(step, id, hosts)));
  const omitted = outcome.timelineDropped + steps.length - rows.length;
  const laneWidth = Math.min(
    90,
    20 + 7 * Math.max(...hosts.map(({ length }) => length)),
    Math.ceil(480 / hosts.length),
  );
  const facts = `${title}: ${seconds(until)} s simulated on Node.js ${process.versions.node}; trace hash ${outcome.traceHash}.`;
  const block = (lines: readonly string[]): string =>
    lines.length === 0 ? "" : `<pre>${escaped(printable(lines.join("\n")))}</pre>`;
  return htmlDocument(
    title,
    `${style}<h1>${failure === undefined ? '<b class="good">Passed.</b>' : `<b>Failed:</b> ${escaped(failure.sentence)}`}</h1>
<p class="soft">${escaped(`${facts} ${failure?.size ?? ""}`)}</p>
${block(failure?.detail ?? [])}${failure?.hint === undefined ? "" : `<p>${escaped(failure.hint)}</p>`}
${commandField(command)}
${overview === "" ? "" : `<h2>Faults</h2><div class="wide">${overview}</div>`}
<h2>Timeline</h2>${searchField}${omitted === 0 ? "" : `<p class="note">${count(omitted, "older event")} omitted.</p>`}
<div style="--n:${hosts.length};--w:${laneWidth}px"><div class="hosts"><div>${hosts.map((host) => `<b title="${escaped(host)}">${escaped(host)}</b>`).join("")}</div></div>
<ol id="events">${rows.join("\n")}</ol></div>
${outcome.missingPaths.length === 0 ? "" : `<h2>Files that were not found</h2>${block(outcome.missingPaths)}`}
<h2>Settings</h2><table>${settingsRows(outcome.settings)}</table>`,
  );
}

function newest(rows: readonly string[]): string[] {
  let chars = 0;
  const lastOmitted = rows.findLastIndex(({ length }) => {
    chars += length;
    return chars > rowCharsMax;
  });
  return rows.slice(lastOmitted + 1);
}

function row({ at, kind, hosts, text, event }: Step, id: number, all: readonly string[]): string {
  const columns = hosts.map((host) => all.indexOf(host)).filter((column) => column >= 0);
  const [from = 0, to = from] = columns;
  const isMessage = kind === "http" || kind === "tcp" || kind === "statement";
  const line = isMessage ? `<u style="--a:${Math.min(from, to)};--d:${Math.abs(to - from)}"></u>` : "";
  const dots = (isMessage ? columns.slice(-1) : columns).map((column) => `<i style="--a:${column}"></i>`);
  const failed =
    event.kind === "statement"
      ? event.end?.isError !== false
      : event.kind === "http" && (event.end?.error !== undefined || event.response === undefined);
  return `<li data-e="${id}" data-changed="${escaped(printable(details(event)))}" class="${kind}${failed ? " failed" : ""}" tabindex="0"><time>${seconds(at)}</time><div class="track">${line}${dots.join("")}</div><span>${escaped(text)}</span></li>`;
}

/** What a click on a step shows. */
function details(event: TimelineEvent): string {
  const time = (at: number): string => `${(at / 1e6).toFixed(6)} s`;
  if (event.kind === "statement") {
    const { at, text, parameters, end } = event;
    return [
      `${time(at)} ${text}`,
      ...(parameters.length === 0 ? [] : [`parameters: ${parameters.join(", ")}`]),
      ...(end === undefined ? [] : [`${time(end.at)} ${end.result}`]),
    ].join("\n");
  }
  if (event.kind !== "http") return `${time(event.at)}${event.kind === "log" ? `, ${event.stream}` : ""}`;
  const { at, method, path, body, response, end } = event;
  return [
    `${time(at)} sent: ${method} ${path} ${body}`,
    ...(response === undefined ? [] : [`${time(response.at)} response: ${response.status} ${response.body}`]),
    ...(end === undefined ? [] : [`${time(end.at)} ${end.error ?? "received"}`]),
  ].join("\n");
}
