import { LogError } from "../../../../core/base/errors.ts";
import {
  defaultGroupSettings,
  type GroupSettings,
  type RetryPolicy,
} from "../../../../core/broker/consume/group-settings.ts";
import { defaultDelayLevelsMs } from "../../../../core/broker/produce/delay.ts";
import {
  defaultTopic,
  isGroupName,
  requests,
  responseCodes,
  topicNameRule,
} from "../../../../core/broker/protocol/codes.ts";
import { fromJson } from "../../../../core/broker/state/entries.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import type { BrokerRoutes } from "./broker-routes.ts";
import { leaderTimeouts, type Named } from "./grpc-status.ts";
import { timeOf } from "./message-format.ts";

interface Subscription {
  readonly group?: Named | null;
  readonly subscriptions?: readonly { readonly topic?: Named | null }[];
}

export interface Settings {
  readonly clientType: number;
  readonly publishing?: { readonly topics: readonly { readonly name: string }[] } | null;
  readonly subscription?: Subscription | null;
}

/** The defaults are RocketMQ's. */
function backoffOf({ type, exponentialRetryPolicy, customizedRetryPolicy }: RetryPolicy): object {
  if (type === "EXPONENTIAL") {
    const { initial = 5_000, max = 7_200_000, multiplier = 2 } = exponentialRetryPolicy ?? {};
    return { exponentialBackoff: { initial: timeOf(initial), max: timeOf(max), multiplier } };
  }
  const next = customizedRetryPolicy?.next ?? [];
  return { customizedBackoff: { next: (next.length > 0 ? next : defaultDelayLevelsMs).map(timeOf) } };
}

/** Clients send their settings and wait for the server to return them with the rest filled in. */
export class GrpcSettings {
  private readonly routes: BrokerRoutes;
  private readonly caller: FromCaller["caller"];
  private known: GroupSettings = defaultGroupSettings;

  /** There is one instance per telemetry call. */
  constructor(routes: BrokerRoutes, caller: FromCaller["caller"]) {
    this.routes = routes;
    this.caller = caller;
  }

  /** Whether its consumer has been told to use FIFO mode. */
  get isOrdered(): boolean {
    return this.known.consumeMessageOrderly;
  }

  async complete(settings: Settings, bodyBytesMax: number): Promise<object> {
    const added = settings.publishing
      ? {
          backoffPolicy: {
            maxAttempts: 3,
            exponentialBackoff: { initial: timeOf(10), max: timeOf(1_000), multiplier: 2 },
          },
          publishing: { ...settings.publishing, maxBodySize: bodyBytesMax, validateMessageType: true },
        }
      : await this.ofConsumer(settings.subscription ?? {});
    return { ...settings, ...added, metric: { on: false } };
  }

  private async ofConsumer(subscription: Subscription): Promise<object> {
    // A client does not start without a response. It repeats its settings every 5 minutes.
    this.known = (await this.lookUp(subscription)) ?? this.known;
    const { retryMaxTimes, groupRetryPolicy, consumeMessageOrderly: fifo } = this.known;
    return {
      backoffPolicy: {
        maxAttempts: Math.min(2 ** 31 - 1, retryMaxTimes + 1),
        ...backoffOf(groupRetryPolicy),
      },
      // In FIFO mode, a client processes and retries the messages of one response one after the other. They belong to
      // different message groups, so one that fails would hold back the others.
      subscription: {
        ...subscription,
        fifo,
        receiveBatchSize: fifo ? 1 : 32,
        longPollingTimeout: timeOf(20_000),
      },
    };
  }

  /** Asks a broker group that has the consumer's first topic. @returns undefined if none provides the settings. */
  private async lookUp({ group, subscriptions = [] }: Subscription): Promise<GroupSettings | undefined> {
    const [name, topic] = [group?.name ?? "", subscriptions[0]?.topic?.name ?? defaultTopic];
    if (!isGroupName(name) || !topicNameRule.test(topic)) return undefined;
    try {
      if ((await this.routes.routes(topic)).length === 0) return undefined;
      const { code, body } = await this.routes.sendToLeader(
        topic,
        (routes) => routes.find(({ leader }) => leader !== undefined),
        { code: requests.getConsumerGroup, fields: { group: name }, caller: this.caller },
        leaderTimeouts,
      );
      return code === responseCodes.success
        ? { ...defaultGroupSettings, ...fromJson<Partial<GroupSettings>>(body) }
        : undefined;
    } catch (error) {
      if (error instanceof LogError) return undefined;
      throw error;
    }
  }
}
