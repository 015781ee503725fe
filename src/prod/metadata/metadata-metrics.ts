import type { MetadataService } from "../../core/metadata/service.ts";
import type { LabelledCounts } from "../metrics/counters.ts";
import type { MetricRegistry } from "../metrics/metric-registry.ts";

/** A metadata server's own metrics. The four-letter word `mntr` reports the same values. */
export function defineMetadataMetrics(
  registry: MetricRegistry,
  service: MetadataService,
  refusals: LabelledCounts,
): void {
  const gauge = (name: string, help: string, read: () => number | undefined): void =>
    registry.gauge(name, help, [], (add) => add(read() ?? 0));
  const counter = (name: string, help: string, read: () => number | undefined): void =>
    registry.counter(name, help, [], (add) => add(read() ?? 0));
  const { state } = service;
  gauge("quorumlog_metadata_znodes", "Znodes in the tree", () => state.tree.size);
  gauge("quorumlog_metadata_ephemerals", "Ephemeral znodes", () => state.tree.ephemeralCount);
  gauge("quorumlog_metadata_data_bytes", "Approximate size of the tree", () => state.tree.bytes);
  gauge("quorumlog_metadata_sessions", "Sessions in the ensemble", () => state.sessions.size);
  gauge("quorumlog_metadata_watches", "Watches on this server", () => service.server?.watches.count);
  gauge("quorumlog_metadata_connections", "Open client connections", () => service.server?.connections.size);
  counter("quorumlog_metadata_requests_total", "Requests completed", () => service.server?.totals.answered);
  counter(
    "quorumlog_metadata_request_seconds_total",
    "Total latency of the completed requests",
    () => (service.server?.totals.latencySum ?? 0) / 1_000_000,
  );
  registry.counter(
    "quorumlog_metadata_refusals_total",
    "Refused connections and requests, and expired sessions",
    ["kind"],
    (add) => {
      for (const [kind, count] of refusals.entries()) add(count, { kind });
    },
  );
}
