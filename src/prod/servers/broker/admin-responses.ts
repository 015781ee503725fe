import type { GroupCount, GroupCounts } from "../../../core/broker/consume/group-counts.ts";
import { messagesBetween, type WithGaps } from "../../../core/broker/protocol/offset-gaps.ts";

// The JSON bodies of RocketMQ's administrative responses.

export interface Route {
  readonly brokerDatas: readonly {
    readonly brokerName: string;
    readonly cluster: string;
    readonly brokerAddrs: { readonly [id: string]: string };
  }[];
  readonly queueDatas: readonly {
    readonly brokerName: string;
    readonly readQueueNums: number;
    readonly writeQueueNums: number;
  }[];
}

export interface Cluster {
  readonly brokerAddrTable: {
    readonly [name: string]: {
      readonly cluster: string;
      readonly brokerName: string;
      readonly brokerAddrs: { readonly [id: string]: string };
    };
  };
}

/** Keyed by queue. The key is itself JSON. */
export interface OffsetTable<Row> {
  readonly offsetTable: { readonly [queue: string]: Row };
}
export interface TopicRow extends WithGaps {
  readonly minOffset: number;
  readonly maxOffset: number;
  readonly lastUpdateTimestamp: number;
}
interface ConsumeRow extends WithGaps {
  readonly brokerOffset: number;
  readonly consumerOffset: number;
  readonly pullOffset: number;
  readonly lastTimestamp: number;
}
export type ConsumeStats = OffsetTable<ConsumeRow> & { readonly consumeTps: number };
export interface Queue {
  readonly brokerName: string;
  readonly queueId: number;
  readonly topic: string;
}

export const retained = (row: TopicRow): number => messagesBetween(row, row.minOffset, row.maxOffset);
export const backlogOf = (row: ConsumeRow): number =>
  messagesBetween(row, row.consumerOffset, row.brokerOffset);

export const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, one) => sum + one, 0);

export function rowsOf<Row>(tables: readonly OffsetTable<Row>[]): readonly (Queue & Row)[] {
  const rows = tables.flatMap(({ offsetTable }) =>
    Object.entries(offsetTable).map(([key, row]) => ({ ...(JSON.parse(key) as Queue), ...row })),
  );
  const order = ({ topic, brokerName, queueId }: Queue): string =>
    `${topic} ${brokerName} ${String(queueId).padStart(5)}`;
  return rows.sort((a, b) => (order(a) < order(b) ? -1 : 1));
}

/** Adds up the responses of several broker groups, and sorts the rows by group and topic. */
export function sumGroupCounts(responses: readonly GroupCounts[]): GroupCounts {
  const rows = new Map<string, GroupCount>();
  const dead = new Map<string, number>();
  for (const { counts } of responses) {
    // Each row of a group repeats its dead letters.
    for (const [group, count] of new Map(counts.map((row) => [row.group, row.dead])))
      dead.set(group, (dead.get(group) ?? 0) + count);
    for (const row of counts) {
      const key = `${row.group} ${row.topic}`;
      const {
        waiting = 0,
        inFlight = 0,
        retrying = 0,
        deadOfTopic = 0,
        isStopped = false,
        isPaused = false,
      } = rows.get(key) ?? {};
      rows.set(key, {
        ...row,
        waiting: waiting + row.waiting,
        inFlight: inFlight + row.inFlight,
        retrying: retrying + row.retrying,
        deadOfTopic: deadOfTopic + (row.deadOfTopic ?? row.dead),
        isPaused: isPaused || row.isPaused === true,
        isStopped: isStopped || row.isStopped,
      });
    }
  }
  const scheduled = new Map<string, number>();
  for (const [topic, count] of responses.flatMap((response) => response.scheduled ?? []))
    scheduled.set(topic, (scheduled.get(topic) ?? 0) + count);
  return {
    scheduled: responses.every((response) => response.scheduled !== undefined) ? [...scheduled] : undefined,
    counts: [...rows]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, row]) => ({ ...row, dead: dead.get(row.group) ?? 0 })),
    isTruncated: responses.some(({ isTruncated }) => isTruncated),
  };
}
