import { requests } from "#core/broker/protocol/codes";
import { commitLogOffsetOf, decodeMessages } from "#core/broker/protocol/message";
import type { RemotingCommand } from "#core/broker/protocol/remoting";
import { type InProcessBroker, textOf } from "./own-broker.ts";

export const idIn = ({ fields }: RemotingCommand): string => String(commitLogOffsetOf(fields["msgId"] ?? ""));
export const bodiesIn = ({ body }: RemotingCommand): string[] => decodeMessages(body).map(textOf);
export const half = {
  TRAN_MSG: "true",
  PGROUP: "payers",
  UNIQ_KEY: "h",
  CHECK_IMMUNITY_TIME_IN_SECONDS: "3000",
};
export const commit = (broker: InProcessBroker, commitLogOffset: string): number =>
  broker.ask(requests.endTransaction, {
    commitLogOffset,
    producerGroup: "payers",
    msgId: "h",
    commitOrRollback: "8",
  }).code;
export const pop = (broker: InProcessBroker) =>
  broker.ask(requests.popMessage, { consumerGroup: "g", topic: "t", invisibleTime: "60000" });
