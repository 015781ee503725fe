import type { ProxyOutcome } from "../../../core/stream/proxy-protocol.ts";
import { version } from "../../platform/process/version.ts";
import type { TlsMaterial } from "../../platform/tls/tls-files.ts";
import { LabelledCounts } from "../../runtime/metrics/counters.ts";
import { ProcessMetrics } from "../../runtime/metrics/process-metrics.ts";

/** A write proxy's Prometheus metrics. */
export class ProxyMetrics extends ProcessMetrics {
  private readonly refusals = new LabelledCounts();
  records = 0;
  takeovers = 0;
  private bytes = 0;

  constructor(streams: () => number, tls: TlsMaterial | undefined) {
    super({ version, tls });
    const { registry } = this;
    registry.value("quorumlog_proxy_streams", streams);
    registry.value("quorumlog_proxy_records_total", () => this.records);
    registry.value("quorumlog_proxy_bytes_total", () => this.bytes);
    registry.value("quorumlog_proxy_takeovers_total", () => this.takeovers);
    registry.collect("quorumlog_proxy_refusals_total", (add) => {
      for (const [code, count] of this.refusals.entries()) add(count, { code });
    });
  }

  count(outcome: ProxyOutcome, bytes: number): void {
    if ("fault" in outcome) this.refusals.add(outcome.fault.code);
    else if ("owner" in outcome) this.refusals.add("not-owner");
    else if ("dlsn" in outcome) {
      this.records += 1;
      this.bytes += bytes;
    }
  }
}
