import type { Cell } from "../compare/cell.ts";
import { cellTable, figure, machineOf, problemsOf } from "../compare/report.ts";
import type { Report } from "../compare/session.ts";
import { sum } from "../support/figures.ts";
import { table } from "../support/table.ts";
import type { Line } from "./rows.ts";

const head = ["work", "in flight", "peer", "ours/s", "peer/s", "result", "target", "met", "p99 ms", "CPU µs"];
const numericColumns = new Set([1, 3, 4, 8, 9]);

/** The peer with its version, such as "JetStream 2.15.3, synced". */
export function peerOf({ peerName = "", theirs }: Line): string {
  if (theirs === undefined) return peerName;
  return peerName.replace(/(?=,| as |$)/, ` ${theirs.version}`);
}

export function resultOf({ peerName, ours, ratio, p99Ratio, goal }: Line): string {
  if (peerName === undefined) return `p50 ${figure(ours.p50Ms)} ms, p99 ${figure(ours.p99Ms)} ms`;
  if (ratio === undefined) return "not measured";
  return `${ratio.toFixed(2)}×${goal.p99RatioMax === undefined ? "" : `, p99 ${p99Ratio?.toFixed(2)}×`}`;
}

export function targetOf({ goal: { ratioMin, p99RatioMax, p50MsMax, p99MsMax } }: Line): string {
  const parts = [
    ratioMin && `${ratioMin}×`,
    p99RatioMax && `p99 ${p99RatioMax}×`,
    p50MsMax && `p50 ${p50MsMax} ms`,
    p99MsMax && `p99 ${p99MsMax} ms`,
  ];
  return parts.filter(Boolean).join(", ");
}

function cellsOf(line: Line): string[] {
  const { work, goal, ours, theirs, isMet } = line;
  const rate = (cell: Cell | undefined): string =>
    // With a pause between operations, the rate says nothing about the system.
    cell === undefined || cell.pauseMs !== undefined
      ? ""
      : `${figure(cell.perSecond)}${cell.warmUp?.isSteady === false ? "†" : ""}`;
  const both = (of: (cell: Cell) => number): string =>
    (theirs ? [ours, theirs] : [ours]).map((cell) => figure(of(cell))).join(" / ");
  return [
    work,
    `${goal.inFlight}`,
    peerOf(line),
    rate(ours),
    rate(theirs),
    resultOf(line),
    targetOf(line),
    isMet === undefined ? "" : isMet ? "yes" : "no",
    both((cell) => cell.p99Ms),
    both((cell) => sum(cell.serverCpuMicros) + cell.clientCpuMicros),
  ];
}

function legendOf(rows: readonly (readonly string[])[]): string[] {
  const isUnsteady = rows.some((row) => row.some((text) => text.endsWith("†")));
  return [
    "A result is quorumlog's rate as a multiple of the peer's. Pairs are quorumlog / peer. CPU time is per operation, over all servers and the client.",
    ...(isUnsteady ? ["† The warm-up reached its time limit before the rate was steady."] : []),
  ];
}

export function summaryText(report: Report, lines: readonly Line[]): string {
  const rows = lines.map(cellsOf);
  const summary = table([head, ...rows], (_, column) => numericColumns.has(column));
  const details = report.cells.length > 0 ? cellTable(report.cells) : [];
  const all = [
    machineOf(report),
    "",
    ...details,
    "",
    ...summary,
    "",
    ...legendOf(rows),
    ...problemsOf(report),
  ];
  return `${all.join("\n")}\n`;
}

export function summaryMarkdown(report: Report, lines: readonly Line[]): string {
  const rows = lines.map(cellsOf);
  const rule = head.map((_, column) => (numericColumns.has(column) ? "--:" : "---"));
  const body = [head, rule, ...rows].map((row) => `| ${row.join(" | ")} |`);
  return `${[...body, "", ...legendOf(rows), machineOf(report), ...problemsOf(report)].join("\n")}\n`;
}
