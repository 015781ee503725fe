import { deadLetterTopicOf, propertyNames, retryTopicOf } from "../protocol/codes.ts";
import { decodeMessage, type NewMessage, propertiesOf, propertyOf } from "../protocol/message.ts";

/** Receives the half messages that no producer has decided after the last check. */
export const discardTopic = "TRANS_CHECK_MAX_TIME_TOPIC";
/** A legacy master keeps its delayed and half messages in these. */
export const scheduleTopic = "SCHEDULE_TOPIC_XXXX";
export const timerTopic = "rmq_sys_wheel_timer";
export const halfTopic = "RMQ_SYS_TRANS_HALF_TOPIC";

const holdingTopics: ReadonlySet<string> = new Set([discardTopic, scheduleTopic, timerTopic, halfTopic]);
const [retryPrefix, deadLetterPrefix] = [retryTopicOf(""), deadLetterTopicOf("")];

export const isRetryTopic = (topic: string): boolean => topic.startsWith(retryPrefix);
/** Whether a topic holds the retries or the dead letters of a consumer group. */
export const isGroupTopic = (topic: string): boolean =>
  isRetryTopic(topic) || topic.startsWith(deadLetterPrefix);

/** The consumer group whose retries or dead letters a topic holds. */
export const ownerOf = (topic: string): string | undefined =>
  isGroupTopic(topic)
    ? topic.slice((isRetryTopic(topic) ? retryPrefix : deadLetterPrefix).length)
    : undefined;
/** Whether RocketMQ reserves a topic for its own records, such as traces and timers. */
export const isBookkeepingTopic = (topic: string): boolean =>
  topic === scheduleTopic || /^rmq_sys_/i.test(topic);

function originPropertyOf(topic: string): string | undefined {
  if (isGroupTopic(topic)) return propertyNames.retryTopic;
  return holdingTopics.has(topic) ? propertyNames.realTopic : undefined;
}

/** The topic from which a retry, a dead letter or a discarded half message came. Undefined for other messages. */
export function originalTopicOf({ topic, properties }: NewMessage): string | undefined {
  const property = originPropertyOf(topic);
  return property && propertyOf(properties, property);
}

/** The topics from which a message came into a system topic, the latest first. Empty for any other topic. */
export function originsOf(topic: string, message: Uint8Array): readonly string[] {
  const origins: string[] = [];
  let property = originPropertyOf(topic);
  if (property === undefined) return origins;
  const properties = propertiesOf(decodeMessage(message).properties);
  while (property !== undefined) {
    const origin = properties.get(property);
    if (origin === undefined || origins.includes(origin)) break;
    origins.push(origin);
    property = originPropertyOf(origin);
  }
  return origins;
}
