import { requests } from "../../../../core/broker/protocol/codes.ts";
import { traceTopic } from "../workload/names.ts";
import { type Frame, parse } from "./frames.ts";
import type { Message } from "./messages.ts";

/** What an account may do, written independently of the notation of the ACL in `sim/broker/accounts.ts`. */
export interface Rights {
  publishes(topic: string): boolean;
  reads(topic: string): boolean;
  joins(group: string): boolean;
  /** A system topic that is granted by name, whatever its messages came from. */
  readonly audits?: string;
}

const among =
  (...names: readonly string[]) =>
  (name: string): boolean =>
    names.includes(name);
const isCopy = (topic: string): boolean => /^%(RETRY|DLQ)%/.test(topic);
const copyOfOpenGroup = (topic: string): boolean => isCopy(topic) && !/^%\w+%(pull-b|a)$/.test(topic);

export const rightsByAccount: ReadonlyMap<string, Rights> = new Map([
  ["producer", { publishes: among("orders", "bulk", traceTopic), reads: among("bulk"), joins: among() }],
  [
    "consumer",
    {
      publishes: among("%RETRY%pull-b", "%RETRY%pop-a", traceTopic),
      reads: among("quiet", "bulk", "%DLQ%failing", "%RETRY%pull-b", "%RETRY%pop-a"),
      joins: among("pull-b", "pop-a"),
      audits: "%DLQ%failing",
    },
  ],
  [
    "trusted",
    {
      publishes: (topic) => (isCopy(topic) ? copyOfOpenGroup(topic) : !among("bulk", traceTopic)(topic)),
      reads: (topic) => (isCopy(topic) ? copyOfOpenGroup(topic) : !among("bulk", "order", traceTopic)(topic)),
      joins: (group) => group !== "pull-b" && group !== "a",
    },
  ],
]);

/** Whether an account may read a message: in its topic, and in each topic that it came from. */
export function mayRead(may: Rights, { topic, properties }: Message): boolean {
  const first = isCopy(topic) ? (properties["RETRY_TOPIC"] ?? topic) : topic;
  const real = /^(TRANS_CHECK|SCHEDULE_TOPIC|rmq_sys_wheel|RMQ_SYS_TRANS_HALF)/.test(first)
    ? properties["REAL_TOPIC"]
    : undefined;
  return topic === may.audits || [topic, first, real ?? first].every(may.reads);
}

type Topics = readonly { readonly topic: string }[] | undefined;
interface Body {
  readonly consumerGroup?: string;
  readonly mqSet?: Topics;
  readonly producerDataSet?: readonly unknown[];
  readonly consumerDataSet?: readonly { readonly groupName: string; readonly subscriptionDataSet?: Topics }[];
}

/**
 * Whether an account that is not an admin may send a valid request, judged by the names in it.
 * @returns undefined for a request that the model does not know. Only an admin sends those.
 */
export function allows(
  may: Rights,
  { code, fields, body }: Pick<Frame, "code" | "fields" | "body">,
): boolean | undefined {
  const { topic = "", b = "", consumerGroup, group } = fields;
  const isMember = [consumerGroup, group].every((one) => one === undefined || may.joins(one));
  const consumes = (name: string, topics: Topics = []): boolean =>
    may.joins(name) && topics.every((one) => may.reads(one.topic));
  switch (code) {
    case requests.sendMessage:
    case requests.sendReply:
    case requests.pollTransactionChecks:
      return may.publishes(topic);
    case requests.sendMessageV2:
    case requests.sendBatch:
    case requests.sendKeyedBatch:
    case requests.sendReplyV2:
      return may.publishes(b);
    case requests.pullMessage:
    case requests.litePullMessage:
    case requests.popMessage:
    case requests.withdrawPop:
    case requests.replayDeadLetter:
    case requests.resolveDeadLetter:
    case requests.getDeadLetterStates:
    case requests.listRetries:
    case requests.startGroup:
    case requests.ackMessage:
    case requests.ackMessages:
    case requests.changeInvisibleTime:
    case requests.listParkedLeases:
    case requests.queryConsumerOffset:
    case requests.updateConsumerOffset:
      return consumes(consumerGroup ?? "", [{ topic }]);
    case requests.sendMessageBack:
      return fields["extraInfo"] === undefined ? isMember : consumes(consumerGroup ?? "", [{ topic }]);
    case requests.heartBeat: {
      const { consumerDataSet = [], producerDataSet = [] } = parse<Body>(body);
      if (!consumerDataSet.every((one) => consumes(one.groupName, one.subscriptionDataSet))) return false;
      // The model does not track which producers may receive the checks of transactions.
      return producerDataSet.length === 0 ? true : undefined;
    }
    case requests.lockQueues:
    case requests.unlockQueues:
      return consumes(parse<Body>(body).consumerGroup ?? "", parse<Body>(body).mqSet);
    case requests.unregisterClient:
    case requests.getConsumerListByGroup:
    case requests.getConsumerConnections:
    case requests.getSubscription:
    case requests.getConsumerGroup:
    case requests.getConsumeStats:
    case requests.getTopicsOfGroup:
      return isMember;
    case requests.getMaxOffset:
    case requests.getMinOffset:
    case requests.getEarliestStoreTime:
    case requests.searchOffsetByTime:
    case requests.getTopicStats:
    case requests.getGroupsOfTopic:
    case requests.getGroupCounts:
    case requests.queryMessage:
      return may.reads(topic);
    case requests.viewStatistics:
      return may.reads(fields["statsKey"] ?? "");
    case requests.getSystemTopicsOfBroker:
    case requests.checkFilter:
    case requests.endTransaction:
    case requests.viewMessageById:
    case requests.getTopicConfig:
    case requests.getAllTopicConfig:
    case requests.getBrokerRuntimeInfo:
      return true;
    case requests.createTopic:
    case requests.createTopics:
    case requests.queryConsumeQueue:
    case requests.deleteTopicInBroker:
    case requests.createConsumerGroup:
      return false;
    default:
      return undefined;
  }
}
