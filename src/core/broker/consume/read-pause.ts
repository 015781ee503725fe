import type { BrokerContext } from "../context.ts";
import { permissions } from "../protocol/codes.ts";
import { isOwnDeadLetters } from "../state/dead-letter-states.ts";
import type { Subscription } from "../state/deliveries.ts";

/** The setting by which an operator keeps a group from receiving a topic's messages; undefined if there is none. */
export function pauseOf(
  { state, groups, operation }: BrokerContext,
  { group, topic, isRepair }: Subscription & { readonly isRepair: boolean },
): string | undefined {
  const { permission = permissions.read } = state.topics.get(topic) ?? {};
  if ((operation.permission & permissions.read) === 0)
    return "brokerPermission does not let this broker deliver messages";
  if ((permission & permissions.read) === 0)
    return `topic ${topic} is not readable: its perm is ${permission}`;
  // An operator lists and replays dead letters while the group is paused.
  if (isRepair && isOwnDeadLetters({ group, topic })) return undefined;
  return groups.setting(group, "consumeEnable") ? undefined : `the group ${group} has consumeEnable=false`;
}
