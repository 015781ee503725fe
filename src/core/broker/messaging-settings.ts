import { bodyBytesMax } from "./limits.ts";

/** A broker's settings for sizes, filters, traces, replies and transactions. The leader's apply. */
export interface MessagingSettings {
  readonly cluster: string;
  readonly region: string;
  /** `maxMessageSize`: the limit for the body of a message or of a batch, as it is sent. */
  readonly bodyBytesMax: number;
  /** Whether clients that record traces do so for this broker's messages. */
  readonly isTraceOn: boolean;
  /** Topics of one queue that each leader creates if they are missing. */
  readonly systemTopics: readonly string[];
  /** Whether pulls may filter by SQL92. Pops always may, as in RocketMQ. */
  readonly isPropertyFilterEnabled: boolean;
  readonly rejectsTransactions: boolean;
  /** The age of a half message at its first check, unless the message specifies one. */
  readonly transactionTimeoutMs: number;
  readonly transactionCheckIntervalMs: number;
  readonly transactionChecksMax: number;
}

/** RocketMQ's defaults. */
export const defaultMessaging: MessagingSettings = {
  cluster: "DefaultCluster",
  region: "DefaultRegion",
  bodyBytesMax,
  isTraceOn: true,
  systemTopics: [],
  isPropertyFilterEnabled: false,
  rejectsTransactions: false,
  transactionTimeoutMs: 6_000,
  transactionCheckIntervalMs: 30_000,
  transactionChecksMax: 15,
};
