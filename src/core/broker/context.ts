import type { Clock } from "../io/clock.ts";
import type { BrokerState } from "./broker-state.ts";
import { answers } from "./codes.ts";
import type { GroupLog } from "./group-log.ts";
import type { Host } from "./message.ts";
import type { Rate } from "./rate.ts";
import type { Answer } from "./remoting-server.ts";
import { refuse } from "./remoting-server.ts";

/** What a broker answers that does not lead: the client asks the name service who does. */
export const doesNotLead: Answer = refuse(answers.notServing, "this broker does not lead its group");

export const tooManyTopics: Answer = refuse(
  answers.forbidden,
  "cannot create the topic: this broker group has reached its limit of topics; delete unused ones",
);

/** What the parts of a broker share. */
export interface BrokerContext {
  readonly clock: Clock;
  /** What the group knows, as of the last entry that was applied here. Read here, changed only by entries of `log`. */
  readonly state: BrokerState;
  readonly log: GroupLog;
  /** Messages that consumers got. */
  readonly given: Rate;
  /** Of the group of brokers. */
  readonly name: string;
  /** Where clients reach it. */
  readonly address: Host;
  /** Longer than that a message cannot be delayed. */
  readonly delayMsMax: number;
  /** Of the delayed messages that are released in one append. */
  readonly releaseBytesMax: number;
  /** Logs what an operator has to know and no response reports. */
  readonly warn: (text: string) => void;
}
