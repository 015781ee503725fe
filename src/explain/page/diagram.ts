import type { Micros } from "../../core/base/units.ts";
import { took, wrapped } from "../story/lines.ts";
import type { Sentence } from "../story/sentences.ts";
import { isCause } from "../story/steps.ts";
import { type CapturedMessage, frameText, isRoutine } from "./messages.ts";
import { type NodeState, shown, stateNames } from "./node-states.ts";
import { escaped, seconds } from "./text.ts";

export interface DiagramOptions {
  readonly nodes: readonly string[];
  /** The steps, and what each changed on its node. */
  readonly steps: readonly Sentence[];
  readonly changes: ReadonlyMap<Sentence, readonly string[]>;
  readonly messages: readonly CapturedMessage[];
  /** The violation, and each node's state at that time. */
  readonly broken: string;
  readonly brokenAt: Micros;
  readonly stateOf: ((node: string) => NodeState) | undefined;
}

const left = 78;
const textColumns = 54;
const lineHeight = 17;
const rowGap = 15;
const headHeight = 52;
/** A label notes a delay from this length on. */
const notableDelay: Micros = 20_000;
const lastMax = 12;

/**
 * One message, or what the nodes did at one instant. Each arrow is horizontal and has a row to itself, so no
 * label can cross one.
 */
interface Row {
  readonly at: Micros;
  readonly steps: readonly Sentence[];
  readonly message?: CapturedMessage;
  readonly y: number;
}

/**
 * Draws the failure as a sequence diagram: one column per node, time downwards, messages as arrows, and the
 * steps beside them.
 */
export function diagram(options: DiagramOptions): string {
  const { steps } = options;
  const causal = causalMessages(options.messages, steps, options.nodes);
  const messages = causal.length > 0 ? causal : lastOf(options.messages, options.brokenAt);
  const nodes = [...new Set([...options.nodes, ...messages.flatMap(({ from, to }) => [from, to])])];
  const gap = messages.length === 0 ? 76 : nodes.length > 3 ? 104 : 150;
  const x = (node: string): number => left + gap * (nodes.indexOf(node) + 0.5);
  const textX = left + gap * nodes.length + 12;
  const width = textX + textColumns * 7.4;
  const rows = rowsOf(steps, messages);
  const bottom = (rows.at(-1)?.y ?? headHeight) + heightOf(rows.at(-1));
  const end = ending({ ...options, nodes }, { x, textX, top: bottom + 14 });
  const height = end.bottom + 10;
  return `<svg class="story" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${Math.ceil(width)} ${height}" width="${Math.ceil(width)}" height="${height}" role="img" aria-label="The failure, step by step">
<style>${pictureStyle}</style><rect class="ground" width="100%" height="100%"/>
${nodes.map((node) => lifeline(node, x(node), bottom + 8)).join("\n")}
${rows.flatMap(({ message, y }) => (message === undefined ? [] : arrow(message, x, y))).join("\n")}
${rows.map((row) => rowMarks(row, { x, textX, changes: options.changes })).join("\n")}
${end.text}
</svg>`;
}

/**
 * The messages that led to the steps: the last one that a node received before each step and after its
 * previous step. Faults are not caused by messages.
 */
function causalMessages(
  messages: readonly CapturedMessage[],
  steps: readonly Sentence[],
  nodes: readonly string[],
): CapturedMessage[] {
  const found = new Set<CapturedMessage>();
  const lastStep = new Map<string, Micros>();
  for (const { at, event } of steps) {
    const since = lastStep.get(event.node) ?? Number.NEGATIVE_INFINITY;
    lastStep.set(event.node, at);
    if (event.kind === "fault" || since === at) continue;
    const last = messages.findLast(
      ({ from, to, takenAt = Number.POSITIVE_INFINITY, frame }) =>
        to === event.node &&
        takenAt <= at &&
        takenAt > since &&
        nodes.includes(from) &&
        (takenAt === at || !isRoutine(frame)),
    );
    if (last !== undefined) found.add(last);
  }
  return [...found];
}

