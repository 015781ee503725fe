import { groupName, name } from "../protocol/request-rules.ts";
import {
  boolean,
  bytesOf,
  InvalidRequest,
  integer,
  list,
  matching,
  optional,
  record,
  type Shape,
} from "../protocol/shapes.ts";

/** The waits between the attempts of a gRPC consumer, in milliseconds. */
export interface RetryPolicy {
  readonly type?: string | undefined;
  readonly exponentialRetryPolicy?:
    | { readonly initial: number; readonly max: number; readonly multiplier: number }
    | undefined;
  readonly customizedRetryPolicy?: { readonly next: readonly number[] } | undefined;
}

/** RocketMQ's `SubscriptionGroupConfig`. */
export interface GroupSettings {
  readonly consumeEnable: boolean;
  readonly consumeBroadcastEnable: boolean;
  readonly consumeMessageOrderly: boolean;
  readonly notifyConsumerIdsChangedEnable: boolean;
  readonly retryMaxTimes: number;
  readonly retryQueueNums: number;
  readonly groupRetryPolicy: RetryPolicy;
  /** The remaining settings are stored for tools, and have no effect. */
  readonly consumeFromMinEnable: boolean;
  readonly consumeTimeoutMinute: number;
  readonly brokerId: number;
  readonly whichBrokerWhenConsumeSlowly: number;
  readonly groupSysFlag: number;
  readonly attributes: { readonly [name: string]: string };
}

export const defaultGroupSettings: GroupSettings = {
  consumeEnable: true,
  consumeBroadcastEnable: true,
  consumeMessageOrderly: false,
  notifyConsumerIdsChangedEnable: true,
  retryMaxTimes: 16,
  retryQueueNums: 1,
  groupRetryPolicy: { type: "CUSTOMIZED" },
  consumeFromMinEnable: true,
  consumeTimeoutMinute: 15,
  brokerId: 0,
  whichBrokerWhenConsumeSlowly: 1,
  groupSysFlag: 0,
  attributes: {},
};

/** A group, with the settings in which it differs from the defaults. */
export interface NamedGroup {
  readonly name: string;
  readonly settings: Partial<GroupSettings>;
}

const settingsBytesMax = 2_048;
const intMax = 2 ** 31 - 1;
const flag = optional(boolean);
const int = optional(integer(-intMax - 1, intMax));
/** A consumer waits by making the message invisible, which is possible for 12 hours. */
const waitMs = integer(0, 12 * 3_600_000);

/** Tools write `+name` to set an attribute, and `-name` to remove one. */
const attributes: Shape<GroupSettings["attributes"]> = (value, path) => {
  record({})(value, path);
  const kept = Object.entries(value as object).filter(([key]) => !key.startsWith("-"));
  return Object.fromEntries(kept.map(([key, text]) => [key.replace(/^\+/, ""), name(text, path)]));
};

const configShape = record({
  groupName,
  consumeEnable: flag,
  consumeBroadcastEnable: flag,
  consumeMessageOrderly: flag,
  notifyConsumerIdsChangedEnable: flag,
  retryMaxTimes: optional(integer(0, intMax)),
  retryQueueNums: optional(integer(0, 1_024)),
  groupRetryPolicy: optional(
    record({
      type: optional(
        matching((type) => /^(CUSTOMIZED|EXPONENTIAL)$/.test(type), "CUSTOMIZED or EXPONENTIAL"),
      ),
      exponentialRetryPolicy: optional(
        record({ initial: waitMs, max: waitMs, multiplier: integer(1, 1_000) }),
      ),
      customizedRetryPolicy: optional(record({ next: list(waitMs, 64) })),
    }),
  ),
  consumeFromMinEnable: flag,
  consumeTimeoutMinute: int,
  brokerId: int,
  whichBrokerWhenConsumeSlowly: int,
  groupSysFlag: int,
  attributes: optional(attributes),
});

export const groupShape: Shape<NamedGroup> = (value, path) => {
  const { groupName: group, ...given } = configShape(value, path);
  const changed = Object.entries(given).filter(
    ([key, setting]) =>
      setting !== undefined &&
      JSON.stringify(setting) !== JSON.stringify(defaultGroupSettings[key as keyof GroupSettings]),
  );
  const settings = Object.fromEntries(changed);
  if (bytesOf(JSON.stringify(settings)) > settingsBytesMax)
    throw new InvalidRequest(`the settings of ${group} must take at most ${settingsBytesMax} bytes`);
  return { name: group, settings };
};
