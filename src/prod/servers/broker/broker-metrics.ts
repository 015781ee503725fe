import { lagsOf } from "../../../core/broker/consume/consumer-progress.ts";
import {
  deadLetterCountsOf,
  type GroupCount,
  type GroupCounts,
} from "../../../core/broker/consume/group-counts.ts";
import type { BrokerService } from "../../../core/broker/service.ts";
import type { MetricRegistry } from "../../runtime/metrics/metric-registry.ts";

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
  registry.value("quorumlog_broker_discarded_transactions_total", () => broker.transactions.discarded);
  defineConsumerMetrics(registry, service);
  defineRetentionMetrics(registry, service);
  registry.collect("quorumlog_broker_registered", (add) => {
    for (const { service: address, problem } of service.registrations)
      add(Number(problem === undefined), { name_server: address });
  });
}

function defineRetentionMetrics(registry: MetricRegistry, { broker }: BrokerService): void {
  registry.collect("quorumlog_broker_overdue_bytes", (add) => {
    for (const { group, topic, bytes } of broker.retention?.overdue ?? [])
      add(bytes, { consumer_group: group, topic });
  });
  registry.collect("quorumlog_broker_expiring_messages", (add) => {
    for (const { group, topic, messages } of broker.retention?.endangered ?? [])
      add(messages, { consumer_group: group, topic });
  });
  registry.collect("quorumlog_broker_expired_messages", (add) => {
    for (const { group, topic, messages } of broker.retention?.expired ?? [])
      add(messages, { consumer_group: group, topic });
  });
}

function defineConsumerMetrics(registry: MetricRegistry, { broker, state }: BrokerService): void {
  // A scrape reads the metrics in the order of their definition.
  let isTruncated = false;
  let counts: readonly GroupCount[] = [];
  let scheduled: GroupCounts["scheduled"];
  registry.collect("quorumlog_broker_consumer_lag", (add) => {
    const found = broker.isLeaderReady ? lagsOf(state) : undefined;
    isTruncated = found?.isTruncated === true;
    for (const { group, topic, lag } of found?.lags ?? []) add(lag, { consumer_group: group, topic });
  });
  registry.collect("quorumlog_broker_consumer_messages", (add) => {
    const found = broker.isLeaderReady ? broker.groupCounts() : undefined;
    isTruncated ||= found?.isTruncated === true;
    counts = found?.counts ?? [];
    scheduled = found?.scheduled;
    for (const { group, topic, waiting, inFlight, retrying } of counts)
      for (const [name, count] of Object.entries({ waiting, "in-flight": inFlight, retrying }))
        add(count, { consumer_group: group, topic, state: name });
  });
  registry.collect("quorumlog_broker_scheduled_messages", (add) => {
    if (scheduled === undefined) return;
    // A consumed topic without any reports 0.
    for (const [topic, count] of new Map([...counts.map((row) => [row.topic, 0] as const), ...scheduled]))
      add(count, { topic });
  });
  registry.collect("quorumlog_broker_consumer_paused", (add) => {
    for (const group of new Set(counts.filter(({ isPaused }) => isPaused).map((row) => row.group)))
      add(1, { consumer_group: group });
  });
  registry.collect("quorumlog_broker_consumer_stopped", (add) => {
    for (const { group, topic } of broker.stoppedGroups) add(1, { consumer_group: group, topic });
  });
  registry.collect("quorumlog_broker_dead_letters", (add) => {
    const found = broker.isLeaderReady ? deadLetterCountsOf(state) : undefined;
    isTruncated ||= found?.isTruncated === true;
    // A group without dead letters reports 0.
    for (const { group, dead } of counts) add(dead, { consumer_group: group });
    for (const [group, dead] of found?.dead ?? []) add(dead, { consumer_group: group });
  });
  registry.value("quorumlog_broker_consumer_lag_truncated", () => Number(isTruncated));
}
