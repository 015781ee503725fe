import * as os from "node:os";
import { table } from "#harness/table";
import type { Row } from "./measurement.ts";
import type { MemoryReport } from "./memory.ts";

/** Above this load average, other processes compete for the CPUs and the results are too low. */
export const loadQuietMax = 1.5;

/** The machine, and its load during the run. */
export interface Machine {
  readonly processors: number;
  readonly node: string;
  /** One-minute averages before and after. */
  readonly loadBefore: number;
  readonly loadAfter: number;
}

export interface SimBenchReport {
  readonly machine: Machine;
  readonly rounds: number;
  /** Whether the results use CPU time instead of wall time. */
  readonly cpu: boolean;
  readonly rows: readonly Row[];
  readonly memory?: MemoryReport;
  readonly leftOut: readonly string[];
}

export function loadNow(): number {
  return Math.round((os.loadavg()[0] ?? 0) * 100) / 100;
}

export function machineSince(loadBefore: number): Machine {
  return { processors: os.cpus().length, node: process.version, loadBefore, loadAfter: loadNow() };
}

export function jsonOf(report: SimBenchReport): string {
  return `${JSON.stringify(report)}\n`;
}

export function formatSimReport({ machine, rounds, cpu, rows, memory, leftOut }: SimBenchReport): string {
  const { processors, node, loadBefore, loadAfter } = machine;
  const lines = [
    `${processors} CPUs, one of them in use; Node.js ${node}; load average ${loadBefore} before, ${loadAfter} after`,
  ];
  if (loadBefore > loadQuietMax)
    lines.push("!! LOADED MACHINE: other processes were using the CPUs; the figures are too low");
  if (cpu) lines.push("Times are process CPU time, not wall time.");
  if (rows.length > 0) {
    lines.push(`Best of ${rounds} round${rounds === 1 ? "" : "s"}, interleaved.`, "");
    lines.push(...table([["", "", "figure", "", "of (a)", "at least"], ...rows.map(rowCells)], isNumber));
  }
  if (memory !== undefined) lines.push("", ...memoryLines(memory));
  lines.push(...leftOut.map((what) => `!! SKIPPED: ${what}`));
  return `${lines.join("\n")}\n`;
}

function rowCells({ letter, what, value, unit, ofBare, goal }: Row): string[] {
  const share = ofBare === undefined ? "" : percent(ofBare);
  const wanted = goal === undefined ? "" : `${goal.text}: ${goal.met ? "yes" : "NO"}`;
  return [`(${letter})`, what, figure(value), unit, share, wanted];
}

function percent(share: number): string {
  return `${(share * 100).toFixed(share < 0.1 ? 1 : 0)} %`;
}

/** Three digits at least. */
function figure(value: number): string {
  return value < 100
    ? String(Math.round(value * 10) / 10)
    : Math.round(value).toLocaleString("en", { maximumFractionDigits: 0 });
}

const isNumber = (cell: string): boolean => /^[\d,.]+$/.test(cell);

const mebibyte = 1_024 * 1_024;

function memoryLines(report: MemoryReport): string[] {
  const mib = (bytes: number): string => (bytes / mebibyte).toFixed(1);
  const { entryBytes, segmentBytes, samples, growth, growthAllowed, disksPerByte } = report;
  const rows = samples.map(({ when, appended, heap, buffers, disks }) => [
    when,
    mib(appended),
    mib(heap),
    mib(buffers),
    mib(heap + buffers),
    mib(disks),
  ]);
  return [
    `Three simulated nodes with all checkers, entries of ${entryBytes} bytes in segments of ${segmentBytes / 1_024} KiB; MiB after a garbage collection:`,
    ...table([["", "appended", "heap", "buffers", "both", "disks"], ...rows], isNumber),
    "",
    `Peak growth since the first sample, excluding the disks: ${mib(growth)} MiB; within the limit of ${mib(growthAllowed)}: ${growth <= growthAllowed ? "yes" : "NO"}`,
    `The disks hold ${disksPerByte.toFixed(2)} bytes per byte appended: the target is 1, and 3 means one copy per node.`,
  ];
}
