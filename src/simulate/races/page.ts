import { htmlDocument } from "../../explain/page/document.ts";
import { escaped } from "../../explain/page/text.ts";
import type { RaceFinding } from "../guest/races/results.ts";
import { printable } from "../text.ts";
import type { RaceSummary } from "./options.ts";
import {
  coverage,
  explanations,
  failureOf,
  headline,
  markOf,
  outcomeLines,
  recurrenceLines,
  requestLines,
  titleOf,
} from "./report.ts";
import type { RaceOrigin } from "./search.ts";

const style = `<style>
section{border-top:1px solid var(--line);margin-top:28px}section h2{margin-top:20px}
pre{font:13px/1.5 ui-monospace,monospace;background:var(--card);border:1px solid var(--line);border-radius:8px;padding:10px 12px;white-space:pre-wrap;overflow-wrap:anywhere}
.steps{width:100%;table-layout:fixed;border-collapse:collapse;font:13px/1.5 ui-monospace,monospace;margin:12px 0}
.steps th{text-align:left;border-bottom:1px solid var(--line)}.steps th,.steps td{padding:3px 10px;vertical-align:top;overflow-wrap:anywhere}
.steps tr>:first-child{border-right:1px solid var(--line)}.steps span{display:block;color:var(--soft)}
.steps .stale{background:var(--mark)}.steps b{color:var(--bad)}
</style>`;

const text = (line: string): string => escaped(printable(line));

/** One self-contained HTML file with every finding. */
export function racesPage(name: string, summary: RaceSummary, origin: Pick<RaceOrigin, "command">): string {
  const { findings } = summary;
  const verdict = failureOf(summary) === undefined ? '<b class="good">Passed.</b>' : "<b>Failed.</b>";
  return htmlDocument(
    `${name}: races`,
    `${style}<h1>${verdict} ${text(headline(summary))}</h1>
${coverage(summary)
  .map((line) => `<p class="soft">${text(line)}</p>`)
  .join("\n")}
<ol>${findings.map((finding, i) => `<li><a href="#finding-${i + 1}">${text(titleOf(finding))}</a></li>`).join("")}</ol>
${findings.map((finding, i) => section(finding, i + 1, origin.command(finding.name))).join("\n")}`,
  );
}

function section(finding: RaceFinding, number: number, command: string): string {
  const { kind, steps, remedy } = finding;
  const rows = steps.map((step) => {
    const { side, text: sent, result } = step;
    const mark = markOf(step);
    const cell = `<td${mark === "" ? "" : ' class="stale"'}>${text(sent)}${result === "" ? "" : `<span>→ ${text(result)}</span>`}${mark === "" ? "" : `<b>${mark}</b>`}</td>`;
    return `<tr>${side === "A" ? `${cell}<td></td>` : `<td></td>${cell}`}</tr>`;
  });
  return `<section id="finding-${number}"><h2>${text(titleOf(finding))}</h2><p>${explanations[kind]}</p>
<pre>${text([...requestLines(finding), "", ...outcomeLines(finding)].join("\n"))}</pre>
<table class="steps"><tr><th>A</th><th>B</th></tr>${rows.join("")}</table>
${remedy === "" ? "" : `<p><b>Remedy:</b> ${text(remedy)}</p>`}
${recurrenceLines(finding)
  .map((line) => `<p>${text(line)}</p>`)
  .join("")}
<div class="command"><code>${text(command)}</code></div></section>`;
}
