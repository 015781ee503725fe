import type { Load, LoadResult, Peer } from "../peers/peer.ts";
import type { DiskProbe } from "../support/disk-probe.ts";
import { median } from "../support/figures.ts";
import { table } from "../support/table.ts";

/** One system under one load. Each value is the median over all rounds. */
export interface Cell extends Load, LoadResult {
  readonly name: string;
  readonly note: string;
}

/**
 * quorumlog's results divided by a peer's under the same load. Above 1 means higher throughput, or higher
 * latency.
 */
export interface Ratio {
  readonly peer: string;
  readonly bytes: number;
  readonly inFlight: number;
  readonly perSecond: number;
  readonly p50: number;
  readonly p90: number | undefined;
  readonly p99: number;
}

export interface AppendReport {
  /** One probe before each round, and one at the end. */
  readonly disks: readonly DiskProbe[];
  readonly cells: readonly Cell[];
  readonly ratios: readonly Ratio[];
  /** Loads under which an append took less time than a raw disk sync. */
  readonly tooFast: readonly string[];
  readonly leftOut: readonly string[];
  readonly rounds: number;
  readonly processors: number;
}

export function cellOf({ name, note }: Peer, load: Load, timed: readonly LoadResult[]): Cell {
  const of = (figure: (one: LoadResult) => number | undefined): number =>
    median(timed.flatMap((one) => figure(one) ?? []));
  const processes = timed[0]?.nodeCpuMicros.length ?? 0;
  return {
    name,
    note,
    ...load,
    perSecond: of((one) => one.perSecond),
    p50Ms: of((one) => one.p50Ms),
    ...(timed.some((one) => one.p90Ms !== undefined) ? { p90Ms: of((one) => one.p90Ms) } : {}),
    p99Ms: of((one) => one.p99Ms),
    nodeCpuMicros: Array.from({ length: processes }, (_, at) => of((one) => one.nodeCpuMicros[at])),
    loadCpuMicros: of((one) => one.loadCpuMicros),
    ...(timed.some((one) => one.syncsPerSecond !== undefined)
      ? { syncsPerSecond: of((one) => one.syncsPerSecond), appendsPerSync: of((one) => one.appendsPerSync) }
      : {}),
  };
}

export function ratiosOf(own: readonly Cell[], cells: readonly Cell[]): Ratio[] {
  return cells.flatMap((peer): Ratio[] => {
    const ours = own.find((cell) => cell.bytes === peer.bytes && cell.inFlight === peer.inFlight);
    if (ours === undefined || own.includes(peer)) return [];
    const ratio = (mine: number, theirs: number): number => Math.round((mine / theirs) * 100) / 100;
    return [
      {
        peer: peer.name,
        bytes: peer.bytes,
        inFlight: peer.inFlight,
        perSecond: ratio(ours.perSecond, peer.perSecond),
        p50: ratio(ours.p50Ms, peer.p50Ms),
        p90: ours.p90Ms && peer.p90Ms ? ratio(ours.p90Ms, peer.p90Ms) : undefined,
        p99: ratio(ours.p99Ms, peer.p99Ms),
      },
    ];
  });
}

/**
 * An append waits for two disks to sync, so an append that is faster than a raw sync cannot have been synced.
 * Compares with the fastest probe, because other activity on the machine can only slow a probe down.
 */
export function tooFast(own: readonly Cell[], disks: readonly DiskProbe[]): string[] {
  const least = Math.min(...disks.map(({ syncP50Ms }) => syncP50Ms));
  return own
    .filter(({ p50Ms }) => p50Ms < least)
    .map(({ bytes, inFlight, p50Ms }) => {
      return `${bytes} bytes, ${inFlight} in flight: p50 ${p50Ms} ms, where the disk alone takes ${least} ms: something is not synced`;
    });
}

export function jsonOf(report: AppendReport): string {
  return `${JSON.stringify(report)}\n`;
}

const columns = [
  "system",
  "bytes",
  "in flight",
  "acked/s",
  "p50 ms",
  "p90 ms",
  "p99 ms",
  "CPU us: nodes",
  "load",
  "syncs/s",
  "appends/sync",
];

export function textOf(report: AppendReport): string {
  const { disks, cells, ratios, leftOut, tooFast: failed, rounds, processors } = report;
  const disk = (figure: (probe: DiskProbe) => number): number => median(disks.map(figure));
  const notes = new Map(cells.map(({ name, note }) => [name, note]));
  const lines = [
    `${processors} CPUs; ${disks[0]?.fileSystem}: a 1 KiB write and fdatasync take p50 ${disk((probe) => probe.syncP50Ms)} ms, p99 ${disk((probe) => probe.syncP99Ms)} ms`,
    `Median of ${rounds} round${rounds === 1 ? "" : "s"}. The systems alternate, and each client connects to the leader.`,
    "CPU: microseconds per append, for each server (leader first; unordered for DLedger) and for the load generator.",
    "syncs/s and appends/sync are measured on the leader.",
    "",
    ...table([columns, ...cells.map(cellRow)]),
    "",
    "Acknowledged when:",
    ...[...notes].map(([name, note]) => `  ${name}: ${note}`),
    ...(ratios.length > 0 ? ["", "quorumlog relative to:", ...ratioLines(ratios)] : []),
    ...leftOut.map((what) => `!! SKIPPED: ${what}`),
    ...failed.map((what) => `FAILED ${what}`),
  ];
  return `${lines.join("\n")}\n`;
}

function cellRow(cell: Cell): string[] {
  return [
    cell.name,
    cell.bytes,
    cell.inFlight,
    cell.perSecond,
    cell.p50Ms,
    cell.p90Ms ?? "",
    cell.p99Ms,
    cell.nodeCpuMicros.join("/"),
    cell.loadCpuMicros,
    cell.syncsPerSecond ?? "",
    cell.appendsPerSync ?? "",
  ].map(String);
}

function ratioLines(ratios: readonly Ratio[]): string[] {
  const rows = ratios.map(({ peer, bytes, inFlight, perSecond, p50, p90, p99 }) => [
    `  ${peer}`,
    String(bytes),
    String(inFlight),
    `acked/s x ${perSecond}`,
    `p50 x ${p50}`,
    p90 === undefined ? "" : `p90 x ${p90}`,
    `p99 x ${p99}`,
  ]);
  return table(rows);
}
