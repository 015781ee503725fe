import { defaultDelayLevelsMs } from "../produce/delay.ts";
import type { GroupSettings } from "./group-settings.ts";

/** The keys of a broker's configuration that concern consumers. The leader's values apply. */
export interface ConsumerSettings {
  /** `messageDelayLevel`, starting at level 1. */
  readonly delayLevelsMs: readonly number[];
  /** `autoCreateSubscriptionGroup`. */
  readonly createsGroups: boolean;
  /** `maxUnacknowledgedMessages`: a group with this many open deliveries on a topic gets no new messages of it. */
  readonly unacknowledgedMax: number;
  /** The groups of the RocketMQ master that this broker group has imported. */
  readonly importedGroups?: ReadonlyMap<string, Partial<GroupSettings>> | undefined;
}

export const defaultConsumerSettings: ConsumerSettings = {
  delayLevelsMs: defaultDelayLevelsMs,
  createsGroups: true,
  unacknowledgedMax: 1_000_000,
};
