import { lagsOf } from "../../core/broker/consume/consumer-progress.ts";
import type { BrokerService } from "../../core/broker/service.ts";
import type { MetricRegistry } from "../metrics/metric-registry.ts";

/** A broker's own metrics. */
export function defineBrokerMetrics(registry: MetricRegistry, service: BrokerService): void {
  const { broker, state } = service;
  registry.value("quorumlog_broker_active", () => Number(broker.isLeaderReady));
  registry.value("quorumlog_broker_topics", () => state.topics.size);
  registry.value("quorumlog_broker_pending_transactions", () => state.transactions.pending.size);
  registry.value("quorumlog_broker_delayed_messages", () => state.delayedCount);
  registry.value("quorumlog_broker_refused_commits_total", () => broker.transactions.refusedCommits);
  registry.value("quorumlog_broker_retention_held", () => Number(broker.isRetentionHeld));
  registry.value("quorumlog_broker_format", () => state.format);
  registry.value("quorumlog_broker_index_bytes", () =>
    state.index.files.reduce((sum, { bytes }) => sum + bytes, 0),
  );
  registry.value("quorumlog_broker_index_gaps", () => broker.rebuilder.gaps.length);
  registry.value("quorumlog_broker_index_corruptions_total", () => state.index.corruptRuns);
  registry.value("quorumlog_broker_messages_total", () => broker.messages);
  registry.value("quorumlog_broker_forwarded_total", () => broker.forwarder.count);
  registry.value("quorumlog_broker_disk_full", () => Number(broker.disk.refusal !== undefined));
  // A scrape reads the metrics in the order of their definition.
  let isTruncated = false;
  registry.collect("quorumlog_broker_consumer_lag", (add) => {
    const found = broker.isLeaderReady ? lagsOf(state) : undefined;
    isTruncated = found?.isTruncated === true;
    for (const { group, topic, lag } of found?.lags ?? []) add(lag, { consumer_group: group, topic });
  });
  registry.value("quorumlog_broker_consumer_lag_truncated", () => Number(isTruncated));
  registry.collect("quorumlog_broker_registered", (add) => {
    for (const { service: address, problem } of service.registrations)
      add(Number(problem === undefined), { name_server: address });
  });
}
