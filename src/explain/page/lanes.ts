import type { Micros } from "../../core/base/units.ts";
import type { Outage, RunTimeline } from "../story/run-timeline.ts";
import type { Stall } from "../story/stalls.ts";
import type { Listed } from "./events.ts";
import { escaped } from "./text.ts";

const left = 74;
const width = 1_000;
const laneHeight = 22;
const top = 26;

const outageNames: { readonly [why in Outage["why"]]: string } = {
  down: "is down",
  frozen: "is paused",
  apart: "is partitioned",
  unfit: "may not vote",
  full: "has a full disk",
  "read-only": "is read-only",
};

/** Ticks of a time axis: at most about ten. */
function ticks(until: Micros): Micros[] {
  const steps = [
    0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 300, 600, 3_600,
  ];
  const step = (steps.find((seconds) => until / 1e6 / seconds <= 10) ?? 36_000) * 1e6;
  return Array.from({ length: Math.floor(until / step) + 1 }, (_, i) => i * step);
}

interface Run {
  readonly nodes: readonly string[];
  readonly groups: readonly string[];
  readonly course: RunTimeline;
  readonly standstills: readonly Stall[];
  readonly events: readonly Listed[];
  readonly until: Micros;
}

/** A time interval, coloured by kind. Its vertical margin keeps the bars behind it visible. */
interface Bar {
  readonly from: Micros;
  readonly to: Micros;
  readonly kind: string;
  readonly title: string;
  readonly margin: number;
}

interface Lane {
  readonly name: string;
  readonly bars: readonly Bar[];
  readonly faults: readonly Listed[];
}

function appendLanes({ groups, standstills }: Run): Lane[] {
  return groups.map((group) => ({
    name: groups.length > 1 ? `stalls ${group}` : "stalls",
    faults: [],
    bars: standstills
      .filter((stall) => stall.group === group)
      .map(({ from, to }) => {
        const title = `no append was acknowledged for ${((to - from) / 1e6).toFixed(2)} s`;
        return { from, to, title, kind: "still", margin: 2 };
      }),
  }));
}

function nodeLane({ groups, course, events }: Run, node: string): Lane {
  const leads = course.leaderships
    .filter((leadership) => leadership.node === node)
    .map(({ from, to, term, group }): Bar => {
      const title = `${node} leads${groups.length > 1 ? ` ${group}` : ""}, in term ${term}`;
      return { from, to, title, kind: "leads", margin: 2 };
    });
  const out = course.outages
    .filter((outage) => outage.node === node)
    .map(({ from, to, why }): Bar => {
      return { from, to, title: `${node} ${outageNames[why]}`, kind: why, margin: 5 };
    });
  return {
    name: node,
    bars: [...leads, ...out],
    faults: events.filter((event) => event.node === node && event.fault),
  };
}

/**
 * The whole run from left to right, with one lane per node: leaders, outages, append stalls and every fault.
 * Empty if the run had none of these.
 */
export function lanes(run: Run): string {
  const { until } = run;
  const x = (at: Micros): number =>
    Math.round((left + ((width - left) * Math.min(at, until)) / Math.max(1, until)) * 10) / 10;
  const all = [...appendLanes(run), ...run.nodes.map((node) => nodeLane(run, node))];
  const bottom = top + all.length * laneHeight;
  const axis = ticks(until).map(
    (at) =>
      `<line class="grid" x1="${x(at)}" x2="${x(at)}" y1="${top - 4}" y2="${bottom}"/><text class="time" x="${x(at)}" y="14" text-anchor="middle">${at / 1e6} s</text>`,
  );
  const kinds = new Set(
    all.flatMap(({ bars, faults }) => [...bars.map(({ kind }) => kind), ...faults.map(() => "tick")]),
  );
  if (kinds.size === 0) return "";
  const drawn = all.map((lane, i) => laneShapes(lane, top + i * laneHeight, x));
  return `<svg class="lanes" viewBox="0 0 ${width + 12} ${bottom + 6}" role="img" aria-label="The whole run">${[...axis, ...drawn].join("")}</svg>
<p class="legend">${legend
    .filter(([kind]) => kinds.has(kind))
    .map(([kind, text]) => `<span><i class="${kind}"></i>${text}</span>`)
    .join(" ")}</p>`;
}

function laneShapes({ name, bars, faults }: Lane, y: number, x: (at: Micros) => number): string {
  const shapes = bars.map(
    ({ from, to, kind, title, margin }) =>
      `<rect class="${kind}" x="${x(from)}" y="${y + margin}" width="${Math.max(1, x(to) - x(from))}" height="${laneHeight - 2 * margin}"><title>${escaped(title)}</title></rect>`,
  );
  const marks = faults.map(
    ({ at, id, text }) =>
      `<line class="tick" data-e="${id}" x1="${x(at)}" x2="${x(at)}" y1="${y + 1}" y2="${y + laneHeight - 1}"><title>${escaped(text)}</title></line>`,
  );
  return `<text class="name" x="${left - 8}" y="${y + 15}" text-anchor="end">${escaped(name)}</text><rect class="lane" x="${left}" y="${y + 2}" width="${width - left}" height="${laneHeight - 4}"/>${shapes.join("")}${marks.join("")}`;
}

const legend: readonly (readonly [kind: string, text: string])[] = [
  ["leads", "leads"],
  ["down", "is down"],
  ["frozen", "is paused"],
  ["apart", "is partitioned"],
  ["unfit", "may not vote"],
  ["full", "full disk"],
  ["read-only", "read-only"],
  ["still", "no append acknowledged"],
  ["tick", "a fault"],
];
