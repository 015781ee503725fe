import { type Fields, protocolVersion } from "../../../core/broker/protocol/remoting.ts";
import type { BrokerService } from "../../../core/broker/service.ts";
import { type DiskUsage, usedShare } from "./disk-usage.ts";

/** RocketMQ's tools fail without these fields. They describe parts that we do not have, or do not measure. */
const absent = {
  ...Object.fromEntries(
    ["send", "pull", "litePull", "query", "ack"].flatMap((pool) =>
      ["Size", "Capacity", "HeadWaitTimeMills"].map((name) => [`${pool}ThreadPoolQueue${name}`, 0]),
    ),
  ),
  pageCacheLockTimeMills: 0,
  getMessageEntireTimeMax: 0,
  startAcceptSendRequestTimeStamp: 0,
  remainTransientStoreBufferNumbs: 0,
  timerReadBehind: 0,
  timerOffsetBehind: 0,
  timerEnqueueTps: "0.0",
  timerDequeueTps: "0.0",
  // A message is synced and indexed before it is acknowledged.
  remainHowManyDataToFlush: "0 B",
  dispatchBehindBytes: 0,
  dispatchMaxBuffer: 0,
};
const latencyClasses =
  "<=0ms 0~10ms 10~50ms 50~100ms 100~200ms 200~500ms 500ms~1s 1~2s 2~3s 3~4s 4~5s 5~10s 10s~".split(" ");

function sizeText(bytes: number): string {
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return power === 0 ? `${bytes} B` : `${(bytes / 1_024 ** power).toFixed(1)} ${"KMGTPE"[power - 1]}iB`;
}

function uptimeText(ms: number): string {
  const [hours, minutes, seconds] = new Date(ms).toISOString().slice(11, 19).split(":").map(Number);
  return `[ ${Math.floor(ms / 86_400_000)} days, ${hours} hours, ${minutes} minutes, ${seconds} seconds ]`;
}

/** The table that `mqadmin brokerStatus`, the dashboard and the exporter read. */
export class RuntimeInfo {
  private readonly service: BrokerService;
  private readonly startedAt = Date.now();
  private day = new Date().getDate();
  /** The totals at the last two local midnights. */
  private today = { put: 0, got: 0 };
  private yesterday = this.today;

  constructor(service: BrokerService) {
    this.service = service;
  }

  /** Call periodically. */
  noteMidnight(): void {
    const { stored, delivered } = this.service.broker.statistics;
    if (this.day === new Date().getDate()) return;
    this.day = new Date().getDate();
    [this.yesterday, this.today] = [this.today, { put: stored.messages, got: delivered.messages }];
  }

  table(disk: DiskUsage): Fields {
    const { broker, state } = this.service;
    const { stored, delivered, foundRate, missRate, latencies, latencyMsMax } = broker.statistics;
    const [found, missed] = [foundRate.text, missRate.text];
    const total = found.split(" ").map((rate, at) => Number(rate) + Number(missed.split(" ")[at]));
    const table = {
      ...absent,
      bootTimestamp: this.startedAt,
      runtime: uptimeText(Date.now() - this.startedAt),
      brokerVersionDesc: "V5_3_3",
      brokerVersion: protocolVersion,
      brokerActive: broker.isLeaderReady,
      commitLogDiskRatio: usedShare(disk).toFixed(4),
      consumeQueueDiskRatio: usedShare(disk).toFixed(4),
      commitLogDirCapacity: `Total : ${sizeText(disk.totalBytes)}, Free : ${sizeText(disk.freeBytes)}.`,
      commitLogMinOffset: state.expired,
      commitLogMaxOffset: state.position + 1,
      earliestMessageTimeStamp: state.oldestAt ?? -1,
      putTps: broker.rates.taken,
      getTransferredTps: broker.rates.deliveryRate,
      // The spelling of RocketMQ 4.
      getTransferedTps: broker.rates.deliveryRate,
      getFoundTps: found,
      getMissTps: missed,
      getTotalTps: total.map((rate) => rate.toFixed(2)).join(" "),
      putMessageTimesTotal: stored.messages,
      putMessageSizeTotal: stored.bytes,
      putMessageAverageSize: (stored.bytes / Math.max(1, stored.messages)).toFixed(1),
      putMessageEntireTimeMax: Math.round(latencyMsMax),
      putMessageDistributeTime: latencyClasses.map((name, at) => `[${name}]:${latencies[at]}`).join(" "),
      msgPutTotalTodayNow: stored.messages,
      msgPutTotalTodayMorning: this.today.put,
      msgPutTotalYesterdayMorning: this.yesterday.put,
      msgGetTotalTodayNow: delivered.messages,
      msgGetTotalTodayMorning: this.today.got,
      msgGetTotalYesterdayMorning: this.yesterday.got,
      topics: state.topics.size,
      delayedMessages: state.delayedCount,
      timerCongestNum: state.delayedCount,
    };
    return Object.fromEntries(Object.entries(table).map(([name, value]) => [name, String(value)]));
  }
}
