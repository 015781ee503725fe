import type { BookieNode } from "../../core/ledger/bookie/bookie-node.ts";
import type { Status } from "../../core/ledger/protocol/status.ts";
import { LabelledCounts } from "../metrics/counters.ts";
import { DiskCounts } from "../metrics/disk-counts.ts";
import { MetricRegistry } from "../metrics/metric-registry.ts";

/** A bookie's metrics, in Prometheus and JSON formats. */
export class BookieMetrics {
  readonly disk: DiskCounts = new DiskCounts();
  private readonly registry = new MetricRegistry();
  private readonly refusals = new Map<string, LabelledCounts>();

  constructor(node: () => BookieNode) {
    const { registry, disk } = this;
    const gauge = (name: string, help: string, value: (node: BookieNode) => number | undefined): void =>
      registry.gauge(name, help, [], (add) => add(value(node()) ?? 0));
    gauge(
      "quorumlog_bookie_ledgers",
      "Ledgers with entries on this bookie",
      ({ entries }) => entries?.ledgers.size,
    );
    gauge(
      "quorumlog_bookie_memory_bytes",
      "Bytes of entries buffered in memory until they are flushed to an entry log",
      ({ entries }) => entries?.memoryBytes,
    );
    gauge("quorumlog_bookie_stored_bytes", "Bytes in entry logs", ({ entries }) => entries?.logBytes.bytes);
    gauge(
      "quorumlog_bookie_live_bytes",
      "Bytes in entry logs of ledgers that are not deleted",
      ({ entries }) => entries?.logBytes.liveBytes,
    );
    gauge(
      "quorumlog_bookie_unsynced_bytes",
      "Journal bytes not yet synced",
      ({ entries }) => entries?.journal.unsyncedBytes,
    );
    gauge(
      "quorumlog_bookie_lacking_ledgers",
      "Under-replicated ledgers in the cluster; NaN while that is unknown",
      (one) => one.underReplicatedLedgers ?? Number.NaN,
    );
    gauge(
      "quorumlog_bookie_metadata_mismatch",
      "1 while the metadata is foreign or restored, and the bookie deletes nothing",
      (one) => Number(one.metadataProblem !== undefined),
    );
    gauge(
      "quorumlog_bookie_kept_orphans",
      "Ledgers without metadata that an operator chose to keep after a restore",
      (one) => one.keptLedgers,
    );
    gauge("quorumlog_bookie_connections", "Open client connections", (one) => one.connectionCount);
    gauge(
      "quorumlog_bookie_waiting_readers",
      "Long polls waiting for an entry",
      ({ bookie }) => bookie?.waitingReaders,
    );
    gauge("quorumlog_bookie_read_only", "1 while the bookie is read-only", ({ bookie }) =>
      Number(bookie?.readOnly ?? false),
    );
    const counter = (name: string, help: string, value: () => number): void =>
      registry.counter(name, help, [], (add) => add(value()));
    counter("quorumlog_disk_written_bytes_total", "Bytes written to files", () => disk.bytesWritten);
    counter("quorumlog_disk_read_bytes_total", "Bytes read from files", () => disk.bytesRead);
    registry.histogram("quorumlog_disk_sync_seconds", "Duration of a sync", (add) => add(disk.syncSeconds));
    registry.counter(
      "quorumlog_bookie_refusals_total",
      "Requests that were refused",
      ["operation", "status"],
      (add) => {
        for (const [operation, counts] of this.refusals)
          for (const [status, count] of counts.entries()) add(count, { operation, status });
      },
    );
  }

  refused(operation: string, status: Status): void {
    const counts = this.refusals.get(operation) ?? new LabelledCounts();
    this.refusals.set(operation, counts);
    counts.add(status);
  }

  text(): Promise<string> {
    return this.registry.metrics();
  }

  /** The metrics by name, in a human-readable form. */
  async json(): Promise<object> {
    const metrics = await this.registry.getMetricsAsJSON();
    return Object.fromEntries(
      metrics.map(({ name, values }) => [
        name,
        (values as { value: number; labels: object }[]).map(({ value, labels }) => ({ ...labels, value })),
      ]),
    );
  }
}
