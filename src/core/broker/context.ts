import type { Events } from "../io/events.ts";
import type { TaskPorts } from "../io/periodic-task.ts";
import type { Statistics } from "./admin/statistics.ts";
import type { ClientRegistry } from "./consume/clients.ts";
import type { Groups } from "./consume/consumer-groups.ts";
import type { ConsumerSettings } from "./consume/consumer-settings.ts";
import type { DiskGuard } from "./disk-guard.ts";
import type { MessageIndex } from "./index/message-index.ts";
import type { MessagingSettings } from "./messaging-settings.ts";
import type { OperationSettings } from "./operation-settings.ts";
import { responseCodes } from "./protocol/codes.ts";
import type { Host } from "./protocol/message.ts";
import { type RemotingResponse, refuse } from "./protocol/remoting-server.ts";
import type { BrokerLog } from "./raft-log.ts";
import type { BrokerState } from "./state/broker-state.ts";

/** The response of a broker that is not the leader. The client then asks a name server for the leader. */
export const notLeader: RemotingResponse = refuse(
  responseCodes.notServing,
  "this broker is not the leader of its group",
);

export const tooManyTopics: RemotingResponse = refuse(
  responseCodes.forbidden,
  "cannot create the topic: this broker group has reached its limit of topics; delete unused ones",
);

export const needsFormatFive = (what: string): RemotingResponse =>
  refuse(
    responseCodes.unknownRequest,
    `${what} needs every member of the broker group to run this version, without compatibleWith`,
  );

export const noTopic = (topic: string): RemotingResponse =>
  refuse(responseCodes.noTopic, `topic ${topic.slice(0, 255)} does not exist`);

/** State shared by the parts of a broker. */
export interface BrokerContext extends TaskPorts {
  readonly events?: Events | undefined;
  /** The replicated state as of the last applied entry. It changes only through entries of `log`. */
  readonly state: BrokerState;
  readonly log: BrokerLog;
  /** Finds messages in the log. */
  readonly index: MessageIndex;
  /** The clients that are connected to this broker. */
  readonly clients: ClientRegistry;
  readonly groups: Groups;
  readonly consumerSettings: ConsumerSettings;
  readonly operation: OperationSettings;
  readonly statistics: Statistics;
  readonly disk: DiskGuard;
  /** The name of the broker group. */
  readonly name: string;
  /** The address for clients. */
  readonly address: Host;
  readonly messaging: MessagingSettings;
  /** The longest delay of a message. */
  readonly delayMsMax: number;
  /** Size limit for the delayed messages that are released in one append. */
  readonly releaseBytesMax: number;
  /** Logs a problem that the operator must know about and that no response reports. */
  readonly warn: (text: string) => void;
}
