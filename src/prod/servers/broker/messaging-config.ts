import {
  defaultMessaging as defaults,
  type MessagingSettings,
} from "../../../core/broker/messaging-settings.ts";
import { defaultTraceTopic, topicNameRule } from "../../../core/broker/protocol/codes.ts";
import { type RulesOf, textThat, trueOrFalse, wholeNumber } from "../../runtime/config/rules.ts";

interface Values {
  readonly maxMessageSize: number;
  readonly enablePropertyFilter: boolean;
  readonly traceOn: boolean;
  readonly traceTopicEnable: boolean;
  readonly msgTraceTopicName: string;
  readonly regionId: string;
  readonly rejectTransactionMessage: boolean;
  readonly transactionTimeOut: number;
  readonly transactionCheckInterval: number;
  readonly transactionCheckMax: number;
}

const intMax = 2 ** 31 - 1;

/** RocketMQ's keys for sizes, filters, traces and transactions. */
export const messagingRules: RulesOf<Values> = {
  maxMessageSize: wholeNumber(1, defaults.bodyBytesMax, defaults.bodyBytesMax),
  enablePropertyFilter: trueOrFalse(defaults.isPropertyFilterEnabled),
  traceOn: trueOrFalse(defaults.isTraceOn),
  traceTopicEnable: trueOrFalse(false),
  msgTraceTopicName: textThat(topicNameRule, "the name of a topic", defaultTraceTopic),
  regionId: textThat(/^\P{Cc}{1,127}$/u, "at most 127 printable characters", defaults.region),
  rejectTransactionMessage: trueOrFalse(defaults.rejectsTransactions),
  transactionTimeOut: wholeNumber(0, intMax, defaults.transactionTimeoutMs),
  transactionCheckInterval: wholeNumber(1, intMax, defaults.transactionCheckIntervalMs),
  transactionCheckMax: wholeNumber(0, intMax, defaults.transactionChecksMax),
};

export function messagingSettingsOf(
  config: { get<Key extends keyof Values>(key: Key): Values[Key] },
  cluster: string,
): MessagingSettings {
  const traceTopic = config.get("msgTraceTopicName");
  const traceTopics = config.get("traceTopicEnable") ? [traceTopic] : [];
  return {
    cluster,
    region: config.get("regionId"),
    bodyBytesMax: config.get("maxMessageSize"),
    isTraceOn: config.get("traceOn"),
    systemTopics: [`${cluster}_REPLY_TOPIC`, ...traceTopics].filter((name) => topicNameRule.test(name)),
    isPropertyFilterEnabled: config.get("enablePropertyFilter"),
    rejectsTransactions: config.get("rejectTransactionMessage"),
    transactionTimeoutMs: config.get("transactionTimeOut"),
    transactionCheckIntervalMs: config.get("transactionCheckInterval"),
    transactionChecksMax: config.get("transactionCheckMax"),
  };
}
