import { median } from "#harness/figures";
import { table } from "#harness/table";
import { type Cell, isSameLoad } from "./cell.ts";
import type { Report } from "./session.ts";

/** Three significant digits, but all digits of an integer part. */
export function figure(value: number): string {
  const digits = value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 };
  return value.toLocaleString("en-US", digits);
}

export function machineOf({ cpus, node, loadBefore, disks, rounds, seconds }: Report): string {
  const sync = figure(median(disks.map(({ syncP50Ms }) => syncP50Ms)));
  return `${cpus} CPUs, load average ${loadBefore} before the run, Node.js ${node}, ${disks[0]?.fileSystem} with ${sync} ms per sync. Each system ran ${rounds} × ${seconds} s per load.`;
}

export function problemsOf({ skipped, failed }: Report): string[] {
  return [...skipped.map((what) => `!! SKIPPED: ${what}`), ...failed.map((what) => `FAILED ${what}`)];
}

/** One line for each system and load. */
export function cellTable(cells: readonly Cell[]): string[] {
  const more = [...new Set(cells.flatMap((cell) => Object.keys(cell.more)))];
  const first = (cell: Cell): Cell => cells.find((one) => isSameLoad(one, cell)) ?? cell;
  const columns: readonly (readonly [title: string, of: (cell: Cell) => string | number | undefined])[] = [
    ["system", (cell) => cell.name],
    ["version", (cell) => cell.version],
    ["operation", (cell) => cell.operation],
    ["bytes", (cell) => cell.bytes],
    ["in flight", (cell) => cell.inFlight],
    ["per second", (cell) => cell.perSecond],
    ["ratio", (cell) => (first(cell) === cell ? undefined : first(cell).perSecond / cell.perSecond)],
    ["p50 ms", (cell) => cell.p50Ms],
    ["p99 ms", (cell) => cell.p99Ms],
    ["CPU µs: servers", (cell) => cell.serverCpuMicros.map(figure).join(" + ")],
    ["client", (cell) => cell.clientCpuMicros],
    ["warm-up s", ({ warmUp }) => (warmUp ? `${warmUp.seconds}${warmUp.isSteady ? "" : "*"}` : "cold")],
    ["ready ms", (cell) => cell.readyMs],
    ...more.map((title) => [title, (cell: Cell) => cell.more[title]] as const),
  ];
  const used = columns.filter(([, of]) => cells.some((cell) => of(cell) !== undefined));
  const rows = cells
    .toSorted((a, b) => cells.indexOf(first(a)) - cells.indexOf(first(b)))
    .map((cell) => used.map(([, of]) => of(cell) ?? "").map((x) => (typeof x === "number" ? figure(x) : x)));
  const notes = new Map(cells.map(({ name, note }) => [name, note]));
  return [
    ...table([used.map(([title]) => title), ...rows], (_, column) => column > 1),
    "",
    "ratio: the rate of the first system with the same load, divided by this system's.",
    "CPU: per operation and process. Servers: the leader first if it is known, or metadata server, bookies, proxies.",
    ...(cells.some(({ warmUp }) => warmUp?.isSteady === false)
      ? ["*: the warm-up reached its time limit before the rate was steady."]
      : []),
    "A write is acknowledged:",
    ...[...notes].map(([name, note]) => `  ${name}: ${note}`),
  ];
}

export function formatReport(report: Report): string {
  const cells = report.cells.length > 0 ? cellTable(report.cells) : [];
  return `${[machineOf(report), "", ...cells, ...problemsOf(report)].join("\n")}\n`;
}
