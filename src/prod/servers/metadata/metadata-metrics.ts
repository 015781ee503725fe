import type { MetadataService } from "../../../core/metadata/service.ts";
import type { LabelledCounts } from "../../runtime/metrics/counters.ts";
import type { MetricRegistry } from "../../runtime/metrics/metric-registry.ts";

/** A metadata server's own metrics. The four-letter word `mntr` reports the same values. */
export function defineMetadataMetrics(
  registry: MetricRegistry,
  service: MetadataService,
  refusals: LabelledCounts,
): void {
  const value = (name: string, read: () => number | undefined): void =>
    registry.value(name, () => read() ?? 0);
  const { state } = service;
  value("quorumlog_metadata_znodes", () => state.tree.size);
  value("quorumlog_metadata_ephemerals", () => state.tree.ephemeralCount);
  value("quorumlog_metadata_data_bytes", () => state.tree.bytes);
  value("quorumlog_metadata_sessions", () => state.sessions.size);
  value("quorumlog_metadata_watches", () => service.server?.watches.count);
  value("quorumlog_metadata_connections", () => service.server?.connections.size);
  value("quorumlog_metadata_requests_total", () => service.server?.totals.answered);
  value(
    "quorumlog_metadata_request_seconds_total",
    () => (service.server?.totals.latencySum ?? 0) / 1_000_000,
  );
  registry.collect("quorumlog_metadata_refusals_total", (add) => {
    for (const [kind, count] of refusals.entries()) add(count, { kind });
  });
}
