/** The console's style sheet. The charts append an opacity to `--accent` and `--latency`, so those have six digits. */
export const style = `
:root { color-scheme: light dark; --page: #f5f6f8; --card: #fff; --line: #e1e4e9; --text: #1b2028; --muted: #636c7a;
  --accent: #2563eb; --latency: #9333ea; --good: #137035; --warn: #914d00; --bad: #b91826; }
@media (prefers-color-scheme: dark) {
  :root { --page: #0e1116; --card: #171b22; --line: #2a303b; --text: #e4e8ee; --muted: #939dac;
    --accent: #6ea2ff; --latency: #c792ff; --good: #4ac776; --warn: #f0b040; --bad: #ff7078; }
}
* { box-sizing: border-box; }
body { margin: 0; background: var(--page); color: var(--text); font: 14px/1.45 system-ui, sans-serif; }
[hidden] { display: none !important; }
:is(h1, footer):focus { outline: none; }
h1, h2, p, pre, ol, dl, dd, figure { margin: 0; }
h1 { font-size: 19px; overflow-wrap: anywhere; }
h2 { font-size: 14px; overflow-wrap: anywhere; }
h2 .muted { font-weight: 400; }
a { color: var(--accent); text-decoration: none; }
a:hover { text-decoration: underline; }
code, .data { font: 13px/1.5 ui-monospace, Menlo, Consolas, monospace; }
.data { white-space: pre-wrap; overflow-wrap: anywhere; unicode-bidi: isolate; }
.muted { color: var(--muted); } .good { color: var(--good); } .warn { color: var(--warn); } .bad { color: var(--bad); }

.top { background: var(--card); border-bottom: 1px solid var(--line); position: sticky; top: 0; z-index: 200; }
.top > div, main { max-width: 1360px; margin: 0 auto; padding: 0 20px; }
.top > div { display: flex; align-items: center; gap: 0 20px; min-height: 49px; }
.brand { font-size: 17px; font-weight: 700; color: var(--text); }
.sections, .tabs { display: flex; flex-wrap: wrap; gap: 0 20px; overflow-wrap: anywhere; }
.sections { flex: 1; }
.sections a, .tabs > * { color: var(--muted); padding: 14px 0 12px; border-bottom: 2px solid transparent; }
.tabs > * { padding: 2px 0 6px; }
.sections a:hover, .tabs a:hover { color: var(--text); text-decoration: none; }
.sections .current, .tabs span { color: var(--text); border-color: var(--accent); }
.zone { font-size: 12px; color: var(--muted); padding: 3px 8px; margin-left: auto; }
.health { font-weight: 600; padding: 3px 12px; border-radius: 99px; white-space: nowrap;
  background: color-mix(in srgb, currentColor 12%, transparent); }
main { padding-block: 18px 40px; }
main[aria-busy="true"] { opacity: .5; transition: opacity .1s .25s; }
.stale .services, .stale .charts, .outdated > :is(.details, .figures) { opacity: .45; filter: grayscale(1); }
.stale main .problem:not(.outdated *, .failure) { opacity: .45; filter: grayscale(1); }
.age { font-size: 12px; font-weight: 400; white-space: nowrap; align-self: center; }
h2 .age { margin-left: 6px; }
.outdated > .heading .age { color: var(--bad); }
.stack, .problems { display: grid; grid-template-columns: minmax(0, 1fr); gap: 14px; }
.stack > section:empty { display: none; }

.card { background: var(--card); border: 1px solid var(--line); border-radius: 8px; min-width: 0; }
.card header { display: flex; flex-wrap: wrap; align-items: center; justify-content: space-between; gap: 6px 14px;
  padding: 11px 14px 8px; }
.empty { padding: 22px 14px; color: var(--muted); text-align: center; grid-column: 1 / -1; }
.scroll { overflow-x: auto; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 6px 8px; text-align: left; vertical-align: baseline; white-space: nowrap; }
:is(th, td):first-child { padding-left: 14px; } :is(th, td):last-child { padding-right: 14px; }
th { white-space: normal; color: var(--muted); font-size: 12px; font-weight: 500; padding-block: 4px; }
td { border-top: 1px solid var(--line); }
td.long { white-space: normal; overflow-wrap: anywhere; min-width: 120px; }
td.prose { white-space: normal; overflow-wrap: anywhere; min-width: min(26vw, 380px); }
.name, .prose { unicode-bidi: isolate; }
td.wide { width: 100%; min-width: 160px; }
.list footer { display: flex; flex-wrap: wrap; align-items: center; justify-content: center; gap: 8px;
  padding: 14px; border-top: 1px solid var(--line); overflow-wrap: anywhere; }
.record { cursor: pointer; font-size: 13px; }
.record a.data { display: block; position: relative; min-height: 1.5em; padding-left: 14px; color: inherit; font-size: 12px;
  text-decoration: none; word-break: break-all; }
.record a.data::before { content: "▸"; position: absolute; left: 0; color: var(--accent); }
.record a.data:empty::after { content: "empty"; color: var(--muted); }
.record.open a.data::before { content: "▾"; }
tr.open, tr.expansion { background: color-mix(in srgb, var(--accent) 5%, transparent); }
.expansion td { white-space: normal; border: 0; padding-bottom: 14px; }
.expansion .card { contain: inline-size; } .expansion .facts { font-size: 13px; }
mark { color: inherit; background: color-mix(in srgb, #facc15 45%, transparent); border-radius: 2px; }
.passage { display: grid; grid-template-columns: minmax(0, 1fr) auto; align-items: start; gap: 4px 8px; padding: 0 14px 12px; }
.passage h2, .passage > :last-child:not(button) { grid-column: 1 / -1; }
.passage h2 { color: var(--muted); font-size: 12px; font-weight: 400; }
.trace { padding: 0 14px 12px; } .trace summary { color: var(--accent); cursor: pointer; width: fit-content; }
.trace pre { margin-top: 4px; }
.passage pre, .trace pre { padding: 5px 10px; border: 1px solid var(--line); border-radius: 6px; background: var(--page); }
.passage.error pre { max-height: 40vh; overflow-y: auto; border-left: 3px solid var(--bad); }
.tail header { flex-wrap: nowrap; overflow-wrap: anywhere; } .tail header button { flex: none; }
.payload { border-top: 1px solid var(--line); }
.lines { max-height: 70vh; overflow-y: auto; padding: 4px 14px 12px; } .lines div { min-height: 1.5em; }
.key { color: var(--accent); } .string { color: var(--good); } .literal { color: var(--latency); }
.number { text-align: right; }
.list tbody tr:hover, .tail tbody tr:hover { background: color-mix(in srgb, var(--accent) 5%, transparent); }
.state::before { content: ""; display: inline-block; width: 8px; height: 8px; margin-right: 7px; border-radius: 50%;
  background: currentColor; }
.state.leader { color: var(--accent); font-weight: 600; }
td .state.good { color: inherit; } td .state.good::before { background: var(--good); }
td .state.bad { font-weight: 600; }
meter { width: 52px; height: 14px; vertical-align: -2px; }
meter::-webkit-meter-bar { background: var(--line); border: 0; }
meter::-webkit-meter-optimum-value { background: var(--muted); }

.problems { gap: 8px; }
.problem { --tone: var(--muted); display: flex; align-items: baseline; gap: 12px; padding: 9px 14px; border-radius: 8px;
  border: 1px solid color-mix(in srgb, var(--tone) 35%, transparent); overflow-wrap: anywhere;
  background: color-mix(in srgb, var(--tone) 9%, var(--card)); }
.problem.critical { --tone: var(--bad); } .problem.warning { --tone: var(--warn); }
.problem strong { font-weight: 600; }
.problem p { flex: 1; }
.severity { flex: 0 0 66px; color: var(--tone); font-size: 11px; font-weight: 700; letter-spacing: .04em;
  text-transform: uppercase; }

.services { display: flex; flex-wrap: wrap; gap: 14px; }
.service { flex: 1 1 40%; } .service.small { flex-basis: auto; min-width: 25%; }
.service header .muted { font-size: 13px; }
.service .address { display: inline-block; }
.service .name { margin-right: 4px; font-weight: 500; }
.charts { display: grid; grid-template-columns: repeat(4, minmax(0, 1fr)); gap: 14px; }
.chart { padding: 10px 14px 12px; }
.chart figcaption { color: var(--muted); font-size: 12px; }
.chart p { display: flex; flex-wrap: wrap; align-items: baseline; justify-content: space-between; gap: 0 8px; font-size: 12px; }
.chart strong { font-size: 19px; font-variant-numeric: tabular-nums; }
.plot { height: 112px; margin-inline: -10px; overflow: hidden; }
.changes { padding: 11px 14px; }
.changes ol { padding: 6px 0 0; list-style: none; overflow-wrap: anywhere; }
.changes time { color: var(--muted); margin-right: 14px; font-variant-numeric: tabular-nums; }

.heading { display: flex; flex-wrap: wrap; align-items: center; gap: 8px; }
.freshness { display: flex; align-items: center; gap: 10px; margin-left: auto; }
.heading h1 { flex: 1 1 240px; }
button, .button, input { font: inherit; color: inherit; background: var(--card); border: 1px solid var(--line);
  border-radius: 6px; padding: 4px 11px; }
button:hover, a.button:hover { border-color: var(--accent); cursor: pointer; text-decoration: none; }
.fields, .fields form { display: flex; align-items: center; gap: 8px; max-width: 100%; }
.fields { flex-wrap: wrap; } .fields input { flex: 1; min-width: 0; height: 32px; }
.fields .search { flex: 1 1 240px; } .fields .filter { flex: 0 1 400px; }
.chosen, [aria-pressed="true"] { color: var(--accent); border-color: var(--accent); }
.disabled, [aria-disabled="true"] { opacity: .4; }
.paging { display: flex; flex-wrap: wrap; gap: 6px; font-size: 13px; }
.facts { display: flex; flex-wrap: wrap; gap: 10px 28px; padding: 12px 14px; overflow-wrap: anywhere; }
.facts dt { color: var(--muted); font-size: 12px; }
.facts dd { unicode-bidi: isolate; }

@media (max-width: 1100px) {
  .service { flex-basis: 100%; }
  .charts { grid-template-columns: repeat(2, minmax(0, 1fr)); }
}
@media (max-width: 900px) {
  .top { position: static; }
  .top > div, main { padding-inline: 12px; }
  .top > div { flex-wrap: wrap; gap: 0 8px; padding-top: 9px; }
  .sections { order: 1; flex-basis: 100%; gap: 0 18px; } .sections a { padding-block: 9px 6px; }
  .problem { flex-direction: column; gap: 2px; } .severity { flex-basis: auto; }
  .fields form:nth-child(n) { flex-grow: 1; }
  thead, td[data-label=""] { display: none; }
  table, tbody { display: block; }
  tr { display: flex; flex-wrap: wrap; align-items: baseline; gap: 2px 14px; padding: 9px 14px; border-top: 1px solid var(--line); }
  tbody tr td:nth-child(n) { padding: 0; border: 0; min-width: 0; white-space: normal; overflow-wrap: anywhere; }
  td:not(:first-child, .wide)::before { content: attr(data-label) " "; color: var(--muted); font-size: 12px; }
  tr:not(.record) > td:first-child { flex-basis: 100%; }
  tr.expansion { padding: 0 6px 8px; border: 0; }
  .lines { font-size: 12px; }
}
@media (max-width: 520px) { .charts { grid-template-columns: minmax(0, 1fr); } }
`;
