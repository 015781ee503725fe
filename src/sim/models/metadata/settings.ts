import { millisecond, second } from "../../../core/base/units.ts";
import { defaultMetadataLimits, type MetadataLimits } from "../../../core/metadata/limits.ts";
import type { Dice } from "../../engine/dice.ts";

/** Production's limits, scaled down. Each is within the workload's reach in some runs. */
export function drawLimits(dice: Dice): MetadataLimits {
  const sometimes = (
    key: keyof MetadataLimits,
    low: number,
    high: number,
    oneIn = 3,
  ): Partial<MetadataLimits> => (dice.oneIn(oneIn) ? { [key]: dice.between(low, high) } : {});
  const tick = dice.pick([200, 300, 500]) * millisecond;
  return {
    ...defaultMetadataLimits,
    tick,
    commonTick: tick,
    sessionTimeoutMin: 1_500 * millisecond,
    sessionTimeoutMax: 3 * second,
    leaderlessMax: dice.pick([2, 4, 6]) * second,
    firstLeaderMax: dice.pick([3, 7]) * second,
    greetingTimeout: 3 * second,
    sweepInterval: dice.between(300, 1_500) * millisecond,
    connectionsPerAddressMax: dice.pick([0, 3, 5]),
    ...sometimes("sessionsMax", 8, 10),
    ...sometimes("connectionsMax", 10, 14),
    ...sometimes("requestsInFlightMax", 2, 12, 2),
    ...sometimes("bytesInFlightMax", 100, 1_000),
    ...sometimes("responseBytesMax", 16, 200, 2),
    ...sometimes("identitiesMax", 3, 5),
    ...sometimes("identityBytesMax", 104, 260),
    ...(dice.oneIn(2) && { expandedAclBytesMax: dice.pick([52, 104, 156, 208]) - dice.below(2) }),
    ...sometimes("requestBytesMax", 200_000, 1_500_000),
    // Never both: the model cannot tell which of two reasons to disconnect a client came first.
    ...(dice.oneIn(2)
      ? { ...sometimes("watchesMax", 20, 60, 2), ...sometimes("watchBytesMax", 200, 700, 2) }
      : { answerBytesMax: dice.between(100, dice.pick([600, 2_000])) }),
  };
}
