import type { BookieNode } from "../../core/ledger/bookie/bookie-node.ts";
import type { Status } from "../../core/ledger/protocol/status.ts";
import { version } from "../base/version.ts";
import { LabelledCounts } from "../metrics/counters.ts";
import { DiskCounts } from "../metrics/disk-counts.ts";
import { ProcessMetrics } from "../metrics/process-metrics.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";

/** A bookie's metrics. */
export class BookieMetrics extends ProcessMetrics {
  readonly disk: DiskCounts = new DiskCounts();
  readonly corruptions: LabelledCounts = new LabelledCounts();
  private readonly refusals = new Map<string, LabelledCounts>();

  /** @param node undefined until a metadata server has responded. */
  constructor(node: () => BookieNode | undefined, directory: string, tls?: TlsMaterial) {
    super({ version, directory, tls });
    const { registry, disk } = this;
    const gauge = (
      name: string,
      help: string,
      value: (node: BookieNode) => number | undefined,
      unknown = 0,
    ): void =>
      registry.gauge(name, help, [], (add) => {
        const current = node();
        add((current && value(current)) ?? unknown);
      });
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
      (one) => one.underReplicatedLedgers,
      Number.NaN,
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
    gauge(
      "quorumlog_bookie_corrupt_ledgers",
      "Ledgers with corrupt copies on this bookie that are not repaired yet",
      ({ entries }) => entries?.corrupt.all.size,
    );
    registry.counter(
      "quorumlog_bookie_corruptions_total",
      "Corrupt parts of entry logs found",
      ["part"],
      (add) => {
        const counts = new Map(this.corruptions.entries());
        for (const part of ["record", "index", "footer"]) add(counts.get(part) ?? 0, { part });
      },
    );
    counter(
      "quorumlog_bookie_scrubbed_bytes_total",
      "Bytes read by the scrub",
      () => node()?.scrubber?.bytesRead ?? 0,
    );
    counter(
      "quorumlog_bookie_scrubs_total",
      "Completed passes of the scrub",
      () => node()?.scrubber?.passes ?? 0,
    );
    const perDirectory = (name: string, help: string, field: "total" | "free"): void =>
      registry.gauge(name, help, ["directory"], (add) => {
        const space = node()?.entries?.space;
        for (const one of space?.directories ?? []) {
          const volume = space?.volumeOf(one);
          if (volume !== undefined && volume.total > 0) add(volume[field], { directory: `/${one}` });
        }
      });
    perDirectory(
      "quorumlog_bookie_directory_size_bytes",
      "Size of a ledger directory's file system",
      "total",
    );
    perDirectory(
      "quorumlog_bookie_directory_free_bytes",
      "Free bytes on a ledger directory's file system",
      "free",
    );
    const waiting = "How long syncs have been in flight without any completing";
    registry.gauge("quorumlog_disk_sync_waiting_seconds", waiting, [], (add) => add(disk.waitingSeconds));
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
}
