import type { JobStore } from "../../../core/jobs/job-store.ts";
import type { MetricRegistry } from "../../runtime/metrics/metric-registry.ts";

export function addJobMetrics(registry: MetricRegistry, store: JobStore): void {
  registry.collect("quorumlog_jobs", (add) => {
    for (const [state, count] of Object.entries(store.summary().jobs)) add(count, { state });
  });
  registry.value("quorumlog_jobs_records", () => store.summary().records);
  registry.value("quorumlog_jobs_records_max", () => store.summary().recordsMax);
  registry.value("quorumlog_jobs_payload_bytes", () => store.summary().payloadBytes);
  registry.value("quorumlog_jobs_disk_full", () => Number(store.summary().isDiskShort));
}