/** A custom service traces no steps, so its last messages show how it reached the failure. */
function lastOf(messages: readonly CapturedMessage[], brokenAt: Micros): CapturedMessage[] {
  return messages.filter(({ takenAt }) => takenAt !== undefined && takenAt <= brokenAt).slice(-lastMax);
}

function rowsOf(steps: readonly Sentence[], messages: readonly CapturedMessage[]): Row[] {
  const arrivals = messages.map((message) => ({ at: message.takenAt ?? message.sentAt, steps: [], message }));
  const instants = [...new Set(steps.map(({ at }) => at))].map((at) => ({
    at,
    steps: steps.filter((step) => step.at === at),
  }));
  const rows: Row[] = [];
  let y = headHeight;
  // The sort is stable, so a message precedes the steps that it causes.
  for (const instant of [...arrivals, ...instants].sort((a, b) => a.at - b.at)) {
    const row = { ...instant, y };
    rows.push(row);
    y += heightOf(row);
  }
  return rows;
}

function heightOf(row: Row | undefined): number {
  const lines = (row?.steps ?? []).reduce((sum, { text }) => sum + wrapped("", text, textColumns).length, 0);
  return rowGap + Math.max(1, lines) * lineHeight;
}

function lifeline(node: string, x: number, bottom: number): string {
  return `<text class="node" x="${x}" y="22" text-anchor="middle">${escaped(node)}</text><line class="life" x1="${x}" y1="30" x2="${x}" y2="${bottom}"/>`;
}

function arrow(
  { from, to, sentAt, takenAt = sentAt, frame }: CapturedMessage,
  x: (node: string) => number,
  y: number,
): string {
  const [x1, x2] = [x(from), x(to)];
  const ahead = x2 > x1 ? -7 : 7;
  const delay = takenAt - sentAt < notableDelay ? "" : ` (after ${took(takenAt - sentAt)})`;
  const text = escaped(`${frameText(frame)}${delay}`);
  const label = `<text class="said" x="${(x1 + x2) / 2}" y="${y - 7}" text-anchor="middle">${text}</text>`;
  return `<g class="message"><title>${escaped(`${from} to ${to}`)}: ${text}</title><line x1="${x1}" y1="${y}" x2="${x2 + ahead}" y2="${y}"/><path d="M${x2} ${y}l${ahead * 1.4} -4v8z"/>${label}</g>`;
}

function rowMarks(
  { at, steps, y }: Row,
  {
    x,
    textX,
    changes,
  }: {
    readonly x: (node: string) => number;
    readonly textX: number;
    readonly changes: DiagramOptions["changes"];
  },
): string {
  if (steps.length === 0) return "";
  let line = y + 4;
  const marks = steps.map((step) => {
    const { event, text } = step;
    const cause = isCause(event);
    const lines = wrapped("", text, textColumns).map((part) => {
      const tspan = `<tspan x="${textX}" y="${line}">${escaped(part)}</tspan>`;
      line += lineHeight;
      return tspan;
    });
    // A network fault belongs to no single node.
    const positions = step.nodes.map(x).filter((cx) => cx > left);
    const mark = positions
      .map((cx) => (cause ? cross(cx, y) : `<circle cx="${cx}" cy="${y}" r="4.5"/>`))
      .join("");
    const changed = (changes.get(step) ?? []).join("; ");
    return `<g class="${cause ? "step fault" : "step"}" data-node="${escaped(event.node)}" data-changed="${escaped(changed)}" tabindex="0">${mark}<text>${lines.join("")}</text></g>`;
  });
  return `<text class="time" x="${left - 14}" y="${y + 4}" text-anchor="end">${seconds(at)} s</text>${marks.join("")}`;
}

