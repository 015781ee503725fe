import type { LoadResult } from "../peers/peer.ts";
import type { DiskProbe } from "../support/disk-probe.ts";
import { table } from "../support/table.ts";
import type { BenchOperation } from "./operations.ts";

/** One system under one load. */
export interface MetadataRow extends LoadResult {
  readonly servers: number;
  readonly operation: BenchOperation;
  readonly inFlight: number;
  readonly system: string;
}

export interface MetadataReport {
  readonly bytes: number;
  readonly disk: DiskProbe;
  readonly processors: number;
  /** The one-minute load average before the run. */
  readonly loadBefore: number;
  readonly rows: readonly MetadataRow[];
  readonly leftOut: readonly string[];
}

const columns = ["servers", "operation", "in flight", "system", "operations/s", "p50 ms", "p99 ms", "CPU us"];

export function textOf({ bytes, disk, processors, loadBefore, rows, leftOut }: MetadataReport): string {
  const cells = rows.map((row) =>
    [
      row.servers,
      row.operation,
      row.inFlight,
      row.system,
      row.perSecond,
      row.p50Ms,
      row.p99Ms,
      row.nodeCpuMicros.reduce((sum, micros) => sum + micros, 0),
    ].map(String),
  );
  const lines = [
    `${processors} CPUs, load average ${loadBefore} before; ${disk.fileSystem}: a 1 KiB write and fdatasync take p50 ${disk.syncP50Ms} ms, p99 ${disk.syncP99Ms} ms`,
    `Znodes of ${bytes} bytes. A multi checks one and sets two. CPU: microseconds per operation, summed over all servers.`,
    "",
    ...table([columns, ...cells], (_, column) => column !== 1 && column !== 3),
    ...leftOut.map((what) => `!! SKIPPED: ${what}`),
  ];
  return `${lines.join("\n")}\n`;
}
