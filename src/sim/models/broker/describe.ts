import {
  aboutBrokerGroup,
  aboutConsumerGroup,
  aboutLock,
  aboutMessage,
  aboutQueue,
  aboutSubscription,
  aboutTopic,
} from "../../../core/broker/objects.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { codeNames } from "../../engine/code-names.ts";
import type { Command } from "./model/commands.ts";
import { type Frame, parse } from "./model/frames.ts";

export const groupName = "brokers";
export const aboutGroup: string = aboutBrokerGroup(groupName);

export interface LockRequest {
  readonly consumerGroup: string;
  readonly clientId: string;
  readonly mqSet: readonly { readonly topic: string; readonly queueId: number }[];
}

const names = new Map<number, string>(Object.entries(requests).map(([name, code]) => [code, name]));
export const requestName = (code: number): string => names.get(code) ?? `request ${code}`;
export const codeName: (code: number) => string = codeNames(responseCodes);

export const lockKeys = ({ consumerGroup, mqSet }: LockRequest): readonly string[] =>
  mqSet.map(({ topic, queueId }) => `${consumerGroup}@${topic}@${queueId}`);

/** The objects that a request concerns, named as in the brokers' events. */
export function objectsOfRequest({
  code,
  fields,
  body,
}: Pick<Frame, "code" | "fields" | "body">): readonly string[] {
  const { b, e, topic = b, queueId = e, consumerGroup: group, offset, brokerName, invalid } = fields;
  if (invalid !== undefined) return [`invalid ${requestName(code)}`];
  if (code === requests.lockQueues || code === requests.unlockQueues)
    return lockKeys(parse(body)).map(aboutLock);
  if (code === requests.heartBeat) {
    const { consumerDataSet } = parse<{
      readonly consumerDataSet: readonly { readonly groupName: string }[];
    }>(body);
    if (consumerDataSet.length > 0) return consumerDataSet.map((one) => aboutConsumerGroup(one.groupName));
  }
  if (offset !== undefined) return [aboutMessage(offset)];
  if (!topic)
    return [group === undefined ? aboutBrokerGroup(brokerName ?? groupName) : aboutConsumerGroup(group)];
  const isPull = code === requests.pullMessage || code === requests.litePullMessage;
  if (group !== undefined && !isPull) return [aboutSubscription(group, topic)];
  return [queueId && Number(queueId) >= 0 ? aboutQueue(topic, queueId) : aboutTopic(topic)];
}

/** The objects that a log entry concerns. */
export function objectsOfCommand(command: Command): readonly string[] {
  switch (command.kind) {
    case "message": {
      const { note, message } = command;
      return [
        note.released === undefined ? aboutQueue(message.topic, message.queue) : aboutMessage(note.released),
      ];
    }
    case "take":
      return [aboutSubscription(command.take.group, command.take.topic)];
    case "adoption":
      return [aboutSubscription(command.adoption.group, `%RETRY%${command.adoption.group}`)];
    case "receipt":
      return [aboutSubscription(command.receipt.group, command.receipt.topic)];
    case "offsets":
      return command.offsets.slice(0, 1).map(({ group, topic }) => aboutSubscription(group, topic));
    case "reset":
      return command.reset.offsets.slice(0, 1).map(({ group, topic }) => aboutSubscription(group, topic));
    case "groups":
      return command.update.groups.map(({ name }) => aboutConsumerGroup(name));
    case "deleteGroup":
      return [aboutConsumerGroup(command.group.name)];
    case "topic":
      return [aboutTopic(command.topic.name)];
    case "deleteTopic":
      return [aboutTopic(command.name)];
    default:
      return [aboutGroup];
  }
}