function cross(x: number, y: number): string {
  return `<path class="cross" d="M${x - 6} ${y - 6}l12 12m0 -12l-12 12"/>`;
}

/**
 * The violation, and each node's state under its column. Values that differ from the other nodes are
 * highlighted.
 */
function ending(
  { nodes, brokenAt, broken: what, stateOf }: DiagramOptions,
  { x, textX, top }: { readonly x: (node: string) => number; readonly textX: number; readonly top: number },
): { readonly text: string; readonly bottom: number } {
  // The state of a custom service is not known here.
  const states = stateOf === undefined ? [] : nodes.map((node) => ({ node, state: stateOf(node) }));
  const known = states.some(({ state }) => state.end >= 0);
  const parts = known ? (Object.keys(stateNames) as (keyof NodeState)[]) : [];
  const up = states.filter(({ state }) => state.role !== "down");
  const table = parts.flatMap((part, i) => {
    const y = top + 22 + i * lineHeight;
    const usual = mostFrequent(up.map(({ state }) => state[part]));
    return [
      `<text class="time" x="${left - 14}" y="${y}" text-anchor="end">${shortNames[part]}</text>`,
      ...states.map(({ node, state }) => {
        const differs =
          state.role === "down" ? " down" : state[part] === usual || part === "role" ? "" : " differs";
        return `<text class="held${differs}" x="${x(node)}" y="${y}" text-anchor="middle">${escaped(shown(state[part]))}</text>`;
      }),
    ];
  });
  const lines = wrapped("", `${seconds(brokenAt)} s: ${what}`, textColumns - 6);
  const spans = lines.map(
    (line, i) => `<tspan x="${textX}" y="${top + 22 + i * lineHeight}">${escaped(line)}</tspan>`,
  );
  const bottom = top + 22 + Math.max(parts.length, lines.length) * lineHeight;
  const text = `<line class="end" x1="8" y1="${top}" x2="100%" y2="${top}"/>${table.join("")}<text class="broken">${spans.join("")}</text>`;
  return { text, bottom };
}

const shortNames: { readonly [part in keyof NodeState]: string } = {
  role: "role",
  term: "term",
  vote: "vote",
  commit: "commit",
  end: "log end",
};

function mostFrequent(values: readonly (string | number)[]): string | number | undefined {
  const count = (value: string | number): number => values.filter((other) => other === value).length;
  return [...values].sort((a, b) => count(b) - count(a))[0];
}

/** Embedded in the SVG, so that a saved copy looks the same. */
const pictureStyle = `
.story{font:13px system-ui,sans-serif;--ink:#1c2430;--soft:#6b7686;--line:#c9d1db;--ground:#fff;--bad:#c22f2f;--said:#2563a8;--mark:#ffe9a8}
@media (prefers-color-scheme:dark){.story{--ink:#e5e9ef;--soft:#95a1b1;--line:#3b4654;--ground:#161b22;--bad:#ff7b72;--said:#79b8ff;--mark:#5c4a10}}
.story text{fill:var(--ink)}.story .ground{fill:var(--ground)}.story .node{font-weight:600}
.story .life{stroke:var(--line);stroke-width:2}.story .time{fill:var(--soft);font-size:12px;font-variant-numeric:tabular-nums}
.story .message line{stroke:var(--said);stroke-width:1.4}.story .message path{fill:var(--said)}
.story .said{fill:var(--said);font-size:11px;paint-order:stroke;stroke:var(--ground);stroke-width:4px}
.story circle{fill:var(--ink)}.story .fault text{fill:var(--bad);font-weight:600}
.story .cross{stroke:var(--bad);stroke-width:3;fill:none}.story .end{stroke:var(--bad);stroke-width:2}
.story .broken{fill:var(--bad);font-weight:600}.story .held{font-variant-numeric:tabular-nums}
.story .held.down{fill:var(--soft)}.story .differs{fill:var(--bad);font-weight:700}
`;
