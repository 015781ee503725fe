import type { BookieNode } from "../../../core/ledger/bookie/bookie-node.ts";
import type { Status } from "../../../core/ledger/protocol/status.ts";
import { version } from "../../platform/process/version.ts";
import type { TlsMaterial } from "../../platform/tls/tls-files.ts";
import { LabelledCounts } from "../../runtime/metrics/counters.ts";
import { DiskCounts } from "../../runtime/metrics/disk-counts.ts";
import { ProcessMetrics } from "../../runtime/metrics/process-metrics.ts";

/** A bookie's metrics. */
export class BookieMetrics extends ProcessMetrics {
  readonly disk: DiskCounts = new DiskCounts();
  readonly corruptions: LabelledCounts = new LabelledCounts();
  private readonly refusals = new Map<string, LabelledCounts>();

  /** @param node undefined until a metadata server has responded. */
  constructor(node: () => BookieNode | undefined, directory: string, tls?: TlsMaterial) {
    super({ version, directory, tls });
    const { registry, disk } = this;
    const gauge = (name: string, value: (node: BookieNode) => number | undefined, unknown = 0): void =>
      registry.collect(name, (add) => {
        const current = node();
        add((current && value(current)) ?? unknown);
      });
    gauge("quorumlog_bookie_ledgers", ({ entries }) => entries?.ledgers.size);
    gauge("quorumlog_bookie_memory_bytes", ({ entries }) => entries?.memoryBytes);
    gauge("quorumlog_bookie_stored_bytes", ({ entries }) => entries?.logBytes.bytes);
    gauge("quorumlog_bookie_live_bytes", ({ entries }) => entries?.logBytes.liveBytes);
    gauge("quorumlog_bookie_unsynced_bytes", ({ entries }) => entries?.journal.unsyncedBytes);
    gauge("quorumlog_bookie_lacking_ledgers", (one) => one.underReplicatedLedgers, Number.NaN);
    gauge("quorumlog_bookie_unreadable_ledgers", (one) => one.unreadableLedgers, Number.NaN);
    gauge("quorumlog_bookie_metadata_mismatch", (one) => Number(one.metadataProblem !== undefined));
    gauge("quorumlog_bookie_kept_orphans", (one) => one.keptLedgers);
    gauge("quorumlog_bookie_connections", (one) => one.connectionCount);
    gauge("quorumlog_bookie_waiting_readers", ({ bookie }) => bookie?.waitingReaders);
    gauge("quorumlog_bookie_read_only", ({ bookie }) => Number(bookie?.readOnly ?? false));
    disk.defineMetrics(registry);
    gauge("quorumlog_bookie_corrupt_ledgers", ({ entries }) => entries?.corrupt.all.size);
    registry.collect("quorumlog_bookie_corruptions_total", (add) => {
      const counts = new Map(this.corruptions.entries());
      for (const part of ["record", "index", "footer"]) add(counts.get(part) ?? 0, { part });
    });
    registry.value("quorumlog_bookie_scrubbed_bytes_total", () => node()?.scrubber?.bytesRead ?? 0);
    registry.value("quorumlog_bookie_scrubs_total", () => node()?.scrubber?.passes ?? 0);
    const perDirectory = (name: string, field: "total" | "free"): void =>
      registry.collect(name, (add) => {
        const space = node()?.entries?.space;
        for (const one of space?.directories ?? []) {
          const volume = space?.volumeOf(one);
          if (volume !== undefined && volume.total > 0) add(volume[field], { directory: `/${one}` });
        }
      });
    perDirectory("quorumlog_bookie_directory_size_bytes", "total");
    perDirectory("quorumlog_bookie_directory_free_bytes", "free");
    registry.collect("quorumlog_bookie_refusals_total", (add) => {
      for (const [operation, counts] of this.refusals)
        for (const [status, count] of counts.entries()) add(count, { operation, status });
    });
  }

  refused(operation: string, status: Status): void {
    const counts = this.refusals.getOrInsertComputed(operation, () => new LabelledCounts());
    counts.add(status);
  }
}
