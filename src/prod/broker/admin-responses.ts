import { messagesBetween, type WithGaps } from "../../core/broker/protocol/offset-gaps.ts";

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
