import { sum } from "#harness/figures";
import { table } from "#harness/table";
import type { Cell } from "../compare/cell.ts";
import { cellTable, figure, machineOf, problemsOf } from "../compare/report.ts";
import type { Report } from "../compare/session.ts";
import type { Line } from "./lines.ts";

const head = ["work", "in flight", "peer", "ours/s", "peer/s", "result", "p99 ms", "CPU µs"];
const numericColumns = new Set([1, 3, 4, 6, 7]);

/** The peer with its version, such as "JetStream 2.15.3, synced". */
export function peerOf({ row, theirs }: Line): string {
  const name = row.peer?.name ?? "";
  return theirs === undefined ? name : name.replace(/(?=,| as | in |$)/, ` ${theirs.version}`);
}

/** Empty for lines that the number of requests in flight does not describe. */
export function inFlightOf({ row, inFlight }: Line): string {
  return row.result === "ready" || row.work.isRead ? "" : `${inFlight}`;
}

export function resultOf({ row, ours, theirs, ratio }: Line): string {
  switch (row.result) {
    case "ratio":
      return ratio === undefined ? "not measured" : `${ratio.toFixed(2)}×`;
    case "latency":
      return theirs === undefined
        ? `p50 ${figure(ours.p50Ms)} ms, p99 ${figure(ours.p99Ms)} ms`
        : `p50 ${figure(ours.p50Ms)} / ${figure(theirs.p50Ms)} ms`;
    case "ready":
      return [ours.readyMs, theirs?.readyMs]
        .map((ms) => (ms === undefined ? "not measured" : `${(ms / 1_000).toFixed(1)} s`))
        .join(" / ");
  }
}

function cellsOf(line: Line): string[] {
  const { row, ours, theirs } = line;
  const rate = (cell: Cell | undefined): string =>
    cell === undefined || row.result !== "ratio"
      ? ""
      : `${figure(cell.perSecond)}${cell.warmUp?.isSteady === false ? "†" : ""}`;
  const both = (of: (cell: Cell) => number): string =>
    row.result === "ready"
      ? ""
      : (theirs ? [ours, theirs] : [ours]).map((cell) => figure(of(cell))).join(" / ");
  return [
    row.title,
    inFlightOf(line),
    peerOf(line),
    rate(ours),
    rate(theirs),
    resultOf(line),
    row.work.isRead ? "" : both((cell) => cell.p99Ms),
    both((cell) => sum(cell.serverCpuMicros) + cell.clientCpuMicros),
  ];
}

function legendOf(lines: readonly Line[]): string[] {
  const isUnsteady = lines.some((line) => cellsOf(line).some((text) => text.endsWith("†")));
  return [
    "A result is quorumlog's rate as a multiple of the peer's. Pairs are quorumlog / peer. CPU time is per operation, over all servers and the client.",
    ...new Set(lines.flatMap(({ row, theirs }) => (theirs && row.caveat) ?? [])),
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
    ...(lines.some(({ row }) => row.work.isRead)
      ? ["read: an operation is one record, but p50 and p99 are the times to read the whole backlog."]
      : []),
    "",
    ...summary,
    "",
    ...legendOf(lines),
    ...problemsOf(report),
  ];
  return `${all.join("\n")}\n`;
}

export function summaryMarkdown(report: Report, lines: readonly Line[]): string {
  const rows = lines.map(cellsOf);
  const rule = head.map((_, column) => (numericColumns.has(column) ? "--:" : "---"));
  const body = [head, rule, ...rows].map((row) => `| ${row.join(" | ")} |`);
  return `${[...body, "", ...legendOf(lines), machineOf(report), ...problemsOf(report)].join("\n")}\n`;
}
