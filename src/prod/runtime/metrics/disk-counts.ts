import type { DiskMeter } from "../../platform/ports/disk-file.ts";
import { DurationHistogram } from "./counters.ts";
import type { MetricRegistry } from "./metric-registry.ts";

/** Plain counters of file I/O. */
export class DiskCounts implements DiskMeter {
  readonly syncSeconds: DurationHistogram = new DurationHistogram();
  bytesWritten = 0;
  bytesRead = 0;
  private inFlight = 0;
  /** When the last sync completed, or when the first of those in flight began. */
  private waitingSince = 0;

  syncing(): void {
    if (this.inFlight === 0) this.waitingSince = performance.now();
    this.inFlight += 1;
  }

  synced(seconds: number): void {
    this.inFlight -= 1;
    this.waitingSince = performance.now();
    this.syncSeconds.observe(seconds);
  }

  /** How long syncs have been in flight without any completing. */
  get waitingSeconds(): number {
    return this.inFlight === 0 ? 0 : (performance.now() - this.waitingSince) / 1_000;
  }

  wrote(bytes: number): void {
    this.bytesWritten += bytes;
  }

  read(bytes: number): void {
    this.bytesRead += bytes;
  }

  defineMetrics(registry: MetricRegistry): void {
    registry.value("quorumlog_disk_written_bytes_total", () => this.bytesWritten);
    registry.value("quorumlog_disk_read_bytes_total", () => this.bytesRead);
    registry.value("quorumlog_disk_sync_waiting_seconds", () => this.waitingSeconds);
    registry.durations("quorumlog_disk_sync_seconds", (add) => add(this.syncSeconds));
  }
}
